/* Two messages under one sequence number: both are kept, and each only once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/collision.h"
#include "proto/record.h"
#include "store/key.h"

static const struct wk_channel_key room = { .id = { (const uint8_t *)"room", 4 }, .type = 2 };

/* The value of a message row. */
static struct wk_buf row(int64_t id, uint64_t seq, uint64_t timestamp_ms)
{
    const struct wk_record record = { .message_id = id,
                                      .message_seq = seq,
                                      .timestamp_ms = timestamp_ms,
                                      .channel_type = room.type,
                                      .channel_id = room.id };
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, 1);
    wk_record_encode(&b, &record);
    return b;
}

static int order(struct wk_buf a, struct wk_buf b)
{
    const int result = wk_collision_order(wk_buf_slice(&a), wk_buf_slice(&b));

    wk_buf_fini(&a);
    wk_buf_fini(&b);
    return result;
}

static void the_older_message_comes_first(void **state)
{
    (void)state;
    assert_true(order(row(9, 1, 100), row(8, 1, 200)) < 0);
    assert_true(order(row(9, 1, 100), row(8, 1, 100)) > 0);
    assert_int_equal(order(row(9, 1, 100), row(9, 1, 200)), 0);
}

static void offer(struct wk_renumber *r, int64_t id, uint64_t seq)
{
    struct wk_buf value = row(id, seq, 100);
    struct wk_key key;

    wk_key_messages(&key, r->slot, &room);
    wk_key_u64(&key, seq);
    assert_int_equal(wk_renumber_row(r, wk_slice(key.p + 2, key.n - 2), wk_buf_slice(&value)),
                     WKIM_OK);
    wk_buf_fini(&value);
}

static int list(void *text, uint64_t seq, wkim_slice bytes)
{
    struct wk_record record;

    assert_int_equal(wk_record_decode(&record, bytes), WKIM_OK);
    assert_int_equal(record.message_seq, seq);
    wk_buf_printf(text, "%d=%d ", (int)seq, (int)record.message_id);
    return 0;
}

static void a_displaced_message_is_appended_once(void **state)
{
    struct wk_buf text = WK_BUF_INIT;
    struct wk_store *store;
    struct wk_txn *txn;
    (void)state;

    assert_int_equal(wk_store_open(&store, NULL, NULL, NULL), WKIM_OK);
    assert_int_equal(wk_txn_new(&txn, store), WKIM_OK);
    for (int round = 0; round < 2; round++) {
        struct wk_renumber r = { .store = store, .txn = txn };

        offer(&r, 11, 1);
        offer(&r, 12, 2);
        offer(&r, 13, 2);
        offer(&r, 12, 2);
        assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
        wk_renumber_fini(&r);
    }
    assert_int_equal(wk_message_scan(store, 0, &room, 0, UINT64_MAX, false, list, &text), WKIM_OK);
    wk_buf_u8(&text, 0);
    assert_string_equal((const char *)text.p, "1=11 2=12 3=13 ");
    wk_buf_fini(&text);
    wk_txn_free(txn);
    wk_store_close(store);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(the_older_message_comes_first),
                                        cmocka_unit_test(a_displaced_message_is_appended_once) };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
