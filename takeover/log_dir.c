#include "takeover/log_dir.h"

#include "base/guard.h"
#include "takeover/metadata_dir.h"

#include <string.h>

static const struct {
    const char *word, *command;
} stages[TAKEOVER_STAGE_COUNT] = {
    [TAKEOVER_AT_REST] = {"", ""},
    [TAKEOVER_MOVING] = {"moving\n", "apply"},
    [TAKEOVER_BUILDING] = {"building\n", "apply"},
    [TAKEOVER_REMOVING] = {"removing\n", "undo"},
    [TAKEOVER_RESTORING] = {"restoring\n", "undo"},
    [TAKEOVER_RETURNING] = {"returning\n", "give-back"},
    [TAKEOVER_RETURNED] = {"returned\n", "give-back"},
};

static void lock(struct stele_takeover *run, struct takeover_dir *dir)
{
    struct stele_vfs *vfs = run->env->vfs;
    const enum stele_err err =
        vfs->ops->lock(vfs, stele_takeover_path(run, dir->path, STELE_LOCK_FILE).text, &dir->lock);
    if (err != STELE_LOCKED)
        (void)stele_takeover_check(run, err, "lock", dir->path);
    else if (STELE_GUARD(811))
        takeover_refuse(run, "%s is in use: stop Kafka or Stele on this node first", dir->path);
}

static void read_stage(struct takeover_dirs *dirs, struct takeover_dir *dir, unsigned allowed)
{
    struct stele_takeover *run = dirs->run;
    const char *word = (const char *)stele_takeover_read(run, dir->path, STELE_TAKEOVER_STAGE_FILE).bytes;
    int stage = 0;
    while (stage < TAKEOVER_STAGE_COUNT && strcmp(word, stages[stage].word) != 0)
        stage++;
    dir->has_before = stele_takeover_exists(run, dir->path, STELE_KAFKA_BEFORE_DIR);
    if (stage == TAKEOVER_STAGE_COUNT) {
        takeover_refuse(run, "%s/" STELE_TAKEOVER_STAGE_FILE " is corrupt or of another release", dir->path);
    } else if (stage != TAKEOVER_AT_REST) {
        dir->stage = (enum takeover_stage)stage;
        dirs->stages |= TAKEOVER_STAGE_BIT(stage);
        if ((allowed & TAKEOVER_STAGE_BIT(stage)) == 0 && STELE_GUARD(812))
            takeover_refuse(run, "stele takeover %s was interrupted in %s: run it again", stages[stage].command,
                            dir->path);
    }
}

/* While Kafka's entries are in two places, one in both is from a Kafka that has started in between. */
static void check_duplicates(struct stele_takeover *run, const struct takeover_dir *dir)
{
    if (dir->stage != TAKEOVER_MOVING && dir->stage != TAKEOVER_RESTORING)
        return;
    const struct takeover_names names = stele_takeover_list(run, dir->before);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.items[i];
        if (stele_takeover_stat(run, dir->before, name).is_dir && stele_takeover_exists(run, dir->path, name) &&
            STELE_GUARD(1803))
            takeover_refuse(
                run,
                "Kafka has created %s/%s after the interruption, and the original is in " STELE_KAFKA_BEFORE_DIR
                ": keep Kafka stopped, and move the new one out of the log directory",
                dir->path, name);
    }
}

static bool check_path(struct stele_takeover *run, const char *path, bool is_dir)
{
    if (run->host.may_change(run->host.arg, path, is_dir) || !STELE_GUARD(1060))
        return true;
    takeover_refuse(run,
                    "this user may not read and write %s: correct the owner and mode of all that is in that log "
                    "directory, with chown -R and chmod -R u+rwX",
                    path);
    return false;
}

/* Moving a directory and linking a file need write access, and so do both brokers. Kafka's metadata snapshots are
 * read-only, and are only read. The first fault of a log directory is enough. */
static void check_access(struct stele_takeover *run, const char *dir)
{
    bool is_allowed = check_path(run, dir, true);
    const struct takeover_names names =
        is_allowed ? stele_takeover_list(run, dir) : (struct takeover_names){.count = 0};
    for (size_t i = 0; i < names.count && is_allowed; i++) {
        const char *name = names.items[i];
        if (!stele_takeover_is_data(name) || !stele_takeover_stat(run, dir, name).is_dir)
            continue;
        const struct takeover_path path = stele_takeover_path(run, dir, name);
        is_allowed = check_path(run, path.text, true);
        if (!is_allowed || strcmp(name, TAKEOVER_METADATA_DIR) == 0)
            continue;
        const struct takeover_names files = stele_takeover_list(run, path.text);
        for (size_t k = 0; k < files.count && is_allowed; k++)
            is_allowed = check_path(run, stele_takeover_path(run, path.text, files.items[k]).text, false);
    }
}

/* A path can be spelled in many ways, so the directories are counted. One that has failed since does not count. */
static void check_all_named(const struct takeover_dirs *dirs)
{
    struct stele_takeover *run = dirs->run;
    const struct takeover_path metadata = stele_takeover_path(run, dirs->items[0].path, TAKEOVER_METADATA_DIR);
    const char *list = (const char *)stele_takeover_read(run, metadata.text, TAKEOVER_DIRS_FILE).bytes;
    struct stele_vfs *vfs = run->env->vfs;
    struct stele_stat stat;
    int unnamed = 0;
    for (const char *at = list; *at != 0; at += *at == ',') {
        const int bytes = (int)strcspn(at, ",");
        const char *before = stele_takeover_text(run, "%.*s/" STELE_KAFKA_BEFORE_DIR, bytes, at);
        unnamed += !stele_takeover_has_failed(run) && vfs->ops->stat(vfs, before, &stat) == STELE_OK;
        at += bytes;
    }
    for (int i = 0; i < dirs->count; i++)
        unnamed -= dirs->items[i].has_before;
    if (unnamed > 0 && STELE_GUARD(1061))
        takeover_refuse(run, "log.dirs lacks a directory that was taken over: name all of %s", list);
}

void stele_takeover_dirs_record(const struct takeover_dirs *dirs, const char *metadata_dir)
{
    const char *list = dirs->items[0].path;
    for (int i = 1; i < dirs->count; i++)
        list = stele_takeover_text(dirs->run, "%s,%s", list, dirs->items[i].path);
    stele_takeover_write(dirs->run, metadata_dir, TAKEOVER_DIRS_FILE, list, strlen(list));
}

bool stele_takeover_dirs_open(struct takeover_dirs *dirs, struct stele_takeover *run,
                              const struct stele_takeover_node *node, bool locks, unsigned allowed)
{
    *dirs = (struct takeover_dirs){.run = run};
    dirs->items = stele_takeover_alloc(run, (size_t)node->dir_count, sizeof(*dirs->items));
    for (; dirs->count < node->dir_count && !stele_takeover_has_failed(run); dirs->count++) {
        struct takeover_dir *dir = &dirs->items[dirs->count];
        dir->path = node->dirs[dirs->count];
        dir->before = stele_takeover_text(run, "%s/" STELE_KAFKA_BEFORE_DIR, dir->path);
        if (locks && !run->is_rehearsal)
            lock(run, dir);
        read_stage(dirs, dir, allowed);
        check_duplicates(run, dir);
    }
    if (dirs->count == 0)
        takeover_refuse(run, "log.dirs names no directory");
    else if (dirs->stages == 0 && !stele_takeover_exists(run, node->dirs[0], TAKEOVER_METADATA_DIR))
        takeover_refuse(run,
                        "%s has no " TAKEOVER_METADATA_DIR ": put the directory of metadata.log.dir first in log.dirs",
                        node->dirs[0]);
    else if (dirs->stages == 0)
        check_all_named(dirs);
    for (int i = 0; i < dirs->count && locks && stele_takeover_is_ok(run); i++)
        check_access(run, node->dirs[i]);
    return stele_takeover_is_ok(run);
}

void stele_takeover_dirs_close(struct takeover_dirs *dirs)
{
    for (int i = 0; i < dirs->count; i++) {
        if (dirs->items[i].lock != NULL)
            dirs->run->env->vfs->ops->close(dirs->items[i].lock);
    }
}

void stele_takeover_set_stage(struct stele_takeover *run, struct takeover_dir *dir, enum takeover_stage stage)
{
    dir->stage = stage;
    if (stage != TAKEOVER_AT_REST) {
        stele_takeover_replace(run, dir->path, STELE_TAKEOVER_STAGE_FILE, stages[stage].word,
                               strlen(stages[stage].word));
        return;
    }
    stele_takeover_remove(run, dir->path, STELE_TAKEOVER_STAGE_FILE ".tmp");
    stele_takeover_remove(run, dir->path, STELE_TAKEOVER_STAGE_FILE);
    stele_takeover_sync_dir(run, dir->path);
}

void stele_takeover_dirs_end(struct takeover_dirs *dirs)
{
    for (int i = dirs->count - 1; i >= 0; i--)
        stele_takeover_set_stage(dirs->run, &dirs->items[i], TAKEOVER_AT_REST);
}

bool stele_takeover_is_data(const char *name)
{
    static const char *const starts[] = {
        STELE_META_PROPERTIES_FILE, STELE_CLEAN_SHUTDOWN_FILE, TAKEOVER_BOOTSTRAP_FILE,  STELE_RECOVERY_POINT_FILE,
        STELE_LOG_START_FILE,       STELE_HIGH_WATERMARK_FILE, STELE_CLEANER_OFFSET_FILE};
    char topic[STELE_TOPIC_NAME_MAX + 1];
    int32_t partition = 0;
    enum stele_dir_kind kind;
    for (size_t i = 0; i < STELE_ARRAY_LEN(starts); i++) {
        if (stele_takeover_starts_with(name, starts[i]) &&
            (name[strlen(starts[i])] == 0 || strcmp(name + strlen(starts[i]), ".tmp") == 0))
            return true;
    }
    return stele_partition_dir_parse(name, topic, &partition, &kind) == STELE_OK ||
           (stele_takeover_starts_with(name, "stele-") && strcmp(name, STELE_TAKEOVER_STAGE_FILE) != 0 &&
            strcmp(name, STELE_TAKEOVER_STAGE_FILE ".tmp") != 0);
}

bool stele_takeover_is_of_topic(struct stele_takeover *run, const char *path, const struct stele_uuid *topic_id)
{
    struct stele_uuid found;
    const enum stele_err err = stele_partition_metadata_read(run->env->vfs, run->env->mem, path, &found);
    return err == STELE_NOT_FOUND ||
           (stele_takeover_check(run, err, "read " STELE_PARTITION_METADATA_FILE " in", path) &&
            stele_uuid_equal(&found, topic_id));
}

const char *stele_takeover_kafka_dir(struct stele_takeover *run, const struct takeover_dir *dir, const char *name)
{
    const bool is_split = dir->stage == TAKEOVER_MOVING || dir->stage == TAKEOVER_RESTORING;
    return dir->has_before && (!is_split || stele_takeover_exists(run, dir->before, name)) ? dir->before : dir->path;
}

void stele_takeover_bar_kafka(struct stele_takeover *run, const char *dir)
{
    static const char text[] = "# A stele takeover command is at work here, or was interrupted: run it again.\n"
                               "version=stele-takeover\n";
    if (STELE_GUARD(1804))
        stele_takeover_replace(run, dir, STELE_META_PROPERTIES_FILE, text, sizeof(text) - 1);
    else
        stele_takeover_remove(run, dir, STELE_META_PROPERTIES_FILE);
}

void stele_takeover_remove_data(struct stele_takeover *run, const struct takeover_dir *dir)
{
    stele_takeover_bar_kafka(run, dir->path);
    const struct takeover_names names = stele_takeover_list(run, dir->path);
    for (size_t i = 0; i < names.count; i++) {
        if (stele_takeover_is_data(names.items[i]) && strcmp(names.items[i], STELE_META_PROPERTIES_FILE) != 0)
            stele_takeover_remove(run, dir->path, names.items[i]);
    }
    stele_takeover_sync_dir(run, dir->path);
}

bool stele_takeover_read_identity(struct stele_takeover *run, const char *dir,
                                  struct stele_meta_properties *out_properties)
{
    const struct stele_takeover_bytes file = stele_takeover_read(run, dir, STELE_META_PROPERTIES_FILE);
    const char *text = (const char *)file.bytes;
    struct stele_error error = {.text = ""};
    const char *broker_id = strstr(text, "version=0") != NULL ? strstr(text, "broker.id=") : NULL;
    if (broker_id != NULL) { /* the later lines win */
        broker_id += strlen("broker.id=");
        text =
            stele_takeover_text(run, "%s\nversion=1\nnode.id=%.*s\n", text, (int)strcspn(broker_id, "\r\n"), broker_id);
    }
    if (file.count == 0)
        takeover_refuse(run, "%s has no " STELE_META_PROPERTIES_FILE ": name a log directory that Kafka has used", dir);
    else if (broker_id != NULL && strstr(text, "cluster.id=") == NULL)
        takeover_refuse(run, "%s is of a broker that uses ZooKeeper: migrate to KRaft first, or use a mirror", dir);
    else if (stele_meta_properties_parse(text, strlen(text), out_properties, &error) != STELE_OK)
        takeover_refuse(run, "%s/" STELE_META_PROPERTIES_FILE " is not valid: %s", dir, error.text);
    else
        return true;
    return false;
}

void stele_takeover_check_identity(struct stele_takeover *run, const char *dir, int32_t node_id, const char *cluster_id)
{
    struct stele_meta_properties found;
    if (stele_takeover_read_identity(run, dir, &found) &&
        (found.node_id != node_id || strcmp(found.cluster_id, cluster_id) != 0) && STELE_GUARD(813))
        takeover_refuse(run, "%s belongs to node %d of cluster %s, not to node %d of %s: check the plan and --config",
                        dir, (int)found.node_id, found.cluster_id, (int)node_id, cluster_id);
}
