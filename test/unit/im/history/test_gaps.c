/* Pages and unread counts over deleted and expired messages: against a model, and what they read.
 */
#include "../im_test.h"
#include "im/channel/cache.h"
#include "im/channel/expiring.h"
#include "im/history/history.h"

#define MESSAGES_MAX 8000
#define PAGE 7

static struct {
    uint64_t last, read;
    uint64_t expires_ms[MESSAGES_MAX + 1]; /* 0: deleted */
} model;
static _Atomic uint64_t now_ms, rows_read;
static struct wk_rng rng;

static uint64_t clock_wall_ms(void *user)
{
    (void)user;
    return now_ms;
}

static uint64_t clock_now_us(void *user)
{
    (void)user;
    return wk_now_us();
}

static int clock_random(void *user, void *p, size_t n)
{
    (void)user;
    return wk_random_bytes(p, n);
}

static void use_own_clock(struct cl *node, struct im_options *o)
{
    static const struct wk_clock clock = { .now_us = clock_now_us,
                                           .wall_ms = clock_wall_ms,
                                           .random = clock_random };
    (void)node;

    o->clock = &clock;
}

static int setup(void **state)
{
    (void)state;
    memset(&model, 0, sizeof(model));
    wk_rng_seed(&rng, 1);
    now_ms = 1700000000000;
    cl_new(&c, &(struct cl_options){ .tune = use_own_clock });
    add_members("g", "reader");
    return 0;
}

static void pass(uint64_t ms)
{
    now_ms += ms;
    cl_advance(&c, now_ms > c.wall_ms ? now_ms - c.wall_ms : 0);
}

/* Each with the time limit, or else with a random one. */
static void append(unsigned n, int expire_s)
{
    static struct cl_call calls[MESSAGES_MAX];
    const uint64_t sent_ms = c.wall_ms;

    for (unsigned i = 0; i < n; i++) {
        const uint32_t s = expire_s >= 0 ? (uint32_t)expire_s : (uint32_t)wk_rng_below(&rng, 40);

        cl_send_begin(&c, &calls[i],
                      &(struct cl_send){
                          .from = "writer", .type = GROUP, .to = "g", .api = true, .expire_s = s });
        model.expires_ms[model.last + 1 + i] = s ? sent_ms + s * UINT64_C(1000) : UINT64_MAX;
    }
    for (unsigned i = 0; i < n; i++)
        assert_int_equal(cl_take(&c, &calls[i]).number[1], ++model.last);
}

static void drop(uint64_t from, uint64_t n, uint64_t step)
{
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, GROUP, wk_str("g"));
    wk_buf_u8(&b, 0);
    wk_buf_varint(&b, n);
    for (uint64_t seq = from; seq < from + n * step; seq += step) {
        wk_buf_u64(&b, seq);
        if (seq <= model.last)
            model.expires_ms[seq] = 0;
    }
    wk_buf_varint(&b, 0);
    wk_buf_varint(&b, 0);
    assert_int_equal(cl_do_code(&c, IM_DELETE, cl_slot(&c, "g"), &b), WKIM_OK);
}

static bool visible(uint64_t seq)
{
    return model.expires_ms[seq] > now_ms;
}

static void check_page(uint64_t start, bool up)
{
    char got[256], wanted[256] = "";
    uint64_t seqs[PAGE];
    size_t n = 0, at = 0;

    for (uint64_t seq = start; seq >= 1 && seq <= model.last && n < PAGE; up ? seq++ : seq--)
        if (visible(seq))
            seqs[n++] = seq;
    for (size_t i = 0; i < n; i++)
        at += (size_t)snprintf(wanted + at, sizeof(wanted) - at, "%s%llu", i ? "," : "",
                               (unsigned long long)seqs[up ? i : n - 1 - i]);
    cl_history(&c, GROUP, "g", start, 0, PAGE, up, got, sizeof(got), NULL);
    assert_string_equal(got, wanted);
}

static void check_conversation(void)
{
    const struct cl_conversation got = cl_conversation(&c, "reader", GROUP, "g");
    uint64_t unread = 0, newest = 0;

    for (uint64_t seq = 1; seq <= model.last; seq++) {
        unread += visible(seq) && seq > model.read;
        newest = visible(seq) ? seq : newest;
    }
    assert_int_equal(got.unread, unread);
    assert_int_equal(got.last_seq, newest);
}

static void change_something(void)
{
    const uint64_t what = wk_rng_below(&rng, 20), n = 1 + wk_rng_below(&rng, 100);

    if (what < 5 && model.last + 3 * n <= MESSAGES_MAX) {
        append(3 * (unsigned)n, (int)wk_rng_below(&rng, 30) - 10);
    } else if (what < 11) {
        drop(1 + wk_rng_below(&rng, model.last), what < 8 ? 1 : n, 1 + what % 2);
    } else if (what < 16) {
        pass(wk_rng_below(&rng, 2000));
    } else if (what == 16) {
        now_ms -= wk_rng_below(&rng, 5000);
    } else if (what == 17) {
        const uint64_t unread = wk_rng_below(&rng, 2) ? n : n * n;

        assert_int_equal(cl_conv_move(&c, "reader", GROUP, "g", IM_CONV_SET, unread), WKIM_OK);
        model.read = cl_conversation(&c, "reader", GROUP, "g").read_seq;
    } else if (what == 18 && n < 20) {
        cl_restart(&c, false);
    }
}

static void follow_the_model(size_t cache_bytes)
{
    append(1, 0);
    append(2500, -1);
    for (int round = 0; round < 400; round++) {
        change_something();
        c.im->gaps->bytes_max = cache_bytes;
        if (round % 3)
            check_conversation();
        check_page(1 + wk_rng_below(&rng, model.last), round % 2);
        check_page(model.last, false);
    }
}

static void answers_follow_the_model(void **state)
{
    (void)state;
    follow_the_model(SIZE_MAX);
}

static void answers_follow_the_model_with_a_cache_of_one_block(void **state)
{
    (void)state;
    follow_the_model(1);
    assert_int_equal(c.im->gaps->entries.count, 1);
}

struct counting {
    wk_backend_each each;
    void *arg;
};

static int count_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct counting *inner = arg;

    rows_read++;
    return inner->each(inner->arg, key, value);
}

static int count_scan(void *self, enum wk_column column, const struct wk_range *range,
                      wk_backend_each each, void *arg)
{
    return c.store_ops->scan(self, column, range, count_row, &(struct counting){ each, arg });
}

static uint64_t cost_of_conversation(void)
{
    cl_settle(&c); /* background work would be counted too */
    c.own_ops.scan = count_scan;
    rows_read = 0;
    check_conversation();
    c.own_ops.scan = c.store_ops->scan;
    return rows_read;
}

static void a_count_reads_only_what_has_changed(void **state)
{
    (void)state;
    append(30, 0);
    append(3000, 1);
    append(100, 10);
    append(3000, 100);
    pass(1000);
    check_conversation();
    assert_in_range(cost_of_conversation(), 1, 30);
    append(5, 0);
    drop(4000, 100, 1);
    check_conversation();
    drop(4200, 100, 1);
    assert_in_range(cost_of_conversation(), 1, 30);
    pass(10000);
    assert_in_range(cost_of_conversation(), 100, 300);
}

static void a_new_leader_learns_which_channels_expire(void **state)
{
    (void)state;
    const struct wk_channel_key g = { GROUP, wk_str("g") }, other = { GROUP, wk_str("other") };

    append(1, 0);
    for (int i = 0; i < 4; i++)
        append(50, 100 - i);
    assert_int_equal(wk_store_flush(c.store, NULL), WKIM_OK);
    cl_restart(&c, false);
    for (int i = 0; i < 8; i++) /* the retention worker rests between slots */
        pass(1000);
    const struct im_slot *is = im_slot_of(wk_cluster_slot(c.cluster, cl_slot(&c, "g")));
    assert_int_equal(im_expiring_from(is, &g), model.expires_ms[model.last]);
    assert_int_equal(im_expiring_from(is, &other), UINT64_MAX);
    check_conversation();
    assert_int_equal(c.im->gaps->entries.count, 0);
    pass(90000);
    check_conversation();
    assert_int_equal(im_expiring_load(c.im, cl_slot(&c, "g"), 10), 1);
    assert_int_equal(im_expiring_load(c.im, cl_slot(&c, "g"), 100), 0);
    assert_int_equal(im_expiring_latest(is, &g), now_ms);
    assert_int_equal(im_expiring_latest(is, &other), 0);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(answers_follow_the_model),
        T(answers_follow_the_model_with_a_cache_of_one_block),
        T(a_count_reads_only_what_has_changed),
        T(a_new_leader_learns_which_channels_expire),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
