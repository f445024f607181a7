#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <wkim/error.h>

#include "quota/shares.h"

#define MIB (UINT64_C(1) << 20)

static const char *const keys[WK_MEMORY_USES] = {
#define WK_MEMORY_USE(name, key, ...) key,
#include "quota/shares.def"
};

static struct wk_host host_of(uint64_t mib, uint64_t cpus)
{
    return (struct wk_host){ .cpus = cpus, .memory = mib * MIB };
}

static void the_sum_is_nine_tenths_of_the_limit(void **state)
{
    static const uint64_t limits[] = { 128, 192, 256, 512, 1024, 1536, 2048, 8192, 1 << 20 };
    (void)state;

    for (size_t i = 0; i < sizeof(limits) / sizeof(*limits); i++) {
        for (uint64_t cpus = 1; cpus <= 256; cpus *= 2) {
            const struct wk_host host = host_of(limits[i], cpus);
            const struct wk_shares shares = wk_shares_of(host);

            assert_int_equal(wk_shares_sum(&shares, host), host.memory - host.memory / 10);
        }
    }
}

static void the_sum_counts_every_copy(void **state)
{
    const struct wk_shares some = { { [WK_FOR_MEMTABLE] = 100, [WK_FOR_KEPT] = 1 } };
    (void)state;

    assert_int_equal(wk_shares_sum(&some, host_of(4096, 2)), 3 * 100 + 2);
    assert_int_equal(wk_shares_sum(&some, host_of(4096, 5)), 3 * 100 + 2 * 4);
}

/* The channels get what rounding leaves, so they may lose a few bytes. */
static void no_row_is_empty_or_shrinks_as_the_limit_grows(void **state)
{
    struct wk_shares before = { 0 };
    (void)state;

    for (uint64_t mib = 16; mib <= 8192; mib += 16) {
        const struct wk_shares now = wk_shares_of(host_of(mib, 2));

        for (enum wk_memory_use use = 0; use < WK_MEMORY_USES; use++) {
            assert_true(now.bytes[use] > 0);
            assert_true(now.bytes[use] + 1024 >= before.bytes[use]);
        }
        before = now;
    }
}

static void clients_get_fixed_fractions(void **state)
{
    const struct wk_shares small = wk_shares_of(host_of(384, 2));
    (void)state;

    assert_int_equal(small.bytes[WK_FOR_CLIENTS], 48 * MIB);
    assert_int_equal(small.bytes[WK_FOR_INPUT], 12 * MIB);
    assert_int_equal(small.bytes[WK_FOR_HTTP_READS], 32 * MIB);
    assert_int_equal(wk_shares_of(host_of(3072, 2)).bytes[WK_FOR_CLIENTS], 640 * MIB);
}

static void a_key_replaces_its_row_and_its_default_is_the_most(void **state)
{
    wkim_config *cfg;
    (void)state;

    assert_int_equal(wkim_config_new(&cfg), WKIM_OK);
    for (enum wk_memory_use use = 0; use < WK_MEMORY_USES; use++) {
        if (!keys[use])
            continue;
        const uint64_t usual = (uint64_t)wkim_config_int(cfg, keys[use]);

        assert_int_equal(wk_share_configured(cfg, host_of(8192, 2), use), usual);
        assert_true(wk_share_configured(cfg, host_of(512, 2), use) < usual);
        assert_int_equal(wkim_config_set(cfg, keys[use], "200MiB", WKIM_SOURCE_FLAG, NULL),
                         WKIM_OK);
        assert_int_equal(wk_share_configured(cfg, host_of(512, 2), use), 200 * MIB);
    }
    wkim_config_free(cfg);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_sum_is_nine_tenths_of_the_limit),
        cmocka_unit_test(the_sum_counts_every_copy),
        cmocka_unit_test(no_row_is_empty_or_shrinks_as_the_limit_grows),
        cmocka_unit_test(clients_get_fixed_fractions),
        cmocka_unit_test(a_key_replaces_its_row_and_its_default_is_the_most),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
