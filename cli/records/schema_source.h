/* Where `stele consume` and `stele produce` get schemas: a registry, a file of Protobuf descriptors, or both. */
#ifndef STELE_CLI_RECORDS_SCHEMA_SOURCE_H
#define STELE_CLI_RECORDS_SCHEMA_SOURCE_H

#include "cli/common/cmd.h"
#include "schema/schema_cache.h"

/** Of a converted key or value, and of a descriptor file. */
enum { STELE_CLI_SCHEMA_BYTES_MAX = 64 << 20 };

struct stele_schema_source {
    const char *url, *descriptor_path, *message_name, *map_entries; /* the options; NULL: not given */

    struct stele_mem mem;
    struct stele_schema_cache *cache;    /* NULL: there is no registry */
    struct stele_schema descriptors;     /* with --descriptor */
    const struct stele_pb_type *message; /* with --descriptor and --message */
};

/** Sends no request. Returns the exit code; the reason is on stderr. Call close in either case. */
int stele_schema_source_open(struct stele_schema_source *source, const struct stele_cli *cli, bool needs_registry);
/** What --map-entries says. */
enum stele_pb_entries stele_schema_source_entries(const struct stele_schema_source *source);
/** One that was never opened is fine. */
void stele_schema_source_close(struct stele_schema_source *source);

#endif
