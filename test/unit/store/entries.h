/* Batches that write to every column, and the proof that none of them is torn. */
#ifndef TEST_STORE_ENTRIES_H
#define TEST_STORE_ENTRIES_H
#include "fixture.h"

static const struct wk_channel_key g1 = { 2, { (const uint8_t *)"g1", 2 } };

/* Batch i holds message i, a sender's position, a member, applied index i: one row per column. */
static inline int commit_entry(struct wk_txn *t, uint64_t i)
{
    static const uint8_t body[900];
    char uid[32];

    snprintf(uid, sizeof(uid), "u%08llu", (unsigned long long)i);
    wk_message_put(t, 5, &g1, i, wk_slice(body, sizeof(body)));
    wk_sent_put(t, 5, &g1, wk_str(uid), i);
    wk_member_put(t, 5, &g1, WK_LIST_SUBSCRIBER, wk_str(uid), &(struct wk_row_member){ .id = i });
    wk_applied_put(t, 5, &(struct wk_row_applied){ .index = i, .term = 1 });
    return wk_txn_commit(t, NULL);
}

static inline int count_message(void *arg, uint64_t seq, wkim_slice record)
{
    uint64_t *next = arg;

    assert_int_equal(record.n, 900);
    assert_int_equal(seq, ++*next);
    return 0;
}

static inline int count_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    uint64_t *next = arg;

    (void)uid;
    assert_int_equal(row->id, ++*next);
    return 0;
}

/* Every column ends exactly at the applied index; returns it. */
static inline uint64_t check_entries(struct wk_store *s)
{
    struct wk_row_applied a = { .index = 0, .term = 0 };
    uint64_t messages = 0, members = 0, sent;
    char uid[32];
    int rc = wk_applied_get(s, 5, &a);

    assert_true(rc == WKIM_OK || rc == WKIM_ENOTFOUND);
    assert_int_equal(wk_message_scan(s, 5, &g1, 0, UINT64_MAX, false, count_message, &messages), 0);
    assert_int_equal(wk_member_scan(s, 5, &g1, WK_LIST_SUBSCRIBER, wk_slice(NULL, 0), count_member,
                                    &members), 0);
    assert_int_equal(messages, a.index);
    assert_int_equal(members, a.index);
    for (uint64_t i = 1; i <= a.index + 50; i++) {
        snprintf(uid, sizeof(uid), "u%08llu", (unsigned long long)i);
        rc = wk_sent_get(s, 5, &g1, wk_str(uid), &sent);
        assert_int_equal(rc, i <= a.index ? WKIM_OK : WKIM_ENOTFOUND);
        assert_true(rc != WKIM_OK || sent == i);
    }
    return a.index;
}
#endif
