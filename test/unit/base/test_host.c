/* cgroup limits, read from imitations of /proc/self and /sys/fs/cgroup. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/host.h"
#include "tmpdir.h"

static struct tmpdir dir;

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&dir);
    return chdir(dir.path) || mkdir("a", 0700) || mkdir("a/slice", 0700) ||
           mkdir("a/slice/unit", 0700) || mkdir("b", 0700);
}

static int teardown(void **state)
{
    (void)state;
    tmpdir_remove(&dir);
    return chdir("/");
}

static void put(const char *path, const char *text)
{
    FILE *f = fopen(path, "we");

    assert_true(f && fputs(text, f) >= 0);
    assert_true(f && fclose(f) == 0);
}

static void expect(uint64_t cpus, uint64_t memory, double quota)
{
    struct wk_host host = { 64, 9000, 0 };

    wk_host_apply_cgroups(&host, ".");
    assert_int_equal(host.cpus, cpus);
    assert_int_equal(host.memory, memory);
    assert_float_equal(host.quota, quota, 0.001);
}

static void v2_takes_the_lowest_limit_of_a_group_and_its_ancestors(void **state)
{
    (void)state;
    expect(64, 9000, 0);
    put("cgroup", "0::/slice/unit\n");
    put("mountinfo", "30 20 0:26 / a rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n");
    put("a/slice/unit/cpu.max", "max 100000\n");
    put("a/slice/unit/memory.max", "max\n");
    expect(64, 9000, 0);
    put("a/slice/unit/cpu.max", "250000 100000\n");
    put("a/slice/unit/memory.max", "4000\n");
    expect(3, 4000, 2.5);
    put("a/cpu.max", "10000 100000\n");
    put("a/slice/memory.high", "2000\n");
    expect(1, 2000, 0.1);
}

static void v1_finds_each_controller_also_when_only_a_subtree_is_mounted(void **state)
{
    (void)state;
    put("cgroup", "5:cpuset:/slice/unit\n4:memory:/docker/1\n3:cpu,cpuacct:/slice\n0::/\n");
    put("mountinfo", "31 20 0:27 / a rw - cgroup cgroup rw,cpu,cpuacct\n"
                     "32 20 0:28 /docker/1 b ro - cgroup cgroup rw,memory\n");
    put("a/slice/unit/cpu.cfs_quota_us", "100000\n");
    put("a/slice/unit/cpu.cfs_period_us", "100000\n");
    put("a/slice/cpu.cfs_quota_us", "-1\n");
    put("a/slice/cpu.cfs_period_us", "50000\n");
    put("b/memory.limit_in_bytes", "9223372036854771712\n");
    expect(64, 9000, 0);
    put("a/slice/cpu.cfs_quota_us", "200000\n");
    put("b/memory.limit_in_bytes", "3000\n");
    expect(4, 3000, 4);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(v2_takes_the_lowest_limit_of_a_group_and_its_ancestors),
        T(v1_finds_each_controller_also_when_only_a_subtree_is_mounted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
