#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/cores.h"

static void expect(uint64_t cpus, uint64_t gib, struct wk_thread_counts want)
{
    const struct wk_thread_counts got = wk_thread_counts((struct wk_host){ cpus, gib << 30, 0 });

    assert_memory_equal(&got, &want, sizeof(want));
}

static void thread_counts_follow_the_host(void **state)
{
    (void)state;
    expect(1, 8, (struct wk_thread_counts){ 1, 1, 1, 1, 2, 2 });
    expect(2, 8, (struct wk_thread_counts){ 1, 1, 1, 1, 2, 2 });
    expect(4, 8, (struct wk_thread_counts){ 3, 2, 2, 1, 2, 3 });
    expect(16, 32, (struct wk_thread_counts){ 15, 8, 4, 15, 4, 9 });
    expect(16, 1, (struct wk_thread_counts){ 8, 8, 1, 15, 4, 2 });
    expect(384, 1024, (struct wk_thread_counts){ 256, 16, 4, 16, 4, 16 });
}

static void the_slots_of_a_node_spread_over_its_shards(void **state)
{
    enum { SLOTS = 256 };

    (void)state;
    for (uint32_t shards = 3; shards < 64; shards++) {
        for (uint32_t nodes = 1; nodes <= 9; nodes++) {
            uint32_t led[9][64] = { { 0 } };

            for (uint32_t slot = 0; slot < SLOTS; slot++) {
                const uint32_t shard = wk_shard_of_slot(slot, shards);
                assert_true(shard < shards);
                assert_in_range(++led[slot % nodes][shard], 1, SLOTS / nodes / shards + 5);
            }
        }
    }
}

static void the_shards_step_through_every_slot_once(void **state)
{
    (void)state;
    for (uint32_t shards = 1; shards <= 256; shards++) {
        uint32_t seen = 0;

        for (uint32_t shard = 0; shard < shards; shard++) {
            for (uint32_t slot = shard; slot < 500; slot = wk_slot_after(slot, shards), seen++)
                assert_int_equal(wk_shard_of_slot(slot, shards), shard);
        }
        assert_int_equal(seen, 500);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(thread_counts_follow_the_host),
        cmocka_unit_test(the_slots_of_a_node_spread_over_its_shards),
        cmocka_unit_test(the_shards_step_through_every_slot_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
