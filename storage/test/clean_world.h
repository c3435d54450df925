/* A compacted log on a simulated disk with its model, for the tests of the cleaner. */
#ifndef STELE_STORAGE_TEST_CLEAN_WORLD_H
#define STELE_STORAGE_TEST_CLEAN_WORLD_H

#include "storage/cleaner/cleaner.h"
#include "storage/test/keyed_model.h"
#include "storage/test/log_world.h"

enum { CLEAN_RETENTION_MS = 10000 };

struct clean_world {
    struct log_world w;
    struct keyed_model model;
    struct stele_clean_options options;
    bool is_clock_trusted;
    int64_t reference_lag_ms; /* how far the time that the cleaner is given is behind the local clock */
    int64_t horizon;
    struct stele_clean_stats stats; /* of the last pass */
    int steps;                      /* the same */
};

/** An open, empty log whose segments roll only by clean_seal; a trusted clock, and no other replica. */
void clean_world_init(struct clean_world *c, uint64_t seed);
void clean_world_deinit(struct clean_world *c);
int clean_set_up(void **state);
int clean_tear_down(void **state);
/** Applies c->w.open.config. */
void clean_configure(struct clean_world *c);

/** Words separated by blanks. Each is a batch of keyed_model.h's letters, with "3:" in front for producer 3, or
 * "3+" (commit), "3-" (abort), "^" (new leader epoch), "|" (clean_seal). */
void clean_write(struct clean_world *c, const char *script);
/** Rolls, flushes and commits everything. */
void clean_seal(struct clean_world *c);

struct stele_clean_choice clean_choose(struct clean_world *c);
enum stele_err clean_begin(struct clean_world *c, struct stele_clean_pass **out_pass);
/** Runs the pass to its end. The error's text is in c->w.error. */
enum stele_err clean_finish(struct clean_world *c, struct stele_clean_pass *pass);
enum stele_err clean_run(struct clean_world *c);
/** The oracles of the model hold. */
void clean_check(struct clean_world *c);
/** Also, the log holds exactly `text` (see keyed_text). */
void clean_expect(struct clean_world *c, const char *text);
/** No temporary file is left, and the verifier finds nothing. */
void clean_check_files(struct clean_world *c);

#endif
