/* A message to a large group costs what its online members cost, and reaches exactly those. */
#include "im/internal.h"
#include "../im_test.h"

#define SHARDS 4
#define FEW 1000
#define MANY 12000
#define ONLINE 20
#define OTHERS 2000 /* users who are online and in no group */
#define USERS 400   /* of the model */

static struct cl_conn conns[ONLINE + OTHERS];
static unsigned n_away;
static bool away[USERS];

static const char *name(char prefix, unsigned i)
{
    static char uid[16];

    (void)snprintf(uid, sizeof(uid), "%c%06u", prefix, i);
    return uid;
}

static void change(const char *group, uint8_t op, unsigned from, unsigned n)
{
    struct wk_buf uids = WK_BUF_INIT;

    for (unsigned i = from; i < from + n; i++)
        wk_buf_printf(&uids, "%s ", name('m', i));
    uids.p[uids.n - 1] = 0;
    assert_int_equal(cl_list(&c, GROUP, group, WK_LIST_SUBSCRIBER, op, (char *)uids.p), WKIM_OK);
    wk_buf_fini(&uids);
}

static void enter(struct cl_conn *conn, char prefix, unsigned i)
{
    assert_int_equal(cl_login(&c, conn, name(prefix, i), "d", 0, NULL), OK);
}

static uint64_t work(void)
{
    uint64_t all = 0;

    for (uint32_t i = 0; i < c.opt.shards; i++)
        all += c.im->shards[i].walk_work;
    return all;
}

/* Returns the work of its delivery. */
static uint64_t send_to(const char *group, uint8_t flags)
{
    const uint64_t before = work();
    struct cl_answer a = cl_send(&c, &(struct cl_send){ .from = WKIM_SYSTEM_UID,
                                                        .type = GROUP,
                                                        .to = group,
                                                        .flags = flags,
                                                        .payload = "x",
                                                        .api = true });

    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    cl_settle(&c);
    return work() - before;
}

static int teardown(void **state)
{
    for (size_t i = 0; i < ONLINE + OTHERS; i++) {
        if (conns[i].c)
            cl_logout(&conns[i]);
    }
    memset(conns, 0, sizeof(conns));
    return gone(state);
}

static void the_work_follows_the_online_members(void **state)
{
    (void)state;
    cl_new(&c, &(struct cl_options){ .shards = SHARDS, .slots = 8 });
    change("few", WKIM_LIST_OP_ADD, 0, FEW);
    change("many", WKIM_LIST_OP_ADD, 0, MANY);
    for (unsigned i = 0; i < ONLINE; i++)
        enter(&conns[i], 'm', i * (FEW / ONLINE));
    assert_int_equal(send_to("many", 0), send_to("few", 0)); /* from the first message on */
    const uint64_t usual = send_to("few", 0);
    assert_in_range(usual, ONLINE, 2 * FEW);

    for (unsigned i = 0; i < OTHERS; i++)
        enter(&conns[ONLINE + i], 'o', i);
    (void)send_to("many", 0); /* it looks at each of them once */
    assert_int_equal(send_to("many", 0), usual);
    assert_int_equal(send_to("many", WKIM_FLAG_NO_PERSIST), usual);

    change("many", WKIM_LIST_OP_ADD, MANY, 1);
    change("many", WKIM_LIST_OP_REMOVE, 1, 1);
    cl_logout(&conns[ONLINE]);
    enter(&conns[ONLINE], 'o', OTHERS);
    assert_in_range(send_to("many", 0), usual, usual + 20);
    assert_int_equal(conns[ONLINE - 1].n_pushes, 7);

    for (unsigned i = 0; i < ONLINE; i++)
        cl_logout(&conns[i]);
    const uint64_t finding_them_gone = send_to("many", 0);
    assert_int_equal(send_to("many", 0), finding_them_gone - ONLINE);
}

static void an_unused_list_is_let_go(void **state)
{
    (void)state;
    cl_new(&c, NULL);
    change("few", WKIM_LIST_OP_ADD, 0, FEW);
    enter(&conns[0], 'm', 0);
    const uint64_t first = send_to("few", 0);
    assert_true(send_to("few", 0) < first);
    cl_advance(&c, 601000);
    assert_int_equal(send_to("few", 0), first);
    assert_int_equal(conns[0].n_pushes, 3);
}

/* Only messages that are not stored ask who is away here. */
static void note_away(void *user, uint32_t slot, const struct im_offline_list *l)
{
    (void)user, (void)slot;
    for (struct wk_cursor at = wk_cursor(l->uids); wk_cursor_left(&at); n_away++) {
        const wkim_slice uid = wk_cursor_str(&at);
        unsigned i = 0;

        for (size_t k = 1; k < uid.n; k++)
            i = i * 10 + (unsigned)(uid.p[k] - '0');
        if (i < USERS)
            away[i] = true;
    }
}

static void tell_who_is_away(struct cl *cl, struct im_options *o)
{
    (void)cl;
    o->on_offline = note_away;
    o->any_device_counts = true;
}

struct model {
    bool member[USERS], online[USERS];
    size_t messages[USERS];
};

static void toggle_login(struct model *m, unsigned i)
{
    if (m->online[i])
        cl_logout(&conns[i]);
    else
        enter(&conns[i], 'm', i);
    m->online[i] = !m->online[i];
    m->messages[i] = 0;
}

static void send_and_compare(struct model *m, bool asks)
{
    unsigned absent = FEW;

    n_away = 0;
    memset(away, 0, sizeof(away));
    (void)send_to("g", asks ? WKIM_FLAG_NO_PERSIST : 0);
    for (unsigned i = 0; i < USERS; i++) {
        m->messages[i] += m->member[i];
        absent += m->member[i] && !m->online[i];
        if (m->online[i])
            assert_int_equal(conns[i].n_pushes, m->messages[i]);
        assert_int_equal(away[i], asks && m->member[i] && !m->online[i]);
    }
    assert_int_equal(n_away, asks ? absent : 0);
}

/* Now and then so many log in that the whole list is walked again. */
static void members_and_logins_may_change_between_messages(void **state)
{
    struct model m = { .member = { false } };
    struct wk_rng rng;
    (void)state;

    wk_rng_seed(&rng, 1);
    cl_new(&c, &(struct cl_options){ .shards = 2, .slots = 8, .tune = tell_who_is_away });
    change("g", WKIM_LIST_OP_ADD, USERS, FEW);
    for (unsigned step = 0; step < 150; step++) {
        for (unsigned k = step % 50 == 20 ? 4 * USERS : 3; k; k--)
            toggle_login(&m, (unsigned)wk_rng_below(&rng, USERS));
        if (wk_rng_below(&rng, 2)) {
            const unsigned from = (unsigned)wk_rng_below(&rng, USERS - 30);
            const bool add = wk_rng_below(&rng, 2);

            change("g", add ? WKIM_LIST_OP_ADD : WKIM_LIST_OP_REMOVE, from, 30);
            memset(m.member + from, add, 30);
        }
        send_and_compare(&m, wk_rng_below(&rng, 5) == 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_work_follows_the_online_members, teardown),
        cmocka_unit_test_teardown(an_unused_list_is_let_go, teardown),
        cmocka_unit_test_teardown(members_and_logins_may_change_between_messages, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
