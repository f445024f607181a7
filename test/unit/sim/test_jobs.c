/* Erasure, deletion, ownership and reminders on simulated nodes, with a bucket, a data source and a
 * webhook that the test plays.  WK_SEEDS: how many runs under random faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "node/files/owner.h"
#include "node/jobs/runner.h"
#include "sim/api/bucket.h"

#define OK(call) assert_int_equal(call, WKIM_OK)
#define MINUTE_MS 60000
#define TICK_MS 100
#define CHATS 8

/* Makes the call again until it succeeds.  It names `node`, and answers into world.queue. */
#define INSIST(call)                                                                               \
    for (int tries = 0;; tries++) {                                                                \
        wkim_node *node = any_node();                                                              \
                                                                                                   \
        assert_true(tries < 200);                                                                  \
        if ((call) == WKIM_OK && take_answer() == WKIM_OK)                                         \
            break;                                                                                 \
        run(500);                                                                                  \
    }
#define AWAIT(condition, limit_ms)                                                                 \
    for (int waited_ms = 0; !(condition); waited_ms += 5 * TICK_MS) {                              \
        assert_true(waited_ms < (limit_ms));                                                       \
        run(5 * TICK_MS);                                                                          \
    }

/* The writer sends a file to a group, whose other member never reads. */
struct chat {
    char group[16], writer[16], reader[16];
    char file[WKIM_FILE_ID_BYTES], prefix[WKIM_FILE_PREFIX_BYTES];
    int64_t message_id;
    uint64_t reminded_ms; /* 0: not yet */
};

static struct {
    wkim_sim *sim;
    wkim_config *cfg;
    wkim_queue *queue, *hooks;
    wkim_node *nodes[4]; /* by host */
    uint32_t hosts;
    wkim_reply *answer;
    struct wk_sim_bucket *bucket;
    struct chat chats[CHATS];
    unsigned unknown_chats; /* The data source answers 404 for so many of the first chats. */
    unsigned refusals;
} world;

/* ---- the outside ----------------------------------------------------------------------------- */

static bool has_text(wkim_slice body, const char *text)
{
    return memmem(body.p, body.n, text, strlen(text)) != NULL;
}

static void answer_question(wkim_reply *r, const wkim_hook_request *q)
{
    char body[64] = "[]";
    int status = 200;

    for (unsigned i = 0; i < CHATS; i++) {
        const struct chat *c = &world.chats[i];

        if (!has_text(q->body, c->group) || !has_text(q->event, "getSubscribers"))
            continue;
        (void)snprintf(body, sizeof(body), "[\"%s\",\"%s\"]", c->writer, c->reader);
        status = i < world.unknown_chats ? 404 : 200;
    }
    world.refusals += status != 200;
    wkim_hook_answer_body(r, status, wkim_str(body));
}

static void serve_hooks(void)
{
    for (wkim_reply *r; wkim_queue_next(world.hooks, &r, 0) == WKIM_OK;) {
        const wkim_hook_request *q = wkim_reply_hook(r);

        if (q->target == WKIM_HOOK_DATASOURCE) {
            answer_question(r, q);
            continue;
        }
        for (struct chat *c = world.chats; c < world.chats + CHATS; c++) {
            if (!c->reminded_ms && has_text(q->body, c->reader))
                c->reminded_ms = wkim_sim_now_ms(world.sim);
        }
        wkim_hook_answer(r, 1);
    }
}

static void run(uint32_t ms)
{
    for (uint32_t passed = 0; passed < ms; passed += TICK_MS) {
        wkim_sim_run(world.sim, TICK_MS);
        serve_hooks();
    }
}

static int take_answer(void)
{
    wkim_reply_free(world.answer);
    for (int i = 0; wkim_sim_next(world.sim, world.queue, &world.answer, TICK_MS) != WKIM_OK; i++) {
        assert_true(i < 1200);
        serve_hooks();
    }
    return wkim_reply_code(world.answer);
}

/* ---- the cluster ----------------------------------------------------------------------------- */

static wkim_node *any_node(void)
{
    return world.nodes[1 + wkim_sim_random(world.sim, world.hosts)];
}

static void boot(uint32_t host)
{
    wkim_node **n = &world.nodes[host];

    wkim_node_free(*n);
    OK(wkim_sim_node_new(n, world.sim, host, world.cfg));
    OK(wkim_node_hooks(*n, world.hooks));
    OK(wkim_node_datasource(*n, world.hooks));
    OK(wkim_node_start(*n));
}

/* `more` has keys and their values, and ends with NULL. */
static void begin(uint64_t seed, uint32_t hosts, const char *const *more)
{
    static const char *const usual[] = { "cluster.slotCount",
                                         "3",
                                         "files.s3.publicUrl",
                                         "http://bucket.invalid",
                                         "files.deleteAfter",
                                         "5s",
                                         "webhook.inProcess",
                                         "true",
                                         "webhook.focusEvents",
                                         "msg.unread",
                                         "webhook.unreadAfter",
                                         "10s",
                                         NULL };
    const char *const *const lists[] = { usual, more };

    memset(&world, 0, sizeof(world));
    world.hosts = hosts;
    OK(wkim_sim_new(&world.sim, seed, hosts));
    OK(wkim_queue_new(&world.queue));
    OK(wkim_queue_new(&world.hooks));
    OK(wkim_config_new(&world.cfg));
    world.bucket = wk_sim_bucket(world.sim);
    world.bucket->request_ms = 20;
    for (size_t i = 0; i < 2; i++) {
        for (const char *const *s = lists[i]; s && *s; s += 2)
            OK(wkim_config_set(world.cfg, s[0], s[1], WKIM_SOURCE_FLAG, NULL));
    }
    for (unsigned i = 0; i < CHATS; i++) {
        struct chat *c = &world.chats[i];

        (void)snprintf(c->group, sizeof(c->group), "group%u", i);
        (void)snprintf(c->writer, sizeof(c->writer), "writer%u", i);
        (void)snprintf(c->reader, sizeof(c->reader), "reader%u", i);
        wkim_file_prefix(wkim_str(c->writer), c->prefix);
    }
    for (uint32_t host = 1; host <= hosts; host++)
        boot(host);
    for (uint32_t host = 1; host <= hosts; host++)
        OK(wkim_node_wait_ready(world.nodes[host], 2 * MINUTE_MS));
}

static void end(void)
{
    wkim_reply_free(world.answer);
    wkim_queue_free(world.hooks);
    wkim_sim_free(world.sim);
    wkim_queue_free(world.queue);
    wkim_config_free(world.cfg);
}

/* ---- users ----------------------------------------------------------------------------------- */

static void write_to(struct chat *c)
{
    const wkim_slice members[] = { wkim_str(c->writer), wkim_str(c->reader) };
    const wkim_slice group = wkim_str(c->group);
    wkim_send s = WKIM_INIT(wkim_send);

    if (!wkim_config_int(world.cfg, "datasource.membersOn"))
        INSIST(wkim_channel_list_change(node, WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, group,
                                        WKIM_CHANNEL_GROUP, members, 2, world.queue, 0));
    INSIST(wkim_file_upload(node, members[0], group, WKIM_CHANNEL_GROUP, 1, wkim_str("image/png"),
                            world.queue, 0));
    memcpy(c->file, wkim_reply_file(world.answer, 0)->file_id.p, IM_FILE_ID_BYTES);
    wk_buf_bytes(&world.bucket->ids, c->file, IM_FILE_ID_BYTES);
    s.from_uid = members[0];
    s.channel_id = s.client_msg_no = group;
    s.channel_type = WKIM_CHANNEL_GROUP;
    s.flags = WKIM_FLAG_RED_DOT;
    s.payload = wkim_str(c->file);
    INSIST(wkim_message_send(node, &s, world.queue, 0));
    c->message_id = wkim_reply_sent(world.answer)->message_id;
}

static void recall(const struct chat *c)
{
    wkim_edit e = WKIM_INIT(wkim_edit);

    e.login_uid = wkim_str(c->writer);
    e.channel_id = wkim_str(c->group);
    e.channel_type = WKIM_CHANNEL_GROUP;
    e.message_id = c->message_id;
    INSIST(wkim_message_revoke(node, &e, world.queue, 0));
}

static void erase(const struct chat *c)
{
    INSIST(wkim_user_erase(node, wkim_str(c->writer), world.queue, 0));
}

static bool has_file(const struct chat *c)
{
    return wk_sim_bucket_has(world.bucket, wkim_str(c->file));
}

static uint64_t count_messages(const struct chat *c)
{
    wkim_message_range r = WKIM_INIT(wkim_message_range);

    r.channel_id = wkim_str(c->group);
    r.channel_type = WKIM_CHANNEL_GROUP;
    r.limit = 10;
    INSIST(wkim_message_sync(node, &r, world.queue, 0));
    return wkim_reply_count(world.answer);
}

/* These two also check that the node does not call finished what is not. */
static bool is_erased(const struct chat *c)
{
    INSIST(wkim_user_erasure(node, wkim_str(c->writer), world.queue, 0));
    const bool is_finished = wkim_reply_erasure(world.answer)->finished_ms != 0;

    assert_false(is_finished && (has_file(c) || count_messages(c)));
    return is_finished;
}

static bool is_deleted(const struct chat *c)
{
    INSIST(wkim_file_get(node, wkim_str(c->file), world.queue, 0));
    const uint8_t state = wkim_reply_file_info(world.answer, 0)->state;
    const bool is_finished = state == WKIM_FILE_DELETED || state == WKIM_FILE_UNRECORDED;

    assert_false(is_finished && has_file(c));
    return is_finished;
}

static enum wk_problem_kind problem_of(enum wk_job_kind kind)
{
    enum wk_problem_kind found = WK_JOB_REPORTED_ELSEWHERE;

    for (uint32_t host = 1; host <= world.hosts && found == WK_JOB_REPORTED_ELSEWHERE; host++)
        found = wk_job_status(world.nodes[host], kind).problem;
    return found;
}

static bool has_problems(void)
{
    bool found = false;

    for (enum wk_job_kind kind = 0; kind < WK_JOBS; kind++)
        found |= problem_of(kind) != WK_JOB_REPORTED_ELSEWHERE;
    return found;
}

/* ---- random faults --------------------------------------------------------------------------- */

static void strike(void)
{
    const uint32_t host = 1 + wkim_sim_random(world.sim, world.hosts);
    const int32_t step_ms = wkim_sim_random(world.sim, 2) ? 86400000 : -3600000;
    const uint32_t kind = wkim_sim_random(world.sim, 6);

    world.bucket->is_down = wkim_sim_random(world.sim, 4) == 0;
    world.bucket->loses_answers = wkim_sim_random(world.sim, 4) == 0;
    run(wkim_sim_random(world.sim, 1500));
    if (kind < 3)
        OK(wkim_sim_fault(world.sim, host, kind ? WKIM_SIM_KILL : WKIM_SIM_POWER_CUT, 0));
    else if (kind == 3)
        OK(wkim_sim_fault(world.sim, host, WKIM_SIM_CUT, 0));
    else
        OK(wkim_sim_fault(world.sim, host, WKIM_SIM_CLOCK_STEP, step_ms));
    run(wkim_sim_random(world.sim, 5000));
    if (kind < 3)
        boot(host);
    else if (kind > 3)
        OK(wkim_sim_fault(world.sim, host, WKIM_SIM_CLOCK_STEP, -step_ms));
    wkim_sim_heal(world.sim);
}

/* A third of the messages is recalled, the writers of another third are erased, and the rest stays.
 * Returns a hash of what has happened when. */
static uint64_t play(uint64_t seed)
{
    uint64_t hash = 0;

    begin(seed, 3, NULL);
    for (unsigned i = 0; i < CHATS; i++) {
        write_to(&world.chats[i]);
        if (i % 3 == 0)
            recall(&world.chats[i]);
        else if (i % 3 == 1)
            erase(&world.chats[i]);
        strike();
    }
    world.bucket->is_down = world.bucket->loses_answers = false;
    for (unsigned i = 0; i < CHATS; i++) {
        const struct chat *c = &world.chats[i];

        if (i % 3 == 0)
            AWAIT(is_deleted(c), 3 * MINUTE_MS)
        else if (i % 3 == 1)
            AWAIT(is_erased(c), 3 * MINUTE_MS)
        else
            AWAIT(c->reminded_ms, 3 * MINUTE_MS)
        hash = hash * 31 + c->reminded_ms + wkim_sim_now_ms(world.sim);
    }
    AWAIT(!has_problems(), 3 * MINUTE_MS);
    for (unsigned i = 2; i < CHATS; i += 3)
        assert_true(has_file(&world.chats[i]) && count_messages(&world.chats[i]) == 1);
    hash = hash * 31 + world.bucket->requests + world.bucket->mark.beat;
    end();
    return hash;
}

static void the_jobs_finish_under_faults_and_a_seed_repeats_its_run(void **state)
{
    const char *seeds = getenv("WK_SEEDS");
    const uint64_t first = play(1);
    (void)state;

    for (uint64_t seed = seeds ? strtoull(seeds, NULL, 10) : 3; seed > 1; seed--) {
        print_message("seed %llu\n", (unsigned long long)seed);
        assert_int_not_equal(play(seed), first);
    }
    assert_int_equal(play(1), first);
}

/* ---- services that fail for long ------------------------------------------------------------- */

static void without_its_bucket_a_node_backs_off_reports_it_and_finishes_later(void **state)
{
    struct chat *c = world.chats;
    (void)state;

    begin(1, 1, NULL);
    for (unsigned i = 0; i < 4; i++)
        write_to(&c[i]);
    AWAIT(wk_file_ownership(world.nodes[1]).state == WK_CLAIM_OWNER, 2 * MINUTE_MS);
    world.bucket->is_down = true;
    recall(&c[0]);
    erase(&c[1]);
    run(10 * MINUTE_MS);
    const uint64_t requests = world.bucket->requests;

    run(5 * MINUTE_MS);
    assert_in_range(world.bucket->requests - requests, 1, 8);
    assert_int_equal(problem_of(WK_JOB_DELETION), WK_PROBLEM_ATTACHMENTS_BACKLOG);
    assert_int_equal(problem_of(WK_JOB_ERASURE), WK_PROBLEM_ATTACHMENTS_BACKLOG);
    assert_int_equal(problem_of(WK_JOB_OWNERSHIP), WK_PROBLEM_ATTACHMENTS_UNMARKED);
    erase(&c[2]); /* Its messages wait for no files. */
    AWAIT(!count_messages(&c[2]), 5000);
    assert_false(is_deleted(&c[0]) || is_erased(&c[1]) || is_erased(&c[2]));

    world.bucket->is_down = false;
    AWAIT(!has_problems(), MINUTE_MS + 5000);
    assert_true(is_deleted(&c[0]) && is_erased(&c[1]) && is_erased(&c[2]) && has_file(&c[3]));
    end();
}

static void files_that_the_bucket_keeps_delay_no_others(void **state)
{
    struct chat *c = world.chats;
    (void)state;

    begin(1, 1, NULL);
    for (unsigned i = 0; i < 3; i++)
        write_to(&c[i]);
    world.bucket->refused = wkim_str(c[0].prefix);
    erase(&c[0]);
    run(2 * MINUTE_MS + 10000);
    recall(&c[1]);
    erase(&c[2]);
    AWAIT(is_deleted(&c[1]) && is_erased(&c[2]), 10000);
    assert_false(is_erased(&c[0]));
    assert_string_equal(wk_job_status(world.nodes[1], WK_JOB_ERASURE).cause,
                        "the bucket refuses a deletion");
    world.bucket->refused = wkim_str("");
    AWAIT(!has_problems(), 5 * MINUTE_MS);
    assert_true(is_erased(&c[0]));
    end();
}

/* The data source forgets most groups just after their messages, and so does the node's cache. */
static void lose_groups(const char *max_age)
{
    begin(1, 1,
          (const char *[]){ "datasource.inProcess", "true", "datasource.membersOn", "true",
                            "webhook.maxAge", max_age, NULL });
    for (unsigned i = 0; i < CHATS - 1; i++)
        write_to(&world.chats[i]);
    run(1000);
    world.unknown_chats = CHATS - 1;
    OK(wkim_sim_fault(world.sim, 1, WKIM_SIM_KILL, 0));
    boot(1);
    AWAIT(problem_of(WK_JOB_REMINDERS) == WK_PROBLEM_JOB_DELAYED, 30000);
}

static void without_its_data_source_a_node_backs_off_reports_it_and_reminds_later(void **state)
{
    struct chat *known = &world.chats[CHATS - 1];
    (void)state;

    lose_groups("72h");
    run(2 * MINUTE_MS);
    world.refusals = 0;
    write_to(known);
    AWAIT(known->reminded_ms, 13000);
    run(2 * MINUTE_MS);
    assert_int_equal(world.refusals, CHATS - 1);
    assert_int_equal(problem_of(WK_JOB_REMINDERS), WK_PROBLEM_JOB_DELAYED);
    world.unknown_chats = 0;
    AWAIT(!has_problems(), 5 * MINUTE_MS);
    for (unsigned i = 0; i < CHATS; i++)
        AWAIT(world.chats[i].reminded_ms, 5000);
    end();
}

static void a_reminder_whose_check_keeps_failing_ends_with_the_age_of_webhooks(void **state)
{
    (void)state;
    lose_groups("20s");
    AWAIT(!has_problems(), MINUTE_MS);
    run(1000);
    world.refusals = 0;
    OK(wkim_sim_fault(world.sim, 1, WKIM_SIM_KILL, 0));
    boot(1);
    run(MINUTE_MS);
    assert_int_equal(world.refusals, 0);
    end();
}

static void a_message_after_the_clock_has_gone_back_brings_its_reminder(void **state)
{
    (void)state;
    begin(1, 1, NULL);
    run(20000);
    OK(wkim_sim_fault(world.sim, 1, WKIM_SIM_CLOCK_STEP, -3600000));
    run(5000);
    write_to(&world.chats[0]);
    AWAIT(world.chats[0].reminded_ms, 15000);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_its_bucket_a_node_backs_off_reports_it_and_finishes_later),
        cmocka_unit_test(files_that_the_bucket_keeps_delay_no_others),
        cmocka_unit_test(without_its_data_source_a_node_backs_off_reports_it_and_reminds_later),
        cmocka_unit_test(a_reminder_whose_check_keeps_failing_ends_with_the_age_of_webhooks),
        cmocka_unit_test(a_message_after_the_clock_has_gone_back_brings_its_reminder),
        cmocka_unit_test(the_jobs_finish_under_faults_and_a_seed_repeats_its_run),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
