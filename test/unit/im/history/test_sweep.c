/* Which rows the sweep removes, when, and which it must leave. */
#include "im/channel/revision.h"
#include "im/erasure_row.h"
#include "im/group_requests.h"
#include "im/history/sweep.h"
#include "im/history_requests.h"
#include "im/profile.h"
#include "im/update/update.h"
#include "../im_test.h"

#define DAY_MS UINT64_C(86400000)
#define KEY(id) ((struct wk_channel_key){ GROUP, wk_str(id) })

static struct wk_buf request;

static void run(uint16_t op)
{
    assert_int_equal(cl_do_code(&c, op, 0, &request), WKIM_OK);
}

static struct im_slot *slot(void)
{
    return im_slot_of(wk_cluster_slot(c.cluster, 0));
}

static int count(void *n, const struct wk_browse_row *row)
{
    *(unsigned *)n += row->key.n > 1; /* not the slot's own */
    return 0;
}

static unsigned rows(uint8_t table)
{
    unsigned n = 0;

    assert_int_equal(wk_browse_table(c.store, 0, table, count, &n), WKIM_OK);
    return n;
}

static bool nothing_is_due(void *arg)
{
    (void)arg;
    c.now_ms += 5;
    return !rows(IM_TABLE_ERASE) && slot()->sweep.due_ms > c.wall_ms;
}

static void pass(unsigned days)
{
    cl_advance(&c, days * DAY_MS);
    cl_until(&c, nothing_is_due, NULL);
}

static void start(bool forget)
{
    cl_new(&c, &(struct cl_options){ .shards = 1,
                                     .slots = 1,
                                     .retention = { .on = !forget,
                                                    .batch = 100,
                                                    .scan_ms = 1000,
                                                    .forget_ms = forget ? 30 * DAY_MS : 0 } });
    pass(0);
}

static uint64_t say(const char *group, const char *no)
{
    const struct cl_send s = { "ann",    group,       GROUP,
                               .no = no, .api = true, .payload = "{\"mention\":{\"all\":1}}" };
    struct cl_answer a = cl_send(&c, &s);

    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    return a.number[1];
}

static void trim(const char *group)
{
    im_trim_encode(&request, &(struct im_trim){ .key = KEY(group), .through = UINT64_MAX });
    run(IM_TRIM);
    pass(0);
}

static void change(const char *group, uint8_t action)
{
    char digest[IM_GROUP_DIGEST_BYTES] = { 0 };
    const struct im_group_change r = { .key = KEY(group),
                                       .actor = WK_LIT("ann"),
                                       .action = action,
                                       .uids = WK_LIT("\3ann"),
                                       .request = wk_slice(digest, sizeof(digest)) };

    (void)snprintf(digest, sizeof(digest), "%s", group);
    im_group_change_encode(&request, &r);
    run(action == WKIM_GROUP_CREATE ? IM_GROUP_CREATE : IM_GROUP_CHANGE);
}

/* A group with two messages and a row in each table that a chat can leave behind. */
static void use(const char *group)
{
    char long_text[3000] = { 0 };

    change(group, WKIM_GROUP_CREATE);
    im_profile_change_encode(&request, &(struct im_profile_change){ .key = KEY(group),
                                                                    .how = IM_PROFILE_REPLACE,
                                                                    .to.name = WK_LIT("Hiking") });
    run(IM_PROFILE_SET);
    say(group, "first");
    memset(long_text, 'x', sizeof(long_text) - 1);
    assert_int_equal(cl_text(&c, "ann", GROUP, group, long_text, NULL), OK);
    im_update_encode(&request,
                     &(struct im_update){ .key = KEY(group), .uid = WK_LIT("ann"), .seq = 2 });
    run(IM_READ_MARK);
    im_channel_key_encode(&request, GROUP, wk_str(group));
    im_tombstone_encode(&request, &(struct im_tombstone){ .seq = 2, .withdrawn = true });
    run(IM_TOMBSTONES);
}

static const uint8_t internal[] = { IM_TABLE_MSGNO, IM_TABLE_MENTIONS, IM_TABLE_REVISION,
                                    IM_TABLE_UPDATE, 0 };
static const uint8_t noticed[] = { WK_TABLE_SENT,          IM_TABLE_TOMBSTONE, IM_TABLE_WITHDRAWN,
                                   IM_TABLE_GROUP_REQUEST, IM_TABLE_PROFILE,   0 };

static void expect(const uint8_t *tables, unsigned n)
{
    for (; *tables; tables++) {
        if (rows(*tables) != n)
            fail_msg("table %u has %u rows, not %u", *tables, rows(*tables), n);
    }
}

static void groups_leave_one_row_each_despite_restarts(void **state)
{
    char group[16];
    (void)state;

    start(true);
    for (int i = 0; i < 40; i++) {
        (void)snprintf(group, sizeof(group), "g%d", i);
        use(group);
        change(group, i % 2 ? WKIM_GROUP_LEAVE : WKIM_GROUP_DISBAND);
        trim(group);
    }
    pass(30);
    assert_true(rows(IM_TABLE_SWEEP) > 1);
    cl_restart(&c, false);
    pass(29);
    expect(internal, 40);
    expect(noticed, 40);
    cl_restart(&c, true);
    pass(1);
    expect(internal, 0);
    expect(noticed, 0);
    expect((uint8_t[]){ IM_TABLE_GROUP, IM_TABLE_REVISION_INDEX, IM_TABLE_SWEEP, 0 }, 0);
    assert_int_equal(rows(WK_TABLE_CHANNEL), 40);
    const uint64_t hash = cl_hash(&c);
    cl_restart(&c, true);
    assert_int_equal(cl_hash(&c), hash);
    add_members("g1", "ann");
    assert_int_equal(say("g1", "first"), 3);
}

static void retention_alone_removes_nothing_that_callers_see(void **state)
{
    uint64_t before = 0, after = 0;
    (void)state;

    start(false);
    use("g");
    trim("g");
    assert_int_equal(im_revision_stored(slot(), &KEY("g"), &before), WKIM_OK);
    pass(30);
    pass(30);
    expect(internal, 0);
    expect(noticed, 1);
    assert_int_equal(rows(IM_TABLE_RECEIPT), 1);
    assert_int_equal(im_revision_stored(slot(), &KEY("g"), &after), WKIM_OK);
    assert_int_equal(after, before);
    assert_int_equal(say("g", "first"), 1);
    change("g", WKIM_GROUP_LEAVE);
    expect((uint8_t[]){ IM_TABLE_RECEIPT, IM_TABLE_REVISION_INDEX, 0 }, 0);
}

static void rows_in_use_stay_even_if_they_were_listed(void **state)
{
    (void)state;
    start(true);
    use("live");
    use("revived");
    change("revived", WKIM_GROUP_LEAVE);
    trim("revived");
    pass(30);
    add_members("revived", "ann");
    say("revived", "second");
    change("revived", WKIM_GROUP_LEAVE);
    for (int i = 0; i < 3; i++)
        pass(30);
    expect((uint8_t[]){ IM_TABLE_GROUP, IM_TABLE_PROFILE, WK_TABLE_SENT, IM_TABLE_REVISION, 0 }, 2);
    assert_int_equal(rows(IM_TABLE_MENTIONS), 4);
    assert_int_equal(rows(IM_TABLE_RECEIPT), 1);
    cl_restart(&c, false);
    add_members("revived", "ann");
    assert_int_equal(say("revived", "second"), 3);
}

static void pin(const char *group)
{
    struct cl_answer a =
        cl_send(&c, &(struct cl_send){ "ann", group, GROUP, .api = true, .payload = "rules" });

    im_update_encode(&request, &(struct im_update){ .key = KEY(group),
                                                    .uid = WK_LIT(WKIM_SYSTEM_UID),
                                                    .message_id = a.number[0],
                                                    .flags = IM_UPDATE_ON });
    cl_answer_fini(&a);
    run(IM_PIN);
}

static void the_row_of_pins_ends_with_a_purge_or_in_an_empty_channel(void **state)
{
    (void)state;
    start(false);
    pin("live");
    pin("emptied");
    pin("purged");
    trim("emptied");
    assert_int_equal(rows(IM_TABLE_PINS), 3);
    im_channel_key_encode(&request, GROUP, WK_LIT("purged"));
    wk_buf_u8(&request, true);
    wk_buf_u64(&request, c.wall_ms);
    run(IM_CHANNEL_DELETE);
    assert_int_equal(rows(IM_TABLE_PINS), 2);
    for (int i = 0; i < 3; i++)
        pass(30);
    assert_int_equal(rows(IM_TABLE_PINS), 1);
}

/* A root, and three replies of which the last expires. */
static void reply_thrice(const char *group)
{
    add_members(group, "ann");
    for (int i = 0; i < 4; i++) {
        struct cl_answer a = cl_send(&c, &(struct cl_send){ "ann", group, GROUP, .payload = "hi",
                                                            .topic = "re:1", .expire_s = i == 3 });

        assert_int_equal(a.code, WKIM_OK);
        cl_answer_fini(&a);
    }
}

static bool two_replies_are_left(void *arg)
{
    (void)nothing_is_due(arg);
    return rows(IM_TABLE_THREAD) == 2;
}

static void index_rows_end_with_their_reply(void **state)
{
    const struct im_lookup second = { .key = KEY("g"),
                                      .seqs = { .n = 1, .array = &(uint64_t){ 2 } } };
    (void)state;

    start(false);
    reply_thrice("g");
    assert_int_equal(rows(IM_TABLE_THREAD), 3);
    cl_advance(&c, DAY_MS);
    cl_until(&c, two_replies_are_left, NULL);
    im_lookup_encode(&request, &second);
    run(IM_DELETE);
    assert_int_equal(rows(IM_TABLE_THREAD), 1);
    assert_int_equal(rows(IM_TABLE_REPLY), 2); /* one of them notes the newest reply */
    trim("g");
    reply_thrice("purged");
    im_channel_key_encode(&request, GROUP, WK_LIT("purged"));
    wk_buf_u8(&request, 1);
    wk_buf_u64(&request, c.wall_ms);
    run(IM_CHANNEL_DELETE);
    pass(0);
    assert_int_equal(rows(IM_TABLE_THREAD), 0);
    pass(30);
    pass(30);
    assert_int_equal(rows(IM_TABLE_REPLY), 0);
}

static void kicks_and_finished_erasures_end(void **state)
{
    (void)state;
    start(true);
    assert_int_equal(cl_token(&c, "ann", 0, WKIM_DEVICE_MASTER, "token"), WKIM_OK);
    for (uint64_t done = 0; done < 2; done++) {
        wk_buf_str(&request, wk_str(done ? "done" : "running"));
        wk_buf_u8(&request, 1);
        im_erasure_encode(&request, &(struct im_erasure){ .started_ms = 1, .finished_ms = done });
        run(IM_ERASURE_PUT);
    }
    pass(30);
    assert_int_equal(cl_token(&c, "ann", 0, WKIM_DEVICE_MASTER, "newer"), WKIM_OK);
    pass(30);
    expect((uint8_t[]){ IM_TABLE_KICK, IM_TABLE_ERASURE, 0 }, 1);
    pass(30);
    assert_int_equal(rows(IM_TABLE_KICK), 0);
    assert_int_equal(rows(IM_TABLE_ERASURE), 1);
}

/* A scan would find the row, which no command has written. */
static void an_idle_slot_is_not_scanned(void **state)
{
    struct wk_txn *txn = NULL;
    (void)state;

    start(true);
    assert_int_equal(wk_txn_new(&txn, c.store), WKIM_OK);
    wk_row_put(txn, 0, IM_TABLE_KICK, WK_LIT("planted"), WK_LIT(""));
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
    pass(30);
    assert_int_equal(rows(IM_TABLE_SWEEP), 0);
    add_members("g", "ann");
    pass(30);
    assert_int_equal(rows(IM_TABLE_SWEEP), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(groups_leave_one_row_each_despite_restarts, gone),
        cmocka_unit_test_teardown(retention_alone_removes_nothing_that_callers_see, gone),
        cmocka_unit_test_teardown(rows_in_use_stay_even_if_they_were_listed, gone),
        cmocka_unit_test_teardown(the_row_of_pins_ends_with_a_purge_or_in_an_empty_channel, gone),
        cmocka_unit_test_teardown(index_rows_end_with_their_reply, gone),
        cmocka_unit_test_teardown(kicks_and_finished_erasures_end, gone),
        cmocka_unit_test_teardown(an_idle_slot_is_not_scanned, gone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
