/* A write-back error of a file that the cache evicted fails its next sync. The files are real; close, fsync and msync
 * are wrapped to inject errors. */
#include "base/test/support.h"
#include "host/disk/dirty_files.h"
#include "host/disk/vfs_posix.h"
#include "storage/files/resync.h"
#include "storage/segment/file_cache.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct {
    char dir[64];
    struct stele_test_env test;
    struct stele_vfs *vfs;
    struct stele_dirty_files *dirty;
    struct stele_file_cache *cache;
    struct stele_cached_file *a, *b;
    int close_error, sync_error; /* of the next call */
    int syncs;
    bool writes_during_msync;
} w;

/* Writes to file a, then evicts it by opening b. */
static void write_and_evict(int close_error)
{
    struct stele_file *file = NULL;
    assert_ok(stele_cached_file_pin(w.a, &file));
    assert_ok(stele_file_write(file, "x", 1, 100000));
    stele_cached_file_unpin(w.a);
    w.close_error = close_error;
    assert_ok(stele_cached_file_pin(w.b, &file));
    stele_cached_file_unpin(w.b);
}

static int inject(int status, int *error)
{
    if (*error == 0)
        return status;
    errno = *error;
    *error = 0;
    return -1;
}

int real_close(int fd) __asm__("__real_close");
int real_fsync(int fd) __asm__("__real_fsync");
int real_msync(void *map, size_t bytes, int flags) __asm__("__real_msync");
int wrapped_close(int fd) __asm__("__wrap_close");
int wrapped_fsync(int fd) __asm__("__wrap_fsync");
int wrapped_msync(void *map, size_t bytes, int flags) __asm__("__wrap_msync");

int wrapped_close(int fd)
{
    return inject(real_close(fd), &w.close_error);
}

int wrapped_fsync(int fd)
{
    w.syncs++;
    return inject(real_fsync(fd), &w.sync_error);
}

int wrapped_msync(void *map, size_t bytes, int flags)
{
    assert_true(bytes > 100000);
    if (w.writes_during_msync)
        write_and_evict(0);
    return inject(real_msync(map, bytes, flags), &w.sync_error);
}

static int mappings(void)
{
    char line[512];
    int count = 0;
    FILE *maps = fopen("/proc/self/maps", "r");
    assert_non_null(maps);
    while (fgets(line, sizeof(line), maps) != NULL)
        count += strstr(line, w.dir) != NULL;
    fclose(maps);
    return count;
}

static void check_sync(struct stele_cached_file *cached, enum stele_err expected)
{
    struct stele_file *file = NULL;
    assert_ok(stele_cached_file_pin(cached, &file));
    enum stele_err err = stele_sync_marked(file, ".");
    stele_cached_file_unpin(cached);
    assert_int_equal(err, expected);
    assert_int_equal(unlink(STELE_SYNC_FAILED_FILE) == 0, expected != STELE_OK);
}

static void test_eviction_keeps_the_inode_without_a_sync(void **state)
{
    (void)state;
    write_and_evict(0);
    write_and_evict(0);
    assert_int_equal(w.syncs, 0);
    assert_int_equal(mappings(), 1);
    check_sync(w.a, STELE_OK);
    check_sync(w.b, STELE_OK);
    assert_int_equal(mappings(), 0);
}

static void test_close_error_fails_the_next_sync(void **state)
{
    (void)state;
    write_and_evict(0);
    write_and_evict(EIO);
    write_and_evict(0);
    check_sync(w.b, STELE_OK);
    assert_ok(stele_cached_file_rename(w.a, "renamed"));
    check_sync(w.a, STELE_IO);
}

static void test_full_table_syncs_at_close(void **state)
{
    (void)state;
    w.dirty->maps_max = 0;
    w.sync_error = EIO;
    write_and_evict(0);
    assert_int_equal(w.syncs, 1);
    check_sync(w.a, STELE_IO);
}

static void test_background_sync(void **state)
{
    (void)state;
    w.dirty->maps_max = 1;
    write_and_evict(0);
    assert_true(stele_dirty_files_is_crowded(w.dirty));
    w.writes_during_msync = true;
    assert_false(stele_dirty_files_sync_oldest(w.dirty));
    assert_int_equal(mappings(), 1);
    w.writes_during_msync = false;
    assert_true(stele_dirty_files_sync_oldest(w.dirty));
    assert_false(stele_dirty_files_is_crowded(w.dirty));
    write_and_evict(0);
    w.sync_error = EIO;
    assert_true(stele_dirty_files_sync_oldest(w.dirty));
    assert_int_equal(mappings(), 0);
    check_sync(w.a, STELE_IO);
}

static void test_deleted_file_is_released_and_not_recreated(void **state)
{
    struct stele_file *file = NULL;
    (void)state;
    write_and_evict(0);
    assert_ok(stele_vfs_replace(w.vfs, ".", "a", "new", 3));
    assert_int_equal(mappings(), 0);
    write_and_evict(0);
    assert_ok(w.vfs->ops->unlink(w.vfs, "a"));
    assert_int_equal(mappings(), 0);
    assert_int_equal(stele_cached_file_pin(w.a, &file), STELE_NOT_FOUND);
    assert_int_equal(access("a", F_OK), -1);
}

static int set_up(void **state)
{
    (void)state;
    memset(&w, 0, sizeof(w));
    (void)snprintf(w.dir, sizeof(w.dir), "/tmp/stele-dirty-XXXXXX");
    assert_true(mkdtemp(w.dir) != NULL && chdir(w.dir) == 0);
    stele_test_env_init(&w.test, NULL);
    w.test.env.vfs = w.vfs = stele_vfs_posix_new(w.test.env.mem);
    w.dirty = stele_vfs_posix_dirty_files(w.vfs);
    w.cache = stele_file_cache_new(&w.test.env, 1, 0);
    assert_ok(stele_vfs_replace(w.vfs, ".", "a", "a", 1));
    assert_ok(stele_vfs_replace(w.vfs, ".", "b", "b", 1));
    assert_ok(stele_cached_file_new(&w.test.env, w.cache, "a", &w.a));
    assert_ok(stele_cached_file_new(&w.test.env, w.cache, "b", &w.b));
    w.syncs = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    (void)unlink(stele_cached_file_path(w.a));
    (void)unlink("b");
    stele_cached_file_unref(w.a);
    stele_cached_file_unref(w.b);
    stele_file_cache_free(w.cache);
    stele_vfs_posix_free(w.vfs);
    stele_test_mem_check_empty(&w.test.mem);
    return rmdir(w.dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_eviction_keeps_the_inode_without_a_sync, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_close_error_fails_the_next_sync, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_full_table_syncs_at_close, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_background_sync, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_deleted_file_is_released_and_not_recreated, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
