/* The topic defaults that a backup carries. A node that is only a controller applies none, so it asks a broker for
 * those of its file, and keeps them until the members or the settings change. On the control shard. */
#ifndef STELE_NODE_BACKUP_BROKER_DEFAULTS_H
#define STELE_NODE_BACKUP_BROKER_DEFAULTS_H

#include "node/call/routed_call.h"
#include "node/controller/active.h"

/** Zeroed, none are known. The fields are private. */
struct stele_broker_defaults {
    struct stele_settings *settings;
    int64_t version, asked_version; /* of the image's members and settings */
    struct stele_routed_calls calls;
    void (*done)(struct stele_broker_defaults *defaults);
};

/** False if no request is needed or possible. Otherwise `done` follows later, also after a failure. */
STELE_MUST_CHECK bool stele_broker_defaults_ask(struct stele_broker_defaults *defaults, struct stele_active *active,
                                                void (*done)(struct stele_broker_defaults *defaults));
/** For the next snapshot. NULL: no broker has responded yet. */
const struct stele_settings *stele_broker_defaults_of(struct stele_broker_defaults *defaults,
                                                      const struct stele_active *active);
/** Makes `done` come soon, but not inside this call. */
void stele_broker_defaults_hurry(struct stele_broker_defaults *defaults);
/** No `done` follows. */
void stele_broker_defaults_deinit(struct stele_broker_defaults *defaults);

#endif
