/* The index finds what the rules of base/fold.h say, for beginnings of any length and phrases. */
#include "fulltext/internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/fold.h"

#define MESSAGES 400
#define QUERIES 1500
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Most are the beginning of another, and their lengths lie around FT_PREFIX_MAX. */
static const char *const words[] = {
    "a",  "aa",     "ab",      "aaaaa", "aaaaaa", "aaaaaaa", "aaaaaab", "aaaaaaaa", "1",
    "11", "111111", "1111111", "ж",     "жжжжжж", "жжжжжжж", "消",      "消息",     "息消消"
};
static const char *const separators[] = { " ", ".", ".", "-", "" };

static void random_text(struct wk_folded *folded, struct wk_buf *text, struct wk_rng *rng, int most)
{
    wk_buf_clear(text);
    for (uint64_t n = 1 + wk_rng_below(rng, (uint64_t)most); n; n--) {
        wk_buf_lit(text, words[wk_rng_below(rng, COUNT(words))]);
        wk_buf_lit(text, separators[wk_rng_below(rng, COUNT(separators))]);
    }
    wk_fold(folded, wk_buf_slice(text));
}

/* Returns the number of matches.  The row ids of the first span descend from 2^33 - 1. */
static size_t compare(struct ft_db *db, const struct wk_folded *messages,
                      const struct wk_folded *query, wkim_slice text)
{
    struct wk_buf expression = WK_BUF_INIT;
    bool found[MESSAGES] = { false };
    size_t n = 0;

    ft_expression(&expression, 0, text);
    sqlite3_stmt *row = ft_run(db, FT_MATCHES, "is", (int64_t)0, wk_buf_slice(&expression));
    for (bool more = row != NULL; more; more = ft_step(db, row), n++)
        found[~sqlite3_column_int64(row, 0) & FT_SPAN_MASK] = true;
    assert_int_equal(db->error, SQLITE_OK);
    for (size_t i = 0; i < MESSAGES; i++)
        if (found[i] != wk_folded_matches(&messages[i], query))
            fail_msg("'%.*s' in message %zu: found %d", (int)text.n, text.p, i, found[i]);
    wk_buf_fini(&expression);
    return n;
}

static void queries_match_as_the_rules_say(void **state)
{
    static struct wk_folded messages[MESSAGES];
    char path[] = ":memory:";
    struct wk_buf text = WK_BUF_INIT, terms = WK_BUF_INIT;
    struct wk_folded query = { 0 };
    struct ft_db db = { 0 };
    struct wk_rng rng;
    size_t with_matches = 0;

    (void)state;
    wk_rng_seed(&rng, 1);
    ft_open(&db, &(struct wk_fulltext){ .path = path });
    for (int64_t i = 0; i < MESSAGES * 5 / 4; i++) { /* the last ones replace the first */
        random_text(&messages[i % MESSAGES], &text, &rng, 12);
        wk_buf_clear(&terms);
        ft_terms(&terms, 0, wk_buf_slice(&text));
        ft_add(&db, &(struct ft_channel){ 0 }, i % MESSAGES, &(struct ft_row){ 0 },
               wk_buf_slice(&terms));
    }
    ft_flush(&db);
    for (size_t i = 0; i < QUERIES; i++) {
        random_text(&query, &text, &rng, 3);
        with_matches += compare(&db, messages, &query, wk_buf_slice(&text)) > 0;
    }
    assert_in_range(with_matches, QUERIES / 2, QUERIES - 1);
    for (size_t i = 0; i < MESSAGES; i++)
        wk_folded_fini(&messages[i]);
    wk_folded_fini(&query);
    wk_buf_fini(&text);
    wk_buf_fini(&terms);
    ft_close(&db);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(queries_match_as_the_rules_say) };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
