#include "node/broker/disk_monitor.h"

#include "base/guard.h"
#include "node/broker/broker.h"
#include "node/broker/removal.h"
#include "node/partition/partitions.h"

enum { CHECK_MS = 1000 };

/* Free space. */

static void tell_shard(struct stele_visit *visit, struct stele_shard *shard)
{
    (void)visit;
    stele_partitions_space_changed(shard);
}

static void take_space(struct stele_disk_monitor *monitor)
{
    struct stele_broker *broker = monitor->broker;
    struct stele_node_context *node = broker->node;
    int32_t full_count = 0;
    bool is_changed = false, is_any_low = false;
    for (int i = 0; i < node->dir_count; i++) {
        struct stele_dir_state *dir = &node->dirs[i];
        const bool is_online = !stele_log_dirs_is_offline(node->log_dirs, i);
        const bool is_full = is_online && stele_log_dirs_is_measured_full(node->log_dirs, i);
        const bool is_low = is_online && stele_log_dirs_is_low(node->log_dirs, i);
        is_changed = is_changed || is_full != dir->is_full || is_low != dir->is_low;
        dir->is_full = is_full;
        dir->is_low = is_low;
        full_count += is_full;
        is_any_low = is_any_low || is_low;
    }
    if (is_changed)
        stele_visit_begin(&monitor->visit);
    if (is_any_low) {
        stele_removals_hurry(broker);
        stele_moves_hurry(broker);
    }
    if (full_count != monitor->report.full_directory_count) {
        monitor->report.full_directory_count = full_count;
        stele_life_report_disks(&broker->life, monitor->report);
    }
}

static void measure_work(struct stele_job *job)
{
    const struct stele_node_context *node = STELE_CONTAINER_OF(job, struct stele_disk_monitor, job)->broker->node;
    for (int i = 0; i < node->dir_count; i++) {
        stele_log_dirs_measure(node->log_dirs, i);
        if (node->options.sync_us != NULL && !stele_log_dirs_is_offline(node->log_dirs, i))
            node->dirs[i].sync_us = node->options.sync_us(node->options.arg, node->dir_paths[i]);
        if (node->options.space_measured != NULL && !stele_log_dirs_is_offline(node->log_dirs, i))
            node->options.space_measured(node->options.arg, i, node->dir_paths[i],
                                         stele_log_dirs_free_bytes(node->log_dirs, i),
                                         stele_log_dirs_reserve(node->log_dirs));
    }
}

static void measure_done(struct stele_job *job)
{
    struct stele_disk_monitor *monitor = STELE_CONTAINER_OF(job, struct stele_disk_monitor, job);
    monitor->is_measuring = false;
    if (monitor->broker->node->phase == STELE_PHASE_SERVING)
        take_space(monitor);
    stele_node_check_stopped(monitor->broker->node);
}

static void measure(struct stele_disk_monitor *monitor)
{
    if (monitor->is_measuring)
        return;
    monitor->is_measuring = true;
    monitor->job = (struct stele_job){.work = measure_work, .done = measure_done};
    stele_node_dirs_job(monitor->broker->node, &monitor->job);
}

/* Hung operations. */

static void check_oldest_operation(struct stele_disk_monitor *monitor, int64_t timeout_ms)
{
    struct stele_node_context *node = monitor->broker->node;
    struct stele_env *env = monitor->broker->shard->env;
    const struct stele_node_options *options = &node->options;
    const int64_t began_us = options->oldest_io_us != NULL && timeout_ms > 0 ? options->oldest_io_us(options->arg) : -1;
    const bool is_same = began_us >= 0 && began_us == monitor->oldest_io_us;
    monitor->oldest_io_us = began_us;
    monitor->stalled_ms = is_same ? monitor->stalled_ms + CHECK_MS : 0;
    const bool is_late = began_us >= 0 && stele_env_mono_us(env) - began_us >= timeout_ms * 500;
    if (is_late)
        monitor->slow_until_ms = stele_env_mono_ms(env) + timeout_ms;
    /* When the oldest operation returns, another may have been stuck for almost as long. */
    node->is_disk_hung = (node->is_disk_hung && is_late) || (is_same && monitor->stalled_ms >= timeout_ms);
}

static void check_hang(struct stele_disk_monitor *monitor)
{
    struct stele_broker *broker = monitor->broker;
    struct stele_node_context *node = broker->node;
    struct stele_env *env = broker->shard->env;
    const int64_t timeout_ms = stele_settings_int(node->settings, "log.dir.io.timeout.ms");
    check_oldest_operation(monitor, timeout_ms);
    stele_slow_appends_check(&node->slow_appends, CHECK_MS, timeout_ms);
    const bool is_hung = node->is_disk_hung || node->slow_appends.is_too_slow;
    const bool is_slow = stele_env_mono_ms(env) < monitor->slow_until_ms || node->slow_appends.is_slow;
    if (is_hung == monitor->report.is_hung && is_slow == monitor->report.is_slow)
        return;
    if (is_hung && !monitor->report.is_hung && !node->is_disk_hung)
        stele_trace(env, STELE_TRACE_DISK_TOO_SLOW, NULL, NULL, stele_slow_appends_limit_ms(timeout_ms), timeout_ms, 0);
    else if (is_hung != monitor->report.is_hung)
        stele_trace(env, is_hung ? STELE_TRACE_DISK_HUNG : STELE_TRACE_DISK_RESPONDS, NULL, NULL, monitor->stalled_ms,
                    timeout_ms, 0);
    monitor->report.is_hung = is_hung;
    monitor->report.is_slow = is_slow;
    stele_life_report_disks(&broker->life, monitor->report);
}

static void check(struct stele_timer *timer)
{
    struct stele_disk_monitor *monitor = STELE_CONTAINER_OF(timer, struct stele_disk_monitor, timer);
    struct stele_shard *shard = monitor->broker->shard;
    stele_shard_arm(shard, timer, stele_env_mono_ms(shard->env) + CHECK_MS);
    check_hang(monitor);
    stele_resignation_check(monitor->broker);
    measure(monitor);
}

enum stele_err stele_disk_monitor_init(struct stele_disk_monitor *monitor, struct stele_broker *broker)
{
    *monitor = (struct stele_disk_monitor){.broker = broker, .oldest_io_us = -1, .slow_until_ms = INT64_MIN};
    stele_timer_init(&monitor->timer, check);
    monitor->visit = (struct stele_visit){.home = broker->shard, .each = tell_shard};
    return stele_visit_make_parallel(&monitor->visit);
}

void stele_disk_monitor_deinit(struct stele_disk_monitor *monitor)
{
    stele_visit_deinit(&monitor->visit);
}

void stele_disk_monitor_begin(struct stele_disk_monitor *monitor)
{
    struct stele_shard *shard = monitor->broker->shard;
    stele_shard_arm(shard, &monitor->timer, stele_env_mono_ms(shard->env) + CHECK_MS);
    take_space(monitor);
    if (monitor->broker->node->options.space_measured != NULL)
        measure(monitor); /* the host then takes its spare space, which it may need within the first second */
}

void stele_disk_monitor_stop(struct stele_disk_monitor *monitor)
{
    stele_timer_cancel(monitor->broker->shard->wheel, &monitor->timer);
}
