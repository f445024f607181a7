/* A paged sync ranks conversations by IM_NEWEST, an unpaged one by their messages.  Both must give
 * the same conversations, byte for byte. */
#include "../im_test.h"
#include "im/update/update.h"

#define CHATS 48
#define PAGE_SIZE 5

struct chat {
    uint8_t type;
    char name[16], peer[16]; /* name: as "me" calls it */
    struct wk_buf stored;
    uint64_t last, last_id, version;
};

struct query {
    uint64_t version;
    uint32_t count;
    bool only_unread, no_groups, positions;
};

static struct chat chats[CHATS];
static struct wk_rng rng;

static struct wk_buf request_for(const struct chat *ch)
{
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, ch->type, wk_buf_slice(&ch->stored));
    return b;
}

static uint32_t slot_of(const struct chat *ch)
{
    return im_channel_slot(c.cluster, ch->type, wk_buf_slice(&ch->stored));
}

static void start(uint64_t channels_in_memory)
{
    cl_new(&c, &(struct cl_options){ .idle_channels_max = channels_in_memory });
    for (unsigned i = 0; i < CHATS; i++) {
        struct chat *ch = &chats[i];
        char members[32];

        *ch = (struct chat){ .type = i % 2 ? GROUP : PERSON };
        snprintf(ch->peer, sizeof(ch->peer), "p%u", i);
        snprintf(ch->name, sizeof(ch->name), "%c%u", i % 2 ? 'g' : 'p', i);
        snprintf(members, sizeof(members), "me p%u", i);
        wk_channel_id_put(&ch->stored, ch->type, wk_str(ch->name), WK_LIT("me"), false);
        if (ch->type == GROUP)
            add_members(ch->name, members);
    }
}

static int stop(void **state)
{
    for (unsigned i = 0; i < CHATS; i++)
        wk_buf_fini(&chats[i].stored);
    return gone(state);
}

static void say(struct chat *ch, bool mine, uint32_t expire_s)
{
    const struct cl_send send = { .from = mine ? "me" : ch->peer,
                                  .to = mine || ch->type == GROUP ? ch->name : "me",
                                  .type = ch->type,
                                  .payload = "text",
                                  .expire_s = expire_s };
    struct cl_answer a = cl_send(&c, &send);

    assert_int_equal(a.reason, OK);
    ch->last_id = a.number[0];
    ch->last = a.number[1];
    ch->version = 0;
    cl_answer_fini(&a);
}

/* Fails when the last message is gone. */
static bool edit_last(struct chat *ch)
{
    const struct im_update edit = { .key = { ch->type, wk_buf_slice(&ch->stored) },
                                    .uid = WK_LIT(WKIM_SYSTEM_UID),
                                    .message_id = ch->last_id,
                                    .seq = ch->last,
                                    .version = ch->version,
                                    .payload = WK_LIT("edited") };
    struct wk_buf b = WK_BUF_INIT;

    im_update_encode(&b, &edit);
    const bool done = cl_do_code(&c, IM_EDIT, slot_of(ch), &b) == WKIM_OK;
    ch->version += done;
    return done;
}

static void delete_message(const struct chat *ch, uint64_t seq)
{
    struct wk_buf b = request_for(ch);

    wk_buf_u64(&b, seq);
    wk_buf_u32(&b, 0);
    wk_buf_str(&b, WK_LIT(""));
    assert_int_equal(cl_do_code(&c, IM_DROP, slot_of(ch), &b), WKIM_OK);
}

static void delete_history(const struct chat *ch, uint64_t through)
{
    static const uint8_t no_sizes[3 * 8];
    struct wk_buf b = request_for(ch);

    wk_buf_u64(&b, through);
    wk_buf_bytes(&b, no_sizes, sizeof(no_sizes));
    assert_int_equal(cl_do_code(&c, IM_TRIM, slot_of(ch), &b), WKIM_OK);
}

static void move(const struct chat *ch, uint8_t kind, uint64_t n)
{
    assert_int_equal(cl_conv_move(&c, "me", ch->type, ch->name, kind, n), WKIM_OK);
}

/* Returns whether it was an edit. */
static bool change_something(void)
{
    struct chat *ch = &chats[wk_rng_below(&rng, CHATS)];
    const uint64_t near_last = ch->last - (ch->last > 1 ? wk_rng_below(&rng, 2) : 0);

    switch (ch->last ? wk_rng_below(&rng, 14) : 0) {
    case 1: say(ch, true, 0); break;
    case 2: say(ch, false, 1 + (uint32_t)wk_rng_below(&rng, 6)); break;
    case 3:
    case 4: return edit_last(ch);
    case 5: delete_message(ch, near_last); break;
    case 6: delete_history(ch, near_last); break;
    case 7:
    case 8: move(ch, IM_CONV_CLEAR, 0); break;
    case 9: move(ch, IM_CONV_SET, 2); break;
    case 10: move(ch, IM_CONV_HIDE, 0); break;
    case 11: cl_advance(&c, 700); break; /* between these, messages have the same time */
    default: say(ch, false, 0); break;
    }
    return false;
}

/* page 0: all of them */
static struct cl_answer sync_page(const struct query *q, uint32_t page)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, WK_LIT("me"));
    wk_buf_u64(&b, q->version);
    wk_buf_u32(&b, q->count);
    wk_buf_u8(&b, q->only_unread);
    wk_buf_u32(&b, page);
    wk_buf_u32(&b, PAGE_SIZE);
    wk_buf_varint(&b, q->no_groups);
    if (q->no_groups)
        wk_buf_u8(&b, GROUP);
    wk_buf_varint(&b, q->positions ? CHATS / 3 : 0);
    for (size_t i = 0; q->positions && i < CHATS / 3; i++) {
        const struct chat *ch = &chats[3 * i];
        im_channel_key_encode(&b, ch->type, wk_buf_slice(&ch->stored));
        wk_buf_u64(&b, ch->last ? ch->last - 1 + i % 3 : 0);
    }
    struct cl_answer a = cl_do(&c, IM_CONV_SYNC, cl_slot(&c, "me"), &b);
    assert_int_equal(a.code, WKIM_OK);
    return a;
}

static uint64_t calls_of(enum im_op op)
{
    struct im_counters counters = { 0 };

    im_count(c.im, &counters);
    return counters.ops[op];
}

/* Returns the number of conversations. */
static size_t expect_pages_are_slices(const struct query *q)
{
    const uint64_t rankings = calls_of(IM_NEWEST);
    struct cl_answer all = sync_page(q, 0);
    struct wk_cursor rest = wk_cursor(wk_buf_slice(&all.out));
    size_t total = 0, n = 1;

    assert_int_equal(calls_of(IM_NEWEST), rankings);
    for (uint32_t page = 1; n > 0; page++, total += n) {
        struct cl_answer a = sync_page(q, page);
        const size_t from = all.out.n - wk_cursor_left(&rest);
        struct im_conv_row row;

        for (n = 0; n < PAGE_SIZE && wk_cursor_left(&rest); n++)
            assert_true(im_conv_row_next(&row, &rest));
        assert_int_equal(a.out.n, all.out.n - wk_cursor_left(&rest) - from);
        if (a.out.n)
            assert_memory_equal(a.out.p, all.out.p + from, a.out.n);
        assert_int_equal(a.number[0], all.number[0]);
        cl_answer_fini(&a);
    }
    cl_answer_fini(&all);
    assert_true(calls_of(IM_NEWEST) > rankings);
    return total;
}

static void change_and_compare(uint64_t seed)
{
    static const struct query queries[] = {
        { .count = 1 },
        { .count = 3, .version = 1 },
        { .count = 2, .only_unread = true },
        { .count = 10, .positions = true },
        { .count = 1, .version = 1, .no_groups = true, .positions = true },
    };
    size_t edits = 0, conversations = 0;

    wk_rng_seed(&rng, seed);
    for (unsigned round = 0; round < 12; round++) {
        for (unsigned i = 0; i < 50; i++)
            edits += change_something();
        if (round % 5 == 4)
            cl_restart(&c, false);
        for (size_t i = 0; i < sizeof(queries) / sizeof(queries[0]); i++)
            conversations += expect_pages_are_slices(&queries[i]);
    }
    assert_true(edits > 20 && conversations > 1000);
}

static void pages_are_slices_with_channels_in_memory(void **state)
{
    (void)state;
    start(1000);
    change_and_compare(1);
}

static void pages_are_slices_with_channels_that_are_read_again(void **state)
{
    (void)state;
    start(2);
    change_and_compare(2);
}

static void start_with_messages(void)
{
    start(1000);
    for (unsigned i = 0; i < CHATS; i++) {
        say(&chats[i], false, 0);
        cl_advance(&c, 1);
    }
}

static void only_the_slots_of_the_page_are_asked_for_messages(void **state)
{
    (void)state;
    start_with_messages();
    struct cl_answer a = sync_page(&(struct query){ .count = 1 }, 2);
    assert_int_equal(a.number[0], CHATS);
    assert_in_range(calls_of(IM_HEADS), 1, PAGE_SIZE);
    cl_answer_fini(&a);
}

/* The message goes behind the back of the channel in memory, so only the second round sees it. */
static void a_page_stays_full_when_a_conversation_goes_after_the_ranking(void **state)
{
    const struct query query = { .count = 1 };
    const struct chat *ch = &chats[CHATS - PAGE_SIZE - 2];
    struct im_conv_row row;
    struct wk_txn *txn;
    (void)state;

    start_with_messages();
    assert_int_equal(wk_txn_new(&txn, c.store), WKIM_OK);
    wk_message_delete(txn, slot_of(ch),
                      &(struct wk_channel_key){ ch->type, wk_buf_slice(&ch->stored) }, ch->last);
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
    struct cl_answer a = sync_page(&query, 2);
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&a.out));
    for (unsigned i = 0; i < PAGE_SIZE; i++) {
        const struct chat *expected = i == 0 ? ch + 1 : ch - i;
        assert_true(im_conv_row_next(&row, &rows));
        assert_true(wk_slice_eq(row.channel_id, wk_str(expected->name)));
    }
    assert_int_equal(wk_cursor_left(&rows), 0);
    cl_answer_fini(&a);
}

static void many_channels_of_one_slot_are_ranked_in_several_jobs(void **state)
{
    struct wk_buf b = WK_BUF_INIT;
    const struct chat *ch = &chats[0];
    (void)state;

    start_with_messages();
    say(&chats[0], false, 0);
    delete_message(ch, 2); /* memory does not know the one before */
    wk_buf_str(&b, WK_LIT("me"));
    for (unsigned i = 0; i < 1000; i++) {
        im_channel_key_encode(&b, ch->type, wk_buf_slice(&ch->stored));
        wk_buf_varint(&b, i % 3);
        wk_buf_varint(&b, 0);
    }
    struct cl_answer a = cl_do(&c, IM_NEWEST, slot_of(ch), &b);
    struct wk_cursor answer = wk_cursor(wk_buf_slice(&a.out));
    assert_int_equal(a.code, WKIM_OK);
    for (unsigned i = 0; i < 1000; i++) {
        assert_int_equal(wk_cursor_u64(&answer), i % 3 < 2);
        assert_int_equal(wk_cursor_u64(&answer) != 0, i % 3 < 2);
    }
    assert_false(answer.bad);
    cl_answer_fini(&a);
}

#define T(f) cmocka_unit_test_teardown(f, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(pages_are_slices_with_channels_in_memory),
        T(pages_are_slices_with_channels_that_are_read_again),
        T(only_the_slots_of_the_page_are_asked_for_messages),
        T(a_page_stays_full_when_a_conversation_goes_after_the_ranking),
        T(many_channels_of_one_slot_are_ranked_in_several_jobs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
