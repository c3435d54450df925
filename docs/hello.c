#include <stdio.h>
#include <stele.h>

int main(void)
{
    struct stele_result result;
    struct stele_record_view record;
    struct stele_client *client = stele_client_new("127.0.0.1:7835", NULL, NULL);
    struct stele_consumer *consumer = stele_consumer_new(client, "greetings", NULL, &result);
    if (consumer != NULL && (result = stele_consumer_assign(consumer, 0, 0)).code == STELE_ERR_OK &&
        (result = stele_consumer_next(consumer, 30000, &record)).code == STELE_ERR_OK)
        printf("%.*s\n", (int)record.value_bytes, (const char *)record.value);
    else
        fprintf(stderr, "%s\n", result.text);
    stele_consumer_free(consumer);
    stele_client_free(client);
    return result.code != STELE_ERR_OK;
}
