/* Recorded folders of version 2 give exactly the records that are in them. */
#include "fixture.h"
#include "foreign/foreign.h"

struct got {
    json_t **rows;
    size_t n;
    bool *used;
};

static int take(void *user, const struct wk_item *item)
{
    struct got *g = user;
    struct wk_buf line = WK_BUF_INIT;
    json_error_t why;

    wk_item_encode(&line, item);
    g->rows = realloc(g->rows, (g->n + 1) * sizeof(*g->rows));
    g->rows[g->n] = json_loadb((const char *)line.p, line.n, 0, &why);
    if (!g->rows[g->n])
        fail_msg("%s: %.*s", why.text, (int)line.n, (const char *)line.p);
    g->n++;
    wk_buf_fini(&line);
    return WKIM_OK;
}

static bool take_out(struct got *g, const json_t *want)
{
    for (size_t i = 0; i < g->n; i++) {
        if (g->rows[i] && json_equal(g->rows[i], want)) {
            json_decref(g->rows[i]);
            g->rows[i] = NULL;
            return true;
        }
    }
    return false;
}

static void compare(const char *const *dirs, size_t n_dirs, const char *expected)
{
    const struct wk_foreign_options opt = { .lost = NULL };
    struct wk_foreign *f = NULL;
    struct got g = { .n = 0 };
    const struct wk_foreign_reader reader = { .each = take, .user = &g };
    wkim_error err = { 0 };
    size_t n, missing = 0, extra = 0;
    char **lines = fixture_lines(expected, &n);

    if (wk_foreign_open(&f, dirs, n_dirs, &opt, &err) != WKIM_OK ||
        wk_foreign_read(f, &reader, &err) != WKIM_OK)
        fail_msg("%s", err.text);
    for (size_t i = 0; i < n; i++) {
        json_t *want = json_loads(lines[i], 0, NULL);
        if (!take_out(&g, want)) {
            missing++;
            print_error("missing: %s", lines[i]);
        }
        json_decref(want);
        free(lines[i]);
    }
    free(lines);
    for (size_t i = 0; i < g.n; i++) {
        if (!g.rows[i])
            continue;
        char *text = json_dumps(g.rows[i], JSON_SORT_KEYS);
        print_error("nobody expects: %s\n", text);
        free(text);
        json_decref(g.rows[i]);
        extra++;
    }
    free(g.rows);
    wk_foreign_close(f);
    assert_int_equal(missing, 0);
    assert_int_equal(extra, 0);
}

static void one_node_gives_every_record(void **state)
{
    struct tmpdir d;
    char path[700];
    (void)state;

    tmpdir_new(&d);
    fixture_unpack(&d, "single");
    const char *dirs[] = { tmpdir_path(&d, path, sizeof(path), "single") };
    compare(dirs, 1, "single.expected.jsonl");
    tmpdir_remove(&d);
}

static void nodes_of_a_cluster_are_merged_in_any_order(void **state)
{
    static const char *const orders[][3] = {
        { "cluster/node1", "cluster/node2", "cluster/node3" },
        { "cluster/node3", "cluster/node1", "cluster/node2" },
        { "cluster/node2", "cluster/node3", "cluster/node1" },
    };
    struct tmpdir d;
    char path[3][700];
    (void)state;

    tmpdir_new(&d);
    fixture_unpack(&d, "cluster");
    for (size_t i = 0; i < 3; i++) {
        const char *dirs[3];
        for (size_t k = 0; k < 3; k++)
            dirs[k] = tmpdir_path(&d, path[k], sizeof(path[k]), orders[i][k]);
        compare(dirs, 3, "cluster.expected.jsonl");
    }
    tmpdir_remove(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_node_gives_every_record),
        cmocka_unit_test(nodes_of_a_cluster_are_merged_in_any_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
