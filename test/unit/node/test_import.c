/* An embedded node does not start on half of an import. */
#include "node_test.h"
#include "bundle/bundle.h"

#include <sys/stat.h>
#include <unistd.h>

/* key NULL: none. */
static wkim_node *node_with(const char *data, const char *key, const char *value)
{
    wkim_config *cfg;
    wkim_node *n;

    assert_int_equal(wkim_config_new(&cfg), WKIM_OK);
    assert_int_equal(wkim_config_set(cfg, "dataDir", data, WKIM_SOURCE_FLAG, NULL), WKIM_OK);
    if (key)
        assert_int_equal(wkim_config_set(cfg, key, value, WKIM_SOURCE_FLAG, NULL), WKIM_OK);
    assert_int_equal(wkim_node_new(&n, cfg), WKIM_OK);
    wkim_config_free(cfg);
    return n;
}

static wkim_node *node_in(const char *data)
{
    return node_with(data, NULL, NULL);
}

static void write_bundle(const char *dir)
{
    const struct wk_item item = { .kind = WK_ITEM_DEVICE, .uid = text("ann"), .token = text("t") };
    const struct wk_bundle_source source = { .version = "1" };
    struct wk_bundle_writer *w;
    uint64_t bytes;

    assert_int_equal(wk_bundle_create(&w, dir, 1000, NULL), WKIM_OK);
    assert_int_equal(wk_bundle_put(w, &item, NULL), WKIM_OK);
    assert_int_equal(wk_bundle_finish(w, &source, &bytes, NULL), WKIM_OK);
    wk_bundle_writer_free(w);
}

static void a_wrong_path_leaves_a_node_that_starts(void **state)
{
    char data[600], bundle[600];
    const char *dirs[] = { bundle };
    const wkim_import_options in = { .size = sizeof(in), .dirs = dirs, .n_dirs = 1, .fresh = 1 };
    struct tmpdir d;
    (void)state;

    tmpdir_new(&d);
    tmpdir_path(&d, bundle, sizeof(bundle), "bundle");
    wkim_node *n = node_in(tmpdir_path(&d, data, sizeof(data), "data"));
    assert_int_equal(wkim_import_bundle(n, &in, NULL), WKIM_ENOTFOUND);
    wkim_node_free(n);

    n = node_in(data);
    assert_int_equal(wkim_node_start(n), WKIM_OK);
    wkim_node_free(n);
    tmpdir_remove(&d);
}

static void only_the_import_starts_a_node_that_it_left_unfinished(void **state)
{
    char data[600], bundle[600], files[600];
    const char *dirs[] = { bundle };
    const wkim_import_options in = { .size = sizeof(in), .dirs = dirs, .n_dirs = 1, .fresh = 1 };
    const wkim_export_options out = { .size = sizeof(out), .data_dir = data };
    wkim_import_counts counts = { .size = sizeof(counts) };
    struct tmpdir d;
    (void)state;

    tmpdir_new(&d);
    write_bundle(tmpdir_path(&d, bundle, sizeof(bundle), "bundle"));
    /* The import fails after it has begun, because the node has no place for files. */
    assert_int_equal(mkdir(tmpdir_path(&d, files, sizeof(files), "bundle/files"), 0700), 0);
    wkim_node *n = node_in(tmpdir_path(&d, data, sizeof(data), "data"));
    assert_int_equal(wkim_import_bundle(n, &in, NULL), WKIM_ECONFIG);
    wkim_node_free(n);

    n = node_in(data);
    assert_int_equal(wkim_node_start(n), WKIM_EDENIED);
    assert_int_equal(rmdir(files), 0);
    assert_int_equal(wkim_import_bundle(n, &in, NULL), WKIM_OK);
    wkim_node_free(n);

    n = node_in(data);
    assert_int_equal(wkim_node_start(n), WKIM_OK);
    assert_int_equal(wkim_import_bundle(n, &in, NULL), WKIM_EEXIST);
    assert_int_equal(wkim_export_bundle(&out, NULL), WKIM_EBUSY);
    wkim_node_free(n);
    assert_int_equal(wkim_export_bundle(&out, &counts), WKIM_OK);
    assert_int_equal(counts.devices, 1);
    tmpdir_remove(&d);
}

static void a_program_imports_with_the_configuration_that_it_runs_with(void **state)
{
    static const char *const keys[][2] = {
        { "webhook.httpAddr", "http://127.0.0.1:1/" }, { "webhook.inProcess", "true" },
        { "datasource.addr", "http://127.0.0.1:1/" },  { "datasource.inProcess", "true" },
        { "push.httpAddr", "http://127.0.0.1:1/" },    { "push.inProcess", "true" },
        { "webhook.inProcessEvents", "msg.notify" },
    };
    char data[600], bundle[600];
    const char *dirs[] = { bundle };
    const wkim_import_options in = { .size = sizeof(in), .dirs = dirs, .n_dirs = 1, .fresh = 1 };
    struct tmpdir d;
    (void)state;

    tmpdir_new(&d);
    write_bundle(tmpdir_path(&d, bundle, sizeof(bundle), "bundle"));
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        tmpdir_path(&d, data, sizeof(data), keys[i][0]);
        wkim_node *n = node_with(data, keys[i][0], keys[i][1]);

        if (wkim_import_bundle(n, &in, NULL) != WKIM_OK)
            fail_msg("%s: %s", keys[i][0], wkim_last_error()->text);
        wkim_node_free(n);
    }
    /* This node would wait for a cluster to join.  The refusal leaves no half of an import. */
    tmpdir_path(&d, data, sizeof(data), "joins");
    wkim_node *n = node_with(data, "cluster.discovery.dns", "localhost");

    assert_int_equal(wkim_import_bundle(n, &in, NULL), WKIM_EUNSUPPORTED);
    assert_non_null(strstr(wkim_last_error()->text, "cluster.initNodes"));
    wkim_node_free(n);
    n = node_in(data);
    assert_int_equal(wkim_node_start(n), WKIM_OK);
    wkim_node_free(n);
    tmpdir_remove(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_program_imports_with_the_configuration_that_it_runs_with),
        cmocka_unit_test(a_wrong_path_leaves_a_node_that_starts),
        cmocka_unit_test(only_the_import_starts_a_node_that_it_left_unfinished),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
