/* Who may speak under a node id: members, and nobody with copied, restored or lost data. */
#include "base/level.h"
#include "fixture.h"
#include "members/recovery.h"

static struct wk_members m;

static int three(void **state)
{
    (void)state;
    found(&m, 3, 4, 3);
    return 0;
}

static int gone(void **state)
{
    (void)state;
    wk_members_fini(&m);
    return 0;
}

static struct wk_members_claim claim_of(uint16_t id, uint8_t data)
{
    const struct wk_members_node n = node_of(id, data);
    struct wk_members_claim c = {
        .id = id, .boot = 5, .log_position = 1000, .level = WK_LEVEL_FLOOR
    };

    memcpy(c.uuid, n.uuid, sizeof(c.uuid));
    return c;
}

/* The verdict, and that its reason has these words. */
static void says(enum wk_members_verdict v, const char *words, const struct wk_members_claim *c,
                 const struct wk_members_known *known)
{
    const struct wk_members_known none = { 0 };
    struct wkim_error err = { 0 };

    assert_int_equal(wk_members_identify(&m, c, known ? known : &none, &err), v);
    if (!strstr(err.text, words))
        fail_msg("\"%s\" does not say \"%s\"", err.text, words);
}

static void members_and_new_nodes_are_welcome(void **state)
{
    struct wk_members_claim c = claim_of(2, 1);
    const struct wk_members_known before = { .last = c };
    (void)state;

    says(WK_MEMBERS_KNOWN, "", &c, NULL);
    c.boot++;
    c.log_position++;
    says(WK_MEMBERS_KNOWN, "", &c, &before);
    c = claim_of(4, 1);
    says(WK_MEMBERS_NEW, "", &c, NULL);
}

static void lost_data_is_replaced_unless_the_old_one_answers(void **state)
{
    const struct wk_members_claim c = claim_of(2, 9);
    struct wk_members_known known = { .answers = true, .last = claim_of(2, 1) };
    (void)state;

    says(WK_MEMBERS_TWICE, "duplicate_node_id", &c, &known);
    known.answers = false;
    says(WK_MEMBERS_REPLACES, "counts as lost", &c, &known);
}

static void a_copy_of_the_data_never_runs_beside_the_original(void **state)
{
    struct wk_members_claim c = claim_of(2, 1);
    const struct wk_members_known known = { .answers = true, .last = c };
    (void)state;

    says(WK_MEMBERS_KNOWN, "", &c, &known); /* a second connection of the same start */
    c.boot++;
    says(WK_MEMBERS_TWICE, "never start a copy", &c, &known);
    c = claim_of(5, 1);
    memcpy(c.uuid, wk_members_node(&m, 2)->uuid, sizeof(c.uuid));
    says(WK_MEMBERS_RENAMED, "set cluster.nodeId to 2", &c, NULL);
}

/* It may have voted, or acknowledged entries, that it does not know of. */
static void restored_data_is_told_from_the_latest(void **state)
{
    struct wk_members_claim c = claim_of(2, 1);
    const struct wk_members_known known = { .last = c };
    (void)state;

    c.boot++;
    c.log_position--;
    says(WK_MEMBERS_ROLLED_BACK, "an old copy of its data", &c, &known);
    c = known.last;
    c.boot--;
    says(WK_MEMBERS_ROLLED_BACK, "begin with empty data", &c, &known);
}

/* Also when the copy has been started again and again, and its log has grown. */
static void restored_data_lacks_a_start(void **state)
{
    struct wk_members_claim c = claim_of(2, 1);
    struct wk_members_known known = { .last = c };
    (void)state;

    c.boot = 40;
    memcpy(c.earlier, (uint64_t[]){ 30, 20, 10 }, 3 * sizeof(uint64_t));
    for (known.last.boot = 5; known.last.boot < 50; known.last.boot += 5) {
        const bool lacks = known.last.boot > 10 && known.last.boot % 10;
        says(lacks ? WK_MEMBERS_ROLLED_BACK : WK_MEMBERS_KNOWN, "", &c, &known);
    }
}

static uint16_t refuser(uint16_t dialled, struct wk_members_claim c, const char *words)
{
    struct wkim_error why;

    (void)wk_fail(&why, WKIM_EDENIED, "%s", words);
    return wk_members_refuser(&m, dialled, &c, &why);
}

static void a_refusal_stands_for_the_data_that_runs(void **state)
{
    struct wk_members_claim renamed = claim_of(2, 1);
    (void)state;

    renamed.id = 3;
    assert_int_equal(refuser(2, claim_of(2, 1), "token"), 2);
    assert_int_equal(refuser(0, claim_of(2, 1), "token"), 2);
    assert_int_equal(refuser(3, claim_of(2, 1), "node 2 answers, not node 3"), 2);
    assert_int_equal(refuser(0, renamed, "an old copy of the data"), 2);
    assert_int_equal(refuser(2, claim_of(2, 9), "another cluster"), 2);
    assert_int_equal(refuser(0, claim_of(2, 9), "a stranger dials"), 0);
    assert_int_equal(refuser(2, claim_of(7, 9), "the address is another's now"), 0);
    assert_int_equal(refuser(2, claim_of(2, 1), "node 2 runs on an old copy of its data"), 0);
}

static void strangers_are_told_why(void **state)
{
    struct wk_members_claim c = claim_of(2, 1);
    (void)state;

    c.cluster[0] = 200;
    says(WK_MEMBERS_FOREIGN, "another cluster", &c, NULL);
    c = claim_of(2, 1);
    c.level = WK_LEVEL_FLOOR - 1;
    says(WK_MEMBERS_TOO_OLD, "stop all nodes, or go through 0.10.0", &c, NULL);
    c.level = WK_LEVEL_FLOOR;
    m.level = WK_LEVEL_FLOOR + 1;
    says(WK_MEMBERS_TOO_OLD, "install a newer release", &c, NULL);
    m.level = 1;
    assert_int_equal(
        apply(&m,
              &(struct wk_members_command){ .op = WK_MEMBERS_REMOVE, .node = 2, .force = true }),
        WKIM_OK);
    c = claim_of(2, 1);
    says(WK_MEMBERS_GONE, "was removed", &c, NULL);
    c = claim_of(2, 4);
    says(WK_MEMBERS_REPLACES, "", &c, NULL);
}

#define T(f) cmocka_unit_test_setup_teardown(f, three, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(members_and_new_nodes_are_welcome),
        T(lost_data_is_replaced_unless_the_old_one_answers),
        T(a_copy_of_the_data_never_runs_beside_the_original),
        T(restored_data_is_told_from_the_latest),
        T(restored_data_lacks_a_start),
        T(a_refusal_stands_for_the_data_that_runs),
        T(strangers_are_told_why),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
