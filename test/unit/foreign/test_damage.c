/* Every file and folder of a recorded node is damaged in turn: the same records, or a report. */
#include "fixture.h"
#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/clock.h"
#include "base/hash.h"
#include "foreign/foreign.h"
#include "foreign/internal.h"
#include "tags.h"

struct trial {
    struct tmpdir d;
    char paths[3][700], aside[700];
    const char *dirs[3];
    size_t n, places;    /* places: where a file is cut, and where a bit is flipped */
    uint64_t whole, sum; /* of the records */
    size_t reports, conversations, damages;
    struct wk_rng rng;
    wkim_error err;
};

static int on_item(void *user, const struct wk_item *item)
{
    struct wk_buf line = WK_BUF_INIT;
    struct trial *t = user;

    wk_item_encode(&line, item);
    t->sum += wk_hash64(line.p, line.n, 0);
    t->conversations += item->kind == WK_ITEM_CONVERSATION && item->created_ms == 0;
    wk_buf_fini(&line);
    return WKIM_OK;
}

static void on_lost(void *user, const char *text)
{
    ((struct trial *)user)->reports += text[0] != 0;
}

static int read_all(struct trial *t, bool lossy)
{
    const struct wk_foreign_options opt = { .lost = lossy ? on_lost : NULL, .user = t };
    const struct wk_foreign_reader reader = { .each = on_item, .user = t };
    struct wk_foreign *f = NULL;

    t->sum = t->reports = t->conversations = 0;
    t->err.text[0] = 0;
    int rc = wk_foreign_open(&f, t->dirs, t->n, &opt, &t->err);
    if (rc == WKIM_OK)
        rc = wk_foreign_read(f, &reader, &t->err);
    wk_foreign_close(f);
    assert_true(rc == WKIM_OK || t->err.text[0]);
    return rc;
}

static void judge(struct trial *t, const char *path, const char *what, size_t at)
{
    if (test_short() && t->damages++ % 11 != 0)
        return;
    if (read_all(t, wk_rng_below(&t->rng, 4) == 0) == WKIM_OK && !t->reports && t->sum != t->whole)
        fail_msg("silent loss: %s %s %zu", path, what, at);
}

static void refused(struct trial *t, const char *words)
{
    assert_int_not_equal(read_all(t, false), WKIM_OK);
    if (!strstr(t->err.text, words))
        fail_msg("no \"%s\" in: %s", words, t->err.text);
}

static void begin(struct trial *t, size_t nodes)
{
    static const char *const names[] = { "cluster/node1", "cluster/node2", "cluster/node3" };

    *t = (struct trial){ .n = nodes, .places = nodes == 1 ? 4 : 1 };
    wk_rng_seed(&t->rng, 1);
    tmpdir_new(&t->d);
    fixture_unpack(&t->d, "single");
    fixture_unpack(&t->d, "cluster");
    tmpdir_path(&t->d, t->aside, sizeof(t->aside), "aside");
    for (size_t i = 0; i < nodes; i++)
        t->dirs[i] = tmpdir_path(&t->d, t->paths[i], 700, nodes == 1 ? "single" : names[i]);
    if (read_all(t, false) != WKIM_OK)
        fail_msg("%s", t->err.text);
    t->whole = t->sum;
}

static void judge_with(struct trial *t, const char *path, wkim_slice s, const char *what, size_t at)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL, 0600);

    assert_int_equal(write(fd, s.p, s.n), s.n);
    close(fd);
    judge(t, path, what, at);
    assert_int_equal(unlink(path), 0);
}

/* The file lies aside. */
static void damage_bytes(struct trial *t, const char *path)
{
    struct wk_buf b = WK_BUF_INIT;
    wkim_slice record;

    assert_int_equal(foreign_file_all(t->aside, 1 << 20, &b, NULL), WKIM_OK);
    for (size_t i = 0; b.n && i < t->places; i++) {
        const size_t at = i == 1 ? 0 : wk_rng_below(&t->rng, b.n);
        const uint8_t bit = (uint8_t)(1u << wk_rng_below(&t->rng, 8));
        judge_with(t, path, wk_slice(b.p, at), "cut at", at);
        b.p[at] ^= bit;
        if (!strstr(path, ".json")) /* they have no checksum */
            judge_with(t, path, wk_buf_slice(&b), "flipped at", at);
        b.p[at] ^= bit;
    }
    struct foreign_records r = { .p = b.p, .n = b.n };
    for (size_t i = 0; i < t->places && foreign_records_next(&r, &record); i++)
        judge_with(t, path, wk_slice(b.p, r.at), "cut behind the record at", r.at);
    wk_buf_fini(&b);
}

static void damage_all_in(struct trial *t, const char *dir)
{
    char pattern[800];
    struct stat st;
    glob_t all;

    snprintf(pattern, sizeof(pattern), "%.700s/*", dir);
    const int found = glob(pattern, 0, NULL, &all);
    for (size_t i = 0; found == 0 && i < all.gl_pathc; i++) {
        const char *path = all.gl_pathv[i];
        assert_int_equal(stat(path, &st), 0);
        assert_int_equal(rename(path, t->aside), 0);
        judge(t, path, "missing", 0);
        if (S_ISDIR(st.st_mode)) {
            assert_int_equal(mkdir(path, 0700), 0);
            judge(t, path, "empty", 0);
        } else if (!strstr(path, "/OPTIONS-") && !strstr(path, "/CURRENT")) { /* never opened */
            damage_bytes(t, path);
        }
        assert_int_equal(rename(t->aside, path), 0);
        if (S_ISDIR(st.st_mode))
            damage_all_in(t, path);
    }
    globfree(&all);
}

static void damage_gives_the_same_records_or_a_report(void **state)
{
    struct trial t;
    (void)state;

    for (size_t nodes = 1; nodes <= 3; nodes += 2) {
        begin(&t, nodes);
        damage_all_in(&t, t.dirs[0]); /* of the cluster: the node with messages that others lack */
        assert_int_equal(read_all(&t, false), WKIM_OK);
        assert_int_equal(t.sum, t.whole);
        tmpdir_remove(&t.d);
    }
}

static void the_last_shards_are_missed(void **state)
{
    static const char *const stores[] = { "db/wukongimdb", "cluster/logdb" };
    char from[800], to[800];
    struct trial t;
    (void)state;

    for (size_t i = 0; i < 2; i++) {
        begin(&t, i ? 3 : 1);
        for (int shard = 7; shard > 0; shard--) {
            snprintf(from, sizeof(from), "%s/%.20s/shard%03d", t.paths[0], stores[i], shard);
            snprintf(to, sizeof(to), "%s%d", t.aside, shard);
            assert_int_equal(rename(from, to), 0);
            refused(&t, strrchr(from, '/') + 1);
        }
        tmpdir_remove(&t.d);
    }
}

static void folders_must_be_those_of_one_cluster(void **state)
{
    struct trial t;
    (void)state;

    begin(&t, 3);
    for (t.n = 1; t.n < 3; t.n++)
        refused(&t, "has 3 nodes");
    tmpdir_path(&t.d, t.paths[2], 700, "cluster/./node1");
    refused(&t, "twice");
    tmpdir_path(&t.d, t.paths[2], 700, "single");
    refused(&t, "another cluster");
    tmpdir_remove(&t.d);
}

static void pairs_get_the_conversations_that_a_kill_lost(void **state)
{
    char path[700];
    struct trial t;
    (void)state;

    begin(&t, 1);
    tmpdir_path(&t.d, path, sizeof(path), "single/conversationv2/conversations.json");
    assert_int_equal(unlink(path), 0);
    refused(&t, "conversations.json");
    assert_int_equal(read_all(&t, true), WKIM_OK);
    assert_int_equal(t.reports, 1);
    assert_true(t.conversations >= 2);
    tmpdir_remove(&t.d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(damage_gives_the_same_records_or_a_report),
        cmocka_unit_test(the_last_shards_are_missed),
        cmocka_unit_test(folders_must_be_those_of_one_cluster),
        cmocka_unit_test(pairs_get_the_conversations_that_a_kill_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
