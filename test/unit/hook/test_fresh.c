/* The copies of a queue's newest rows, against a model in which row n has the id 2n. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/cursor.h"
#include "base/hash.h"
#include "hook/fresh.h"

static const uint8_t text[8000];

static size_t size_of(uint64_t id)
{
    return id % 97 ? wk_hash64(&id, sizeof(id), 1) % sizeof(text) : 0;
}

static void a_read_gets_what_the_store_has_or_nothing(void **state)
{
    struct wk_fresh f = { 0 };
    uint64_t last = 10, next = 2, hits = 0;
    size_t bytes = 0;
    (void)state;

    for (uint64_t step = 0; step < 20000; step++) {
        const uint64_t dice = wk_hash64(&step, sizeof(step), 2);
        struct wk_webhook_part p = { .from_id = next - 1, .want = 1 + (uint32_t)(dice >> 62) };

        if (dice % 100 < 60) {
            last += 2;
            wk_fresh_add(&f, &bytes, last, wk_slice(text, size_of(last)));
            continue;
        }
        if (dice % 100 == 60)
            wk_fresh_forget(&f, &bytes);
        const bool hit = dice % 100 != 61 && wk_fresh_read(&f, &bytes, &p);
        struct wk_cursor out = wk_cursor(wk_buf_slice(&p.out));
        for (uint32_t i = 0; i < p.want && next <= last; i++, next += 2) {
            assert_true(!hit || wk_cursor_u64(&out) == next);
            assert_true(!hit || wk_cursor_str(&out).n == size_of(next));
            wk_fresh_done(&f, &bytes, next);
            hits += hit;
        }
        assert_int_equal(wk_cursor_left(&out), 0);
        assert_true(!hit || p.more == (next <= last));
        assert_true(next <= last || bytes == 0);
        if (dice % 100 == 62)
            next = p.from_id + 1; /* the same rows are read again */
        wk_buf_fini(&p.out);
    }
    assert_true(hits > last / 4);
    wk_fresh_forget(&f, &bytes);
    assert_int_equal(bytes, 0);
}

static void copies_that_nobody_reads_stay_within_the_bound(void **state)
{
    struct wk_fresh slots[64] = { 0 };
    size_t bytes = 0;
    (void)state;

    for (uint64_t id = 1; id < 2000; id++) {
        wk_fresh_add(&slots[id % 64], &bytes, id, wk_slice(text, size_of(id)));
        assert_true(bytes <= WK_FRESH_BYTES + WK_FRESH_SLOT_BYTES);
    }
    for (size_t i = 0; i < 64; i++)
        wk_fresh_forget(&slots[i], &bytes);
    assert_int_equal(bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_gets_what_the_store_has_or_nothing),
        cmocka_unit_test(copies_that_nobody_reads_stay_within_the_bound),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
