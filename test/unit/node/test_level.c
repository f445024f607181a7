/* The feature level of a single node.  test/compat has clusters and real older releases. */
#include "node_test.h"
#include <sys/stat.h>
#include <unistd.h>
#include "base/folder.h"
#include "node/level.h"

static struct test_node t;

/* Starts a node on a data directory in the format of release 0.1. */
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
    node_start(&t, NULL);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    node_stop(&t);
    tmpdir_remove(&t.dir);
    return 0;
}

static int upgrade(void)
{
    assert_int_equal(wkim_node_cluster_change(t.n, WKIM_CLUSTER_UPGRADE, 0, 0, 0, t.q, 1), WKIM_OK);
    return take_code(t.q);
}

static void new_features_wait_for_the_upgrade(void **state)
{
    (void)state;
    assert_int_equal(wk_api_require_level(t.n, WK_LEVEL_2, "a feature"), WKIM_EUNSUPPORTED);
    assert_non_null(strstr(wkim_last_error()->text, "wkim-server upgrade"));
    assert_int_equal(upgrade(), WKIM_OK);
    assert_int_equal(wk_api_require_level(t.n, WK_LEVEL_2, "a feature"), WKIM_OK);
    node_stop(&t);
    node_start(&t, NULL);
    assert_int_equal(wkim_node_level(t.n), WK_LEVEL_NEWEST);
}

static void the_level_stays_when_it_cannot_be_stored(void **state)
{
    char path[600];
    (void)state;

    tmpdir_path(&t.dir, path, sizeof(path), "data/state/FORMAT.new");
    assert_int_equal(mkdir(path, 0700), 0);
    assert_int_equal(upgrade(), WKIM_EIO);
    assert_int_equal(wkim_node_level(t.n), WK_LEVEL_1);
    assert_int_equal(rmdir(path), 0);
    assert_int_equal(upgrade(), WKIM_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(new_features_wait_for_the_upgrade, setup, teardown),
        cmocka_unit_test_setup_teardown(the_level_stays_when_it_cannot_be_stored, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
