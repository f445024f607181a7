/* Random commands of a log into machines that differ in all that must not matter: where rounds end,
 * what is in memory, configuration, restarts, rounds that are undone and applied again, who waits
 * for an answer.  Their rows are the same.
 * WK_COMMANDS=1000000 runs longer, WK_SEED=n begins with that seed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include <wkim/channel.h>
#include "commands.h"
#include "im/channel/mutes.h"
#include "im/import/import.h"
#include "replica.h"
#include "tags.h"
#include "tmpdir.h"

#define MACHINES 3
#define COMMANDS (test_short() ? 10000 : 60000) /* of a run that nobody asked to be longer */
#define EPOCH 2000     /* commands before everything starts again from nothing */
#define BUSY_EPOCH 26000 /* enough for the window of repeated numbers to move on */

static void other_options(struct im_options *o)
{
    o->node_id = 2;
    o->idle_channels_max = 0;
    o->idempotent = false;
    o->conversations_off = o->channels_must_exist = o->allowlist_off_of_person = true;
    o->pending = ~0u;
    o->event_streams_max = o->event_bytes_max = o->event_deltas_max = 0;
    o->retention = (struct im_retention){ .on = true, .keep = { 7, 1, 1, 1 } };
}

static void few_channels(struct im_options *o)
{
    o->idle_channels_max = 2;
}

struct run {
    struct replica r[MACHINES];
    struct wk_rng cuts; /* not those of the commands: a shorter run draws the same ones */
    size_t round_end[MACHINES];
};

static void run_new(struct run *x, uint64_t seed)
{
    static void (*const tune[MACHINES])(struct im_options *o) = { NULL, other_options,
                                                                 few_channels };

    wk_rng_seed(&x->cuts, ~seed);
    for (int i = 0; i < MACHINES; i++) {
        rp_new(&x->r[i], tune[i]);
        x->round_end[i] = 1;
    }
    x->r[MACHINES - 1].repeats = true;
}

static void run_free(struct run *x)
{
    for (int i = 0; i < MACHINES; i++)
        rp_free(&x->r[i]);
}

/* The first commits each command by itself; the last one starts again now and then, and its store
 * fails for a moment. */
static void end_round(struct run *x, int i)
{
    static const uint64_t most[MACHINES] = { 1, 300, 12 };

    if (i == MACHINES - 1 && wk_rng_below(&x->cuts, 4) == 0)
        rp_repeat(&x->r[i]);
    assert_int_equal(rp_commit(&x->r[i]), WKIM_OK);
    x->round_end[i] = 1 + wk_rng_below(&x->cuts, most[i]);
    if (i == MACHINES - 1 && wk_rng_below(&x->cuts, 50) == 0)
        rp_restart(&x->r[i]);
}

static void apply_everywhere(struct run *x, uint16_t op, wkim_slice body)
{
    struct rp_answer a[MACHINES] = { 0 };

    for (int i = 0; i < MACHINES; i++) {
        /* On the second nobody ever waits, as on a follower. */
        const int rc = rp_apply(&x->r[i], op, body, i == 1 ? NULL : &a[i]);
        if (rc != WKIM_OK)
            fail_msg("%s of %zu bytes: %s", im_op_name(op), body.n, wkim_err_name(rc));
        if (x->r[i].round == x->round_end[i] || op == IM_RESTORE_SET) /* as in a real slot */
            end_round(x, i);
    }
    assert_memory_equal(&a[0], &a[2], sizeof(a[0]));
}

static bool rows_differ(struct run *x)
{
    bool differ = false;

    for (int i = 0; i < MACHINES; i++) {
        if (x->r[i].round)
            assert_int_equal(rp_commit(&x->r[i]), WKIM_OK);
        if (i && rp_hash(&x->r[i]) != rp_hash(&x->r[0])) {
            differ = true;
        }
    }
    return differ;
}

enum kind { PLAIN, BUSY, ON_DISK };

static bool differs(uint64_t seed, size_t n, enum kind kind, bool tell)
{
    static struct run x;
    struct tmpdir dir;
    struct commands c;
    struct wk_buf body = WK_BUF_INIT;
    uint16_t op = 0;

    run_new(&x, seed);
    if (kind == ON_DISK) {
        char path[600];
        tmpdir_new(&dir);
        rp_use_disk(&x.r[1], tmpdir_path(&dir, path, sizeof(path), "rows"));
    }
    commands_init(&c, seed);
    c.busy = kind == BUSY;
    c.edges = true;
    c.threads = !c.busy;
    c.store = x.r[0].store;
    for (size_t i = 0; i < n; i++) {
        op = commands_next(&c, &body);
        apply_everywhere(&x, op, wk_buf_slice(&body));
    }
    const bool differ = rows_differ(&x);
    if (tell) {
        printf("seed %llu, after %zu commands, the last one %s:\n", (unsigned long long)seed, n,
               im_op_name(op));
        for (int i = 1; i < MACHINES; i++)
            rp_print_difference(&x.r[0], &x.r[i], 4);
    }
    wk_buf_fini(&body);
    run_free(&x);
    if (kind == ON_DISK)
        tmpdir_remove(&dir);
    return differ;
}

static void check(uint64_t seed, size_t n, enum kind kind)
{
    size_t good = 0, bad = n;

    if (!differs(seed, n, kind, false))
        return;
    while (bad - good > 1) {
        const size_t mid = good + (bad - good) / 2;
        if (differs(seed, mid, kind, false))
            bad = mid;
        else
            good = mid;
    }
    (void)differs(seed, bad, kind, true);
    fail_msg("seed %llu: the same commands left different rows", (unsigned long long)seed);
}

static void ids_of_every_length_leave_the_same_rows(void **state)
{
    static struct run x;
    struct commands c;
    struct wk_buf body = WK_BUF_INIT;
    uint64_t at = 0;
    uint16_t op;
    (void)state;

    run_new(&x, 1);
    commands_init(&c, 1);
    c.store = x.r[0].store;
    while ((op = commands_next_edge(&c, &at, &body)) != 0)
        apply_everywhere(&x, op, wk_buf_slice(&body));
    assert_false(rows_differ(&x));
    wk_buf_fini(&body);
    run_free(&x);
}

static uint64_t from_environment(const char *name, uint64_t otherwise)
{
    const char *v = getenv(name);
    return v && *v ? strtoull(v, NULL, 10) : otherwise;
}

static void the_same_commands_leave_the_same_rows(void **state)
{
    uint64_t seed = from_environment("WK_SEED", 1), n = from_environment("WK_COMMANDS", COMMANDS);
    (void)state;

    printf("%llu commands from seed %llu on\n", (unsigned long long)n, (unsigned long long)seed);
    for (uint64_t done = 0; done < n; seed++) {
        const bool busy = seed % 20 == 0;
        check(seed, busy ? BUSY_EPOCH : EPOCH, busy ? BUSY : PLAIN);
        done += busy ? BUSY_EPOCH : EPOCH;
    }
}

/* Which repeats are recognised must not depend on when the channel came into memory. */
static void an_import_that_leaves_out_numbers_is_one_of_them(void **state)
{
    (void)state;
    check(122, EPOCH, PLAIN);
}

static void the_store_on_disk_has_the_same_rows(void **state)
{
    (void)state;
    check(1, 2 * EPOCH, ON_DISK);
}

/* Checks the stored rows of a group, and returns whether it has an owner. */
static bool check_owner(struct replica *r, struct wk_channel_key key, struct wk_buf *row)
{
    struct wk_row_channel channel = { 0 };
    struct wk_row_member member;
    struct im_entry s;

    wk_buf_clear(row);
    (void)wk_channel_get(r->store, 0, &key, &channel);
    assert_int_equal(im_roles_read(r->store, 0, &key, row), WKIM_OK);
    assert_int_equal(channel.has_roles, im_roles_valid(key.type, wk_buf_slice(row)));
    const struct im_roles roles = im_roles_from(wk_buf_slice(row));
    assert_int_equal(im_roles_owner(roles).n > 0, roles.owned && channel.n_subscribers);
    assert_true(!roles.invite.n || im_roles_owner(roles).n);
    for (struct wk_cursor c = wk_cursor(roles.entries); im_entry_next(&s, &c);) {
        assert_int_equal(wk_member_get(r->store, 0, &key, WK_LIST_SUBSCRIBER, s.uid, &member),
                         s.absent ? WKIM_ENOTFOUND : WKIM_OK);
        assert_true(!s.absent || s.role == WKIM_ROLE_MEMBER);
    }
    return im_roles_owner(roles).n;
}

static void import_roles(struct run *x, struct wk_channel_key key, wkim_slice roles)
{
    struct wk_buf row = WK_BUF_INIT, body = WK_BUF_INIT;

    im_channel_key_encode(&row, key.type, key.id);
    wk_buf_bytes(&row, roles.p, roles.n);
    wk_buf_u8(&body, IM_IMPORT_GROUP);
    wk_buf_str(&body, wk_buf_slice(&row));
    apply_everywhere(x, IM_IMPORT, wk_buf_slice(&body));
    wk_buf_fini(&row);
    wk_buf_fini(&body);
}

static void a_group_with_members_has_one_owner(void **state)
{
    static struct run x;
    struct wk_buf body = WK_BUF_INIT, row = WK_BUF_INIT;
    struct commands c;
    const unsigned seeds = test_short() ? 4 : 20;
    unsigned owned = 0;
    (void)state;

    for (uint64_t seed = 1; seed <= seeds; seed++) {
        run_new(&x, seed);
        commands_init(&c, seed);
        for (int i = 0; i < 5000; i++) {
            const uint16_t op = commands_next(&c, &body);
            if (op != IM_GROUP_CHANGE && op != IM_GROUP_FORGET && op != IM_LIST_CHANGE &&
                op != IM_IMPORT)
                continue;
            apply_everywhere(&x, op, wk_buf_slice(&body));
            for (const char *id = "g0g1g2g3"; *id; id += 2) {
                const struct wk_channel_key key = { WKIM_CHANNEL_GROUP, wk_slice(id, 2) };
                if (commands_roll(&c, 100) == 0) /* the roles of the previous group */
                    import_roles(&x, key, wk_buf_slice(&row));
                owned += check_owner(&x.r[0], key, &row);
            }
            if (x.r[1].round == 0)
                assert_false(rows_differ(&x));
        }
        run_free(&x);
    }
    assert_true(owned > 250 * seeds);
    wk_buf_fini(&body);
    wk_buf_fini(&row);
}

#define ROOM ((struct wk_channel_key){ WKIM_CHANNEL_LIVE, WK_LIT("room") })
#define VIEWERS 600 /* so that many share a bucket */

static wkim_slice viewer_uid(char text[static 8], uint64_t viewer)
{
    return wk_slice(text, (size_t)snprintf(text, 8, "v%u", (unsigned)(viewer % VIEWERS)));
}

/* Purges the room, which also closes it, and opens it. */
static void room_begin(struct run *x)
{
    struct wk_buf body = WK_BUF_INIT;

    im_channel_key_encode(&body, ROOM.type, ROOM.id);
    wk_buf_u8(&body, true);
    wk_buf_u64(&body, 1000);
    apply_everywhere(x, IM_CHANNEL_DELETE, wk_buf_slice(&body));
    wk_buf_clear(&body);
    im_flags_set_encode(&body, &(struct im_flags_set){ .key = ROOM, .now_ms = 1000, .open = 2 });
    apply_everywhere(x, IM_CHANNEL_SET, wk_buf_slice(&body));
    wk_buf_fini(&body);
}

static void put_rules(struct wk_buf *body, int level)
{
    im_group_rules_encode(body, &(struct im_group_rules){ .current = true,
                                                          .buckets = level >= 6,
                                                          .applications = level >= 7,
                                                          .entry_rows = level >= 7 });
}

static void room_change(struct run *x, struct im_group_change r, wkim_slice uid, int level)
{
    struct wk_buf uids = WK_BUF_INIT, body = WK_BUF_INIT;

    wk_buf_str(&uids, uid);
    r.key = ROOM;
    r.now_ms = 1000;
    r.uids = wk_buf_slice(&uids);
    im_group_change_encode(&body, &r);
    put_rules(&body, level);
    apply_everywhere(x, IM_GROUP_CHANGE, wk_buf_slice(&body));
    wk_buf_fini(&uids);
    wk_buf_fini(&body);
}

static void room_check_mutes(struct replica *r, const uint64_t until[VIEWERS])
{
    struct wk_buf row = WK_BUF_INIT, index = WK_BUF_INIT;
    struct im_entry s;
    char uid[8];

    assert_int_equal(im_roles_read(r->store, 0, &ROOM, &row), WKIM_OK);
    const struct im_roles roles = im_roles_from(wk_buf_slice(&row));
    for (uint64_t i = 0; i < VIEWERS; i++) {
        assert_int_equal(im_entry_get(r->store, 0, &ROOM, roles, viewer_uid(uid, i), &s),
                         WKIM_OK);
        assert_int_equal(s.mute_until, until[i]);
        const bool indexed =
            roles.part == IM_ROLES_LISTED && !im_roles_find(roles, s.uid).mute_until;
        wk_buf_clear(&index);
        assert_int_equal(im_entry_rows_get(r->store, 0, &ROOM, s.uid, &index), WKIM_OK);
        const struct im_roles copy = { .entries = wk_buf_slice(&index) };
        assert_int_equal(im_roles_find(copy, s.uid).mute_until, indexed ? until[i] : 0);
    }
    wk_buf_fini(&index);
    wk_buf_fini(&row);
}

/* Commands of level 5 come first, and later from a leader that has not yet heard of level 6.
 * Two of the shows end at level 7. */
static void a_room_has_the_mutes_that_were_set_last(void **state)
{
    static struct run x;
    struct wk_rng rng;
    char uid[8];
    (void)state;

    run_new(&x, 1);
    wk_rng_seed(&rng, 1);
    for (int show = 0; show < 3; show++) {
        uint64_t until[VIEWERS] = { 0 };

        room_begin(&x);
        for (int i = 0; i < 2000; i++) {
            const uint64_t viewer = wk_rng_below(&rng, VIEWERS);
            struct im_group_change r = { .action = WKIM_GROUP_ROLE,
                                         .role = (uint8_t)(1 + wk_rng_below(&rng, 2)) };

            if (wk_rng_below(&rng, 20)) {
                r.action = WKIM_GROUP_MUTE;
                r.mute_until = until[viewer] = 100 * wk_rng_below(&rng, 3);
            }
            const int level = show != 1 && i >= 750 * show ? 7 : 6;
            room_change(&x, r, viewer_uid(uid, viewer),
                        i >= 100 * show && wk_rng_below(&rng, 4) ? level : 5);
        }
        room_check_mutes(&x.r[0], until);
    }
    assert_false(rows_differ(&x));
    run_free(&x);
}

#define CROWD ((struct wk_channel_key){ WKIM_CHANNEL_GROUP, WK_LIT("crowd") })
#define CROWD_USERS 60

/* Appends a random change of the group.  Returns its operation. */
static uint16_t crowd_change(struct wk_buf *body, struct wk_rng *rng, uint64_t now_s, int uid_bytes)
{
    static const uint8_t actions[] = { WKIM_GROUP_MUTE,   WKIM_GROUP_MUTE,     WKIM_GROUP_MUTE,
                                       WKIM_GROUP_ROLE,   WKIM_GROUP_ADD,      WKIM_GROUP_ADD,
                                       WKIM_GROUP_REMOVE, WKIM_GROUP_STAY_OUT, WKIM_GROUP_UNBAN };
    char text[2][2048];
    wkim_slice users[2];
    struct wk_buf uids = WK_BUF_INIT;
    struct im_group_change r = { .key = CROWD,
                                 .action = actions[wk_rng_below(rng, sizeof(actions))],
                                 .ban = wk_rng_below(rng, 3) == 0,
                                 .now_ms = now_s * 1000 };
    const bool of_back_end = !wk_rng_below(rng, 8), hands_over = !wk_rng_below(rng, 10);

    for (int i = 0; i < 2; i++) {
        (void)sprintf(text[i], "%0*u", uid_bytes, (unsigned)wk_rng_below(rng, CROWD_USERS));
        users[i] = wk_str(text[i]);
    }
    wk_buf_str(&uids, users[0]);
    if (r.action == WKIM_GROUP_MUTE && wk_rng_below(rng, 6))
        r.mute_until = now_s + 1 + wk_rng_below(rng, 60);
    if (r.action == WKIM_GROUP_ROLE)
        r.role = hands_over ? WKIM_ROLE_OWNER : (uint8_t)(1 + wk_rng_below(rng, 2));
    if (r.action == WKIM_GROUP_STAY_OUT || !wk_rng_below(rng, 4))
        r.actor = users[r.action != WKIM_GROUP_STAY_OUT];
    r.uids = wk_buf_slice(&uids);
    r.admitted = r.action == WKIM_GROUP_ADD ? r.uids : WK_LIT("");
    if (of_back_end || now_s < 2) {
        const bool sets = !wk_rng_below(rng, 100), adds = now_s < 2 || wk_rng_below(rng, 3);
        const uint8_t op = adds ? WKIM_LIST_OP_ADD : WKIM_LIST_OP_REMOVE;

        im_channel_key_encode(body, CROWD.type, CROWD.id);
        wk_buf_u8(body, WK_LIST_SUBSCRIBER);
        wk_buf_u8(body, sets ? WKIM_LIST_OP_SET : op);
        wk_buf_u64(body, r.now_ms);
        wk_buf_str(body, users[0]);
        wk_buf_str(body, users[1]);
    } else {
        im_group_change_encode(body, &r);
    }
    wk_buf_fini(&uids);
    return of_back_end || now_s < 2 ? IM_LIST_CHANGE : IM_GROUP_CHANGE;
}

/* Replaces *out with the group's roles as a bundle has them.  True: its entries have rows. */
static bool crowd_roles(struct replica *r, struct wk_buf *out)
{
    struct wk_buf row = WK_BUF_INIT;

    wk_buf_clear(out);
    assert_int_equal(im_roles_read(r->store, 0, &CROWD, &row), WKIM_OK);
    assert_int_equal(im_roles_whole(r->store, 0, &CROWD, wk_buf_slice(&row), out), WKIM_OK);
    const struct im_roles stored = im_roles_from(wk_buf_slice(&row));
    const struct im_roles whole = im_roles_from(wk_buf_slice(out));
    assert_true(wk_slice_eq(im_roles_owner(stored), im_roles_owner(whole)));
    wk_buf_fini(&row);
    return stored.part == IM_ROLES_LISTED;
}

/* One machine stays at level 6, where all entries share a row, and is the model for the others. */
static void entries_with_rows_of_their_own_follow_the_same_rules(void **state)
{
    static struct run x;
    static struct replica model;
    struct wk_buf body = WK_BUF_INIT, ours = WK_BUF_INIT, theirs = WK_BUF_INIT;
    struct wk_rng rng;
    unsigned listed = 0;
    (void)state;

    for (uint64_t seed = 1; seed <= 3; seed++) {
        run_new(&x, seed);
        rp_new(&model, NULL);
        wk_rng_seed(&rng, seed);
        for (uint64_t i = 0; i < 1500; i++) {
            wk_buf_clear(&body);
            const uint16_t op = crowd_change(&body, &rng, i / 20, 200 * (int)seed);
            const size_t without_rules = body.n;

            if (op == IM_GROUP_CHANGE)
                put_rules(&body, 6);
            assert_int_equal(rp_apply(&model, op, wk_buf_slice(&body), NULL), WKIM_OK);
            assert_int_equal(rp_commit(&model), WKIM_OK);
            body.n = without_rules;
            if (op == IM_GROUP_CHANGE)
                put_rules(&body, i > 300 * (seed - 1) && i % 7 ? 7 : 6);
            apply_everywhere(&x, op, wk_buf_slice(&body));
            listed += crowd_roles(&x.r[0], &ours);
            assert_false(crowd_roles(&model, &theirs));
            assert_true(wk_slice_eq(wk_buf_slice(&ours), wk_buf_slice(&theirs)));
        }
        assert_false(rows_differ(&x));
        rp_free(&model);
        run_free(&x);
    }
    assert_true(listed > 2000);
    wk_buf_fini(&body);
    wk_buf_fini(&ours);
    wk_buf_fini(&theirs);
}

static void every_operation_of_the_log_is_drawn(void **state)
{
    static struct replica r;
    (void)state;

    rp_new(&r, NULL);
    for (uint16_t op = 0; op < 1000; op++) {
        const bool known = rp_apply(&r, op, wk_slice(NULL, 0), NULL) != WKIM_EVERSION;
        if (known != commands_has(op))
            fail_msg("%s (%u): test/support/commands.c must agree with im/ops.def",
                     im_op_name(op), op);
    }
    rp_free(&r);
}

int main(void)
{
    const struct CMUnitTest all[] = {
        cmocka_unit_test(every_operation_of_the_log_is_drawn),
        cmocka_unit_test(ids_of_every_length_leave_the_same_rows),
        cmocka_unit_test(the_same_commands_leave_the_same_rows),
        cmocka_unit_test(an_import_that_leaves_out_numbers_is_one_of_them),
        cmocka_unit_test(a_group_with_members_has_one_owner),
        cmocka_unit_test(a_room_has_the_mutes_that_were_set_last),
        cmocka_unit_test(entries_with_rows_of_their_own_follow_the_same_rules),
        cmocka_unit_test(the_store_on_disk_has_the_same_rows),
    };
    return cmocka_run_group_tests(all, NULL, NULL);
}
