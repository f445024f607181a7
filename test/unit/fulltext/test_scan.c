/* The index against a plain list of the same messages. */
#include "fulltext/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "node/node.h"

#define CHANNELS 12
#define SEQS 3000
#define MESSAGES ((size_t)CHANNELS * SEQS)
#define SLOTS 4
#define FIRST_SEQ ((1LL << 32) - SEQS / 2) /* every channel has two spans */
#define START_MS 1700000000000

enum { COMMON = 1, HALF = 2, RARE = 4 };

struct message {
    struct ft_row row;
    int64_t channel, seq;
    unsigned words;
    bool present;
};

struct world {
    struct ft_db db;
    struct wk_rng rng;
    struct message messages[MESSAGES], expected[MESSAGES];
    struct ft_channel channels[CHANNELS + 1];
    struct ft_hit hits[FT_HITS_MAX];
};

static void put(struct world *w, struct message *m)
{
    struct wk_buf terms = WK_BUF_INIT;

    m->words = (wk_rng_below(&w->rng, 10) ? COMMON : 0) | (wk_rng_below(&w->rng, 2) ? HALF : 0) |
               (wk_rng_below(&w->rng, 500) ? 0 : RARE);
    m->row.digest = (int64_t)wk_rng_below(&w->rng, INT64_MAX);
    m->present = true;
    wk_buf_printf(&terms, "%s %s %s", m->words & COMMON ? "common" : "",
                  m->words & HALF ? "half" : "", m->words & RARE ? "rare" : "");
    ft_add(&w->db, &(struct ft_channel){ .key = m->channel, .slot = (uint32_t)m->channel % SLOTS },
           m->seq, &m->row, wk_buf_slice(&terms));
    wk_buf_fini(&terms);
}

static void commit(struct world *w)
{
    ft_flush(&w->db);
    ft_exec(&w->db, "COMMIT; BEGIN");
    assert_int_equal(w->db.error, SQLITE_OK);
}

/* Many messages share a millisecond.  In every third channel, time also jumps both ways. */
static int setup(void **state)
{
    struct world *w = *state = wk_calloc(1, sizeof(*w));
    char path[] = ":memory:";
    const struct wk_fulltext owner = { .path = path };

    wk_rng_seed(&w->rng, 1);
    ft_open(&w->db, &owner);
    ft_exec(&w->db, "BEGIN");
    for (int64_t i = 0; i < (int64_t)MESSAGES; i++) {
        const int64_t channel = i % CHANNELS;
        const int64_t n = channel % 2 ? i / CHANNELS : SEQS - 1 - i / CHANNELS; /* as in a copy */
        const bool jumps = channel % 3 == 0 && wk_rng_below(&w->rng, 300) == 0;
        const int64_t at = jumps ? (int64_t)wk_rng_below(&w->rng, SEQS) : n;

        w->messages[i] = (struct message){ .channel = channel,
                                           .seq = FIRST_SEQ + n,
                                           .row = { .time_ms = START_MS + at / 4 * 100,
                                                    .type = n % 3 - 1,
                                                    .expires_ms = n % 97 == 0 } };
        put(w, &w->messages[i]);
        if (i % 5000 == 0)
            commit(w);
    }
    commit(w);
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;

    ft_close(&w->db);
    wk_free(w);
    return 0;
}

static int newest_first(const void *a, const void *b)
{
    const struct message *x = a, *y = b;

    if (x->row.time_ms != y->row.time_ms)
        return x->row.time_ms > y->row.time_ms ? -1 : 1;
    return (int)(x->channel != y->channel ? x->channel - y->channel : y->seq - x->seq);
}

/* `channels` has a bit for each; the first is named twice. */
static struct ft_query scan(struct world *w, unsigned channels, const char *expression,
                            json_t *request, uint64_t deadline_ms)
{
    static wkim_node node; /* with the system's clock */
    static struct wk_fulltext owner = { .node = &node };
    struct ft_query q = { .owner = &owner,
                          .request = request,
                          .channels = w->channels,
                          .hits = w->hits,
                          .deadline_ms = deadline_ms };

    for (int i = 0; i < CHANNELS; i++)
        if (channels >> i & 1)
            w->channels[q.n_channels++] = (struct ft_channel){ .key = i };
    w->channels[q.n_channels++] = w->channels[0];
    ft_exec(&w->db, "COMMIT");
    ft_scan(&w->db, &q, wk_str(expression));
    ft_exec(&w->db, "BEGIN");
    json_decref(request);
    return q;
}

static size_t check(struct world *w, unsigned channels, const char *expression, unsigned words,
                    bool filter)
{
    const int64_t from = START_MS / 1000 + 20, to = from + 30;
    json_t *request = filter ? json_pack("{sI sI s[ii]}", "start_time", (json_int_t)from,
                                         "end_time", (json_int_t)to, "payload_types", -1, 1)
                             : json_object();
    const struct ft_query q = scan(w, channels, expression, request, UINT64_MAX);
    size_t n = 0;

    for (const struct message *m = w->messages; m < w->messages + MESSAGES; m++)
        if (m->present && (channels >> m->channel & 1) && (m->words & words) == words &&
            !m->row.expires_ms &&
            (!filter ||
             (m->row.type && m->row.time_ms / 1000 >= from && m->row.time_ms / 1000 <= to)))
            w->expected[n++] = *m;
    qsort(w->expected, n, sizeof(w->expected[0]), newest_first);
    assert_int_equal(w->db.error, SQLITE_OK);
    assert_int_equal(q.n_hits, n < FT_HITS_MAX ? n : FT_HITS_MAX);
    for (size_t i = 0; i < q.n_hits; i++) {
        assert_int_equal(q.hits[i].channel->key, w->expected[i].channel);
        assert_int_equal(q.hits[i].seq, w->expected[i].seq);
        assert_int_equal(q.hits[i].time_ms, w->expected[i].row.time_ms);
        assert_int_equal(q.hits[i].digest, w->expected[i].row.digest);
        assert_true(q.hits[i].channel->has_hits);
    }
    return n;
}

static void check_all(struct world *w)
{
    static const unsigned sets[] = { 0x001, 0x800, 0x421, 0xb6d, 0xfff };

    for (size_t i = 0; i < 2 * sizeof(sets) / sizeof(sets[0]); i++) {
        (void)check(w, sets[i / 2], "", 0, i % 2);
        (void)check(w, sets[i / 2], "common", COMMON, i % 2);
        (void)check(w, sets[i / 2], "rare", RARE, i % 2);
        (void)check(w, sets[i / 2], "common half", COMMON | HALF, i % 2);
        (void)check(w, sets[i / 2], "common rare", COMMON | RARE, i % 2);
    }
    assert_true(check(w, 0xfff, "common", COMMON, false) > FT_HITS_MAX);
}

static void the_hits_are_the_newest_matches_of_the_channels(void **state)
{
    check_all(*state);
}

static void edits_and_deletions_leave_no_old_terms(void **state)
{
    struct world *w = *state;

    for (int i = 0; i < 200; i++) {
        struct message *m = &w->messages[wk_rng_below(&w->rng, MESSAGES)];

        put(w, m);
        put(w, m); /* before FTS5 has seen the first */
    }
    while (!ft_clear(&w->db, 1))
        commit(w);
    while (ft_delete(&w->db, 0, 0, 0, FIRST_SEQ + 2000))
        commit(w);
    ft_delete(&w->db, 2, 2, 0, FIRST_SEQ + 100);
    while (ft_delete(&w->db, 3, 3, FIRST_SEQ + 1000, INT64_MAX))
        commit(w);
    for (struct message *m = w->messages; m < w->messages + MESSAGES; m++) {
        const int64_t n = m->seq - FIRST_SEQ;

        m->present = m->channel % SLOTS != 1 && !(m->channel == 0 && n <= 2000) &&
                     !(m->channel == 2 && n <= 100) && !(m->channel == 3 && n >= 1000);
        if (m->channel == 5 && n % 2)
            put(w, m);
    }
    commit(w);
    check_all(w);
}

static void a_scan_stops_at_its_deadline(void **state)
{
    struct world *w = *state;

    assert_true(scan(w, 0xfff, "common", json_object(), 0).n_hits < FT_HITS_MAX);
    assert_int_equal(w->db.error, SQLITE_INTERRUPT);
    w->db.error = SQLITE_OK;
    ft_exec(&w->db, "BEGIN");
    assert_true(check(w, 0xfff, "rare", RARE, false) > 0);
}

static void a_match_without_its_row_is_damage(void **state)
{
    struct world *w = *state;

    ft_exec(&w->db, "DROP TRIGGER message_removed; DELETE FROM message WHERE id % 100 = 50");
    (void)scan(w, 0xfff, "common", json_object(), UINT64_MAX);
    assert_true(ft_is_damaged(&w->db));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_hits_are_the_newest_matches_of_the_channels, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(edits_and_deletions_leave_no_old_terms, setup, teardown),
        cmocka_unit_test_setup_teardown(a_scan_stops_at_its_deadline, setup, teardown),
        cmocka_unit_test_setup_teardown(a_match_without_its_row_is_damage, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
