/* Limits from control group files that the test lays out, and from the affinity mask. */
#include "base/test/support.h"
#include "host/system/container.h"

#include <ftw.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { CPUS = 64, MEMORY = 1000000 };

struct layout {
    const char *membership;
    const char *files[4][2];
    int64_t cpus, memory_bytes;
};

static const struct layout layouts[] = {
    {"0::/\n", {{"cpu.max", "150000 100000\n"}, {"memory.max", "5000\n"}}, 2, 5000},
    {"0::/\n", {{"cpu.max", "max 100000\n"}, {"memory.max", "max\n"}}, CPUS, MEMORY},
    {"0::/a/b:c\n",
     {{"a/b:c/cpu.max", "1000 100000\n"},
      {"a/b:c/memory.max", "9000\n"},
      {"a/memory.max", "7000\n"},
      {"d/memory.max", "1\n"}},
     1,
     7000},
    {"4:memory:/docker/1\n3:cpu,cpuacct:/docker/1\n0::/\n",
     {{"cpu,cpuacct/cpu.cfs_quota_us", "300000\n"},
      {"cpu,cpuacct/cpu.cfs_period_us", "100000\n"},
      {"memory/memory.limit_in_bytes", "8000\n"}},
     3,
     8000},
    {"4:memory:/\n3:cpu:/\n",
     {{"cpu/cpu.cfs_quota_us", "-1\n"},
      {"cpu/cpu.cfs_period_us", "100000\n"},
      {"memory/memory.limit_in_bytes", "9223372036854771712\n"}},
     CPUS,
     MEMORY},
    {"0::/../other\n", {{"memory.max", "5000\n"}}, CPUS, MEMORY},
    {"nonsense\n1:\n0::/\n", {{"cpu.max", "5 0\n"}, {"memory.max", ""}}, CPUS, MEMORY},
};

static void write_file(const char *root, const char *name, const char *text)
{
    char path[256];
    (void)snprintf(path, sizeof(path), "%s/%s", root, name);
    for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')) != NULL;) {
        *slash = 0;
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status, (void)kind, (void)place;
    return remove(path);
}

static void test_control_groups(void **state)
{
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(layouts); i++) {
        const struct layout *layout = &layouts[i];
        char root[] = "/tmp/stele-container.XXXXXX", membership[64];
        struct stele_container limits = {.cpus = CPUS, .memory_bytes = MEMORY};
        assert_non_null(mkdtemp(root));
        write_file(root, "membership", layout->membership);
        for (size_t k = 0; k < STELE_ARRAY_LEN(layout->files) && layout->files[k][0] != NULL; k++)
            write_file(root, layout->files[k][0], layout->files[k][1]);
        (void)snprintf(membership, sizeof(membership), "%s/membership", root);
        stele_container_read_cgroup(membership, root, &limits);
        assert_int_equal(nftw(root, remove_entry, 16, FTW_DEPTH | FTW_PHYS), 0);
        assert_int_equal(limits.cpus, layout->cpus);
        assert_int_equal(limits.memory_bytes, layout->memory_bytes);
    }
}

static void test_affinity(void **state)
{
    cpu_set_t one;
    (void)state;
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
    assert_int_equal(stele_container_limits().cpus, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_control_groups), cmocka_unit_test(test_affinity)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
