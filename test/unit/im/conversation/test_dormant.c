/* Dormant rows and the cache change no answer.  The same random changes run twice: without either,
 * where every row is read, and with both. */
#include "im/conversation/account.h"
#include <wkim/conversation.h>
#include "im/channel/heal.h"
#include "im/history_requests.h"
#include "im/state_requests.h"
#include "im/update/update.h"
#include "store/browse.h"
#include "../im_test.h"
#include "tags.h"

#define DAY_MS UINT64_C(86400000)
#define CHATS_MAX 240
#define SMALL 12 /* chats that one sync shows */
#define ROUNDS (test_short() ? 3u : 8u)
#define ME WK_LIT("me")

static struct chat {
    char name[16], peer[16], stored[32];
    struct wk_channel_key key;
    uint64_t last, last_id;
} chats[CHATS_MAX];
static unsigned n_chats;
static uint64_t cache_bytes;
static bool all_large; /* also with a cache that could hold the account */
static bool tidying_held;
static bool polls; /* a poll and the totals follow single changes */
static _Atomic uint64_t wall_ms;
static struct wk_rng rng;
static struct wk_buf request, transcript;

static uint64_t clock_now_us(void *user)
{
    (void)user;
    return wk_now_us();
}

static uint64_t clock_wall_ms(void *user)
{
    (void)user;
    return wall_ms;
}

static int clock_random(void *user, void *p, size_t n)
{
    (void)user;
    return wk_random_bytes(p, n);
}

static void tune(struct cl *node, struct im_options *o)
{
    static const struct wk_clock clock = { clock_now_us, clock_wall_ms, .random = clock_random };

    o->clock = &clock;
    (void)node;
    o->summary_bytes = cache_bytes;
    o->eager_dormancy = cache_bytes && (cache_bytes <= 2048 || all_large);
    o->conversations_max = SMALL;
    o->clients.self_service = true;
}

/* Also takes back the time that the rig has added while it waited for a restart. */
static void pass(uint64_t ms)
{
    c.wall_ms = wall_ms += ms;
}

static void say(struct chat *ch, bool mine, uint32_t expire_s)
{
    struct cl_answer a =
        cl_send(&c, &(struct cl_send){ .from = mine ? "me" : ch->peer,
                                       .to = mine || ch->key.type == GROUP ? ch->name : "me",
                                       .type = ch->key.type,
                                       .payload = "text",
                                       .expire_s = expire_s });

    if (a.reason == OK) {
        ch->last_id = a.number[0];
        ch->last = a.number[1];
    }
    cl_answer_fini(&a);
}

static void move(const struct chat *ch, uint8_t kind)
{
    assert_int_equal(cl_conv_move(&c, "me", ch->key.type, ch->name, kind, 2), WKIM_OK);
}

/* A shard tidies one account at a time, so no row becomes dormant while it seems to be busy. */
static void hold_tidying(bool hold)
{
    c.im->shards[cl_shard_index(&c, "me")].tidying = tidying_held = hold;
}

static void start(uint64_t cache, unsigned n)
{
    char members[32];

    cache_bytes = cache;
    n_chats = n;
    wall_ms = UINT64_C(1800000000000);
    cl_new(&c, &(struct cl_options){ .slots = 4, .tune = tune });
    pass(0);
    hold_tidying(false);
    for (unsigned i = 0; i < n; i++) {
        struct chat *ch = &chats[i];
        *ch = (struct chat){ .key.type = i % 3 ? PERSON : GROUP };
        (void)snprintf(ch->peer, sizeof(ch->peer), "p%u", i);
        (void)snprintf(ch->name, sizeof(ch->name), "%c%u", i % 3 ? 'p' : 'g', i);
        (void)snprintf(members, sizeof(members), "me p%u", i);
        wk_channel_id_put(&request, ch->key.type, wk_str(ch->name), ME, false);
        ch->key.id = wk_slice(memcpy(ch->stored, request.p, request.n), request.n);
        wk_buf_fini(&request);
        if (ch->key.type == GROUP)
            add_members(ch->name, members);
        say(ch, i % 5 != 1, 0);
        pass(i % 2);
    }
}

/* The outcome does not matter, as long as both runs have the same. */
static void tell_channel(const struct chat *ch, uint16_t op)
{
    (void)cl_do_code(&c, op, im_channel_slot(c.cluster, ch->key.type, ch->key.id), &request);
}

static void change_something(void)
{
    static const uint8_t moves[] = { IM_CONV_CLEAR, IM_CONV_CLEAR, IM_CONV_SET, IM_CONV_HIDE,
                                     IM_CONV_SHOW };
    struct chat *ch = &chats[wk_rng_below(&rng, n_chats)];
    const uint64_t what = wk_rng_below(&rng, 14), coin = wk_rng_below(&rng, 2);

    pass(coin * 700);
    if (what < sizeof(moves)) {
        move(ch, moves[what]);
    } else if (what == 5) {
        im_update_encode(&request, &(struct im_update){ .key = ch->key,
                                                        .uid = WK_LIT(WKIM_SYSTEM_UID),
                                                        .message_id = ch->last_id,
                                                        .seq = ch->last,
                                                        .payload = WK_LIT("edited") });
        tell_channel(ch, IM_EDIT);
    } else if (what == 6) {
        im_trim_encode(&request, &(struct im_trim){ .key = ch->key, .through = ch->last });
        tell_channel(ch, IM_TRIM);
    } else if (what == 7) {
        const uint64_t mute_until = ch->key.type == GROUP ? UINT64_MAX : wall_ms / 1000 + 3;
        im_conv_state_encode(&request, &(struct im_conv_state){ .uid = ME,
                                                                .key = ch->key,
                                                                .action = coin ? IM_CONV_CONFIGURE
                                                                               : IM_CONV_CLEAR_TO,
                                                                .seq = ch->last,
                                                                .fields = 7,
                                                                .mute_until = mute_until,
                                                                .extra = WK_LIT("draft") });
        assert_int_equal(cl_do_code(&c, IM_CONV_STATE, cl_slot(&c, "me"), &request), WKIM_OK);
    } else if (what == 8 && ch->key.type == GROUP) {
        (void)cl_flags(&c, GROUP, ch->name, coin ? WKIM_CHANNEL_FLAG_DISBAND : 0);
    } else if (what <= 10 && ch->key.type == GROUP) {
        (void)cl_list(&c, GROUP, ch->name, what == 9 ? WK_LIST_DENY : WK_LIST_SUBSCRIBER,
                      coin ? WKIM_LIST_OP_ADD : WKIM_LIST_OP_REMOVE, "me");
    } else {
        /* When a hidden message expires, only an awake row repeats that the chat is deleted. */
        const bool expires = what == 11 && n_chats < CHATS_MAX && !coin && !polls;
        say(ch, coin, expires ? 3 * 86400 : 0);
    }
}

static struct cl_answer ask(uint16_t op)
{
    const struct cl_answer a = cl_do(&c, op, cl_slot(&c, "me"), &request);

    assert_int_equal(a.code, WKIM_OK);
    return a;
}

static uint64_t total(bool enforce)
{
    struct im_conv_total sum;

    im_conv_unread_encode(&request, &(struct im_conv_unread){ .uid = ME, .enforce = enforce });
    struct cl_answer a = ask(IM_CONV_UNREAD);
    assert_int_equal(im_conv_total_decode(&sum, wk_buf_slice(&a.out)), WKIM_OK);
    cl_answer_fini(&a);
    return sum.total + (sum.muted << 32);
}

static void note(const char *what, unsigned variant, wkim_slice answer)
{
    wk_buf_printf(&transcript, "%s %u: %zu bytes, %08x\n", what, variant, answer.n,
                  wk_crc32_ieee(answer));
}

/* The bits of `variant`: a version, only unread ones, positions, no direct chats. */
static void note_sync(uint16_t op, unsigned variant, uint64_t since_ms)
{
    for (uint32_t page = 0; page < 5; page++) {
        wk_buf_str(&request, ME);
        wk_buf_u64(&request, variant & 1 ? since_ms * 1000000 : 0);
        wk_buf_u32(&request, 2);
        wk_buf_u8(&request, variant & 2);
        wk_buf_u32(&request, page);
        wk_buf_u32(&request, 4);
        wk_buf_str(&request, variant & 8 ? WK_LIT("\1") : WK_LIT(""));
        wk_buf_varint(&request, variant & 4 ? n_chats / 2 : 0);
        for (size_t i = 0; variant & 4 && i < n_chats / 2; i++) {
            const struct chat *ch = &chats[2 * i];
            im_channel_key_encode(&request, ch->key.type, ch->key.id);
            wk_buf_u64(&request, ch->last - (i % 4 == 0));
        }
        struct cl_answer a = ask(op);
        note(im_op_name(op), variant, wk_buf_slice(&a.out));
        cl_answer_fini(&a);
    }
}

static void note_list(uint16_t op, uint64_t since_ms)
{
    struct wk_buf all = WK_BUF_INIT, after = WK_BUF_INIT;

    for (im_channel_key_encode(&after, 0, WK_LIT("")); after.n;) {
        wk_buf_str(&request, ME);
        wk_buf_u32(&request, 17);
        wk_buf_u64(&request, since_ms);
        wk_buf_bytes(&request, after.p, after.n);
        wk_buf_varint(&request, 0);
        struct cl_answer a = ask(op);
        struct wk_cursor rows = wk_cursor(wk_buf_slice(&a.out));
        const wkim_slice next = wk_cursor_str(&rows);
        wk_buf_clear(&after);
        wk_buf_bytes(&after, next.p, next.n);
        wk_buf_bytes(&all, rows.p, wk_cursor_left(&rows));
        cl_answer_fini(&a);
    }
    note(im_op_name(op), since_ms != 0, wk_buf_slice(&all));
    wk_buf_fini(&all);
    wk_buf_fini(&after);
}

static void note_answers(uint64_t since_ms)
{
    const uint64_t totals[] = { total(false), total(true) };
    const unsigned variant = (unsigned)wk_rng_below(&rng, 16);

    note("totals", 0, wk_slice(totals, sizeof(totals)));
    note_sync(IM_CONV_SYNC, 0, 0);
    note_sync(IM_CONV_SYNC, variant, since_ms);
    note_sync(IM_CONV_SYNC_AS, ~variant & 15, since_ms);
    note_sync(IM_CONV_CATCH_UP, variant & 13, since_ms);
    note_list(IM_CONV_LIST_AS, 0);
    if (n_chats <= SMALL) /* it repeats a denial for as long as the row is awake */
        note_list(IM_CONV_LIST_AS, since_ms);
    note_list(IM_CONV_LIST, since_ms);
}

static bool is_tidy(void *arg)
{
    (void)arg;
    return tidying_held || !c.im->shards[cl_shard_index(&c, "me")].tidying;
}

static void tidy(void)
{
    cl_until(&c, is_tidy, NULL);
    cl_settle(&c);
    pass(2 * DAY_MS);
    (void)total(false);
    cl_until(&c, is_tidy, NULL);
}

static int add_state(void *states, const struct wk_browse_row *row)
{
    *(unsigned *)states |= (unsigned)wk_slice_eq(row->uid, ME)
                           << row->u.conversation.dormancy.state;
    return 0;
}

/* A bit for each state that a row has. */
static unsigned states(void)
{
    unsigned found = 0;

    assert_int_equal(
        wk_browse_table(c.store, cl_slot(&c, "me"), WK_TABLE_CONVERSATION, add_state, &found),
        WKIM_OK);
    return found;
}

/* With so few changes in between, a read finds what the last one has left in the cache.  The second
 * poll is that of a device which is further behind. */
static void note_polls(uint64_t since_ms)
{
    for (unsigned i = 0; i < 12; i++) {
        const uint64_t before_ms = wall_ms;
        change_something();
        pass(400);
        const uint64_t totals[] = { total(false), total(true) };
        note("totals", i, wk_slice(totals, sizeof(totals)));
        note_list(IM_CONV_LIST, before_ms);
        if (i % 4 == 3)
            note_list(IM_CONV_LIST, since_ms);
    }
}

static char *play(bool dormancy, uint64_t cache, unsigned n)
{
    unsigned seen = 0;

    start(cache, n);
    hold_tidying(true);
    wk_rng_seed(&rng, n);
    for (unsigned round = 0; round < ROUNDS; round++) {
        const uint64_t since_ms = wall_ms;
        for (unsigned i = 0; i < 40; i++)
            change_something();
        if (round == 0)
            hold_tidying(!dormancy);
        note_answers(since_ms);
        tidy();
        seen |= states();
        if (round == ROUNDS / 2) {
            cl_restart(&c, true);
            hold_tidying(!dormancy);
        }
        pass(0);
        note_answers(since_ms);
        if (polls)
            note_polls(since_ms);
    }
    const bool sleeps = dormancy && n > im_account_awake_max(c.im);
    seen |= (unsigned)polls << IM_AWAKE; /* Only an expiring message is sure to keep a row awake. */
    assert_int_equal(seen, sleeps ? (1U << IM_FORGOTTEN) - 1 : 1);
    cl_free(&c);
    wk_buf_u8(&transcript, 0);
    char *text = (char *)transcript.p;
    transcript = (struct wk_buf)WK_BUF_INIT;
    return text;
}

static void compare(uint64_t cache, unsigned n)
{
    char *expected = play(false, 0, n);
    char *found = play(true, cache, n);

    for (size_t at = 0, length; expected[at]; at += length) {
        length = strcspn(expected + at, "\n") + 1;
        if (strncmp(expected + at, found + at, length) != 0)
            fail_msg("at %zu, expected\n%.200s\nbut found\n%.200s", at, expected + at, found + at);
    }
    wk_free(expected);
    wk_free(found);
}

static void the_index_gives_the_same_answers(void **state)
{
    (void)state;
    compare(1024, 60);
}

static void the_cached_newest_rows_give_the_same_answers(void **state)
{
    (void)state;
    all_large = true;
    compare(64 << 20, 60);
    all_large = false;
}

static void the_held_changes_and_cached_counts_give_the_same_answers(void **state)
{
    (void)state;
    all_large = polls = true;
    compare(64 << 20, 60);
    all_large = polls = false;
}

static void the_cache_gives_the_same_answers(void **state)
{
    (void)state;
    compare(16 << 20, CHATS_MAX);
}

static void other_sizes_give_the_same_answers(void **state)
{
    (void)state;
    compare(0, SMALL);
    compare(64 << 20, SMALL - 1);
    compare(2048, 60);
    compare(64 << 20, 100);
}

/* Calls to the channels' slots: of IM_CHANNEL_STATE, or of the operations that it stands for. */
static uint64_t questions(bool merged)
{
    struct im_counters n = { 0 };

    im_count(c.im, &n);
    return merged ? n.ops[IM_CHANNEL_STATE]
                  : n.ops[IM_UNCHANGED] + n.ops[IM_REVISED] + n.ops[IM_ACCESS] + n.ops[IM_NEWEST] +
                        n.ops[IM_UNREAD] + n.ops[IM_HEADS] + n.ops[IM_HEADS_AS];
}

static void catch_up(uint64_t since_ms)
{
    static const uint8_t no_pages_or_lists[1 + 4 + 4 + 1 + 1];

    wk_buf_str(&request, ME);
    wk_buf_u64(&request, since_ms * 1000000);
    wk_buf_u32(&request, 2);
    wk_buf_bytes(&request, no_pages_or_lists, sizeof(no_pages_or_lists));
    struct cl_answer a = ask(IM_CONV_CATCH_UP);
    assert_true(a.number[0] > 0);
    cl_answer_fini(&a);
}

static void a_list_or_catch_up_asks_each_slot_once(void **state)
{
    (void)state;
    start(1 << 20, SMALL);
    pass(DAY_MS);
    say(&chats[2], false, 0);
    const uint64_t single = questions(false);
    catch_up(0);
    catch_up(wall_ms);
    note_list(IM_CONV_LIST_AS, 0);
    note_list(IM_CONV_LIST_AS, wall_ms);
    assert_in_range(questions(true), 4, 4 * wk_cluster_slot_count(c.cluster));
    assert_int_equal(questions(false), single);
    wk_buf_fini(&transcript);
    cl_free(&c);
}

static uint64_t tidy_steps_of_a_read_after(uint64_t ms)
{
    struct im_counters before = { 0 }, after = { 0 };

    im_count(c.im, &before);
    pass(ms);
    (void)total(false);
    cl_until(&c, is_tidy, NULL);
    cl_settle(&c);
    im_count(c.im, &after);
    return after.ops[IM_CONV_TIDY] - before.ops[IM_CONV_TIDY];
}

static void busy_chats_are_not_examined_at_every_read(void **state)
{
    (void)state;
    start(64 << 20, IM_ACCOUNT_SMALL + 10);
    assert_int_not_equal(tidy_steps_of_a_read_after(0), 0);
    assert_int_equal(tidy_steps_of_a_read_after(DAY_MS / 24), 0);
    assert_int_equal(states(), 1U << IM_AWAKE);
    assert_int_not_equal(tidy_steps_of_a_read_after(DAY_MS), 0);
    assert_false(states() & 1U << IM_AWAKE);
    cl_free(&c);
}

static int count_row(void *n, const struct wk_browse_row *row)
{
    (void)row;
    ++*(unsigned *)n;
    return 0;
}

static unsigned rows(uint8_t table)
{
    unsigned n = 0;

    for (uint32_t slot = 0; slot < c.opt.slots; slot++)
        assert_int_equal(wk_browse_table(c.store, slot, table, count_row, &n), WKIM_OK);
    return n;
}

static void a_message_counts_before_its_notice_arrives(void **state)
{
    struct chat *ch = chats;
    (void)state;

    start(1024, 20);
    while (ch->key.type != GROUP || cl_shard_index(&c, ch->stored) == cl_shard_index(&c, "me"))
        assert_true(++ch < chats + n_chats);
    move(ch, IM_CONV_CLEAR);
    tidy();
    cl_settle(&c);
    hold_tidying(true);
    const uint64_t before = total(false);
    c.halted = 1U << cl_shard_index(&c, "me");
    say(ch, false, 0);
    say(ch, false, 0);
    assert_int_equal(cl_outbox(&c, cl_slot(&c, ch->stored)), 1); /* none for the second message */
    c.stuck = true;
    c.halted = 0;
    assert_int_equal(total(false), before + 2);
    assert_false(states() & 1U << IM_AWAKE);
    c.stuck = false;
    cl_settle(&c);
    assert_true(states() & 1U << IM_AWAKE);
}

/* The slots of a backup are not of one moment. */
static void a_new_epoch_trusts_no_dormant_row(void **state)
{
    struct wk_txn *txn;
    (void)state;

    start(1024, 1);
    tidy();
    assert_int_equal(wk_txn_new(&txn, c.store), WKIM_OK);
    wk_row_delete_prefix(txn, cl_slot(&c, "g0"), IM_TABLE_SLEEPERS, WK_LIT(""));
    im_epoch_put(txn, cl_slot(&c, "me"), 1);
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
    cl_restart(&c, false);
    say(chats, false, 0);
    assert_int_equal(total(false), 1);
    tidy();
    assert_int_equal(states(), 1U << IM_DORMANT_UNREAD);
    assert_int_equal(total(false), 1);
}

static bool has_healed(void *arg)
{
    (void)arg;
    return total(false) == 2;
}

static void start_with_an_unread_chat(void)
{
    all_large = true;
    start(64 << 20, 1);
    say(chats, false, 0);
    tidy();
    cl_settle(&c);
}

static int gone_large(void **state)
{
    all_large = false;
    return gone(state);
}

/* The channel's slot has lost its sleepers, and the user's slot has lost nothing. */
static void a_repair_trusts_no_dormant_row(void **state)
{
    struct wk_txn *txn;
    (void)state;

    start_with_an_unread_chat();
    assert_int_equal(states(), 1U << IM_DORMANT_UNREAD);
    assert_int_equal(wk_txn_new(&txn, c.store), WKIM_OK);
    wk_row_delete_prefix(txn, cl_slot(&c, "g0"), IM_TABLE_SLEEPERS, WK_LIT(""));
    assert_int_equal(im_heal_note_loss(c.store, txn, cl_slot(&c, "g0"), wall_ms), WKIM_OK);
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
    cl_restart(&c, false);
    (void)total(false);
    say(chats, false, 0);
    cl_until(&c, has_healed, NULL);
}

static void a_cached_count_follows_the_end_of_a_mute(void **state)
{
    (void)state;
    start_with_an_unread_chat();
    const uint64_t end_ms = wall_ms + 30 * DAY_MS;
    im_conv_state_encode(&request, &(struct im_conv_state){ .uid = ME,
                                                            .key = chats->key,
                                                            .action = IM_CONV_CONFIGURE,
                                                            .fields = WKIM_CONVERSATION_MUTE,
                                                            .mute_until = end_ms / 1000 });
    assert_int_equal(cl_do_code(&c, IM_CONV_STATE, cl_slot(&c, "me"), &request), WKIM_OK);
    tidy();
    cl_settle(&c);
    cl_restart(&c, false);
    assert_int_equal(states(), 1U << IM_DORMANT_UNREAD);
    assert_int_equal(total(false), UINT64_C(1) << 32);
    const uint64_t asked = questions(false);
    pass(end_ms - 1 - wall_ms);
    assert_int_equal(total(false), UINT64_C(1) << 32);
    assert_int_equal(questions(false), asked);
    pass(1);
    assert_int_equal(total(false), 1);
    c.wall_ms = wall_ms -= 1;
    assert_int_equal(total(false), UINT64_C(1) << 32);
}

static void an_erasure_leaves_no_index_and_no_sleeper(void **state)
{
    (void)state;
    start(1024, 6);
    tidy();
    assert_int_equal(rows(IM_TABLE_SLEEPERS), n_chats);
    for (unsigned i = 0; i < n_chats; i++) {
        im_conv_erase_encode(&request, &(struct im_conv_erase){ .uid = ME, .key = chats[i].key });
        (void)ask(IM_CONV_ERASE);
    }
    assert_int_equal(rows(IM_TABLE_CONV_INDEX), 1);
    wk_buf_str(&request, ME);
    (void)ask(IM_USER_FORGET);
    assert_int_equal(rows(IM_TABLE_CONV_INDEX) + rows(IM_TABLE_SLEEPERS), 0);
}

int main(void)
{
    const struct CMUnitTest all[] = {
        cmocka_unit_test(the_index_gives_the_same_answers),
        cmocka_unit_test(the_cached_newest_rows_give_the_same_answers),
        cmocka_unit_test(the_held_changes_and_cached_counts_give_the_same_answers),
        cmocka_unit_test(the_cache_gives_the_same_answers),
        cmocka_unit_test(other_sizes_give_the_same_answers),
        cmocka_unit_test(a_list_or_catch_up_asks_each_slot_once),
        cmocka_unit_test(busy_chats_are_not_examined_at_every_read),
        cmocka_unit_test_teardown(a_message_counts_before_its_notice_arrives, gone),
        cmocka_unit_test_teardown(a_new_epoch_trusts_no_dormant_row, gone),
        cmocka_unit_test_teardown(a_repair_trusts_no_dormant_row, gone_large),
        cmocka_unit_test_teardown(a_cached_count_follows_the_end_of_a_mute, gone_large),
        cmocka_unit_test_teardown(an_erasure_leaves_no_index_and_no_sleeper, gone),
    };
    return cmocka_run_group_tests(all, NULL, NULL);
}
