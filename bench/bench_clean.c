/* The rate of one pass of the cleaner over a dirty log, and the memory of its offset map.
 *
 *   bench_clean [--kafka] [--quick] [--rounds N] [--dir DIR]
 *
 * With --kafka, Kafka's cleaner cleans the same files in alternating rounds. It runs in a child process
 * (BenchClean.java) that bench_clean.sh connects to descriptors 3 and 4. */
#include "base/prng.h"
#include "bench/bench_util.h"
#include "storage/cleaner/cleaner.h"
#include "storage/segment/scan.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ORIGINAL, COPY, FROM_KAFKA_FD = 3, TO_KAFKA_FD = 4 };
enum { TEXT_BYTES = 1 << 20, KEY_BYTES = 16, SEGMENT_BYTES = 128 << 20, ROUNDS = 3, QUICK_DIVISOR = 200 };

struct workload {
    const char *name;
    int64_t keys, records; /* each key once, then updates of random keys */
    int value_bytes, batch_records;
    enum stele_codec codec;
    int map_mib;
    bool warms_up; /* Kafka cleans it once before the rounds; the last row runs code that is warm by then */
};

static const struct workload workloads[] = {
    {"200k keys, 2M records of 100 B", 200000, 2000000, 100, 128, STELE_CODEC_NONE, 128, true},
    {"the same, lz4", 200000, 2000000, 100, 128, STELE_CODEC_LZ4, 128, true},
    {"the same, zstd", 200000, 2000000, 100, 128, STELE_CODEC_ZSTD, 128, true},
    {"50k keys, 500k batches of one 30 B record", 50000, 500000, 30, 1, STELE_CODEC_NONE, 128, true},
    {"10M keys, 11M records of 30 B", 10000000, 11000000, 30, 256, STELE_CODEC_NONE, 300, false},
};

struct bench {
    struct workload workload;
    struct stele_log_config config;
    int64_t bytes;
    struct stele_clean_stats stats;
    FILE *from_kafka, *to_kafka; /* NULL without --kafka */
};

static void fill_batch(const struct workload *workload, struct stele_batch_builder *builder, struct stele_prng *prng,
                       const struct stele_buf *text, int64_t first, int64_t wall_ms)
{
    for (int64_t i = first; i < first + workload->batch_records && i < workload->records; i++) {
        char key[32];
        int64_t number = i < workload->keys ? i : stele_prng_range(prng, 0, workload->keys - 1);
        (void)snprintf(key, sizeof(key), "key-%012lld", (long long)number);
        struct stele_record_in record = {.timestamp = wall_ms,
                                         .key = key,
                                         .key_bytes = KEY_BYTES,
                                         .value = text->bytes + stele_prng_range(prng, 100, TEXT_BYTES - 100),
                                         .value_bytes = workload->value_bytes};
        bench_check(stele_batch_builder_add(builder, &record), "a record");
    }
}

static void write_original(struct bench_world *world, struct bench *bench)
{
    const struct workload *workload = &bench->workload;
    struct stele_batch_options options = {.codec = workload->codec,
                                          .codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                          .partition_leader_epoch = -1,
                                          .producer_id = -1,
                                          .producer_epoch = -1,
                                          .base_sequence = -1};
    struct stele_prng prng;
    stele_prng_init(&prng, 1, 1);
    struct stele_buf *text = bench_batch(world, 1, TEXT_BYTES, 1);
    struct stele_batch_builder *builder = stele_batch_builder_new(&world->mem, &options);
    bench_require(builder != NULL, "a batch builder");
    struct stele_log *log = bench_log_open(world, ORIGINAL, &bench->config, true);
    for (int64_t first = 0; first < workload->records; first += workload->batch_records) {
        struct stele_buf *batch = NULL;
        struct stele_appended appended;
        fill_batch(workload, builder, &prng, text, first, stele_env_wall_ms(world->env));
        bench_check(stele_batch_builder_finish(builder, &batch), "a batch");
        bench_append(world, log, batch, &appended);
        stele_buf_unref(batch);
    }
    bench->bytes = stele_log_bytes(log);
    bench_check(stele_log_roll(log, STELE_REASON_TIME), "a roll");
    bench_check(stele_log_close(log), "a close");
    stele_log_free(log);
    stele_batch_builder_free(builder);
    stele_buf_unref(text);
}

/* Calls `each` with the path and the name of every file of log `number`. */
static void each_file(struct bench_world *world, int number,
                      void (*each)(struct bench_world *world, const char *path, const char *name, void *arg), void *arg)
{
    char dir[512], path[STELE_PATH_BYTES];
    bench_path(world, number == ORIGINAL ? "bench-0" : "bench-1", dir);
    DIR *list = opendir(dir);
    if (list == NULL) {
        perror(dir);
        exit(1);
    }
    for (const struct dirent *entry; (entry = readdir(list)) != NULL;) {
        bench_check(stele_path_join(path, dir, entry->d_name), "a path");
        if (entry->d_name[0] != '.')
            each(world, path, entry->d_name, arg);
    }
    (void)closedir(list);
}

static bool is_log_file(const char *name)
{
    const char *suffix = strrchr(name, '.');
    return suffix != NULL && strcmp(suffix, ".log") == 0;
}

/* Neither cleaner changes a sealed .log file, so a link will do for those. */
static void copy_file(struct bench_world *world, const char *path, const char *name, void *dir)
{
    char copy[STELE_PATH_BYTES];
    struct stat status;
    uint8_t *bytes = NULL;
    size_t count = 0;
    bench_check(stele_path_join(copy, dir, name), "a path");
    bench_require(stat(path, &status) == 0, path);
    if (is_log_file(name) && status.st_size > 0) {
        bench_require(link(path, copy) == 0, copy);
        return;
    }
    bench_check(stele_vfs_read_whole(world->vfs, &world->mem, STELE_MEM_TOOL, path, INT32_MAX, &bytes, &count), path);
    bench_check(stele_vfs_replace(world->vfs, dir, name, bytes, count), copy);
    stele_mem_free(&world->mem, bytes);
}

static void copy_original(struct bench_world *world, char out_dir[512])
{
    bench_path(world, "bench-1", out_dir);
    bench_require(mkdir(out_dir, 0755) == 0, out_dir);
    each_file(world, ORIGINAL, copy_file, out_dir);
}

static void count_records(struct bench_world *world, const char *path, const char *name, void *inout_count)
{
    struct stele_file *file = NULL;
    struct stele_scan scan;
    struct stele_scanned batch;
    int64_t bytes = 0;
    if (!is_log_file(name))
        return;
    bench_check(world->vfs->ops->open(world->vfs, path, STELE_OPEN_READ, &file), path);
    bench_check(world->vfs->ops->size(file, &bytes), path);
    stele_scan_init(&scan, &world->mem);
    enum stele_err err = stele_scan_start(&scan, file, 0, bytes);
    while (err == STELE_OK && (err = stele_scan_next(&scan, &batch)) == STELE_OK)
        *(int64_t *)inout_count += batch.header.record_count;
    bench_check(err == STELE_END ? STELE_OK : err, path);
    stele_scan_deinit(&scan);
    world->vfs->ops->close(file);
}

/* A round counts only if it left one record for each key. */
static void check_and_remove_copy(struct bench_world *world, const struct bench *bench)
{
    int64_t records = 0;
    each_file(world, COPY, count_records, &records);
    if (records != bench->workload.keys) {
        (void)fprintf(stderr, "%lld records are left of %lld keys\n", (long long)records,
                      (long long)bench->workload.keys);
        exit(1);
    }
    bench_log_remove(world, COPY);
}

static struct bench_time run_stele(struct bench_world *world, void *arg)
{
    struct bench *bench = arg;
    char dir[512];
    struct stele_clean_pass *pass = NULL;
    struct stele_error error;
    struct stele_clean_input input = {.wall_ms = stele_env_wall_ms(world->env), .is_clock_trusted = true};
    struct stele_clean_options options = {
        .map_bytes_max = (int64_t)bench->workload.map_mib << 20, .step_bytes = 4 << 20, .reserve_bytes = 1};
    copy_original(world, dir);
    struct stele_log *log = bench_log_open(world, COPY, &bench->config, true);
    bench_check(stele_log_flush(log), "a flush");
    struct bench_time from = bench_time_now(world);
    bench_check(stele_cleaner_begin(log, &input, &options, &pass, &error), "a pass");
    while (stele_cleaner_step(pass))
        stele_cleaner_work(pass);
    bench->stats = *stele_cleaner_stats(pass);
    bench_check(stele_cleaner_end(pass, &error), "a pass");
    struct bench_time time = bench_time_since(world, from);
    stele_log_free(log);
    check_and_remove_copy(world, bench);
    return time;
}

static struct bench_time run_kafka(struct bench_world *world, void *arg)
{
    struct bench *bench = arg;
    char dir[512], line[100], *rest = NULL;
    copy_original(world, dir);
    (void)fprintf(bench->to_kafka, "%d %lld %s\n", bench->workload.map_mib << 20,
                  (long long)bench->config.segment_bytes, dir);
    bench_require(fflush(bench->to_kafka) == 0 && fgets(line, sizeof(line), bench->from_kafka) != NULL,
                  "Kafka's cleaner does not respond");
    struct bench_time time = {.wall_s = strtod(line, &rest)};
    time.cpu_s = strtod(rest, NULL);
    check_and_remove_copy(world, bench);
    return time;
}

static void run_row(struct bench_world *world, struct bench *bench)
{
    const struct workload *workload = &bench->workload;
    double seconds[BENCH_ROUNDS_MAX];
    write_original(world, bench);
    if (bench->to_kafka != NULL) {
        if (workload->warms_up)
            (void)run_kafka(world, bench);
        bench_compare(world, &(struct bench_row){workload->name, (double)bench->bytes, 2}, run_kafka, run_stele, bench);
    } else {
        for (int i = 0; i < world->rounds; i++)
            seconds[i] = run_stele(world, bench).wall_s;
        double median = bench_median(seconds, world->rounds);
        printf("%-52s %9.0f %11.1f\n", workload->name, (double)bench->bytes / 1e6 / median,
               (double)workload->records / 1e6 / median);
    }
    bench_log_remove(world, ORIGINAL);
}

int main(int argc, char **argv)
{
    struct bench_world world;
    struct bench bench = {.to_kafka = NULL};
    bool has_kafka = argc > 1 && strcmp(argv[1], "--kafka") == 0, has_rounds = false;
    for (int i = 1; i < argc; i++)
        has_rounds |= strcmp(argv[i], "--rounds") == 0;
    if (has_kafka) {
        bench.from_kafka = fdopen(FROM_KAFKA_FD, "r");
        bench.to_kafka = fdopen(TO_KAFKA_FD, "w");
        bench_require(bench.from_kafka != NULL && bench.to_kafka != NULL, "--kafka is for bench/bench_clean.sh");
        argv[1] = argv[0];
    }
    bench_open(&world, argc - has_kafka, argv + has_kafka);
    if (!has_rounds && !world.is_quick)
        world.rounds = ROUNDS;
    stele_log_config_default(&bench.config);
    bench.config.cleanup_compact = true;
    bench.config.segment_bytes = bench_size(&world, SEGMENT_BYTES, 1 << 20);
    if (has_kafka)
        printf("\n%-51s %10s %9s %6s %14s %6s %6s\n", "cleaning a dirty log", "Kafka MB/s", "ours MB/s", "ratio",
               "quartiles", "cpu", "goal");
    else
        printf("\n%-52s %9s %11s\n", "cleaning a dirty log", "MB/s", "M records/s");
    for (size_t i = 0; i < STELE_ARRAY_LEN(workloads); i++) {
        bench.workload = workloads[i];
        bench.workload.keys /= bench_size(&world, 1, QUICK_DIVISOR);
        bench.workload.records /= bench_size(&world, 1, QUICK_DIVISOR);
        run_row(&world, &bench);
    }
    printf("offset map at its peak: %.1f bytes per key at %lld keys\n",
           (double)bench.stats.map_bytes / (double)bench.stats.keys, (long long)bench.stats.keys);
    bench_close(&world);
    return 0;
}
