/* A disk that refuses for a while: what was committed stays readable, writes are refused with the
 * reason, and the store goes on by itself when the disk does. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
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

/* ---- a merge fails while a flush waits for its thread ---------------------------------------- */

enum gate { OPEN, CLOSED, REACHED };
static _Atomic enum gate merge_gate, flush_gate;

static void rest(void)
{
    nanosleep(&(struct timespec){ 0, 1000000 }, NULL);
}

/* Whether the caller was held. */
static bool pass(_Atomic enum gate *gate)
{
    enum gate closed = CLOSED;

    if (!atomic_compare_exchange_strong(gate, &closed, REACHED))
        return false;
    while (*gate == REACHED)
        rest();
    return true;
}

static bool is_table(int fd)
{
    char link[64], path[512] = "";

    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, ".sst");
}

/* A store's thread for flushes names itself before it takes its first job. */
__attribute__((visibility("default"))) int pthread_setname_np(pthread_t thread, const char *name)
{
    if (strcmp(name, "rocksdb:high") == 0)
        pass(&flush_gate);
    return pthread_equal(thread, pthread_self()) ? prctl(PR_SET_NAME, name) : 0;
}

static bool has_flush_thread(void)
{
    bool found = false;
    glob_t threads;

    assert_int_equal(glob("/proc/self/task/*/comm", 0, NULL, &threads), 0);
    for (size_t i = 0; i < threads.gl_pathc; i++) {
        FILE *file = fopen(threads.gl_pathv[i], "r");
        char name[32];

        if (!file)
            continue; /* the thread has ended */
        found |= fgets(name, sizeof(name), file) && strstr(name, "rocksdb:high");
        fclose(file);
    }
    globfree(&threads);
    return found;
}

/* RocksDB calls this one.  A merge that was held fails. */
__attribute__((visibility("default"))) int fdatasync(int fd)
{
    char thread[16] = "";

    prctl(PR_GET_NAME, thread);
    if (strstr(thread, "rocksdb:low") && is_table(fd) && pass(&merge_gate)) {
        errno = EIO;
        return -1;
    }
    return (int)syscall(SYS_fdatasync, fd);
}

static void *flush_main(void *store)
{
    return wk_store_flush(store, NULL) == WKIM_OK ? store : NULL;
}

static uint64_t memtables(struct fixture *f)
{
    struct wk_store_stats stats;

    wk_store_stats(f->store, &stats);
    return stats.memtables;
}

/* The thread for flushes ends when it is idle.  The next one is held before it takes its job. */
static void a_merge_fails_before_a_flush_begins(void **state)
{
    struct fixture *f = *state;
    const uint64_t usual = memtables(f);
    pthread_t waiting;
    void *flushed;
    int n = 0;

    alarm(120); /* a store that hangs cannot be closed */
    merge_gate = CLOSED;
    while (merge_gate != REACHED) {
        put(f, n++);
        commit(f);
        assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    }
    while (has_flush_thread())
        rest();
    flush_gate = CLOSED;
    assert_int_equal(pthread_create(&waiting, NULL, flush_main, f->store), 0);
    while (flush_gate != REACHED || memtables(f) == usual)
        rest();
    put(f, n++); /* not part of the flush that waits */
    commit(f);
    assert_int_equal(rows(f), n);

    merge_gate = OPEN;
    until_fault(f, true);
    flush_gate = OPEN;
    pthread_join(waiting, &flushed);
    assert_null(flushed);

    until_fault(f, false);
    for (int i = 0; i < 3; i++) {
        put(f, n++);
        commit(f);
        assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
        assert_int_equal(memtables(f), usual);
    }
    fixture_close(f);
    fixture_open(f);
    assert_int_equal(rows(f), n);
    alarm(0);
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
        DISK(a_merge_fails_before_a_flush_begins),
        cmocka_unit_test_setup_teardown(a_full_disk, setup_small, teardown_small),
    };
    if (!test_tagged("privileged"))
        cmocka_set_skip_filter("a_full_disk");
    return cmocka_run_group_tests_name("rocks_fault", tests, NULL, NULL);
}
