/* A node's log directories during a command: their locks, their entries, and how far a command has come in each.
 *
 * The file stele-takeover holds the stage. A command marks every directory before it changes one, and removes the
 * marks when all are complete. Stele does not start meanwhile. Kafka does not start without a valid meta.properties, so
 * that file is the first to go and the last to come. An invalid one takes its place, because Kafka's containers would
 * format a directory without any. */
#ifndef STELE_TAKEOVER_LOG_DIR_H
#define STELE_TAKEOVER_LOG_DIR_H

#include "storage/files/checkpoint.h"
#include "storage/files/takeover_names.h"
#include "takeover/run.h"

#define TAKEOVER_BOOTSTRAP_FILE "bootstrap.checkpoint"
/** In Stele's metadata directory: log.dirs as apply was given it. */
#define TAKEOVER_DIRS_FILE "kafka-log-dirs"
/** finish gives kafka-before this name before it deletes a file, so undo never restores a part of it. */
#define TAKEOVER_DELETED_DIR STELE_KAFKA_BEFORE_DIR ".deleted"

enum takeover_stage {
    TAKEOVER_AT_REST,
    TAKEOVER_MOVING,    /* apply: Kafka's entries are in the directory or in kafka-before */
    TAKEOVER_BUILDING,  /* apply: all are in kafka-before, and those beside it are incomplete */
    TAKEOVER_REMOVING,  /* undo: the same */
    TAKEOVER_RESTORING, /* undo: as MOVING */
    TAKEOVER_RETURNING, /* give-back: the entries are being converted */
    TAKEOVER_RETURNED,  /* give-back: all directories are converted, and kafka-before is being deleted */
    TAKEOVER_STAGE_COUNT
};

#define TAKEOVER_STAGE_BIT(stage) (1u << (stage))

struct takeover_dir {
    const char *path, *before; /* `before` is its kafka-before */
    enum takeover_stage stage;
    bool has_before;
    struct stele_file *lock;
};

struct takeover_dirs {
    struct stele_takeover *run;
    struct takeover_dir *items;
    int count;
    unsigned stages; /* those that were found, other than AT_REST */
};

/** Locks the directories if `locks`, and reads their stages. It refuses a running node, a stage that is not in
 * `allowed`, a first directory without a metadata log, and a list that lacks a directory which was taken over. With
 * `locks` it also refuses data that this user may not change. Returns whether the run may go on. Close them in any
 * case. */
bool stele_takeover_dirs_open(struct takeover_dirs *dirs, struct stele_takeover *run,
                              const struct stele_takeover_node *node, bool locks, unsigned allowed);
void stele_takeover_dirs_close(struct takeover_dirs *dirs);
/** Writes TAKEOVER_DIRS_FILE, and does not sync. */
void stele_takeover_dirs_record(const struct takeover_dirs *dirs, const char *metadata_dir);
/** Durably. */
void stele_takeover_set_stage(struct stele_takeover *run, struct takeover_dir *dir, enum takeover_stage stage);
/** Sets every directory to AT_REST, the first one last. */
void stele_takeover_dirs_end(struct takeover_dirs *dirs);

/** Whether an entry of a log directory is data of Kafka or Stele. All others stay where they are. */
bool stele_takeover_is_data(const char *name);
/** Whether the directory of a partition is of that topic. Kafka writes partition.metadata late, so one without it is.
 */
bool stele_takeover_is_of_topic(struct stele_takeover *run, const char *path, const struct stele_uuid *topic_id);
/** The directory that holds Kafka's entry `name` now, unless give-back has begun. */
const char *stele_takeover_kafka_dir(struct stele_takeover *run, const struct takeover_dir *dir, const char *name);
/** Replaces meta.properties, durably, by one with which Kafka neither starts nor formats the directory. */
void stele_takeover_bar_kafka(struct stele_takeover *run, const char *dir);
/** Bars Kafka, and deletes the other data beside kafka-before, durably. */
void stele_takeover_remove_data(struct stele_takeover *run, const struct takeover_dir *dir);
/** Reads meta.properties, also in the version that a broker keeps after its migration from ZooKeeper. False after a
 * refusal. */
bool stele_takeover_read_identity(struct stele_takeover *run, const char *dir,
                                  struct stele_meta_properties *out_properties);
/** Refuses a directory of another node or cluster. */
void stele_takeover_check_identity(struct stele_takeover *run, const char *dir, int32_t node_id,
                                   const char *cluster_id);

#endif
