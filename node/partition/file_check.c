#include "node/partition/file_check.h"

#include "node/core/context.h"
#include "node/partition/partition_struct.h"
#include "replication/guard.h"
#include "storage/files/checkpoint.h"

enum { SEGMENTS_PER_TICK = 128, CHECKS_PER_ID_READ = 16 };

struct checked_segment {
    struct stele_partition *partition; /* it counts the job, and so stays; the job reads only its name */
    int index;
    struct stele_segment_probe probe;
    bool is_lost, lacks_id; /* the results */
};

struct file_check {
    struct stele_job job;
    struct stele_list link; /* in shard->file_checks */
    struct stele_shard *shard;
    int dir, count;
    const char *dir_path;
    bool is_running;
    struct checked_segment segments[SEGMENTS_PER_TICK];
};

static struct file_check *check_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct file_check, link);
}

static void check_work(struct stele_job *job)
{
    struct file_check *check = STELE_CONTAINER_OF(job, struct file_check, job);
    struct stele_vfs *vfs = job->env->vfs;
    char dir[STELE_PATH_BYTES], path[STELE_PATH_BYTES];
    for (int i = 0; i < check->count; i++) {
        struct checked_segment *segment = &check->segments[i];
        struct stele_stat stat;
        if (stele_path_join(dir, check->dir_path, segment->partition->name) != STELE_OK)
            continue;
        segment->is_lost = stele_segment_probe_fails(job->env, dir, &segment->probe);
        if (segment->index > 0 || stele_path_join(path, dir, STELE_PARTITION_METADATA_FILE) != STELE_OK)
            continue;
        const enum stele_err err = vfs->ops->stat(vfs, path, &stat);
        segment->lacks_id = err == STELE_NOT_FOUND || (err == STELE_OK && stat.bytes == 0);
    }
}

static bool has_segment(const struct stele_partition *partition, int index)
{
    return partition->state == STELE_PARTITION_OPEN && !stele_partition__is_held(partition) &&
           index < stele_log_segment_count(partition->log);
}

/* The log may have deleted or truncated the segment meanwhile, so a loss is confirmed against the log as it is now. */
static void take_result(const struct checked_segment *segment)
{
    struct stele_partition *partition = segment->partition;
    if (segment->is_lost && (!STELE_GUARD(1933) || stele_log_has_lost_segment(partition->log, segment->index)))
        stele_partition__files_lost(partition);
    else if (segment->index > 0 || !partition->names.are_synced)
        return;
    else if (segment->lacks_id)
        stele_partition__name_again(partition);
    else if (++partition->names.checks % CHECKS_PER_ID_READ == 0 && STELE_GUARD(865))
        stele_partition__check_name(partition);
}

static void free_check(struct file_check *check)
{
    stele_list_remove(&check->link);
    stele_mem_free(check->shard->env->mem, check);
}

static void check_done(struct stele_job *job)
{
    struct file_check *check = STELE_CONTAINER_OF(job, struct file_check, job);
    for (int i = 0; i < check->count; i++) {
        struct stele_partition *partition = check->segments[i].partition;
        if (!check->shard->is_stopping && partition->dir == check->dir &&
            has_segment(partition, check->segments[i].index))
            take_result(&check->segments[i]);
        stele_partition__job_done(partition);
    }
    free_check(check);
}

/* NULL: the directory's last check still runs, or there is no memory. */
static struct file_check *check_of(struct stele_shard *shard, int dir)
{
    for (struct stele_list *link = shard->file_checks.next; link != &shard->file_checks; link = link->next) {
        if (check_at(link)->dir == dir)
            return check_at(link)->is_running ? NULL : check_at(link);
    }
    struct file_check *check = stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*check));
    if (check == NULL)
        return NULL;
    check->shard = shard;
    check->dir = dir;
    check->dir_path = stele_log_dirs_path(shard->node->log_dirs, dir);
    /* In one lane, the shards' checks of a hung disk take only one thread. */
    check->job = (struct stele_job){.work = check_work, .done = check_done, .lane = check->dir_path};
    stele_list_init(&check->link);
    stele_list_push(&shard->file_checks, &check->link);
    return check;
}

void stele_file_check_tick(struct stele_shard *shard)
{
    struct stele_partition *partition = stele_partition_find(shard, &shard->file_check_key);
    if (partition == NULL) {
        partition = STELE_GUARD(37) ? shard->partitions : NULL;
        shard->file_check_segment = 0;
    }
    for (int count = 0; partition != NULL && count < SEGMENTS_PER_TICK;) {
        const int index = shard->file_check_segment++;
        struct file_check *check = has_segment(partition, index) ? check_of(shard, partition->dir) : NULL;
        if (check == NULL) {
            partition = partition->hh.next;
            shard->file_check_segment = 0;
            continue;
        }
        check->segments[check->count++] = (struct checked_segment){
            .partition = partition, .index = index, .probe = stele_log_probe(partition->log, index)};
        stele_partition__job_begin(partition);
        count++;
    }
    shard->file_check_key = partition != NULL ? partition->key : (struct stele_partition_key){.number = -1};
    for (struct stele_list *link = shard->file_checks.next; link != &shard->file_checks; link = link->next) {
        if (!check_at(link)->is_running)
            shard->env->ops->job(shard->env, &check_at(link)->job);
        check_at(link)->is_running = true;
    }
}

void stele_file_checks_free(struct stele_shard *shard)
{
    while (!stele_list_is_empty(&shard->file_checks))
        free_check(check_at(shard->file_checks.next));
}
