/* The WAL has every transaction when it commits, although its frames are written together. */
#include "fulltext/internal.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define ROWS 300 /* of a page each */

static char folder[32], path[64];
static struct wk_fulltext owner = { .path = path, .folder = folder };
static struct ft_db db;
static int writes, writes_left;

static ssize_t counted_write(int fd, const void *bytes, size_t n, off_t offset)
{
    writes++;
    if (writes_left-- > 0)
        return pwrite(fd, bytes, n, offset);
    errno = ENOSPC;
    return -1;
}

static int setup(void **state)
{
    (void)state;
    strcpy(folder, "/tmp/wkim-frames-XXXXXX");
    assert_non_null(mkdtemp(folder));
    (void)snprintf(path, sizeof(path), "%s/index.db", folder);
    assert_true(ft_vfs_register(&owner.vfs));
    writes_left = INT32_MAX;
    /* SQLite uses one of the two. */
    owner.vfs.system->xSetSystemCall(owner.vfs.system, "pwrite",
                                     (sqlite3_syscall_ptr)counted_write);
    owner.vfs.system->xSetSystemCall(owner.vfs.system, "pwrite64",
                                     (sqlite3_syscall_ptr)counted_write);
    ft_open(&db, &owner);
    ft_exec(&db, "BEGIN; CREATE TABLE t(n, filler)");
    for (int i = 0; i < ROWS; i++)
        ft_exec(&db, "INSERT INTO t VALUES(0, randomblob(3000))");
    ft_exec(&db, "COMMIT");
    return db.error;
}

static int teardown(void **state)
{
    (void)state;
    ft_close(&db);
    owner.vfs.system->xSetSystemCall(owner.vfs.system, NULL, NULL);
    sqlite3_vfs_unregister(&owner.vfs.vfs);
    return !ft_delete_files(&owner) || rmdir(folder) != 0;
}

/* Another connection reads the pages from the file. */
static void all_rows_are(int n)
{
    sqlite3_stmt *sum = NULL;
    struct ft_db reader = { 0 };

    ft_open(&reader, &owner);
    assert_int_equal(sqlite3_prepare_v2(reader.sql, "SELECT sum(n) FROM t", -1, &sum, NULL), 0);
    assert_true(ft_step(&reader, sum));
    assert_int_equal(sqlite3_column_int(sum, 0), n * ROWS);
    sqlite3_finalize(sum);
    ft_close(&reader);
}

static void a_commit_takes_few_writes(void **state)
{
    (void)state;
    writes = 0;
    ft_exec(&db, "UPDATE t SET n = 2");
    assert_in_range(writes, 1, ROWS / 10);
    all_rows_are(2);
}

/* SQLite then reads and overwrites frames before the commit. */
static void transactions_may_be_larger_than_the_cache(void **state)
{
    (void)state;
    ft_exec(&db, "PRAGMA cache_size = 10; BEGIN; UPDATE t SET n = 9; ROLLBACK");
    all_rows_are(0);
    ft_exec(&db, "BEGIN; UPDATE t SET n = n + 2; UPDATE t SET n = n + 3; COMMIT");
    all_rows_are(5);
    ft_exec(&db, "PRAGMA wal_checkpoint(TRUNCATE); UPDATE t SET n = n + 1");
    all_rows_are(6);
}

static void a_full_disk_fails_the_whole_transaction(void **state)
{
    (void)state;
    for (int allowed = 0; allowed < ROWS; allowed++) {
        writes_left = allowed;
        ft_exec(&db, "UPDATE t SET n = 2");
        writes_left = INT32_MAX;
        if (!db.error)
            break;
        assert_int_equal(db.error, SQLITE_FULL);
        db.error = SQLITE_OK;
        all_rows_are(0);
    }
    all_rows_are(2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_commit_takes_few_writes, setup, teardown),
        cmocka_unit_test_setup_teardown(transactions_may_be_larger_than_the_cache, setup, teardown),
        cmocka_unit_test_setup_teardown(a_full_disk_fails_the_whole_transaction, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
