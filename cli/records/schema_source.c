#include "cli/records/schema_source.h"

#include "cli/common/options.h"
#include "cli/common/profile.h"
#include "host/remote/registry_client.h"
#include "host/system/heap.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { REGISTRY_TIMEOUT_MS = 10000 };

static int read_descriptors(struct stele_schema_source *source, const struct stele_cli *cli)
{
    const char *path = source->descriptor_path;
    struct stele_error error;
    char *bytes = malloc(STELE_CLI_SCHEMA_BYTES_MAX + 1);
    FILE *file = bytes != NULL ? fopen(path, "re") : NULL;
    const size_t count = file != NULL ? fread(bytes, 1, STELE_CLI_SCHEMA_BYTES_MAX + 1, file) : 0;
    const int failure = file == NULL || ferror(file) ? errno : count > STELE_CLI_SCHEMA_BYTES_MAX ? EFBIG : 0;
    int status = STELE_CLI_DONE;
    if (failure != 0)
        status = stele_cli_fail(cli, STELE_CLI_FAILED, "--descriptor %s: %s", path, strerror(failure));
    else if (stele_schema_from_descriptors(&source->descriptors, bytes, count, &error) != STELE_OK)
        status = stele_cli_fail(cli, STELE_CLI_FAILED, "--descriptor %s: %s; create one with: " STELE_PROTOC_COMMAND,
                                path, error.text);
    if (file != NULL)
        (void)fclose(file);
    free(bytes);
    return status;
}

int stele_schema_source_open(struct stele_schema_source *source, const struct stele_cli *cli, bool needs_registry)
{
    struct stele_registry_properties properties = *stele_cli_registry_properties();
    const char **url = stele_registry_property(&properties, STELE_REGISTRY_URL);
    struct stele_conv conv = {.mem = NULL};
    struct stele_error error;
    stele_mem_init(&source->mem, stele_heap_source(), 0);
    stele_schema_init(&source->descriptors, &source->mem, (size_t)16 * STELE_CLI_SCHEMA_BYTES_MAX);
    if (source->url != NULL)
        *url = source->url;
    if (*url == NULL && needs_registry)
        return stele_cli_fail(cli, STELE_CLI_USAGE,
                              "name the schema registry with --registry URL, or with " STELE_REGISTRY_URL
                              " in a profile");
    if (*url != NULL &&
        (source->cache = stele_registry_client_new(&source->mem, &properties, REGISTRY_TIMEOUT_MS, &error)) == NULL)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "%s", error.text);
    if (source->descriptor_path == NULL)
        return STELE_CLI_DONE;
    const int status = read_descriptors(source, cli);
    if (status != STELE_CLI_DONE || source->message_name == NULL)
        return status;
    source->message = stele_pb_find(&conv, &source->descriptors.protobuf, source->message_name);
    return source->message != NULL ? STELE_CLI_DONE : stele_cli_fail(cli, STELE_CLI_USAGE, "--message: %s", conv.cause);
}

enum stele_pb_entries stele_schema_source_entries(const struct stele_schema_source *source)
{
    if (source->map_entries == NULL)
        return STELE_PB_ENTRIES_UNKNOWN;
    return strcmp(source->map_entries, "counted") == 0 ? STELE_PB_ENTRIES_COUNTED : STELE_PB_ENTRIES_SKIPPED;
}

void stele_schema_source_close(struct stele_schema_source *source)
{
    stele_registry_client_free(source->cache);
    if (source->descriptors.arena.mem != NULL)
        stele_schema_deinit(&source->descriptors);
}
