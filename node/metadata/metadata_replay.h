/* Decodes batches of metadata records and applies them to an image. */
#ifndef STELE_NODE_METADATA_METADATA_REPLAY_H
#define STELE_NODE_METADATA_METADATA_REPLAY_H

#include "base/arena.h"
#include "base/env.h"
#include "node/metadata/metadata_image.h"

/** Ends the message about a damaged metadata log. */
#define STELE_METADATA_WAY_OUT                                                                                         \
    ". In a cluster, start this node with empty log directories and run 'stele quorum readmit'. A single node needs "  \
    "a copy of its directories, or 'stele backup restore'"

/* The highest feature level that this version supports, and the level of a new cluster. Release 0.3 supports level 2.
 * Gate a feature on the cluster's level (stele_image.level) and a constant of its own, never on this one. */
enum { STELE_METADATA_LEVEL = 9 };

/** A record of a level that this version does not know. */
bool stele_metadata_is_too_new(const struct stele_metadata_record *record);

/** Records that are applied to an image, one batch after another. */
struct stele_metadata_replay {
    struct stele_env *env;
    struct stele_image *image; /* NULL: batches are verified, and no record is decoded */
    struct stele_arena arena;
    struct stele_error *error;
    const char *where; /* a path, for `error` */
    int64_t offset;    /* the next one */
    int64_t bytes;     /* applied */
    bool is_whole;     /* a footer was seen */
    int32_t done;      /* records of the batch at hand that are applied: it goes on behind them */
};

void stele_metadata_replay_init(struct stele_metadata_replay *replay, struct stele_env *env, struct stele_image *image,
                                const char *where, struct stele_error *error);
void stele_metadata_replay_deinit(struct stele_metadata_replay *replay);
enum stele_err stele_metadata_replay_fail(struct stele_metadata_replay *replay, enum stele_err err, const char *what);
/** Applies one whole batch. After NO_MEMORY it can be called again with the same one. Errors as those below. */
STELE_MUST_CHECK enum stele_err stele_metadata_replay_batch(struct stele_metadata_replay *replay, const uint8_t *batch,
                                                            size_t count);
/** Applies whole batches; what is left over is a part of one. Errors: CORRUPT, UNSUPPORTED_VERSION, FOREIGN (the first
 * record is not FORMAT), NO_MEMORY; said in `error`. */
STELE_MUST_CHECK enum stele_err stele_metadata_replay_bytes(struct stele_metadata_replay *replay, const uint8_t *bytes,
                                                            size_t count, size_t *out_used);

#endif
