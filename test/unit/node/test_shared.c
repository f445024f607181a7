/* The bytes of the shared settings, between releases that have different numbers of keys. */
#include "node_test.h"
#include "node/settings/shared.h"

#define KEYS_OF_0_9 11
#define KEYS_OF_0_10 15
#define MORE_KEYS (WK_SHARED_KEYS + 2)

static uint64_t value_of(size_t key)
{
    return 1001 + 2 * key;
}

static void put_values(struct wk_buf *out, size_t n)
{
    for (size_t k = 0; k < n; k++)
        wk_buf_u64(out, k == WK_SHARED_ON ? 1 : value_of(k));
}

static void a_release_with_more_keys_reads_0_10(void **state)
{
    struct wk_buf bytes = WK_BUF_INIT;
    uint64_t values[MORE_KEYS];
    wkim_slice digests;
    (void)state;

    put_values(&bytes, KEYS_OF_0_10);
    wk_buf_str(&bytes, WK_LIT("digests longer than a value"));
    assert_true(wk_shared_get(wk_buf_slice(&bytes), values, MORE_KEYS, &digests));
    assert_true(wk_slice_eq(digests, WK_LIT("digests longer than a value")));
    for (size_t k = 1; k < MORE_KEYS; k++)
        assert_int_equal(values[k], k < KEYS_OF_0_10 ? value_of(k) : 0);

    /* Its stored entries have empty digests. */
    wk_buf_fini(&bytes);
    put_values(&bytes, KEYS_OF_0_10);
    wk_buf_str(&bytes, WK_LIT(""));
    assert_true(wk_shared_get(wk_buf_slice(&bytes), values, MORE_KEYS, &digests));
    assert_int_equal(values[WK_SHARED_EVENTS], value_of(WK_SHARED_EVENTS));
    wk_buf_fini(&bytes);
}

static void more_keys_only_append_to_the_bytes_of_0_10(void **state)
{
    struct wk_buf released = WK_BUF_INIT, bytes = WK_BUF_INIT;
    uint64_t sent[MORE_KEYS] = { 1 }, got[MORE_KEYS];
    wkim_slice digests;
    (void)state;

    for (size_t k = 1; k < MORE_KEYS; k++)
        sent[k] = value_of(k);
    put_values(&released, KEYS_OF_0_10);
    wk_buf_str(&released, WK_LIT("digests"));
    wk_shared_put(&bytes, sent, MORE_KEYS, WK_LIT("digests"));
    assert_true(bytes.n > released.n);
    assert_memory_equal(bytes.p, released.p, released.n);
    for (size_t n = KEYS_OF_0_10; n <= MORE_KEYS; n++) {
        assert_true(wk_shared_get(wk_buf_slice(&bytes), got, n, &digests));
        assert_memory_equal(got, sent, n * sizeof(*got));
        assert_true(wk_slice_eq(digests, WK_LIT("digests")));
    }
    wk_buf_fini(&released);
    wk_buf_fini(&bytes);
}

static void a_stored_entry_of_0_9_is_read_and_a_cut_one_refused(void **state)
{
    struct wk_buf bytes = WK_BUF_INIT;
    uint64_t values[WK_SHARED_KEYS];
    wkim_slice digests;
    (void)state;

    put_values(&bytes, KEYS_OF_0_9);
    assert_true(wk_shared_get(wk_buf_slice(&bytes), values, WK_SHARED_KEYS, &digests));
    assert_int_equal(values[WK_SHARED_FILES], value_of(WK_SHARED_FILES));
    assert_int_equal(values[WK_SHARED_FORGET_FROM], 0);
    assert_int_equal(values[WK_SHARED_NOT_OFF], 1);
    assert_int_equal(digests.n, 0);
    bytes.n--;
    assert_false(wk_shared_get(wk_buf_slice(&bytes), values, WK_SHARED_KEYS, &digests));
    wk_buf_fini(&bytes);
}

static void a_token_matches_only_whole_and_none_matches_nothing(void **state)
{
    static const char longest[] =
        "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef+";
    uint64_t values[WK_SHARED_KEYS] = { 0 };
    (void)state;

    assert_false(wk_shared_token_is(values, WK_LIT("")));
    for (size_t n = WK_GENERATED_CHARS; n >= 16; n--) {
        wk_shared_set_token(values, wk_slice(longest, n));
        assert_true(wk_slice_eq(wk_str(wk_shared_token(values).text), wk_slice(longest, n)));
        for (size_t given = 0; given < sizeof(longest); given++)
            assert_int_equal(wk_shared_token_is(values, wk_slice(longest, given)), given == n);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_release_with_more_keys_reads_0_10),
        cmocka_unit_test(more_keys_only_append_to_the_bytes_of_0_10),
        cmocka_unit_test(a_stored_entry_of_0_9_is_read_and_a_cut_one_refused),
        cmocka_unit_test(a_token_matches_only_whole_and_none_matches_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
