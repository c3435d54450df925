/* The steps: search the top of the bucket, list the home's notices and snapshots, compare its newest snapshot with
 * those of the clusters that were passed over, and load the one that is wanted. */
#include "node/backup/backup_source.h"

#include "base/check.h"
#include "base/guard.h"

#include <stdio.h>
#include <string.h>

enum { MISSES_MAX = 10, TOP_ENTRIES = 64 };
enum { GUARD_COPY_WITH_OWN_RECORDS = 2906 };

static void begin(struct stele_backup_source *source);
static void select_snapshot(struct stele_backup_source *source);

static struct stele_backup_source *source_of(struct stele_backup_call *call)
{
    return STELE_CONTAINER_OF(call, struct stele_backup_source, call);
}

static void list(struct stele_backup_source *source, const char *prefix, const char *after,
                 void (*done)(struct stele_backup_call *call))
{
    STELE_ASSERT(!stele_backup_call_is_under_way(&source->call));
    struct stele_bucket_call call = {
        .op = STELE_BUCKET_LIST,
        .list = {.entries = source->entries, .capacity = prefix[0] == '\0' ? TOP_ENTRIES : STELE_BACKUP_SOURCE_LIST}};
    (void)snprintf(call.key, sizeof(call.key), "%s", prefix);
    (void)snprintf(call.list.after, sizeof(call.list.after), "%s", after);
    source->call = (struct stele_backup_call){.call = call, .done = done};
    stele_backup_io_start(source->io, &source->call);
}

static void list_snapshots(struct stele_backup_source *source, void (*done)(struct stele_backup_call *call))
{
    char prefix[STELE_BUCKET_KEY_BYTES];
    source->snapshot_count = 0;
    stele_backup_snapshot_key(source->home, NULL, prefix);
    list(source, prefix, "", done);
}

/* True if that was the last page. */
static bool take_snapshots(struct stele_backup_source *source)
{
    const struct stele_bucket_call *call = &source->call.call;
    const size_t room = (size_t)source->snapshot_count + (size_t)call->list.count + 1;
    struct stele_backup_snapshot *all =
        stele_mem_resize(source->io->env->mem, STELE_MEM_TOOL, source->snapshots, room * sizeof(*all));
    if (all == NULL) {
        stele_backup_io_fail(source->io, STELE_NO_MEMORY, "no memory is left to list the snapshots");
        return false;
    }
    source->snapshots = all;
    for (const struct stele_bucket_entry *entry = source->entries; entry < source->entries + call->list.count;
         entry++) {
        struct stele_backup_snapshot snapshot = {.bytes = entry->bytes, .modified_ms = entry->modified_ms};
        if (stele_backup_snapshot_key_parse(source->home, entry->key, &snapshot.point))
            all[source->snapshot_count++] = snapshot;
    }
    if (!call->list.has_more)
        return true;
    list(source, call->key, source->entries[call->list.count - 1].key, source->call.done);
    return false;
}

/* Loading. */

static void load(struct stele_backup_source *source, const char *home, const struct stele_backup_snapshot *snapshot,
                 struct stele_image *image, void (*done)(struct stele_snapshot_load *load))
{
    source->load = (struct stele_snapshot_load){.io = source->io, .home = home, .image = image, .done = done};
    stele_snapshot_load_begin(&source->load, snapshot);
}

/* A running cluster has deleted the snapshot since the listing. */
static void begin_again(struct stele_backup_source *source)
{
    if (++source->misses < MISSES_MAX)
        begin(source);
    else
        stele_backup_io_fail(source->io, STELE_NOT_FOUND, "the snapshot %s is listed, but cannot be read",
                             source->load.call.call.key);
}

static void compare_next(struct stele_backup_source *source);

static void loaded(struct stele_snapshot_load *ended)
{
    struct stele_backup_source *source = STELE_CONTAINER_OF(ended, struct stele_backup_source, load);
    const struct stele_backup_point *point = &source->snapshots[source->chosen].point;
    if (ended->error.err == STELE_OK) {
        source->at = point->at;
        source->snapshot_ms = point->is_dated ? point->time_ms : ended->written_ms;
        if (source->picked >= 0)
            compare_next(source);
    } else if (ended->error.err == STELE_NOT_FOUND) {
        begin_again(source);
    } else if (source->chosen == 0) {
        stele_backup_io_fail(source->io, STELE_CORRUPT, "every metadata snapshot %s is corrupt: %s",
                             source->choice.at_ms == STELE_BACKUP_AT_NEWEST ? "in the bucket" : "up to that time",
                             ended->error.text);
    } else {
        source->corrupt_count++;
        load(source, source->home, &source->snapshots[--source->chosen], &source->image, loaded);
    }
}

/* Comparing. */

static void refuse(struct stele_backup_source *source, const char *other, const char *why)
{
    source->needs_home = true;
    if (source->choice.home == NULL && !source->choice.only_inspects)
        stele_backup_io_fail(source->io, STELE_INVALID_ARGUMENT, "%s has backups of %d clusters, and %s %s %s",
                             source->io->bucket->url, source->cluster_count, other, why, source->home);
}

static void other_loaded(struct stele_snapshot_load *ended)
{
    struct stele_backup_source *source = STELE_CONTAINER_OF(ended, struct stele_backup_source, load);
    struct stele_backup_cluster *other = &source->clusters[source->compared++];
    if (ended->error.err == STELE_NOT_FOUND) {
        begin_again(source);
        return;
    }
    const struct stele_lineage_surplus others = stele_lineage_surplus(&source->other, &source->image);
    other->has_dropped_records = others.has_earlier || others.has_topics;
    if (others.has_later && STELE_GUARD(1720))
        refuse(source, other->home, "has later records than");
    else if (other->has_dropped_records && STELE_GUARD(1721))
        refuse(source, other->home, "has records or topics that were deleted in its restored copy");
    else if (ended->error.err == STELE_OK && stele_lineage_surplus(&source->image, &source->other).has_later &&
             STELE_GUARD(GUARD_COPY_WITH_OWN_RECORDS))
        refuse(source, other->home, "lacks the records that were written to its restored copy");
    stele_image_deinit(&source->other);
    if (source->io->error.err == STELE_OK)
        compare_next(source);
}

static void compare_next(struct stele_backup_source *source)
{
    source->compared += source->compared == source->picked;
    if (source->compared < source->cluster_count) {
        const struct stele_backup_cluster *other = &source->clusters[source->compared];
        load(source, other->home, &other->newest, &source->other, other_loaded);
        return;
    }
    source->picked = -1;
    if (source->choice.at_ms != STELE_BACKUP_AT_NEWEST)
        select_snapshot(source);
}

/* Selecting a snapshot. A clock may have stepped back, so the times need not rise. */

static void select_snapshot(struct stele_backup_source *source)
{
    const int64_t at_ms = source->picked >= 0 ? STELE_BACKUP_AT_NEWEST : source->choice.at_ms;
    source->corrupt_count = 0;
    source->chosen = at_ms == STELE_BACKUP_AT_OLDEST ? source->oldest : source->snapshot_count - 1;
    while (at_ms > 0 && source->chosen >= source->oldest &&
           stele_backup_snapshot_ms(&source->snapshots[source->chosen]) > at_ms)
        source->chosen--;
    if (source->chosen >= source->oldest)
        load(source, source->home, &source->snapshots[source->chosen], &source->image, loaded);
    else
        stele_backup_io_fail(source->io, STELE_OFFSET_OUT_OF_RANGE, "the backup of %s does not reach back that far",
                             source->home);
}

static void snapshots_listed(struct stele_backup_call *call)
{
    struct stele_backup_source *source = source_of(call);
    if (!take_snapshots(source))
        return;
    source->oldest = 0;
    while (source->oldest + 1 < source->snapshot_count && !source->snapshots[source->oldest].point.is_dated &&
           STELE_GUARD(1722))
        source->oldest++;
    if (source->snapshot_count > 0)
        select_snapshot(source);
    else
        stele_backup_io_fail(source->io, STELE_NOT_FOUND, "%s has no backup of cluster %s", source->io->bucket->url,
                             source->home);
}

static void notices_listed(struct stele_backup_call *call)
{
    struct stele_backup_source *source = source_of(call);
    struct stele_claim claim;
    for (int i = 0; i < call->call.list.count; i++)
        source->has_notice |= stele_claim_key_parse(source->entries[i].key, &claim) && claim.is_notice;
    list_snapshots(source, snapshots_listed);
}

static void open_home(struct stele_backup_source *source, const char *home)
{
    char prefix[STELE_BUCKET_KEY_BYTES], after[STELE_BUCKET_KEY_BYTES];
    (void)snprintf(source->home, sizeof(source->home), "%s", home);
    stele_claim_key(home, &(struct stele_claim){.is_notice = true}, after);
    (void)snprintf(prefix, sizeof(prefix), "%.*s", (int)(strrchr(after, '/') + 1 - after), after);
    list(source, prefix, after, notices_listed);
}

/* Searching. */

static void choose(struct stele_backup_source *source)
{
    const char *url = source->io->bucket->url, *wanted = source->choice.home;
    const int picked = stele_lineage_pick(source->clusters, source->cluster_count);
    int found = wanted == NULL ? picked : source->cluster_count - 1;
    while (wanted != NULL && found >= 0 && strcmp(source->clusters[found].home, wanted) != 0)
        found--;
    if (found < 0 && wanted == NULL && source->choice.only_inspects)
        found = stele_lineage_latest(source->clusters, source->cluster_count);
    source->needs_home = found != picked;
    source->picked = found == picked && source->cluster_count > 1 ? picked : -1;
    if (found >= 0)
        open_home(source, source->clusters[found].home);
    else if (wanted != NULL)
        stele_backup_io_fail(source->io, STELE_NOT_FOUND,
                             "a restore would not find this cluster's backup: the listing of %s shows no snapshot "
                             "below %s/",
                             url, wanted);
    else if (source->cluster_count == 0)
        stele_backup_io_fail(source->io, STELE_NOT_FOUND,
                             "%s has no backup; name the remote.storage.url of a cluster with remote.backup.enable",
                             url);
    else
        stele_backup_io_fail(source->io, STELE_INVALID_ARGUMENT, "%s has backups of %d clusters", url,
                             source->cluster_count);
}

static void top_listed(struct stele_backup_call *call);

static void search_on(struct stele_backup_source *source)
{
    source->needs_home = source->cluster_count == STELE_BACKUP_CLUSTERS_MAX;
    if (!source->needs_home)
        list(source, "", source->cursor, top_listed);
    else if (source->choice.home != NULL)
        open_home(source, source->choice.home);
    else
        stele_backup_io_fail(source->io, STELE_INVALID_ARGUMENT, "%s has backups of %d or more clusters",
                             source->io->bucket->url, source->cluster_count);
}

static void claims_listed(struct stele_backup_call *call)
{
    struct stele_backup_source *source = source_of(call);
    struct stele_backup_cluster *cluster = &source->clusters[source->cluster_count - 1];
    struct stele_claim claim;
    for (int i = 0; i < call->call.list.count; i++) {
        if (stele_claim_key_parse(source->entries[i].key, &claim) && !claim.is_notice)
            cluster->claimed_ms = stele_max_i64(cluster->claimed_ms, source->entries[i].modified_ms);
    }
    if (call->call.list.has_more)
        list(source, call->call.key, source->entries[call->call.list.count - 1].key, claims_listed);
    else
        search_on(source);
}

static void home_listed(struct stele_backup_call *call)
{
    struct stele_backup_source *source = source_of(call);
    struct stele_claim_listing unused;
    if (!take_snapshots(source))
        return;
    if (source->snapshot_count == 0) {
        search_on(source);
        return;
    }
    STELE_ASSERT(source->cluster_count < STELE_BACKUP_CLUSTERS_MAX);
    struct stele_backup_cluster *cluster = &source->clusters[source->cluster_count++];
    *cluster = (struct stele_backup_cluster){.newest = source->snapshots[source->snapshot_count - 1],
                                             .began_ms = source->snapshots[0].modified_ms};
    memcpy(cluster->home, source->home, sizeof(cluster->home));
    const struct stele_bucket_call claims = stele_claim_list(source->home, &unused);
    list(source, claims.key, "", claims_listed);
}

/* Each name at the top is visited once: the cursor skips what lies below it, because '0' follows '/'. */
static void top_listed(struct stele_backup_call *call)
{
    struct stele_backup_source *source = source_of(call);
    for (int i = 0; i < call->call.list.count; i++) {
        const char *key = source->entries[i].key;
        const size_t count = strcspn(key, "/");
        (void)snprintf(source->cursor, sizeof(source->cursor), "%.*s%s", (int)count, key, key[count] == '/' ? "0" : "");
        if (key[count] == '/' && count < sizeof(source->home)) {
            (void)snprintf(source->home, sizeof(source->home), "%.*s", (int)count, key);
            list_snapshots(source, home_listed);
            return;
        }
    }
    if (call->call.list.has_more)
        list(source, "", source->cursor, top_listed);
    else
        choose(source);
}

static void begin(struct stele_backup_source *source)
{
    source->cluster_count = source->compared = 0;
    source->picked = -1;
    source->has_notice = false;
    if (source->choice.home == NULL || source->choice.must_find)
        list(source, "", "", top_listed);
    else
        open_home(source, source->choice.home);
}

void stele_backup_source_open(struct stele_backup_source *source, struct stele_backup_io *io,
                              const struct stele_backup_choice *choice)
{
    memset(source, 0, sizeof(*source));
    source->io = io;
    if (choice != NULL)
        source->choice = *choice;
    stele_image_init(&source->image, io->env->mem);
    stele_image_init(&source->other, io->env->mem);
    begin(source);
}

int stele_backup_source_before_deletion(const struct stele_backup_source *source)
{
    for (int i = source->chosen + 1; i + 1 < source->snapshot_count; i++) {
        if (source->snapshots[i + 1].point.follows_deletion)
            return i;
    }
    return -1;
}

void stele_backup_source_close(struct stele_backup_source *source)
{
    STELE_ASSERT(!stele_backup_call_is_under_way(&source->call));
    stele_snapshot_load_deinit(&source->load);
    stele_mem_free(source->io->env->mem, source->snapshots);
    stele_image_deinit(&source->image);
    stele_image_deinit(&source->other);
}
