/* What only the kernel's files can show: a page that cannot be read, a lock held by another process, a full device,
 * memory running out. What both implementations share is in cluster-tests/test/test_vfs.c. */
#include "base/test/support.h"
#include "host/disk/disk_faults.h"
#include "host/disk/map_guard.h"
#include "host/disk/vfs_posix.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static struct stele_test_mem memory;
static struct stele_vfs *vfs;
static char root[] = "/tmp/stele-posix-XXXXXX";

static int setup(void **state)
{
    (void)state;
    stele_test_mem_init(&memory);
    vfs = stele_vfs_posix_new(&memory.mem);
    memcpy(root + sizeof(root) - 7, "XXXXXX", 6);
    return vfs == NULL || mkdtemp(root) == NULL;
}

static int teardown(void **state)
{
    char command[64];
    (void)state;
    stele_vfs_posix_free(vfs);
    stele_test_mem_check_empty(&memory);
    (void)snprintf(command, sizeof(command), "rm -r %s", root);
    return system(command);
}

struct path {
    char text[STELE_PATH_BYTES];
};

static struct path at(const char *name)
{
    struct path path;
    assert_ok(stele_path_join(path.text, root, name));
    return path;
}

#define AT(name) (at(name).text)

static struct stele_file *make_file(const char *name, size_t bytes)
{
    struct stele_file *file = NULL;
    static const char text[4 * 4096] = "abc";
    assert_ok(vfs->ops->open(vfs, AT(name), STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file));
    assert_ok(stele_file_write(file, text, bytes, 0));
    return file;
}

/* A mapped page that a truncation took away reads as zeros and is counted; the neighbours stay. */
static void test_map_fault_reads_zeros(void **state)
{
    (void)state;
    struct stele_file *file = make_file("f", 4 * 4096);
    const uint8_t *map = NULL;
    int64_t before = stele_map_guard_faults();
    assert_ok(vfs->ops->map(file, 4 * 4096, &map));
    assert_ok(stele_file_write(file, "x", 1, 3 * 4096));
    assert_int_equal(map[3 * 4096], 'x');
    assert_ok(vfs->ops->truncate(file, 4096));
    for (size_t i = 4096; i < 4 * 4096; i++)
        assert_int_equal(map[i], 0);
    assert_int_equal(stele_map_guard_faults() - before, 3);
    assert_memory_equal(map, "abc", 3);
    vfs->ops->unmap(vfs, map, 4 * 4096);
    vfs->ops->close(file);
}

/* More maps than one chunk of the guard's table holds, each of them guarded, and the slots are used again. */
static void test_many_maps(void **state)
{
    (void)state;
    enum { MAPS = 2500 };
    static const uint8_t *maps[MAPS];
    struct stele_file *file = make_file("f", 4096);
    for (int round = 0; round < 2; round++) {
        assert_ok(vfs->ops->truncate(file, 4096));
        for (int i = 0; i < MAPS; i++)
            assert_ok(vfs->ops->map(file, 4096, &maps[i]));
        assert_ok(vfs->ops->truncate(file, 0));
        for (int i = 0; i < MAPS; i++) {
            assert_int_equal(maps[i][0], 0);
            vfs->ops->unmap(vfs, maps[i], 4096);
        }
    }
    vfs->ops->close(file);
}

/* A bus error outside every map still ends the process. */
static void test_other_bus_error_kills(void **state)
{
    (void)state;
    struct stele_file *file = make_file("f", 4096);
    const uint8_t *guarded = NULL;
    assert_ok(vfs->ops->map(file, 4096, &guarded));
    const volatile uint8_t *bare = mmap(NULL, 4096, PROT_READ, MAP_SHARED, vfs->ops->descriptor(file), 0);
    assert_true(bare != MAP_FAILED);
    assert_ok(vfs->ops->truncate(file, 0));
    int status = 0;
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        /* cmocka's own action would carry on with the tests. */
        (void)signal(SIGBUS, SIG_DFL);
        assert_ok(vfs->ops->map(file, 4096, &guarded));
        _exit(guarded[0] + bare[0]);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGBUS);
    (void)munmap((void *)(uintptr_t)bare, 4096);
    vfs->ops->unmap(vfs, guarded, 4096);
    vfs->ops->close(file);
}

/* Tries the lock in another process: 0 when it was free, 7 when it was taken. */
static int lock_elsewhere(void)
{
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        struct stele_file *lock = NULL;
        enum stele_err err = vfs->ops->lock(vfs, AT(".lock"), &lock);
        _exit(err == STELE_OK ? 0 : err == STELE_LOCKED ? 7 : 9);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

/* Another process cannot take the lock, by this library or by a plain record lock as Kafka takes. */
static void test_lock_excludes_processes(void **state)
{
    (void)state;
    struct stele_file *lock = NULL;
    struct stele_vfs *other = stele_vfs_posix_new(&memory.mem);
    struct flock record = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    assert_int_equal(lock_elsewhere(), 0);
    assert_ok(vfs->ops->lock(vfs, AT(".lock"), &lock));
    assert_int_equal(other->ops->lock(other, AT(".lock"), &lock), STELE_LOCKED);
    assert_int_equal(lock_elsewhere(), 7);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        int fd = open(AT(".lock"), O_RDWR);
        _exit(fcntl(fd, F_SETLK, &record) == 0 ? 0 : 7);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WEXITSTATUS(status), 7);
    vfs->ops->close(lock);
    assert_int_equal(lock_elsewhere(), 0);
    stele_vfs_posix_free(other);
}

/* A device without room says so. */
static void test_full_device(void **state)
{
    (void)state;
    struct stele_file *file = NULL;
    assert_ok(vfs->ops->open(vfs, "/dev/full", STELE_OPEN_WRITE, &file));
    assert_int_equal(stele_file_write(file, "x", 1, 0), STELE_NO_SPACE);
    vfs->ops->close(file);
}

static enum stele_err count_name(void *arg, const char *name)
{
    (void)name;
    (*(int *)arg)++;
    return STELE_OK;
}

/* Every allocation may fail: NO_MEMORY, nothing is left open or locked, and the next try works. */
static void test_without_memory(void **state)
{
    (void)state;
    int names = 0;
    bool is_done = false;
    vfs->ops->close(make_file("f", 10));
    for (int i = 0; i < 200; i++) {
        char name[64];
        (void)snprintf(name, sizeof(name), "a-rather-long-name-%d", i);
        vfs->ops->close(make_file(name, 0));
    }
    for (int64_t n = 1; !is_done; n++) {
        struct stele_file *file = NULL, *lock = NULL;
        names = 0;
        stele_test_mem_fail(&memory, n, false);
        enum stele_err err = vfs->ops->open(vfs, AT("f"), STELE_OPEN_READ, &file);
        if (err == STELE_OK)
            err = vfs->ops->lock(vfs, AT(".lock"), &lock);
        if (err == STELE_OK)
            err = vfs->ops->list(vfs, root, count_name, &names);
        is_done = !memory.has_failed;
        assert_int_equal(err, is_done ? STELE_OK : STELE_NO_MEMORY);
        if (file != NULL)
            vfs->ops->close(file);
        if (lock != NULL)
            vfs->ops->close(lock);
    }
    assert_int_equal(names, 202);
    stele_test_mem_fail(&memory, 1, false);
    assert_null(stele_vfs_posix_new(&memory.mem));
    stele_test_mem_fail(&memory, 0, false);
}

/* As on overlayfs and tmpfs. */
ssize_t __wrap_preadv2(int fd, const struct iovec *iov, int count, off_t pos, int flags);
ssize_t __wrap_preadv2(int fd, const struct iovec *iov, int count, off_t pos, int flags)
{
    (void)fd, (void)iov, (void)count, (void)pos, (void)flags;
    errno = EOPNOTSUPP;
    return -1;
}

static void test_residency_without_nowait(void **state)
{
    (void)state;
    struct stele_file *file = make_file("f", 3 * 4096);
    assert_ok(vfs->ops->truncate(file, 64 << 20));
    assert_int_equal(vfs->ops->resident(file, 100, 2 * 4096), STELE_RESIDENT_YES);
    assert_int_equal(vfs->ops->resident(file, 100, 32 << 20), STELE_RESIDENT_NO);
    vfs->ops->close(file);
}

static void test_sync_of_unreadable_directory(void **state)
{
    const uid_t user = geteuid(), nobody = 65534;
    (void)state;
    assert_int_equal(mkdir(AT("closed"), 0), 0);
    assert_int_equal(chmod(root, 0111), 0);
    assert_int_equal(seteuid(user == 0 ? nobody : user), 0);
    enum stele_err searchable = vfs->ops->sync_dir(vfs, root), closed = vfs->ops->sync_dir(vfs, AT("closed"));
    assert_int_equal(seteuid(user), 0);
    assert_int_equal(chmod(root, 0700), 0);
    assert_int_equal(rmdir(AT("closed")), 0);
    assert_ok(searchable);
    assert_int_equal(closed, STELE_IO);
}

/* Who is in the way of `name` for another user than root, or for its owner without rights. */
static struct stele_denial denial_of(const char *name)
{
    const uid_t user = geteuid(), nobody = 65534;
    struct stele_denial denial = {.path = ""};
    assert_int_equal(seteuid(user == 0 ? nobody : user), 0);
    const bool is_found = stele_denial_find(AT(name), EACCES, &denial);
    assert_int_equal(seteuid(user), 0);
    assert_true(is_found && denial.owner_id == user && denial.user_id == (user == 0 ? nobody : user));
    return denial;
}

static void test_a_denial_names_what_is_in_the_way(void **state)
{
    (void)state;
    assert_int_equal(chmod(root, 0755) | mkdir(AT("dir"), 0700), 0);
    vfs->ops->close(make_file("dir/open", 1));
    vfs->ops->close(make_file("dir/closed", 1));
    assert_int_equal(chmod(AT("dir/open"), 0666) | chmod(AT("dir/closed"), 0400) | chmod(AT("dir"), 0555), 0);
    const struct stele_denial closed = denial_of("dir/closed"), renamed = denial_of("dir/open"),
                              created = denial_of("dir/new");
    assert_int_equal(chmod(AT("dir"), 0), 0);
    const struct stele_denial hidden = denial_of("dir/open");
    assert_int_equal(chmod(AT("dir"), 0700), 0);
    assert_string_equal(closed.path, AT("dir/closed"));
    assert_int_equal(closed.mode, 0400);
    assert_string_equal(renamed.path, AT("dir"));
    assert_string_equal(created.path, AT("dir"));
    assert_string_equal(hidden.path, AT("dir"));
}

static void note_fault(struct stele_disk_faults *faults, const char *name, int number)
{
    struct stele_io_failure failure;
    stele_io_failure_find(AT(name), number, &failure);
    stele_disk_faults_note(faults, AT(name), &failure);
}

static void test_causes_are_kept_by_directory_and_partition(void **state)
{
    char dirs[2 * STELE_PATH_BYTES], text[300] = "it is full";
    const struct stele_disk_fault *found = NULL;
    struct stele_arena arena;
    (void)state;
    assert_int_equal(mkdir(AT("real"), 0700) | mkdir(AT("real/t-0"), 0700) | symlink("real", AT("link")), 0);
    (void)snprintf(dirs, sizeof(dirs), "%s/other, %s/link/", root, root);
    struct stele_disk_faults *faults = stele_disk_faults_new(&memory.mem, dirs);
    stele_arena_init(&arena, &memory.mem, STELE_MEM_HOST, 0);
    note_fault(faults, "link/t-0/0.log", EACCES);
    assert_int_equal(stele_disk_faults_describe(faults, 0, NULL, &arena, &found), 0);
    assert_int_equal(stele_disk_faults_describe(faults, 1, "t-1", &arena, &found), 0);
    assert_int_equal(stele_disk_faults_describe(faults, 1, "t-0", &arena, &found), 1);
    assert_string_equal(found->path, AT("link/t-0"));
    assert_int_equal(stele_disk_faults_describe(faults, 1, NULL, &arena, &found), 1);
    assert_int_equal(found->cause, STELE_DISK_DENIED);
    assert_string_equal(found->path, ""); /* the viewer may not be allowed to see the topic */

    /* The event's code decides, whatever its text says. */
    struct stele_trace_event offline = {.kind = STELE_TRACE_LOG_FAILED, .subject = "t-0", .c = STELE_OFFLINE};
    (void)snprintf(text, sizeof(text), "I/O error");
    stele_disk_faults_reword(faults, &offline, text, sizeof(text));
    assert_string_equal(text, "I/O error");
    const struct path replica = at("link/t-0");
    offline.subject = replica.text;
    offline.c = STELE_IO;
    (void)snprintf(text, sizeof(text), "a failed roll");
    stele_disk_faults_reword(faults, &offline, text, sizeof(text));
    assert_non_null(strstr(text, "correct the owner or the mode"));

    note_fault(faults, "real/t-0/0.log", EIO); /* as the kernel names an open file */
    note_fault(faults, "link/t-0/0.log", EROFS);
    note_fault(faults, "real/t-0/0.log", EDQUOT);
    assert_int_equal(stele_disk_faults_describe(faults, 1, "t-0", &arena, &found), 1);
    assert_int_equal(found->cause, STELE_DISK_FAILED); /* nothing hides a failing disk */
    assert_int_equal(stele_disk_faults_describe(faults, 1, NULL, &arena, &found), 2);
    assert_true(found[0].cause == STELE_DISK_FAILED && found[1].cause == STELE_DISK_QUOTA);
    stele_disk_faults_reword(faults, &(struct stele_trace_event){.kind = STELE_TRACE_DIR_FULL, .subject = AT("link")},
                             text, sizeof(text));
    assert_non_null(strstr(text, "quota"));
    for (int second = 0; second < 60; second++)
        stele_disk_faults_measure(faults, 1);
    assert_int_equal(stele_disk_faults_describe(faults, 1, NULL, &arena, &found), 1);
    stele_arena_deinit(&arena);
    stele_disk_faults_free(faults);
}

enum { REPORTS_BYTES = 1024 };

static void note_report(void *arg, const char *verb, const char *path, int number)
{
    char *reports = arg;
    size_t used = strlen(reports);
    (void)snprintf(reports + used, REPORTS_BYTES - used, "%s %s %s;", verb, strrchr(path, '/'),
                   strerrorname_np(number));
}

static void test_errors_are_reported(void **state)
{
    char reports[REPORTS_BYTES] = "", byte = 0;
    struct stele_file *file = NULL;
    (void)state;
    stele_vfs_posix_on_error(vfs, note_report, reports);
    assert_int_equal(vfs->ops->open(vfs, AT("missing"), STELE_OPEN_READ, &file), STELE_NOT_FOUND);
    assert_ok(vfs->ops->mkdir(vfs, AT("d")));
    assert_int_equal(vfs->ops->mkdir(vfs, AT("d")), STELE_EXISTS);
    assert_int_equal(vfs->ops->open(vfs, AT("d"), STELE_OPEN_WRITE, &file), STELE_IO);
    assert_int_equal(vfs->ops->unlink(vfs, AT("d")), STELE_IO);
    assert_ok(vfs->ops->open(vfs, AT("d"), STELE_OPEN_READ, &file));
    assert_ok(vfs->ops->rename(vfs, AT("d"), AT("e")));
    assert_int_equal(stele_file_read(file, &byte, 1, 0), STELE_IO);
    assert_int_equal(stele_file_write(file, &byte, 1, 0), STELE_IO);
    assert_int_equal(vfs->ops->truncate(file, 0), STELE_IO);
    vfs->ops->close(file);
    assert_string_equal(reports, "open /d EISDIR;delete /d EISDIR;read /e EISDIR;write /e EBADF;truncate /e EINVAL;");
}

static void assert_size(const char *name, int64_t bytes)
{
    struct stele_stat stat;
    assert_ok(vfs->ops->stat(vfs, AT(name), &stat));
    assert_int_equal(stat.bytes, bytes);
}

static struct stele_file *open_link(const char *name, unsigned flags)
{
    struct stele_file *file = NULL;
    assert_true(link(AT("kafka"), AT(name)) == 0 || errno == EEXIST);
    assert_ok(vfs->ops->open(vfs, AT(name), STELE_OPEN_WRITE | flags, &file));
    return file;
}

static void test_a_change_spares_other_links(void **state)
{
    (void)state;
    char text[6] = "";
    vfs->ops->close(make_file("kafka", 3));
    struct stele_file *files[] = {open_link("written", 0), open_link("written", 0), open_link("truncated", 0),
                                  open_link("allocated", 0), open_link("emptied", STELE_OPEN_TRUNCATE)};
    assert_ok(stele_file_write(files[0], "d", 1, 3));
    assert_ok(stele_file_write(files[1], "e", 1, 4));
    assert_ok(vfs->ops->truncate(files[2], 1));
    assert_ok(vfs->ops->allocate(files[3], 9));
    assert_ok(stele_file_read(files[0], text, 5, 0));
    assert_string_equal(text, "abcde");
    for (size_t i = 0; i < STELE_ARRAY_LEN(files); i++)
        vfs->ops->close(files[i]);
    assert_size("kafka", 3);
    assert_size("written", 5);
    assert_size("truncated", 1);
    assert_size("allocated", 9);
    assert_size("emptied", 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_map_fault_reads_zeros, setup, teardown),
        cmocka_unit_test_setup_teardown(test_many_maps, setup, teardown),
        cmocka_unit_test_setup_teardown(test_other_bus_error_kills, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lock_excludes_processes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_full_device, setup, teardown),
        cmocka_unit_test_setup_teardown(test_without_memory, setup, teardown),
        cmocka_unit_test_setup_teardown(test_residency_without_nowait, setup, teardown),
        cmocka_unit_test_setup_teardown(test_sync_of_unreadable_directory, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_denial_names_what_is_in_the_way, setup, teardown),
        cmocka_unit_test_setup_teardown(test_causes_are_kept_by_directory_and_partition, setup, teardown),
        cmocka_unit_test_setup_teardown(test_errors_are_reported, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_change_spares_other_links, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
