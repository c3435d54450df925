/* The page cache identity over real directories. statx is wrapped to supply the mount ids. */
#include "base/test/support.h"
#include "host/disk/cache_id.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char root[] = "/tmp/stele-cache-id-XXXXXX";
static const struct stele_uuid boot = {.bytes = {1, 2, 3}};
static struct stele_error error;
static uint64_t volume_mount = 2; /* of the directory "volume"; everything else is on mount 1 */
static bool is_old_kernel;

int wrapped_statx(int fd, const char *path, int flags, unsigned mask, struct statx *out) __asm__("__wrap_statx");
int wrapped_statx(int fd, const char *path, int flags, unsigned mask, struct statx *out)
{
    struct stat found, volume;
    if (fstatat(fd, path, &found, flags) != 0 || stat("volume", &volume) != 0)
        return -1;
    out->stx_mask = is_old_kernel ? STATX_MNT_ID : mask;
    out->stx_mnt_id = found.st_ino == volume.st_ino ? volume_mount : 1;
    return 0;
}

static bool has_id(const char *dirs, struct stele_uuid expected)
{
    struct stele_uuid id = stele_cache_id(boot, dirs, &error);
    assert_false(stele_uuid_is_zero(&id));
    return stele_uuid_equal(&id, &expected);
}

static void check_unknown(struct stele_uuid boot_id, const char *dirs, const char *reason)
{
    struct stele_uuid id = stele_cache_id(boot_id, dirs, &error);
    assert_true(stele_uuid_is_zero(&id));
    assert_non_null(strstr(error.text, reason));
}

static void test_reboot_or_remount_changes_the_id(void **state)
{
    static const char *const lists[] = {"volume", "plain, volume/ ,", "volume,plain", "link", "link/new/a,link/new/b"};
    (void)state;
    assert_false(has_id("plain", stele_cache_id((struct stele_uuid){.bytes = {1, 2, 4}}, "plain", &error)));
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++) {
        struct stele_uuid before = stele_cache_id(boot, lists[i], &error);
        assert_true(has_id(lists[i], before));
        volume_mount++;
        assert_false(has_id(lists[i], before));
    }
}

static void test_creating_the_directory_keeps_the_id(void **state)
{
    (void)state;
    struct stele_uuid before = stele_cache_id(boot, "new", &error);
    assert_int_equal(mkdir("new", 0700), 0);
    assert_true(has_id("new", before));
    assert_int_equal(rmdir("new"), 0);
}

static void test_unproven_mount_is_unknown(void **state)
{
    (void)state;
    check_unknown((struct stele_uuid){.bytes = {0}}, "plain", "boot id");
    check_unknown(boot, "plain,/proc/self", "local file system");
    check_unknown(boot, ".", "another mount");
    assert_int_equal(symlink("absent", "dangling"), 0);
    check_unknown(boot, "dangling/data", "No such file");
    assert_int_equal(unlink("dangling"), 0);
    is_old_kernel = true;
    check_unknown(boot, "plain", "Linux 6.8");
    is_old_kernel = false;
}

static int set_up(void **state)
{
    (void)state;
    return mkdtemp(root) == NULL || chdir(root) != 0 || mkdir("plain", 0700) != 0 || mkdir("volume", 0700) != 0 ||
           symlink("volume", "link") != 0;
}

static int tear_down(void **state)
{
    (void)state;
    return unlink("link") != 0 || rmdir("plain") != 0 || rmdir("volume") != 0 || rmdir(root) != 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_reboot_or_remount_changes_the_id),
                                       cmocka_unit_test(test_creating_the_directory_keeps_the_id),
                                       cmocka_unit_test(test_unproven_mount_is_unknown)};
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
