#include "node/backup/backup_source.h"

#include "base/check.h"
#include "node/core/bucket_claim.h"
#include "proto/record_batch.h"

#include <stdio.h>

enum { MISSES_MAX = 10, READS_MAX = 3, SNAPSHOT_BYTES_MAX = 1 << 30 };

static struct stele_backup_source *source_of(struct stele_backup_call *call)
{
    return STELE_CONTAINER_OF(call, struct stele_backup_source, call);
}

static void list(struct stele_backup_source *source, const char *prefix, const char *after,
                 void (*done)(struct stele_backup_call *call))
{
    STELE_ASSERT(!stele_backup_call_is_under_way(&source->call));
    struct stele_bucket_call call = {.op = STELE_BUCKET_LIST,
                                     .list = {.entries = source->entries, .capacity = STELE_BACKUP_SOURCE_LIST}};
    (void)snprintf(call.key, sizeof(call.key), "%s", prefix);
    (void)snprintf(call.list.after, sizeof(call.list.after), "%s", after);
    source->call = (struct stele_backup_call){.call = call, .done = done};
    stele_backup_io_start(source->io, &source->call);
}

static void list_snapshots(struct stele_backup_source *source, const struct stele_uuid *cluster_id);

/* Loading. */

static enum stele_err apply(struct stele_backup_source *source, struct stele_error *error)
{
    const struct stele_bucket_call *call = &source->call.call;
    struct stele_metadata_replay replay;
    struct stele_batch_header first;
    char id[STELE_UUID_TEXT_BYTES];
    size_t used = 0;
    stele_uuid_text(&source->cluster.id, id);
    stele_metadata_replay_init(&replay, source->io->env, &source->image, call->key, error);
    enum stele_err err = stele_metadata_replay_bytes(&replay, source->bytes, call->get.got, &used);
    char home[STELE_BUCKET_HOME_BYTES] = "";
    if (source->image.cluster_id != NULL)
        stele_bucket_home(source->image.cluster_id, source->image.backup.fork_id, home);
    if (err == STELE_OK && (used < call->get.got || !replay.is_whole || strcmp(home, id) != 0))
        err = stele_metadata_replay_fail(&replay, STELE_CORRUPT, "the snapshot is incomplete or another cluster's");
    stele_metadata_replay_deinit(&replay);
    if (err == STELE_OK)
        err = stele_batch_header_read(source->bytes, used, &first);
    if (err == STELE_OK)
        source->snapshot_ms = first.base_timestamp;
    else
        stele_image_deinit(&source->image);
    return err;
}

static void load(struct stele_backup_source *source);

static void loaded(struct stele_backup_call *call)
{
    struct stele_backup_source *source = source_of(call);
    struct stele_error error = {.text = ""};
    const enum stele_err err = call->call.cause == STELE_BUCKET_OK ? apply(source, &error) : STELE_NOT_FOUND;
    stele_wipe(source->bytes, call->call.get.count); /* it has the users' verifiers */
    stele_mem_free(source->io->env->mem, source->bytes);
    source->bytes = NULL;
    if (err == STELE_OK)
        return;
    if (err == STELE_NOT_FOUND && ++source->misses < MISSES_MAX) { /* a running cluster has replaced it */
        list_snapshots(source, &source->cluster_id);
        return;
    }
    if (err == STELE_NOT_FOUND || err == STELE_NO_MEMORY || err == STELE_UNSUPPORTED_VERSION) {
        stele_backup_io_fail(source->io, err, "cannot load the snapshot %s: %s", call->call.key,
                             error.text[0] != '\0' ? error.text : stele_err_text(err));
        return;
    }
    source->corrupt_count += ++source->mismatches % READS_MAX == 0;
    if (source->corrupt_count < source->cluster.count)
        load(source);
    else
        stele_backup_io_fail(source->io, STELE_CORRUPT, "every metadata snapshot in the bucket is corrupt: %s",
                             error.text);
}

static void load(struct stele_backup_source *source)
{
    STELE_ASSERT(source->is_chosen && source->corrupt_count < source->cluster.count);
    STELE_ASSERT(source->bytes == NULL && !stele_backup_call_is_under_way(&source->call));
    const struct stele_backup_snapshot *snapshot = &source->cluster.snapshots[source->corrupt_count];
    const size_t bytes = (size_t)stele_min_i64(snapshot->bytes, SNAPSHOT_BYTES_MAX) + 1;
    char id[STELE_UUID_TEXT_BYTES];
    source->at = snapshot->point.at;
    source->bytes = stele_mem_raw(source->io->env->mem, STELE_MEM_TOOL, bytes);
    if (source->bytes == NULL) {
        stele_backup_io_fail(source->io, STELE_NO_MEMORY, "no memory is left for the metadata snapshot");
        return;
    }
    source->call = (struct stele_backup_call){
        .call = {.op = STELE_BUCKET_GET, .get = {.count = bytes, .into = source->bytes}}, .done = loaded};
    stele_uuid_text(&source->cluster.id, id);
    stele_backup_snapshot_key(id, &snapshot->point, source->call.call.key);
    stele_backup_io_start(source->io, &source->call);
}

/* Choosing a cluster. */

static bool is_passed_over(const struct stele_backup_source *source, const struct stele_backup_cluster *cluster)
{
    STELE_ASSERT(cluster->count > 0);
    const struct stele_backup_snapshot *own = &cluster->snapshots[0];
    for (int i = 0; i < source->cluster_count; i++) {
        const struct stele_backup_cluster *other = &source->clusters[i];
        const struct stele_backup_snapshot *others = &other->snapshots[0];
        if (stele_backup_is_restored_from(&other->id, &cluster->id, own->point.at.end_offset))
            return true;
        if (stele_backup_is_restored_from(&cluster->id, &other->id, -1) && others->modified_ms > own->modified_ms &&
            !stele_backup_is_restored_from(&cluster->id, &other->id, others->point.at.end_offset))
            return true;
    }
    return false;
}

static void choose(struct stele_backup_source *source)
{
    const char *url = source->io->bucket->url;
    int count = 0;
    for (int i = 0; i < source->cluster_count; i++) {
        if (!is_passed_over(source, &source->clusters[i])) {
            source->cluster = source->clusters[i];
            count++;
        }
    }
    source->is_chosen = true;
    source->cluster_id = source->cluster.id;
    if (count == 1)
        load(source);
    else if (source->cluster_count == 0)
        stele_backup_io_fail(source->io, STELE_NOT_FOUND,
                             "%s has no backup; name the remote.storage.url of a cluster with remote.backup.enable",
                             url);
    else
        stele_backup_io_fail(source->io, STELE_INVALID_ARGUMENT, "%s has backups of %d clusters", url,
                             source->cluster_count);
}

/* Each name at the top is visited once: the cursor skips what lies below it, because '0' follows '/'. */
static void top_listed(struct stele_backup_call *call)
{
    struct stele_backup_source *source = source_of(call);
    for (int i = 0; i < call->call.list.count; i++) {
        const char *key = source->entries[i].key;
        const size_t count = strcspn(key, "/");
        struct stele_uuid id;
        (void)snprintf(source->cursor, sizeof(source->cursor), "%.*s%s", (int)count, key, key[count] == '/' ? "0" : "");
        if (key[count] == '/' && stele_uuid_parse(key, count, &id) == STELE_OK) {
            list_snapshots(source, &id);
            return;
        }
    }
    if (call->call.list.has_more)
        list(source, "", source->cursor, top_listed);
    else
        choose(source);
}

static void cluster_listed(struct stele_backup_source *source, const char *id)
{
    if (source->is_chosen && source->cluster.count == 0) {
        stele_backup_io_fail(source->io, STELE_NOT_FOUND, "%s has no backup of cluster %s", source->io->bucket->url,
                             id);
    } else if (source->is_chosen) {
        source->corrupt_count = source->mismatches = 0;
        load(source);
    } else if (source->cluster_count == STELE_BACKUP_CLUSTERS_MAX) {
        stele_backup_io_fail(source->io, STELE_INVALID_ARGUMENT, "%s has backups of %d or more clusters",
                             source->io->bucket->url, source->cluster_count);
    } else {
        if (source->cluster.count > 0)
            source->clusters[source->cluster_count++] = source->cluster;
        list(source, "", source->cursor, top_listed);
    }
}

static void snapshots_listed(struct stele_backup_call *call)
{
    struct stele_backup_source *source = source_of(call);
    struct stele_backup_cluster *cluster = &source->cluster;
    char id[STELE_UUID_TEXT_BYTES];
    stele_uuid_text(&cluster->id, id);
    for (int i = 0; i < call->call.list.count; i++) {
        const struct stele_bucket_entry *entry = &source->entries[i];
        struct stele_backup_snapshot snapshot = {.bytes = entry->bytes, .modified_ms = entry->modified_ms};
        if (!stele_backup_snapshot_key_parse(id, entry->key, &snapshot.point))
            continue;
        memmove(cluster->snapshots + 1, cluster->snapshots, sizeof(cluster->snapshots) - sizeof(snapshot));
        cluster->snapshots[0] = snapshot;
        cluster->count += cluster->count < STELE_BACKUP_SNAPSHOTS_KEPT;
    }
    if (call->call.list.has_more)
        list(source, call->call.key, source->entries[call->call.list.count - 1].key, snapshots_listed);
    else
        cluster_listed(source, id);
}

static void list_snapshots(struct stele_backup_source *source, const struct stele_uuid *cluster_id)
{
    char id[STELE_UUID_TEXT_BYTES], prefix[STELE_BUCKET_KEY_BYTES];
    source->cluster = (struct stele_backup_cluster){.id = *cluster_id};
    stele_uuid_text(cluster_id, id);
    stele_backup_snapshot_key(id, NULL, prefix);
    list(source, prefix, "", snapshots_listed);
}

void stele_backup_source_open(struct stele_backup_source *source, struct stele_backup_io *io,
                              const struct stele_uuid *cluster_id)
{
    *source = (struct stele_backup_source){.io = io, .is_chosen = cluster_id != NULL};
    stele_image_init(&source->image, io->env->mem);
    if (cluster_id == NULL) {
        list(source, "", "", top_listed);
        return;
    }
    source->cluster_id = *cluster_id;
    list_snapshots(source, cluster_id);
}

void stele_backup_source_close(struct stele_backup_source *source)
{
    STELE_ASSERT(!stele_backup_call_is_under_way(&source->call));
    stele_mem_free(source->io->env->mem, source->bytes);
    stele_image_deinit(&source->image);
}
