/* Replaces a stopped Kafka by Stele on the same disks, and the reverse (docs/migrate.md).
 *
 * A plan holds the metadata that all nodes start from. Each command first checks everything and reports its findings.
 * It changes nothing if one of them is a refusal, or if the operator does not confirm. It can be killed at any point
 * and repeated. All calls block on the disk. */
#ifndef STELE_TAKEOVER_TAKEOVER_H
#define STELE_TAKEOVER_TAKEOVER_H

#include "base/arena.h"
#include "base/env.h"
#include "node/core/peer_list.h"

enum stele_takeover_finding {
    STELE_TAKEOVER_KEPT,
    STELE_TAKEOVER_NOTE,
    STELE_TAKEOVER_LEFT_OUT, /* it is lost, so the operator has to agree */
    STELE_TAKEOVER_REFUSED,
};

/** What the vfs does not offer. */
struct stele_takeover_host {
    void *arg;
    /* Gives a file a second name. A write through either name must not show through the other. */
    enum stele_err (*link)(void *arg, const char *from, const char *to);
    /* Makes all files and names below a directory durable. */
    enum stele_err (*sync_tree)(void *arg, const char *dir);
    /* Whether another process holds the lock of a file. It neither creates the file nor takes the lock. */
    bool (*is_locked)(void *arg, const char *path);
    /* Whether another process has a file open for writing. False if that cannot be told. */
    bool (*is_written)(void *arg, const char *path);
    /* Whether `path` is a directory of the file system of `parent`, and no symbolic link. */
    bool (*is_plain_dir)(void *arg, const char *parent, const char *path);
    /* Whether this user may read and write a file, or change the entries of a directory. */
    bool (*may_change)(void *arg, const char *path, bool is_dir);
    /* The kernel's reason for the last STELE_IO, or NULL. The pointer may be NULL too. */
    const char *(*io_reason)(void *arg);
    /* `text` may hold any bytes of a name in Kafka's metadata. */
    void (*report)(void *arg, enum stele_takeover_finding kind, const char *text);
    /* Called once, after the checks and before the first change. */
    bool (*confirm)(void *arg);
};

/** One command. After the first failure, `error` is set and nothing more is done. */
struct stele_takeover {
    struct stele_env *env;
    struct stele_takeover_host host;
    struct stele_arena arena;
    struct stele_error error;
    bool leaves_out;         /* set by the caller: plan and apply accept the findings LEFT_OUT */
    int refusals, omissions; /* the findings REFUSED and LEFT_OUT */
    bool is_rehearsal;       /* Kafka may be running, and nothing is locked or changed */
    bool plans_return;       /* plan has read Stele's directories, so its plan is for give-back */
    bool has_changed;        /* the operator confirmed, and files were changed */
};

enum { STELE_TAKEOVER_DEFAULTS = 9 };

/** A node's configuration. */
struct stele_takeover_node {
    int32_t node_id;
    const char *const *dirs; /* log.dirs */
    int dir_count;
    struct stele_peer_list peers;
    const char *advertised_id; /* advertised.cluster.id */
    int32_t min_isr;           /* 0: not set */
    bool compacts;             /* by log.cleanup.policy */
    bool is_controller_only;
    bool ignores_acls;                         /* it has no authorizer */
    bool denies_by_default;                    /* it has one, and a resource without an ACL is closed */
    int32_t defaults[STELE_TAKEOVER_DEFAULTS]; /* for new topics (takeover/file_settings.h); 0: not set */
    int64_t retention_ms, retention_bytes;
};

struct stele_takeover_bytes {
    const uint8_t *bytes;
    size_t count;
};

void stele_takeover_init(struct stele_takeover *run, struct stele_env *env, const struct stele_takeover_host *host);
void stele_takeover_deinit(struct stele_takeover *run);
/** No failure and no refusal so far. */
bool stele_takeover_is_ok(const struct stele_takeover *run);

/** Reads the metadata directories of a majority of the controllers, and writes nothing. Kafka's give a plan for apply,
 * and Stele's one for give-back. `nodes` are the configurations that the operator has named. The plan is in the run's
 * arena. It is empty after a refusal, and without `needs_plan`: a check accepts one controller, which may run.
 * It also reads the internal topics in these directories, and the start of each segment. */
struct stele_takeover_bytes stele_takeover_plan(struct stele_takeover *run, const char *const *dirs, int count,
                                                const struct stele_takeover_node *nodes, int node_count,
                                                bool needs_plan);
/** Makes the checks of plan and apply, with the node's own copy of the metadata. Kafka may be running. */
void stele_takeover_rehearse(struct stele_takeover *run, const struct stele_takeover_node *node);
/** Moves Kafka's files into kafka-before in each log directory, and builds Stele's from them. */
void stele_takeover_apply(struct stele_takeover *run, const struct stele_takeover_node *node,
                          struct stele_takeover_bytes plan);
/** Deletes Stele's files and moves Kafka's back, also after an interrupted apply. */
void stele_takeover_undo(struct stele_takeover *run, const struct stele_takeover_node *node);
/** Turns Stele's files into Kafka's, and deletes kafka-before. */
void stele_takeover_give_back(struct stele_takeover *run, const struct stele_takeover_node *node,
                              struct stele_takeover_bytes plan);
/** Deletes kafka-before. The node may be running. */
void stele_takeover_finish(struct stele_takeover *run, const struct stele_takeover_node *node);

#endif
