#include "json/quotas.h"

void stele_json_quota(struct stele_document *document, cJSON *list, const struct stele_quota *quota)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "user", quota->user);
    stele_document_text(document, row, "client_id", quota->client_id);
    stele_document_known(document, row, "producer_byte_rate",
                         quota->producer_byte_rate > 0 ? quota->producer_byte_rate : -1);
    stele_document_known(document, row, "consumer_byte_rate",
                         quota->consumer_byte_rate > 0 ? quota->consumer_byte_rate : -1);
}
