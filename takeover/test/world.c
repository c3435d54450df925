#include "takeover/test/world.h"

#include "base/crc32c.h"
#include "storage/files/checkpoint.h"
#include "takeover/metadata_dir.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FILE_BYTES_MAX = 16384 };

/* The host. The simulated disk has no hard links, so a link is a copy that is not synced. */

static enum stele_err copy_file(void *arg, const char *from, const char *to)
{
    struct world *world = arg;
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    struct stele_file *file = NULL;
    uint8_t bytes[FILE_BYTES_MAX];
    const size_t count = sim_disk_peek(world->disk, from, bytes, sizeof(bytes), 0);
    enum stele_err err = vfs->ops->open(vfs, to, STELE_OPEN_WRITE | STELE_OPEN_CREATE | STELE_OPEN_EXCLUSIVE, &file);
    if (err != STELE_OK)
        return err;
    err = count > 0 ? stele_file_write(file, bytes, count, 0) : STELE_OK;
    vfs->ops->close(file);
    return err;
}

struct walk {
    struct stele_vfs *vfs;
    const char *dir;
};

static enum stele_err sync_name(void *arg, const char *name) // NOLINT(misc-no-recursion)
{
    const struct walk *walk = arg;
    char path[STELE_PATH_BYTES];
    struct stele_file *file = NULL;
    struct stele_stat stat;
    assert_ok(stele_path_join(path, walk->dir, name));
    enum stele_err err = walk->vfs->ops->stat(walk->vfs, path, &stat);
    if (err == STELE_OK && stat.is_dir) {
        err = walk->vfs->ops->list(walk->vfs, path, sync_name, &(struct walk){walk->vfs, path});
        return err == STELE_OK ? walk->vfs->ops->sync_dir(walk->vfs, path) : err;
    }
    if (err == STELE_OK && (err = walk->vfs->ops->open(walk->vfs, path, STELE_OPEN_WRITE, &file)) == STELE_OK) {
        err = walk->vfs->ops->sync(file);
        walk->vfs->ops->close(file);
    }
    return err;
}

static enum stele_err sync_tree(void *arg, const char *dir)
{
    struct world *world = arg;
    return sync_name(&(struct walk){sim_disk_vfs(world->disk), "/"}, dir + 1);
}

static bool is_locked(void *arg, const char *path)
{
    (void)path;
    return ((struct world *)arg)->is_running;
}

static bool is_written(void *arg, const char *path)
{
    (void)path;
    return ((struct world *)arg)->is_written;
}

static bool is_plain_dir(void *arg, const char *parent, const char *path)
{
    const struct world *world = arg;
    (void)parent;
    return world->link == NULL || strcmp(path, world->link) != 0;
}

static bool may_change(void *arg, const char *path, bool is_dir)
{
    const struct world *world = arg;
    (void)is_dir;
    return world->foreign == NULL || strcmp(path, world->foreign) != 0;
}

static void report(void *arg, enum stele_takeover_finding kind, const char *text)
{
    struct world *world = arg;
    const size_t used = strlen(world->findings);
    (void)snprintf(world->findings + used, sizeof(world->findings) - used, "%c %s\n", "KNLR"[kind], text);
}

static bool confirm(void *arg)
{
    return !((struct world *)arg)->declines;
}

static void begin(struct world *world, struct stele_takeover *run)
{
    world->env.env.vfs = sim_disk_vfs(world->disk);
    stele_takeover_init(run, &world->env.env,
                        &(struct stele_takeover_host){world, copy_file, sync_tree, is_locked, is_written, is_plain_dir,
                                                      may_change, NULL, report, confirm});
    run->leaves_out = !world->keeps_all;
}

bool world_run(struct world *world, enum command command)
{
    static const char *const dirs[] = {"/two", "/a"};
    struct stele_takeover_bytes plan = {world->plan, world->plan_bytes};
    struct stele_takeover run;
    world->findings[0] = 0;
    begin(world, &run);
    if (command == CHECK) {
        assert_int_equal(stele_takeover_plan(&run, world->node.dirs, world->node.dir_count, NULL, 0, false).count, 0);
    } else if (command == REHEARSE) {
        stele_takeover_rehearse(&run, &world->node);
    } else if (command == PLAN) {
        plan = stele_takeover_plan(&run, dirs + 2 - world->plan_dirs, world->plan_dirs, &world->node,
                                   world->plan_configs, true);
        assert_true(plan.count <= sizeof(world->plan));
        if (plan.count > 0)
            memcpy(world->plan, plan.bytes, plan.count);
        world->plan_bytes = plan.count;
    } else if (command == APPLY || command == GIVE_BACK) {
        (command == APPLY ? stele_takeover_apply : stele_takeover_give_back)(&run, &world->node, plan);
    } else {
        (command == UNDO ? stele_takeover_undo : stele_takeover_finish)(&run, &world->node);
    }
    const bool is_ok = stele_takeover_is_ok(&run);
    if (stele_takeover_has_failed(&run))
        report(world, STELE_TAKEOVER_NOTE, run.error.text);
    stele_takeover_deinit(&run);
    return is_ok;
}

void world_assert_refused(struct world *world, enum command command, const char *text)
{
    const uint32_t before = world_digest(world, "/");
    const bool is_ok = world_run(world, command);
    const char *line = strstr(world->findings, text);
    while (line != NULL && line > world->findings && line[-1] != '\n')
        line--;
    if (is_ok || line == NULL || line[0] != 'R')
        fail_msg("no refusal with '%s' in:\n%s", text, world->findings);
    assert_int_equal(world_digest(world, "/"), before);
}

struct digest {
    struct sim_disk *disk;
    const char *dir;
    uint32_t crc;
};

static void digest_name(void *arg, const char *name) // NOLINT(misc-no-recursion)
{
    struct digest *digest = arg;
    char path[STELE_PATH_BYTES];
    uint8_t bytes[FILE_BYTES_MAX];
    if (strcmp(name, STELE_LOCK_FILE) == 0)
        return;
    assert_ok(stele_path_join(path, digest->dir, name));
    struct digest inner = {digest->disk, path, stele_crc32c(digest->crc, name, strlen(name) + 1)};
    inner.crc = stele_crc32c(inner.crc, bytes, sim_disk_peek(digest->disk, path, bytes, sizeof(bytes), 0));
    sim_disk_peek_names(digest->disk, path, digest_name, &inner);
    digest->crc = stele_crc32c(inner.crc, "/", 1);
}

uint32_t world_digest(struct world *world, const char *dir)
{
    struct digest digest = {world->disk, dir, 0};
    sim_disk_peek_names(world->disk, dir, digest_name, &digest);
    return digest.crc;
}

/* Kafka's files. */

static void append(struct world *world, const char *path, int64_t offset, const struct stele_record_in *record)
{
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .base_offset = offset,
                                                .partition_leader_epoch = 1,
                                                .producer_id = -1,
                                                .producer_epoch = -1,
                                                .base_sequence = -1};
    struct stele_batch_builder *builder = stele_batch_builder_new(world->env.env.mem, &options);
    struct stele_buf *batch = NULL;
    uint8_t bytes[FILE_BYTES_MAX];
    const size_t count = sim_disk_peek(world->disk, path, bytes, sizeof(bytes), 0);
    assert_ok(stele_batch_builder_add(builder, record));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    assert_true(count + batch->count <= sizeof(bytes));
    memcpy(bytes + count, batch->bytes, batch->count);
    disk_put(world->disk, path, bytes, count + batch->count);
    stele_buf_unref(batch);
    stele_batch_builder_free(builder);
}

void world_append(struct world *world, const char *path, int64_t offset, const char *key_hex, const char *value_hex)
{
    uint8_t key[256], value[256];
    append(world, path, offset,
           &(struct stele_record_in){.key = key_hex != NULL ? key : NULL,
                                     .key_bytes = key_hex != NULL ? (int32_t)stele_test_hex(key_hex, key, 256) : 0,
                                     .value = value_hex != NULL ? value : NULL,
                                     .value_bytes =
                                         value_hex != NULL ? (int32_t)stele_test_hex(value_hex, value, 256) : 0});
}

void world_add_hex(struct world *world, const char *hex)
{
    world_append(world, METADATA SEGMENT_0, world->metadata_end++, NULL, hex);
}

void world_add(struct world *world, struct kraft_record record)
{
    struct stele_takeover run;
    begin(world, &run);
    stele_kraft_record_encode(&run, &record);
    append(world, METADATA SEGMENT_0, world->metadata_end++,
           &(struct stele_record_in){.value = record.raw.bytes, .value_bytes = (int32_t)record.raw.count});
    stele_takeover_deinit(&run);
}

static void make_dir(struct world *world, const char *dir, int node_id, bool has_metadata)
{
    char path[128], text[128];
    disk_make_dir(world->disk, dir);
    (void)snprintf(text, sizeof(text), "version=1\nnode.id=%d\ncluster.id=5L6g3nShT-eMCtK--X86sw\n", node_id);
    (void)snprintf(path, sizeof(path), "%s/" STELE_META_PROPERTIES_FILE, dir);
    disk_put_text(world->disk, path, text);
    (void)snprintf(path, sizeof(path), "%s/" STELE_CLEAN_SHUTDOWN_FILE, dir);
    disk_put_text(world->disk, path, "{\"version\":0,\"brokerEpoch\":7}");
    if (!has_metadata)
        return;
    (void)snprintf(path, sizeof(path), "%s/" TAKEOVER_METADATA_DIR, dir);
    disk_make_dir(world->disk, path);
    (void)snprintf(path, sizeof(path), "%s/" TAKEOVER_METADATA_DIR "/quorum-state", dir);
    disk_put_text(world->disk, path, "{\"currentVoters\":[{\"voterId\":1},{\"voterId\":2},{\"voterId\":3}]}");
}

static void add_topic(struct world *world, const char *name, uint8_t id, int32_t partitions)
{
    struct kraft_record record = {.type = KRAFT_TOPIC, .name = name};
    memset(record.id.bytes, id, sizeof(record.id.bytes));
    world_add(world, record);
    record.type = KRAFT_PARTITION;
    record.partition =
        (struct kraft_partition){.leader_id = 1, .leader_epoch = 1, .replicas = {{1, 2, 3}, 3}, .isr = {{1, 2}, 2}};
    for (; record.number < partitions; record.number++)
        world_add(world, record);
}

static void write_metadata(struct world *world, int version)
{
    char hex[128];
    (void)snprintf(hex, sizeof(hex), "010c00116d657461646174612e76657273696f6e%04x00", (unsigned)version);
    world_append(world, "/two/" TAKEOVER_METADATA_DIR SEGMENT_0, 0, NULL, hex);
    world_add_hex(world, hex);
    for (unsigned node_id = 1; node_id <= 3; node_id++) { /* unfenced, with the broker epoch 7 */
        (void)snprintf(hex, sizeof(hex), "010001%08x" ORDERS_ID "0000000000000007010100000000", node_id);
        world_add_hex(world, hex);
    }
    add_topic(world, "orders", 1, 2);
    add_topic(world, "__consumer_offsets", 2, 1);
    world_add(world, (struct kraft_record){.type = KRAFT_PRODUCER_IDS, .long_number = 1000});
}

struct world *world_new(int version)
{
    static const char *const dirs[] = {"/a", "/b"};
    struct world *world = calloc(1, sizeof(*world));
    assert_non_null(world);
    world->disk = sim_disk_new(1);
    stele_test_env_init(&world->env, sim_disk_vfs(world->disk));
    world->node = (struct stele_takeover_node){.node_id = 1, .dirs = dirs, .dir_count = 2, .advertised_id = ""};
    world->plan_dirs = 2;
    assert_ok(stele_peer_list_parse("one:9093,two:9093,three:9093", &world->node.peers, NULL));
    make_dir(world, "/a", 1, true);
    make_dir(world, "/b", 1, false);
    make_dir(world, "/two", 2, true);
    write_metadata(world, version);
    disk_make_dir(world->disk, "/a/orders-0");
    disk_make_dir(world->disk, "/b/orders-1");
    disk_make_dir(world->disk, "/b/__consumer_offsets-0");
    world_append(world, "/a/orders-0" SEGMENT_0, 1, "01", "01");
    world_append(world, "/a/orders-0/00000000000000000005.log", 5, "02", "02");
    world_append(world, "/b/orders-1" SEGMENT_0, 0, "03", "03");
    /* The group g has the offset 7 of t-0, in version 3. */
    world_append(world, "/b/__consumer_offsets-0" SEGMENT_0, 0, "000100016700017400000000",
                 "00030000000000000007ffffffff00000000000000000001");
    disk_put_text(world->disk, "/a/notes.txt", "the operator's");
    return world;
}

void world_free(struct world *world)
{
    assert_int_equal(sim_disk_in_use(world->disk), 0);
    sim_disk_free(world->disk);
    stele_test_mem_check_empty(&world->env.mem);
    free(world);
}

/* Stele's metadata. */

static struct stele_metadata_point read_image(struct world *world, struct stele_image *image)
{
    struct stele_takeover run;
    struct stele_error error;
    char name[STELE_METADATA_SNAPSHOT_NAME_BYTES];
    begin(world, &run);
    const struct stele_metadata_point end = stele_takeover_read_metadata(&run, METADATA, NULL, NULL);
    stele_metadata_snapshot_name(&end, "", name);
    stele_image_init(image, world->env.env.mem);
    assert_ok(stele_metadata_snapshot_read(run.env, stele_takeover_path(&run, METADATA, name).text, image, &error));
    stele_takeover_deinit(&run);
    return end;
}

void world_read_image(struct world *world, struct stele_image *out_image)
{
    (void)read_image(world, out_image);
}

void world_change_stele(struct world *world, const struct stele_metadata_record *record)
{
    struct stele_image image;
    struct stele_metadata_snapshot snapshot;
    struct stele_metadata_point end = read_image(world, &image);
    end.end_offset++;
    assert_ok(stele_image_apply(&image, record, 0));
    assert_ok(stele_metadata_snapshot_make(&world->env.env, &image, &end, &snapshot));
    assert_ok(stele_metadata_snapshot_write(&snapshot, sim_disk_vfs(world->disk), METADATA, end.end_offset));
    stele_metadata_snapshot_free(&snapshot);
    stele_image_deinit(&image);
}
