#include "host/config/config_bucket.h"

#include "host/system/heap.h"

struct stele_bucket_options stele_config_bucket_options(const struct stele_settings *settings)
{
    return (struct stele_bucket_options){
        .url = stele_settings_text(settings, "remote.storage.url"),
        .endpoint = stele_settings_text(settings, "remote.storage.endpoint"),
        .region = stele_settings_text(settings, "remote.storage.region"),
        .addressing_style = stele_settings_text(settings, "remote.storage.addressing.style"),
        .ca_file = stele_settings_text(settings, "remote.storage.ca.location"),
        .sse_algorithm = stele_settings_text(settings, "remote.storage.sse.algorithm"),
        .sse_kms_key_id = stele_settings_text(settings, "remote.storage.sse.kms.key.id"),
        .instance_endpoint = stele_settings_text(settings, "remote.storage.instance.metadata.endpoint")};
}

enum stele_err stele_config_bucket_check(const struct stele_settings *settings, struct stele_error *error)
{
    const struct stele_bucket_options options = stele_config_bucket_options(settings);
    struct stele_bucket *bucket = NULL;
    struct stele_mem mem;
    if (options.url[0] == '\0' && stele_settings_bool(settings, "remote.backup.enable"))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "remote.backup.enable needs a bucket: set remote.storage.url");
    if (options.url[0] == '\0')
        return STELE_OK;
    stele_mem_init(&mem, stele_heap_source(), 0);
    const enum stele_err err = stele_bucket_new(&mem, &options, &bucket, error);
    stele_bucket_free(bucket);
    return err;
}
