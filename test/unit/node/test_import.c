/* An embedded node does not start on half of an import. */
#include "node_test.h"
#include "bundle/bundle.h"

static wkim_node *node_in(const char *data)
{
    wkim_config *cfg;
    wkim_node *n;

    assert_int_equal(wkim_config_new(&cfg), WKIM_OK);
    assert_int_equal(wkim_config_set(cfg, "dataDir", data, WKIM_SOURCE_FLAG, NULL), WKIM_OK);
    assert_int_equal(wkim_node_new(&n, cfg), WKIM_OK);
    wkim_config_free(cfg);
    return n;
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

static void only_the_import_starts_a_node_that_it_left_unfinished(void **state)
{
    char data[600], bundle[600];
    const char *dirs[] = { bundle };
    const wkim_import_options in = { .size = sizeof(in), .dirs = dirs, .n_dirs = 1, .fresh = 1 };
    const wkim_export_options out = { .size = sizeof(out), .data_dir = data };
    wkim_import_counts counts = { .size = sizeof(counts) };
    struct tmpdir d;
    (void)state;

    tmpdir_new(&d);
    tmpdir_path(&d, bundle, sizeof(bundle), "bundle");
    wkim_node *n = node_in(tmpdir_path(&d, data, sizeof(data), "data"));
    assert_int_equal(wkim_import_bundle(n, &in, NULL), WKIM_ENOTFOUND);
    wkim_node_free(n);

    n = node_in(data);
    assert_int_equal(wkim_node_start(n), WKIM_EDENIED);
    write_bundle(bundle);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_import_starts_a_node_that_it_left_unfinished),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
