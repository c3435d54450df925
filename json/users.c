#include "json/users.h"

void stele_json_credential(struct stele_document *document, cJSON *list, const struct stele_credential_info *credential)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "user", credential->user);
    stele_document_text(document, row, "mechanism", credential->mechanism);
    stele_document_number(document, row, "iterations", credential->iterations);
    stele_document_text(document, row, "source", credential->is_from_file ? "file" : "metadata");
}
