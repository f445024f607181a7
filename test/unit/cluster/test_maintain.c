/* The redo log stays within its size, whoever writes and whoever does not. */
#include "cluster.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#define LOG_BYTES 262144
#define SEGMENT_BYTES 65536
#define SLOTS 64

static bool within(void *arg)
{
    struct cl *c = arg;
    struct wk_wal_stats st = { 0 };

    wk_cluster_log_stats(c->cluster, &st);
    return st.live_bytes < LOG_BYTES;
}

static void send_some(struct cl *c, const char *to, uint64_t bytes)
{
    char text[4000];

    memset(text, 'x', sizeof(text) - 1);
    text[sizeof(text) - 1] = 0;
    for (uint64_t sent = 0; sent < bytes; sent += sizeof(text)) {
        struct cl_answer a = cl_send(c, &(struct cl_send){ .from = "u", .type = WKIM_CHANNEL_GROUP,
                                                           .to = to, .payload = text,
                                                           .api = true });
        assert_int_equal(a.code, WKIM_OK);
        cl_answer_fini(&a);
    }
}

/* One busy channel, every other slot idle: none of them holds a segment. */
static void idle_slots_keep_no_segments(void **state)
{
    struct cl c;

    (void)state;
    cl_new(&c, &(struct cl_options){ .shards = 1, .slots = SLOTS, .log_bytes_max = LOG_BYTES,
                                     .log_segment_bytes = SEGMENT_BYTES });
    for (int i = 0; i < 3; i++) {
        send_some(&c, "busy", LOG_BYTES * 2);
        cl_until(&c, within, &c);
    }
    cl_restart(&c, false);
    char numbers[64];
    cl_history(&c, WKIM_CHANNEL_GROUP, "busy", 0, 0, 1, false, numbers, sizeof(numbers), NULL);
    char want[32];
    snprintf(want, sizeof(want), "%d", 3 * (LOG_BYTES * 2 / 4000 + 1));
    assert_string_equal(numbers, want);
    send_some(&c, "other", 4000); /* a slot whose log is empty goes on behind its last entry */
    cl_restart(&c, false);
    cl_free(&c);
}

static void the_limit_holds_across_restarts(void **state)
{
    struct cl c;

    (void)state;
    cl_new(&c, &(struct cl_options){ .shards = 1, .slots = 4, .log_bytes_max = LOG_BYTES,
                                     .log_segment_bytes = SEGMENT_BYTES });
    for (int i = 0; i < 5; i++) {
        send_some(&c, "busy", LOG_BYTES / 3);
        cl_restart(&c, false);
    }
    cl_until(&c, within, &c);
    cl_free(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(idle_slots_keep_no_segments),
        cmocka_unit_test(the_limit_holds_across_restarts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
