/* Writes partition directories that the cleaner has cleaned, for Kafka's tools to read:  write_cleaned DIR
 * They hold every codec, tombstones with delete horizons, markers, empty batches and a partly cleaned segment. */
#include "host/disk/vfs_posix.h"
#include "storage/cleaner/cleaner.h"
#include "storage/test/keyed_model.h"

#include <stdio.h>
#include <stdlib.h>

enum { LOGS = 4, ROUNDS = 6, RETENTION_MS = 1000 };

static void must(enum stele_err err, const char *what)
{
    if (err == STELE_OK)
        return;
    (void)fprintf(stderr, "write_cleaned: %s: %s\n", what, stele_err_name(err));
    exit(1);
}

static void clean(struct keyed_model *model, struct stele_log *log, int64_t wall_ms, int64_t map_bytes)
{
    struct stele_clean_input input = {.wall_ms = wall_ms, .is_clock_trusted = true, .tombstone_horizon = INT64_MAX};
    struct stele_clean_options options = {.map_bytes_max = map_bytes, .step_bytes = 4096};
    struct stele_clean_pass *pass = NULL;
    struct stele_error error = {.text = ""};
    model->horizon_max = input.tombstone_horizon;
    model->trusted_ms = wall_ms;
    must(stele_cleaner_begin(log, &input, &options, &pass, &error), error.text);
    while (stele_cleaner_step(pass))
        stele_cleaner_work(pass);
    must(stele_cleaner_end(pass, &error), error.text);
}

static void write_log(struct stele_test_env *test, struct stele_file_cache *cache, const char *parent, int number)
{
    char name[32], dir[STELE_PATH_BYTES];
    struct keyed_model model;
    struct stele_log *log = NULL;
    struct stele_recovery_report report;
    struct stele_error error = {.text = ""};
    struct stele_log_open open = {.env = &test->env, .dir = dir, .name = name, .high_watermark = -1};
    (void)snprintf(name, sizeof(name), "cleaned-%d", number);
    must(stele_path_join(dir, parent, name), name);
    must(test->env.vfs->ops->mkdir(test->env.vfs, dir), dir);
    stele_log_config_default(&open.config);
    open.config.cleanup_compact = true;
    open.config.segment_bytes = 4096;
    open.config.index_interval_bytes = 200;
    open.config.delete_retention_ms = RETENTION_MS;
    must(stele_log_open(&open, &log, &report, &error), error.text);
    stele_log_attach(log, cache);
    keyed_init(&model, (uint64_t)number);
    for (int round = 0; round < ROUNDS; round++) {
        for (int i = 0; i < 60; i++, test->wall_ms += 50)
            must(keyed_append_random(&model, log), "append");
        must(keyed_end_all(&model, log), "append");
        must(stele_log_roll(log, STELE_REASON_TIME), "roll");
        must(stele_log_flush(log), "flush");
        stele_log_set_high_watermark(log, stele_log_end_offset(log));
        clean(&model, log, test->wall_ms, round == ROUNDS - 1 && number == 0 ? 1 : 1 << 20);
    }
    const char *failure = keyed_check(&model, log);
    must(failure == NULL ? STELE_OK : STELE_CORRUPT, failure);
    must(stele_log_close(log), "close");
    stele_log_free(log);
    keyed_deinit(&model);
}

int main(int argc, char **argv)
{
    struct stele_test_env test;
    if (argc != 2) {
        (void)fputs("usage: write_cleaned DIR\n", stderr);
        return 2;
    }
    stele_test_env_init(&test, NULL);
    test.wall_ms = 1700000000000;
    test.env.vfs = stele_vfs_posix_new(test.env.mem);
    struct stele_file_cache *cache = stele_file_cache_new(&test.env, 64, 1 << 20);
    must(test.env.vfs == NULL || cache == NULL ? STELE_NO_MEMORY : STELE_OK, "start");
    for (int number = 0; number < LOGS; number++)
        write_log(&test, cache, argv[1], number);
    stele_file_cache_free(cache);
    stele_vfs_posix_free(test.env.vfs);
    return 0;
}
