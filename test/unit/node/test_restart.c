/* Whether a node may be stopped: the rule on a server's documents, and the calls of a
 * single node.  test/bindings/operators.py restarts a cluster by the answer. */
#include "node_test.h"
#include <jansson.h>

#include "node/health/problem.h"

#define SLOTS "'node':1,'slot_count':1,'slots':[{'leader':1,'replicas':[1,2,3]}]"
#define STATUS "{" SLOTS ",'waits':[],'ready':true,'replication':{'survives_nodes':1}}"
#define PROBLEM(key, severity, node)                                                               \
    "{'groups_needing_node':0,'reasons':[{'key':'" key "','severity':'" severity "','node':" #node \
    ",'text':'this problem'}]}"
#define SHARED(key)                                                                                \
    "{'groups_needing_node':0,'reasons':[{'key':'" key "','node':2,'text':'this problem'},"        \
    "{'key':'" key "','node':1}]}"
#define NO_MAJORITY "slots would have no majority without it; they need three working replicas"

static const struct verdict {
    const char *status, *health;
    bool settled;
    const char *reason;
} verdicts[] = {
    { STATUS, "{'groups_needing_node':0,'reasons':[]}", true, "" },
    { STATUS, "{'groups_needing_node':1,'reasons':[]}", true, NO_MAJORITY },
    { STATUS, PROBLEM("node_offline", "degraded", 2), false, "this problem" },
    { STATUS, PROBLEM("slots_without_leader", "critical", 0), false, "this problem" },
    { STATUS, PROBLEM("figures_missing", "degraded", 2), false, "this problem" },
    { STATUS, PROBLEM("figures_missing", "notice", 2), true, "" },
    { STATUS, PROBLEM("disk_low", "critical", 2), true, "" },
    { STATUS, PROBLEM("webhook_lag", "degraded", 2), true, "" },
    /* The node's own trouble */
    { STATUS, PROBLEM("replicas_in_trouble", "critical", 1), false, "" },
    { STATUS, PROBLEM("certificate_expired", "critical", 1), false, "this problem" },
    { STATUS, PROBLEM("node_starting", "degraded", 1), false, "this problem" },
    /* Trouble that it shares with another node */
    { STATUS, PROBLEM("connections_refused", "degraded", 2), false, "this problem" },
    { STATUS, SHARED("connections_refused"), false, "" },
    { STATUS, SHARED("replicas_in_trouble"), false, "this problem" },
    { STATUS, SHARED("delivery_behind"), false, "this problem" },
    /* Pending changes, with or without advice, and a problem that only older releases have */
    { STATUS, PROBLEM("slot_copies", "notice", 2), true, "this problem" },
    { STATUS, PROBLEM("slot_copies','advice':'Wait.", "notice", 2), true, "this problem" },
    { STATUS, PROBLEM("node_left", "notice", 1), true, "" },
    { STATUS, PROBLEM("cluster_apart", "critical", 2), false, "this problem" },
    /* Problems of a later release, which say what they hold */
    { STATUS, PROBLEM("new','holds':'none", "notice", 2), true, "" },
    { STATUS, PROBLEM("new','holds':'none", "critical", 2), true, "" },
    { STATUS, PROBLEM("new','holds':'pending", "notice", 2), true, "this problem" },
    { STATUS, PROBLEM("new','holds':'others", "degraded", 2), false, "this problem" },
    { STATUS, PROBLEM("new','holds':'others", "degraded", 1), false, "" },
    { STATUS, PROBLEM("new','holds':'all", "degraded", 1), false, "this problem" },
    { STATUS, PROBLEM("new','holds':'a new word", "notice", 1), false, "this problem" },
    { STATUS, PROBLEM("disk_low','holds':'others", "degraded", 2), false, "this problem" },
    { STATUS, SHARED("new','holds':'unaffected"), false, "" },
    { STATUS,
      "{'groups_needing_node':0,'reasons':[{'key':'new','holds':'unaffected','node':2,"
      "'text':'this problem'},{'key':'newer','holds':'unaffected','node':1}]}",
      false, "this problem" },
    { STATUS, "{'reasons':[]}", true, "the server does not say which slots need it" },
};

/* Owned.  The documents above have ' for ". */
static char *quoted(const char *document)
{
    char *copy = document ? strdup(document) : NULL;

    for (char *p = copy; p && *p; p++)
        if (*p == '\'')
            *p = '"';
    return copy;
}

/* The answer, owned; NULL after WKIM_EINVAL. */
static json_t *judge(const char *status, const char *health)
{
    char *status_json = quoted(status), *health_json = quoted(health), *out = NULL;
    wkim_config *cfg;

    assert_int_equal(wkim_config_new(&cfg), WKIM_OK);
    const int rc = wkim_status_judge(cfg, status_json, health_json, &out);
    assert_int_equal(rc, out ? WKIM_OK : WKIM_EINVAL);
    json_t *answer = out ? json_loads(out, 0, NULL) : NULL;

    wkim_text_free(out);
    wkim_config_free(cfg);
    free(status_json);
    free(health_json);
    return answer;
}

static void expect(json_t *answer_take, bool settled, const char *reason)
{
    assert_string_equal(json_string_value(json_object_get(answer_take, "reason")), reason);
    assert_int_equal(json_is_true(json_object_get(answer_take, "may_stop")), !*reason);
    assert_int_equal(json_is_true(json_object_get(answer_take, "settled")), settled);
    json_decref(answer_take);
}

static void the_rule_judges_the_documents(void **state)
{
    (void)state;
    for (const struct verdict *v = verdicts; v < verdicts + sizeof(verdicts) / sizeof(*v); v++)
        expect(judge(v->status, v->health), v->settled, v->reason);
}

static void what_is_no_status_gets_no_answer(void **state)
{
    (void)state;
    assert_null(judge(NULL, NULL));
    assert_null(judge("<html>", NULL));
    assert_null(judge("{}", NULL));
    assert_null(judge(STATUS, NULL));
    assert_null(judge(STATUS, "{'msg':'busy'}"));
}

static void no_row_holds_more_nodes_than_the_first_with_its_key(void **state)
{
    static const struct {
        const char *key;
        enum wk_severity severity;
        enum wk_holds holds;
    } rows[] = {
#define WK_PROBLEM(id, key, severity, holds, ...) { key, WK_SEVERITY_##severity, WK_HOLDS_##holds },
#include "node/health/problems.def"
    };
    (void)state;

    for (int i = 0; i < WK_PROBLEM_KINDS; i++) {
        int first = 0;

        while (strcmp(rows[i].key, rows[first].key) != 0)
            first++;
        assert_true(rows[i].holds <= rows[first].holds);
        /* No stop of a node makes an outage of the proxy worse, and its repair may need one. */
        const bool is_of_proxy =
            i == WK_PROBLEM_PROXY_DOWN || i == WK_PROBLEM_PUBLIC_CERTIFICATE_EXPIRED;

        if (rows[i].severity == WK_SEVERITY_CRITICAL && !is_of_proxy)
            assert_in_range(rows[i].holds, WK_HOLDS_UNAFFECTED, WK_HOLDS_ALL);
    }
}

static void expect_holds(const json_t *problem, const char *word)
{
    assert_string_equal(json_string_value(json_object_get(problem, "holds")), word);
}

static void each_problem_says_what_it_holds(void **state)
{
    json_t *list = json_array(), *wait = json_pack("{s:s}", "key", "slot_copies");
    (void)state;

    expect_holds(wk_problem_add(list, WK_PROBLEM_DISK_FULL, 1, 0, "full"), "unaffected");
    expect_holds(wk_problem_add(list, WK_PROBLEM_JOB_DELAYED, 1, 0, "late"), "none");
    expect_holds(wk_problem_add_wait(list, wait), "pending");
    json_t *slow = wk_problem_add(list, WK_PROBLEM_DISK_SLOW, 1, 0, "slow");

    expect_holds(slow, "others");
    wk_problem_set_severity(slow, WK_SEVERITY_NOTICE);
    expect_holds(slow, "none");
    json_decref(wait);
    json_decref(list);
}

/* Owned. */
static json_t *take_json(int started, wkim_queue *q)
{
    assert_int_equal(started, WKIM_OK);
    wkim_reply *r = take_reply(q);
    json_t *json = json_loadb((const char *)wkim_reply_json(r).p, wkim_reply_json(r).n, 0, NULL);

    assert_int_equal(wkim_reply_code(r), WKIM_OK);
    wkim_reply_free(r);
    return json;
}

static void a_single_node_is_needed_and_verifies_its_files(void **state)
{
    struct test_node t = { 0 };
    (void)state;

    tmpdir_new(&t.dir);
    node_start(&t, NULL);
    expect(take_json(wkim_node_may_stop(t.n, t.q, 0), t.q), true, NO_MAJORITY);
    json_t *pass = take_json(wkim_node_verify(t.n, WKIM_VERIFY_START, t.q, 0), t.q);
    assert_true(json_integer_value(json_object_get(pass, "started_ms")) > 0);
    for (int i = 0; strcmp(json_string_value(json_object_get(pass, "state")), "done") != 0; i++) {
        assert_true(i < 6000);
        nanosleep(&(struct timespec){ .tv_nsec = 10000000 }, NULL);
        json_decref(pass);
        pass = take_json(wkim_node_verify(t.n, WKIM_VERIFY_STATUS, t.q, 0), t.q);
    }
    json_decref(pass);
    json_decref(take_json(wkim_node_verify(t.n, WKIM_VERIFY_MERGE, t.q, 0), t.q));
    assert_int_equal(wkim_node_verify(t.n, 3, t.q, 0), WKIM_EINVAL);
    assert_int_equal(wkim_node_stop(t.n, 10000), WKIM_OK);
    assert_int_equal(wkim_node_may_stop(t.n, t.q, 0), WKIM_ESTOPPED);
    assert_int_equal(wkim_node_verify(t.n, WKIM_VERIFY_START, t.q, 0), WKIM_ESTOPPED);
    node_stop(&t);
    tmpdir_remove(&t.dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rule_judges_the_documents),
        cmocka_unit_test(what_is_no_status_gets_no_answer),
        cmocka_unit_test(no_row_holds_more_nodes_than_the_first_with_its_key),
        cmocka_unit_test(each_problem_says_what_it_holds),
        cmocka_unit_test(a_single_node_is_needed_and_verifies_its_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
