/* The feature level of a single node.  test/compat has clusters, and recorded data. */
#include "node_test.h"
#include <sys/stat.h>
#include <unistd.h>
#include "base/folder.h"
#include "node/peers/level.h"
#include "store/level.h"

static struct test_node t;

/* Leaves a data directory in the format of release 0.1. */
static int setup(void **state)
{
    char path[600];
    (void)state;

    tmpdir_new(&t.dir);
    node_start(&t, NULL);
    assert_int_equal(wkim_node_level(t.n), WK_LEVEL_NEWEST);
    node_stop(&t);
    tmpdir_path(&t.dir, path, sizeof(path), "data/state");
    assert_true(wk_folder_put(path, "FORMAT", WK_LIT("wkim store 3\n")));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    node_stop(&t);
    tmpdir_remove(&t.dir);
    return 0;
}

static uint32_t stored_level(void)
{
    char path[600];

    tmpdir_path(&t.dir, path, sizeof(path), "data/state");
    return wk_format_level(path);
}

static void old_data_rises_to_the_floor_and_no_further(void **state)
{
    (void)state;
    node_start(&t, NULL);
    assert_int_equal(wkim_node_level(t.n), WK_LEVEL_FLOOR);
    assert_int_equal(stored_level(), WK_LEVEL_FLOOR);
    assert_int_equal(wk_api_require_level(t.n, WK_LEVEL_FLOOR, "a feature"), WKIM_OK);
    assert_int_equal(wk_api_require_level(t.n, WK_LEVEL_FLOOR + 1, "a feature"), WKIM_EUNSUPPORTED);
    assert_non_null(strstr(wkim_last_error()->text, "wkim-server upgrade"));
}

static void the_start_fails_when_the_level_cannot_be_stored(void **state)
{
    char data[600], path[600];
    wkim_config *cfg;
    wkim_node *n;
    (void)state;

    tmpdir_path(&t.dir, path, sizeof(path), "data/state/FORMAT.new");
    assert_int_equal(mkdir(path, 0700), 0);
    tmpdir_path(&t.dir, data, sizeof(data), "data");
    assert_int_equal(wkim_config_new(&cfg), WKIM_OK);
    assert_int_equal(wkim_config_set(cfg, "dataDir", data, WKIM_SOURCE_FLAG, NULL), WKIM_OK);
    assert_int_equal(wkim_node_new(&n, cfg), WKIM_OK);
    assert_int_equal(wkim_node_start(n), WKIM_EIO);
    assert_non_null(strstr(wkim_last_error()->text, "FORMAT"));
    wkim_node_free(n);
    wkim_config_free(cfg);
    assert_int_equal(stored_level(), 1);
    assert_int_equal(rmdir(path), 0);
    node_start(&t, NULL);
    assert_int_equal(stored_level(), WK_LEVEL_FLOOR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(old_data_rises_to_the_floor_and_no_further, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_start_fails_when_the_level_cannot_be_stored, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
