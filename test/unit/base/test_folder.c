#include "base/folder.h"
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <errno.h>
#include <limits.h>
#include <string.h>
#include "tmpdir.h"

static void a_folder_is_made_with_its_parents(void **state)
{
    struct tmpdir dir;
    char path[600];

    (void)state;
    tmpdir_new(&dir);
    assert_false(wk_folder_sync(tmpdir_path(&dir, path, sizeof(path), "a//b/c/")));
    assert_int_equal(errno, ENOENT);
    assert_true(wk_folder_make(path));
    assert_true(wk_folder_make(path));
    assert_true(wk_folder_sync(path));
    tmpdir_remove(&dir);
}

static void impossible_paths_tell_why(void **state)
{
    char endless[PATH_MAX + 1] = "";

    (void)state;
    assert_false(wk_folder_make(""));
    assert_int_equal(errno, ENOENT);
    assert_false(wk_folder_make("/dev/null/a"));
    assert_int_equal(errno, ENOTDIR);
    assert_false(wk_folder_make(memset(endless, '/', PATH_MAX)));
    assert_int_equal(errno, ENAMETOOLONG);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_folder_is_made_with_its_parents),
        cmocka_unit_test(impossible_paths_tell_why),
    };
    return cmocka_run_group_tests_name("folder", tests, NULL, NULL);
}
