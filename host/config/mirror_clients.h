/* The real host's side of node/mirror/source/source_host.h: client properties files in mirror.config.dir, with the
 * names of Java's clients or librdkafka, and connections with their TLS. A file must set bootstrap.servers. Other
 * properties that do not concern security are ignored. */
#ifndef STELE_HOST_CONFIG_MIRROR_CLIENTS_H
#define STELE_HOST_CONFIG_MIRROR_CLIENTS_H

#include "node/mirror/source/source_host.h"

struct stele_mirror_clients {
    struct stele_source_host host; /* its nets must be those of host/net/tcp.h */
    struct stele_mem *mem;
    const char *directory;
    struct stele_mirror_files *files;
};

/** `directory` is borrowed. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_mirror_clients_init(struct stele_mirror_clients *clients, struct stele_mem *mem,
                                                          const char *directory);
/** After the node is freed. Also safe on a zeroed struct. */
void stele_mirror_clients_deinit(struct stele_mirror_clients *clients);

#endif
