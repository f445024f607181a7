/* A disk that refuses for a while: what was committed stays readable, writes are refused with the
 * reason, and the store goes on by itself when the disk does. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <time.h>
#include "fixture.h"
#include "tags.h"

#define ROWS 200
#define ROW_BYTES 4096

static void put(struct fixture *f, int i)
{
    static char value[ROW_BYTES];
    char key[16];

    snprintf(key, sizeof(key), "k%06d", i);
    for (size_t b = 0; b < sizeof(value); b++)
        value[b] = (char)(rand() & 0xff); /* nothing to compress */
    wk_row_put(f->txn, 1, 64, wk_str(key), wk_slice((const uint8_t *)value, sizeof(value)));
}

static int count_one(void *arg, wkim_slice key, wkim_slice value)
{
    (void)key;
    assert_int_equal(value.n, ROW_BYTES);
    ++*(int *)arg;
    return 0;
}

static int rows(struct fixture *f)
{
    int n = 0;

    assert_int_equal(wk_row_scan(f->store, 1, 64, WK_LIT("k"), wk_slice(NULL, 0), count_one, &n),
                     WKIM_OK);
    return n;
}

static void until_fault(struct fixture *f, bool fault)
{
    const struct timespec pause = { 0, 10000000 };

    for (int i = 0; i < 6000 && (wk_store_fault(f->store) != WKIM_OK) != fault; i++)
        nanosleep(&pause, NULL);
    assert_true((wk_store_fault(f->store) != WKIM_OK) == fault);
}

/* The disk refuses since now. */
static void refuses_and_heals(struct fixture *f, int n, int code, void (*mend)(void *arg),
                              void *arg)
{
    assert_true(wk_store_flush(f->store, NULL) < 0);
    until_fault(f, true);
    assert_int_equal(wk_store_fault(f->store), code);
    put(f, n);
    assert_int_equal(wk_txn_commit(f->txn, NULL), code);
    assert_int_equal(rows(f), n);
    mend(arg);
    until_fault(f, false);
    put(f, n);
    commit(f);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    assert_int_equal(rows(f), n + 1);
    fixture_close(f);
    fixture_open(f);
    assert_int_equal(rows(f), n + 1);
}

static void give_descriptors(void *arg)
{
    assert_int_equal(setrlimit(RLIMIT_NOFILE, arg), 0);
}

/* RocksDB itself would stay read-only until it is opened again. */
static void no_descriptors(void **state)
{
    struct fixture *f = *state;
    struct rlimit real, none;

    for (int i = 0; i < ROWS; i++)
        put(f, i);
    commit(f);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &real), 0);
    none = real;
    none.rlim_cur = 3;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    refuses_and_heals(f, ROWS, WKIM_EIO, give_descriptors, &real);
}

/* ---- a small file system --------------------------------------------------------------------- */

static int setup_small(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));

    assert_non_null(f);
    *f = (struct fixture){ .on_disk = true };
    snprintf(f->dir, sizeof(f->dir), "%s/wksmall.XXXXXX",
             getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp");
    assert_non_null(mkdtemp(f->dir));
    snprintf(f->path, sizeof(f->path), "%s/s", f->dir);
    if (mount("tmpfs", f->dir, "tmpfs", 0, "size=16m") == 0)
        fixture_open(f);
    else
        print_message("skipped: a_full_disk: a small file system needs root: %s\n",
                      strerror(errno));
    *state = f;
    return 0;
}

static int teardown_small(void **state)
{
    struct fixture *f = *state;

    if (f->store) {
        fixture_close(f);
        assert_int_equal(umount(f->dir), 0);
    }
    (void)rmdir(f->dir);
    free(f);
    return 0;
}

static void give_space(void *arg)
{
    assert_int_equal(unlink(arg), 0);
}

static void a_full_disk(void **state)
{
    struct fixture *f = *state;
    static const char zeros[4096];
    char path[320];

    if (!f->store)
        skip();
    for (int i = 0; i < ROWS; i++)
        put(f, i);
    commit(f);
    snprintf(path, sizeof(path), "%s/full", f->dir);
    const int fd = open(path, O_CREAT | O_WRONLY, 0600);
    while (write(fd, zeros, sizeof(zeros)) > 0)
        ;
    assert_int_equal(errno, ENOSPC);
    close(fd);
    refuses_and_heals(f, ROWS, WKIM_ENOSPC, give_space, path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK(no_descriptors),
        cmocka_unit_test_setup_teardown(a_full_disk, setup_small, teardown_small),
    };
    if (!test_tagged("privileged"))
        cmocka_set_skip_filter("a_full_disk");
    return cmocka_run_group_tests_name("rocks_fault", tests, NULL, NULL);
}
