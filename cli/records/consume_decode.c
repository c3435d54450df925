/* `stele consume --decode`. A record that will never decode is printed raw and counted. One that might decode later,
 * as when the registry is down, ends the command before it is printed, so no group commits it. */
#include "base/plural.h"
#include "cli/common/options.h"
#include "cli/records/consume.h"

#include <stdio.h>

enum { REPORTS_MAX = 100 };

int stele_consume_open_decoder(struct stele_consume *consume)
{
    struct stele_schema_source *source = &consume->schemas;
    const bool has_file = source->descriptor_path != NULL;
    if (source->message_name != NULL && !has_file)
        return stele_cli_fail(consume->cli, STELE_CLI_USAGE, "--message needs --descriptor");
    if (!consume->decodes && !has_file)
        return source->url == NULL && source->map_entries == NULL && !consume->has_raw_keys
                   ? STELE_CLI_DONE
                   : stele_cli_fail(consume->cli, STELE_CLI_USAGE,
                                    "--registry, --map-entries and --raw-keys need --decode");
    if (consume->exec != NULL)
        return stele_cli_fail(consume->cli, STELE_CLI_USAGE,
                              "--exec gives its program the value's bytes, and cannot decode them");
    const int status = stele_schema_source_open(source, consume->cli, !has_file);
    stele_record_decoder_init(&consume->decoder, &source->mem, STELE_CLI_SCHEMA_BYTES_MAX);
    consume->decoder.cache = source->cache;
    consume->decoder.descriptors = has_file ? &source->descriptors : NULL;
    consume->decoder.message = source->message;
    consume->decoder.map_entries = stele_schema_source_entries(source);
    consume->decoder.skips_keys = consume->has_raw_keys;
    consume->printer.decoder = &consume->decoder;
    return status;
}

bool stele_consume_decode(struct stele_consume *consume, const char *topic, const struct stele_record_view *record,
                          struct stele_result *out_failure)
{
    struct stele_error *key = &consume->decoder.key.error, *value = &consume->decoder.value.error;
    if (consume->printer.decoder == NULL)
        return true;
    consume->decoder.topic = topic;
    stele_record_decode(&consume->decoder, record);
    /* Keys are often plain text beside values that have a schema. */
    if (record->value != NULL && consume->decoder.value.json == NULL && value->err == STELE_OK)
        (void)stele_error_set(value, STELE_MALFORMED,
                              "it has no schema id; plain Protobuf needs --descriptor and --message");
    const struct stele_error *outage = stele_schema_is_outage(value->err) ? value : key;
    if (stele_schema_is_outage(outage->err)) {
        *out_failure = (struct stele_result){.code = STELE_IO};
        (void)snprintf(out_failure->text, sizeof(out_failure->text), "stopped before offset %lld of %.100s/%d: %.350s",
                       (long long)record->offset, topic, record->partition, outage->text);
        return false;
    }
    if ((key->err == STELE_OK && value->err == STELE_OK) || ++consume->undecoded > REPORTS_MAX)
        return true;
    if (key->err != STELE_OK)
        stele_consume_say(
            consume, "cannot decode the key at offset %lld of %s/%d: %s; if the keys have no schema, use --raw-keys",
            (long long)record->offset, topic, record->partition, key->text);
    if (value->err != STELE_OK)
        stele_consume_say(consume, "cannot decode the value at offset %lld of %s/%d: %s", (long long)record->offset,
                          topic, record->partition, value->text);
    return true;
}

int stele_consume_close_decoder(struct stele_consume *consume, int status)
{
    stele_record_decoder_deinit(&consume->decoder);
    stele_schema_source_close(&consume->schemas);
    if (consume->undecoded == 0)
        return status;
    return stele_cli_fail(consume->cli, status != STELE_CLI_DONE ? status : STELE_CLI_FAILED,
                          "printed %lld record%s without decoding%s", STELE_COUNTED(consume->undecoded),
                          consume->undecoded > REPORTS_MAX ? "; with -o json, each has its cause" : "");
}
