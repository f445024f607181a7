/* Random commands through the handlers of a serving node, several at once, among reads that push
 * channels out of memory and restarts: the whole log applied again, in other rounds and without
 * anybody waiting, gives the same rows.  WK_SEED=n begins there, WK_SEEDS=n goes on for so many. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include <wkim/channel.h>
#include "cluster.h"
#include "commands.h"
#include "tags.h"

#define STEPS 400
#define AT_ONCE 8

static struct cl node;

static int flush_fails(void *backend, struct wkim_error *err)
{
    (void)backend;
    (void)err;
    return WKIM_EIO;
}

/* Some commands ask for a flush, after which the log would drop what is to be applied again. */
static void start_with_a_whole_log(const struct cl_options *options)
{
    cl_new(&node, options);
    node.own_ops.flush = flush_fails;
}

static void send_some(struct commands *c)
{
    struct cl_call calls[AT_ONCE];
    const uint64_t n = commands_roll(c, 3) ? 1 : 1 + commands_roll(c, AT_ONCE);

    for (uint64_t i = 0; i < n; i++) {
        struct wk_buf body = WK_BUF_INIT;
        const uint16_t op = commands_next(c, &body);
        cl_begin(&node, &calls[i], op, 0, &body);
    }
    for (uint64_t i = 0; i < n; i++) {
        struct cl_answer a = cl_take(&node, &calls[i]);
        assert_true(a.code <= 0);
        cl_answer_fini(&a);
    }
}

static void read_another(struct commands *c)
{
    char id[16];
    struct wk_buf b = WK_BUF_INIT;

    snprintf(id, sizeof(id), "x%u", (unsigned)commands_roll(c, 12));
    im_channel_key_encode(&b, WKIM_CHANNEL_GROUP, wk_str(id));
    (void)cl_do_code(&node, IM_CHANNEL_GET, 0, &b);
}

/* What is under way is applied; then the log is applied once more.  The rows are compared before
 * the new leader adds to the log: it goes on erasing where much was left. */
static void expect_the_same_rows_again(uint64_t seed)
{
    cl_advance(&node, 3000); /* effects and rows that are still to be erased */
    cl_advance(&node, 3000);
    assert_int_equal(wk_cluster_ready(node.cluster), 1);
    const uint64_t live = cl_hash(&node);
    cl_down(&node, true);
    cl_up_unsettled(&node);
    if (live != cl_hash(&node))
        fail_msg("seed %llu: the log applied again gives other rows", (unsigned long long)seed);
    cl_free(&node);
}

static void run(uint64_t seed)
{
    struct commands c;

    commands_init(&c, seed);
    start_with_a_whole_log(
        &(struct cl_options){ .shards = 1, .slots = 1, .idle_channels_max = 1 + seed % 6 });
    c.store = node.store;
    c.edges = true;
    for (int i = 0; i < STEPS; i++) {
        send_some(&c);
        if (commands_roll(&c, 4) == 0)
            read_another(&c);
        if (commands_roll(&c, 60) == 0)
            cl_restart(&node, false);
    }
    expect_the_same_rows_again(seed);
}

/* An import makes a gap of 10^18 numbers, and that history is cleared. */
static void the_rows_are_the_same_while_erasing_goes_on(void **state)
{
    (void)state;
    run(6053);
}

static void ids_of_every_length_are_answered_and_stop_nothing(void **state)
{
    struct commands c;
    struct wk_buf body = WK_BUF_INIT;
    uint64_t at = 0;
    uint16_t op;
    (void)state;

    commands_init(&c, 1);
    start_with_a_whole_log(&(struct cl_options){ .shards = 1, .slots = 1 });
    c.store = node.store;
    while ((op = commands_next_edge(&c, &at, &body)) != 0) {
        if (op == IM_RESTORE_SET) { /* it has no id, and its gaps would be slow to erase */
            wk_buf_fini(&body);
            continue;
        }
        assert_true(cl_do_code(&node, op, 0, &body) <= 0); /* takes the bytes */
        body = (struct wk_buf)WK_BUF_INIT;
    }
    expect_the_same_rows_again(0);
}

static uint64_t from_environment(const char *name, uint64_t otherwise)
{
    const char *v = getenv(name);
    return v && *v ? strtoull(v, NULL, 10) : otherwise;
}

static void the_log_applied_again_gives_the_same_rows(void **state)
{
    const uint64_t from = from_environment("WK_SEED", 1);
    const uint64_t n = from_environment("WK_SEEDS", test_short() ? 2 : 8);
    (void)state;

    printf("%llu seeds from %llu on\n", (unsigned long long)n, (unsigned long long)from);
    for (uint64_t seed = from; seed < from + n; seed++)
        run(seed);
}

int main(void)
{
    const struct CMUnitTest all[] = {
        cmocka_unit_test(the_log_applied_again_gives_the_same_rows),
        cmocka_unit_test(the_rows_are_the_same_while_erasing_goes_on),
        cmocka_unit_test(ids_of_every_length_are_answered_and_stop_nothing),
    };
    return cmocka_run_group_tests(all, NULL, NULL);
}
