/* Conversation rows, unread counts and the outbox that makes rows in other slots. */
#include "../im_test.h"
#include "im/channel/channel.h"

static void say(const char *from, const char *to)
{
    assert_int_equal(cl_text(&c, from, PERSON, to, "x", NULL), OK);
}

static void say_group(const char *from, const char *group)
{
    assert_int_equal(cl_text(&c, from, GROUP, group, "x", NULL), OK);
}

static void expect_unread(const char *uid, uint8_t type, const char *peer, uint64_t unread)
{
    const struct cl_conversation v = cl_conversation(&c, uid, type, peer);

    assert_true(v.found);
    assert_int_equal(v.unread, unread);
}

static void the_first_message_makes_both_conversations_before_it_is_answered(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 12; i++) {
        char from[16], to[16];
        snprintf(from, sizeof(from), "a%u", i);
        snprintf(to, sizeof(to), "b%u", i);
        say(from, to);
        /* Nothing else runs between: the rows must be there already. */
        assert_int_equal(cl_conversations(&c, from), 1);
        assert_int_equal(cl_conversations(&c, to), 1);
        expect_unread(to, PERSON, from, 1);
        expect_unread(from, PERSON, to, 0);
    }
}

static void the_outbox_is_empty_once_its_effects_are_done(void **state)
{
    (void)state;
    say("u1", "u2");
    cl_settle(&c);
    for (uint32_t s = 0; s < c.opt.slots; s++)
        assert_int_equal(cl_outbox(&c, s), 0);
}

/* The pair lives on shard 0, both people on shard 1, which does not run until the process died. */
static void the_outbox_is_run_again_after_a_crash_between_slots(void **state)
{
    (void)state;
    char a[16], b[16], pair[40];
    struct wk_buf sid = WK_BUF_INIT;
    struct cl_call call;
    struct wk_record r;
    struct wk_buf in = WK_BUF_INIT;

    for (unsigned n = 0;; n++) {
        cl_name_on(&c, a, sizeof(a), "a", 1, n);
        cl_name_on(&c, b, sizeof(b), "b", 1, n / 2);
        wk_buf_clear(&sid);
        wk_channel_id_put(&sid, PERSON, wk_str(a), wk_str(b), false);
        snprintf(pair, sizeof(pair), "%.*s", (int)sid.n, (const char *)sid.p);
        if (cl_shard_index(&c, pair) == 0)
            break;
    }
    r = (struct wk_record){ .channel_type = PERSON,
                            .message_id = 1,
                            .channel_id = wk_buf_slice(&sid),
                            .from_uid = wk_str(a),
                            .payload = wk_str("x") };
    im_send_encode(&in, &(struct im_send_head){ .bits = IM_SEND_API }, &r);
    cl_begin(&c, &call, IM_SEND, cl_slot(&c, pair), &in);
    for (unsigned i = 0; cl_outbox(&c, cl_slot(&c, pair)) == 0; i++) {
        (void)cl_poll(&c, 0);
        assert_true(i < 100000000);
    }
    assert_false(call.done);
    cl_crash(&c);
    assert_true(call.done);
    wk_call_fini(&call.call);
    cl_up(&c);
    /* the other slot may have become ready later: the effect is tried again */
    cl_advance(&c, 1000);
    assert_int_equal(cl_outbox(&c, cl_slot(&c, pair)), 0);
    assert_int_equal(cl_conversations(&c, a), 1);
    expect_unread(b, PERSON, a, 1);
    wk_buf_fini(&sid);
}

static void unread_is_what_came_after_the_read_position(void **state)
{
    (void)state;
    for (int i = 0; i < 5; i++)
        say("u1", "u2");
    expect_unread("u2", PERSON, "u1", 5);
    assert_int_equal(cl_conv_move(&c, "u2", PERSON, "u1", IM_CONV_CLEAR, 0), WKIM_OK);
    expect_unread("u2", PERSON, "u1", 0);
    say("u1", "u2");
    expect_unread("u2", PERSON, "u1", 1);
}

static void own_messages_count_as_read(void **state)
{
    (void)state;
    say("u1", "u2");
    say("u1", "u2");
    say("u2", "u1");
    expect_unread("u2", PERSON, "u1", 0);
    expect_unread("u1", PERSON, "u2", 1);
    say("u1", "u2");
    expect_unread("u2", PERSON, "u1", 1);
    expect_unread("u1", PERSON, "u2", 0);
}

static void set_unread_is_exact_up_and_down(void **state)
{
    (void)state;
    for (int i = 0; i < 6; i++)
        say("u1", "u2");
    const uint64_t wanted[] = { 3, 5, 1, 6, 0, 2 };
    for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++) {
        assert_int_equal(cl_conv_move(&c, "u2", PERSON, "u1", IM_CONV_SET, wanted[i]), WKIM_OK);
        expect_unread("u2", PERSON, "u1", wanted[i]);
    }
    say("u1", "u2");
    expect_unread("u2", PERSON, "u1", 3);
}

static void set_unread_counts_also_when_the_last_message_is_ones_own(void **state)
{
    (void)state;
    say("u1", "u2");
    say("u2", "u1");
    assert_int_equal(cl_conv_move(&c, "u2", PERSON, "u1", IM_CONV_SET, 2), WKIM_OK);
    expect_unread("u2", PERSON, "u1", 2);
    say("u2", "u1"); /* a new own message reads everything */
    expect_unread("u2", PERSON, "u1", 0);
}

static void a_deleted_conversation_hides_until_the_next_message(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++)
        say("u1", "u2");
    assert_int_equal(cl_conv_move(&c, "u2", PERSON, "u1", IM_CONV_HIDE, 0), WKIM_OK);
    assert_false(cl_conversation(&c, "u2", PERSON, "u1").found);
    assert_true(cl_conversation(&c, "u1", PERSON, "u2").found);
    say("u1", "u2");
    const struct cl_conversation v = cl_conversation(&c, "u2", PERSON, "u1");
    assert_true(v.found);
    assert_int_equal(v.unread, 1); /* what was hidden is not unread */
    assert_int_equal(v.n_recents, 1);
}

static void clearing_a_channel_without_messages_makes_no_row(void **state)
{
    (void)state;
    assert_int_equal(cl_conv_move(&c, "u1", PERSON, "u9", IM_CONV_CLEAR, 0), WKIM_OK);
    assert_int_equal(cl_conv_move(&c, "u1", PERSON, "u9", IM_CONV_HIDE, 0), WKIM_OK);
    assert_int_equal(cl_conversations(&c, "u1"), 0);
}

static void a_new_subscriber_starts_with_everything_read(void **state)
{
    (void)state;
    add_members("g", "u1");
    say_group("u1", "g");
    say_group("u1", "g");
    add_members("g", "u2");
    assert_int_equal(cl_conversations(&c, "u2"), 1);
    say_group("u1", "g");
    expect_unread("u2", GROUP, "g", 1);
}

static void adding_a_member_again_keeps_its_positions(void **state)
{
    (void)state;
    add_members("g", "u1 u2");
    say_group("u1", "g");
    say_group("u1", "g");
    add_members("g", "u2");
    expect_unread("u2", GROUP, "g", 2);
}

static void live_channels_make_no_conversations(void **state)
{
    (void)state;
    assert_int_equal(
        cl_list(&c, WKIM_CHANNEL_LIVE, "show", WK_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, "u1"),
        WKIM_OK);
    assert_int_equal(cl_conversations(&c, "u1"), 0);
}

static void a_visitor_gets_a_conversation_too(void **state)
{
    (void)state;
    assert_int_equal(cl_text(&c, "v1", WKIM_CHANNEL_VISITORS, "v1", "help", NULL), OK);
    assert_int_equal(cl_conversations(&c, "v1"), 1);
}

static void a_group_is_not_hidden_by_too_many_other_rows(void **state)
{
    (void)state;
    struct wk_buf peers = WK_BUF_INIT;

    for (unsigned i = 0; i < 20000; i++) { /* who is on the allowlist has a conversation */
        wk_buf_printf(&peers, "p%u%c", i, (i + 1) % 500 ? ' ' : 0);
        if ((i + 1) % 500)
            continue;
        assert_int_equal(cl_list(&c, PERSON, "u", WK_LIST_ALLOW, WKIM_LIST_OP_ADD, (char *)peers.p),
                         WKIM_OK);
        wk_buf_clear(&peers);
    }
    wk_buf_fini(&peers);
    assert_int_equal(cl_list(&c, GROUP, "g", WK_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, "u v"), WKIM_OK);
    say_group("v", "g");
    assert_int_equal(cl_conversations(&c, "u"), 20001);
    expect_unread("u", GROUP, "g", 1);
}

/* Rows of "u" with channels whose keys come before those of honest visitors. */
static void crowd(struct wk_row_conversation row)
{
    struct wk_txn *txn;
    char id[16];

    assert_int_equal(wk_txn_new(&txn, c.store), WKIM_OK);
    for (unsigned i = 0; i < 45000; i++) {
        snprintf(id, sizeof(id), "a%05u", i);
        wk_conversation_put(txn, cl_slot(&c, "u"), wk_str("u"),
                            &(struct wk_channel_key){ WKIM_CHANNEL_CUSTOMER_SERVICE, wk_str(id) },
                            &row);
    }
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
}

static void of_too_many_rows_the_old_and_the_deleted_give_way(void **state)
{
    const uint8_t type = WKIM_CHANNEL_CUSTOMER_SERVICE;
    (void)state;

    assert_int_equal(cl_list(&c, type, "honest|u", WK_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, "u"),
                     WKIM_OK);
    assert_int_equal(cl_text(&c, "honest", type, "honest|u", "help", NULL), OK);
    say("friend", "u");
    assert_int_equal(cl_conv_move(&c, "u", PERSON, "friend", IM_CONV_HIDE, 0), WKIM_OK);
    say("friend", "u");
    crowd((struct wk_row_conversation){ .updated_ms = 1 });
    expect_unread("u", type, "honest|u", 1);
    expect_unread("u", PERSON, "friend", 1);
    crowd((struct wk_row_conversation){ .updated_ms = c.wall_ms + 1000, .deleted = true });
    expect_unread("u", type, "honest|u", 1);
    crowd((struct wk_row_conversation){ .updated_ms = c.wall_ms + 1000 });
    expect_unread("u", PERSON, "friend", 1);
}

static void positions_survive_a_restart(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++)
        say("u1", "u2");
    assert_int_equal(cl_conv_move(&c, "u2", PERSON, "u1", IM_CONV_SET, 2), WKIM_OK);
    for (int wipe = 0; wipe < 2; wipe++) {
        cl_restart(&c, wipe);
        expect_unread("u2", PERSON, "u1", 2);
        expect_unread("u1", PERSON, "u2", 0);
    }
}

#define T(f) cmocka_unit_test_setup_teardown(f, fresh, gone)

static sem_t slow_job_may_end;

static void slow_job(struct wk_read_job *j)
{
    (void)j;
    sem_wait(&slow_job_may_end);
}

static void slow_job_done(struct wk_read_job *j)
{
    (void)j;
}

static void give_conversations(const char *uid, uint8_t type, uint32_t n)
{
    struct wk_txn *txn;

    assert_int_equal(wk_txn_new(&txn, c.store), WKIM_OK);
    for (uint32_t i = 0; i < n; i++)
        wk_conversation_put(txn, cl_slot(&c, uid), wk_str(uid),
                            &(struct wk_channel_key){ type, wk_slice(&i, sizeof(i)) },
                            &(struct wk_row_conversation){ .kind = 0 });
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
}

static void start_with_two_readers(void)
{
    cl_prepare(&c, NULL);
    assert_int_equal(wk_readers_new(&c.readers, 2, 256), WKIM_OK);
    cl_up(&c);
    sem_init(&slow_job_may_end, 0, 0);
}

static void wait_for_readers(void)
{
    struct wk_readers_stats stats;

    do
        wk_readers_stats(c.readers, &stats);
    while (stats.running || stats.queued);
}

/* Whether the call waits for a slow job, while reads of others go on. */
static bool is_slow(uint16_t op, struct wk_buf *in_take)
{
    struct wk_read_job job = { .run = slow_job, .done = slow_job_done, .slow = true };
    struct cl_call call;

    assert_int_equal(wk_readers_submit(c.readers, &job), WKIM_OK);
    cl_begin(&c, &call, op, cl_slot(&c, "eve"), in_take);
    for (int i = 0; i < 4; i++)
        assert_int_equal(cl_conversations(&c, "ann"), 0);
    const bool waited = !call.done;
    sem_post(&slow_job_may_end);
    struct cl_answer a = cl_take(&c, &call);
    wait_for_readers();
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    return waited;
}

static bool heads_are_slow(uint32_t channels, uint32_t messages)
{
    static const uint8_t positions[3 * 8];
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, WK_LIT("eve"));
    wk_buf_u32(&b, 1000);
    for (uint32_t i = 0; i < channels; i++) {
        im_channel_key_encode(&b, GROUP, WK_LIT("g"));
        wk_buf_u64(&b, 1);
        wk_buf_u32(&b, messages);
        wk_buf_bytes(&b, positions, sizeof(positions));
        wk_buf_u32(&b, 0);
    }
    return is_slow(IM_HEADS, &b);
}

static bool searches_are_slow(uint16_t op, uint32_t ids, uint32_t numbers)
{
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, GROUP, WK_LIT("g"));
    wk_buf_u8(&b, 0);
    wk_buf_varint(&b, 0);
    wk_buf_varint(&b, ids);
    for (uint32_t i = 0; i < ids; i++)
        wk_buf_u64(&b, i + 1);
    wk_buf_varint(&b, numbers);
    for (uint32_t i = 0; i < numbers; i++)
        wk_buf_str(&b, WK_LIT("no"));
    return is_slow(op, &b);
}

static bool page_is_slow(uint32_t limit)
{
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, GROUP, WK_LIT("g"));
    wk_buf_u64(&b, 0);
    wk_buf_u64(&b, 0);
    wk_buf_u32(&b, limit);
    wk_buf_u8(&b, 0);
    return is_slow(IM_MESSAGE_SYNC, &b);
}

static bool finding_is_slow(const char *chat)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, WK_LIT("no"));
    im_channel_key_encode(&b, PERSON, wk_str(chat));
    return is_slow(IM_EVENT_FIND, &b);
}

static void reads_that_strangers_can_make_long_leave_a_reader_to_others(void **state)
{
    struct wk_buf b = WK_BUF_INIT;
    struct im_channel *ch;
    (void)state;

    start_with_two_readers();
    give_conversations("eve", GROUP, 5000);
    wk_buf_str(&b, WK_LIT("eve"));
    assert_true(is_slow(IM_CONV_CHANNELS, &b));
    assert_true(heads_are_slow(33, 1) && heads_are_slow(30, 20) && !heads_are_slow(25, 20));
    assert_true(searches_are_slow(IM_MESSAGE_GET, 17, 0) && searches_are_slow(IM_DELETE, 0, 17));
    assert_true(page_is_slow(1001) && !page_is_slow(1000));
    assert_false(searches_are_slow(IM_MESSAGE_GET, 8, 8));
    assert_int_equal(im_channel_get(im_slot_of(wk_cluster_slot(c.cluster, cl_slot(&c, "eve"))),
                                    GROUP, WK_LIT("g"), &ch),
                     WKIM_OK);
    ch->last_seq = 300000;
    assert_true(searches_are_slow(IM_MESSAGE_GET, 0, 1));
    c.im->opt.token_auth = true;
    c.im->opt.visitor_suffix = WK_LIT("___vstr");
    assert_true(finding_is_slow("ann@eve___vstr") && !finding_is_slow("ann@bob"));
    c.im->opt.visitor_suffix = WK_LIT("ve");
    assert_true(heads_are_slow(1, 1));
}

static void the_long_reads_of_one_user_do_not_wait_for_all_of_another(void **state)
{
    struct wk_read_job first = { .run = slow_job, .done = slow_job_done, .slow = true };
    struct wk_read_job more[2] = { first, first };
    struct wk_buf b = WK_BUF_INIT;
    struct cl_call call;
    (void)state;

    start_with_two_readers();
    give_conversations("eve", GROUP, 5000);
    assert_int_equal(wk_readers_submit(c.readers, &first), WKIM_OK);
    assert_int_equal(cl_conversations(&c, "ann"), 0); /* the first one has begun */
    for (int i = 0; i < 2; i++)
        assert_int_equal(wk_readers_submit(c.readers, &more[i]), WKIM_OK);
    wk_buf_str(&b, WK_LIT("eve"));
    cl_begin(&c, &call, IM_CONV_CHANNELS, cl_slot(&c, "eve"), &b);
    for (int i = 0; i < 4; i++) /* its rows are counted, and it is in the slow line */
        assert_int_equal(cl_conversations(&c, "ann"), 0);
    sem_post(&slow_job_may_end);
    sem_post(&slow_job_may_end);
    struct cl_answer a = cl_take(&c, &call);
    sem_post(&slow_job_may_end);
    wait_for_readers();
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
}

static void many_channels_of_one_slot_are_read_in_several_jobs(void **state)
{
    static const uint8_t positions[3 * 8];
    struct wk_read_job first = { .run = slow_job, .done = slow_job_done, .slow = true };
    struct wk_read_job between = first;
    struct wk_buf b = WK_BUF_INIT;
    struct cl_call call;
    (void)state;

    start_with_two_readers();
    wk_buf_str(&b, WK_LIT("eve"));
    wk_buf_u32(&b, 7);
    for (uint32_t i = 0; i < 1000; i++) {
        im_channel_key_encode(&b, GROUP, WK_LIT("g"));
        wk_buf_u64(&b, 1);
        wk_buf_u32(&b, 1);
        wk_buf_bytes(&b, positions, sizeof(positions));
        wk_buf_u32(&b, 2);
    }
    assert_int_equal(wk_readers_submit(c.readers, &first), WKIM_OK);
    cl_begin(&c, &call, IM_HEADS, cl_slot(&c, "eve"), &b);
    assert_int_equal(cl_conversations(&c, "ann"), 0); /* the call's first job waits */
    assert_int_equal(wk_readers_submit(c.readers, &between), WKIM_OK);
    sem_post(&slow_job_may_end);
    while (wk_readers_queued(c.readers))
        sched_yield();
    assert_int_equal(cl_conversations(&c, "ann"), 0);
    const bool gave_way = !call.done;
    sem_post(&slow_job_may_end);
    struct cl_answer a = cl_take(&c, &call);
    wait_for_readers();
    assert_true(gave_way);
    assert_int_equal(a.code, WKIM_OK);
    assert_int_equal(a.number[0], 7 + 1000 * 2); /* each line once */
    cl_answer_fini(&a);
}

static bool has_queued(void *n)
{
    return wk_readers_queued(c.readers) == *(const size_t *)n;
}

static void *read_while(void *starting)
{
    while (atomic_load((atomic_bool *)starting))
        (void)wk_readers_run(c.readers);
    return NULL;
}

/* From then on jobs stay in the queue. */
static void start_without_readers(void)
{
    atomic_bool starting = true;
    pthread_t reader;

    cl_prepare(&c, NULL);
    assert_int_equal(wk_readers_new(&c.readers, 0, 256), WKIM_OK);
    assert_int_equal(pthread_create(&reader, NULL, read_while, &starting), 0);
    cl_up(&c);
    atomic_store(&starting, false);
    assert_int_equal(pthread_join(reader, NULL), 0);
}

/* Thousands may wait.  What is left out must not pass for an empty answer. */
static void a_node_that_stops_leaves_long_reads_out(void **state)
{
    static const uint16_t ops[] = { IM_CONV_SYNC, IM_CONV_CHANNELS, IM_CONV_LIST, IM_CMD_SYNC };
    static const uint8_t zeros[32];
    struct cl_call calls[4];
    size_t n = 4;
    (void)state;

    start_without_readers();
    for (size_t i = 0; i < n; i++) {
        struct wk_buf b = WK_BUF_INIT;
        wk_buf_str(&b, WK_LIT("eve"));
        if (ops[i] == IM_CONV_SYNC) {
            wk_buf_u64(&b, 0);
            wk_buf_u32(&b, 1);
        }
        wk_buf_bytes(&b, zeros, sizeof(zeros));
        cl_begin(&c, &calls[i], ops[i], cl_slot(&c, "eve"), &b);
    }
    cl_until(&c, has_queued, &n);
    wk_readers_stop(c.readers);
    for (size_t i = 0; i < n; i++) {
        struct cl_answer a = cl_take(&c, &calls[i]);
        assert_int_equal(a.code, WKIM_ESTOPPED);
        cl_answer_fini(&a);
    }
}

static void the_channels_of_a_user_are_bounded_and_its_groups_among_them(void **state)
{
    struct wk_buf b = WK_BUF_INIT;
    (void)state;

    give_conversations("eve", WKIM_CHANNEL_CUSTOMER_SERVICE, 100100);
    give_conversations("eve", WKIM_CHANNEL_INFO, 1);
    assert_int_equal(cl_conversations(&c, "eve"), 100000);
    wk_buf_str(&b, WK_LIT("eve"));
    struct cl_answer a = cl_do(&c, IM_CONV_CHANNELS, cl_slot(&c, "eve"), &b);
    struct wk_cursor cur = wk_cursor(wk_buf_slice(&a.out));
    unsigned groups = 0;
    while (wk_cursor_left(&cur) && !cur.bad) {
        (void)wk_cursor_str(&cur);
        groups += wk_cursor_u64(&cur) == WKIM_CHANNEL_INFO;
        (void)wk_cursor_bytes(&cur, 2 * 8);
    }
    assert_false(cur.bad);
    assert_int_equal(groups, 1);
    cl_answer_fini(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(the_first_message_makes_both_conversations_before_it_is_answered),
        T(the_outbox_is_empty_once_its_effects_are_done),
        T(the_outbox_is_run_again_after_a_crash_between_slots),
        T(unread_is_what_came_after_the_read_position),
        T(own_messages_count_as_read),
        T(set_unread_is_exact_up_and_down),
        T(set_unread_counts_also_when_the_last_message_is_ones_own),
        T(a_deleted_conversation_hides_until_the_next_message),
        T(clearing_a_channel_without_messages_makes_no_row),
        T(a_new_subscriber_starts_with_everything_read),
        T(adding_a_member_again_keeps_its_positions),
        T(live_channels_make_no_conversations),
        T(a_visitor_gets_a_conversation_too),
        T(a_group_is_not_hidden_by_too_many_other_rows),
        T(of_too_many_rows_the_old_and_the_deleted_give_way),
        T(positions_survive_a_restart),
        T(the_channels_of_a_user_are_bounded_and_its_groups_among_them),
        cmocka_unit_test_teardown(reads_that_strangers_can_make_long_leave_a_reader_to_others,
                                  gone),
        cmocka_unit_test_teardown(the_long_reads_of_one_user_do_not_wait_for_all_of_another, gone),
        cmocka_unit_test_teardown(many_channels_of_one_slot_are_read_in_several_jobs, gone),
        cmocka_unit_test_teardown(a_node_that_stops_leaves_long_reads_out, gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
