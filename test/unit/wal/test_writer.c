/* The writing thread on the real disk. */
#include "wal/writer.h"
#include <dirent.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <cmocka.h>

#define THREADS 4
#define PER_THREAD 500

/* What fails at present: a real disk behind it. */
enum { FAIL_WRITE = 1, FAIL_SYNC = 2, FAIL_OPEN = 4 };

struct fixture {
    char dir[256];
    struct wk_fs fs, real;
    _Atomic int failing, failures;
    struct wk_wal_writer_options opt;
    struct wk_wal_writer *writer;
    _Atomic unsigned rounds;
};

static void on_round(void *user)
{
    atomic_fetch_add(&((struct fixture *)user)->rounds, 1);
}

static bool fails(struct fixture *f, int what)
{
    if (!(atomic_load(&f->failing) & what))
        return false;
    atomic_fetch_add(&f->failures, 1);
    return true;
}

static int fs_open(void *user, const char *name, bool create, int *fd)
{
    struct fixture *f = user;
    return fails(f, FAIL_OPEN) ? WKIM_EIO : f->real.open(f->real.user, name, create, fd);
}
static int fs_close(void *user, int fd)
{
    struct fixture *f = user;
    return f->real.close(f->real.user, fd);
}
static int fs_pwritev(void *user, int fd, const wkim_slice *parts, size_t n, uint64_t off)
{
    struct fixture *f = user;
    return fails(f, FAIL_WRITE) ? WKIM_ENOSPC : f->real.pwritev(f->real.user, fd, parts, n, off);
}
static wkim_ssize fs_pread(void *user, int fd, void *p, size_t n, uint64_t off)
{
    struct fixture *f = user;
    return f->real.pread(f->real.user, fd, p, n, off);
}
static int fs_sync(void *user, int fd)
{
    struct fixture *f = user;
    return fails(f, FAIL_SYNC) ? WKIM_EIO : f->real.sync(f->real.user, fd);
}
static int fs_size(void *user, int fd, uint64_t *n)
{
    struct fixture *f = user;
    return f->real.size(f->real.user, fd, n);
}
static int fs_allocate(void *user, int fd, uint64_t n)
{
    struct fixture *f = user;
    return f->real.allocate(f->real.user, fd, n);
}
static int fs_rename(void *user, const char *from, const char *to)
{
    struct fixture *f = user;
    return f->real.rename(f->real.user, from, to);
}
static int fs_unlink(void *user, const char *name)
{
    struct fixture *f = user;
    return f->real.unlink(f->real.user, name);
}
static int fs_sync_dir(void *user)
{
    struct fixture *f = user;
    return f->real.sync_dir(f->real.user);
}
static int fs_list(void *user, void (*each)(void *arg, const char *name), void *arg)
{
    struct fixture *f = user;
    return f->real.list(f->real.user, each, arg);
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));
    const char *tmp = getenv("TMPDIR");

    snprintf(f->dir, sizeof(f->dir), "%s/wk_wal_XXXXXX", tmp ? tmp : "/tmp");
    if (!mkdtemp(f->dir) || wk_fs_posix_new(&f->real, f->dir, NULL))
        return -1;
    f->fs = (struct wk_fs){f,       fs_open,     fs_close,  fs_pwritev, fs_pread,    fs_sync,
                           fs_size, fs_allocate, fs_rename, fs_unlink,  fs_sync_dir, fs_list,
                           NULL};
    f->opt = (struct wk_wal_writer_options){.log = {.segment_bytes = 65536, .cache_bytes = 20000},
                                            .sync = true,
                                            .reports_end = on_round,
                                            .user = f};
    *state = f;
    return wk_wal_writer_new(&f->writer, &f->fs, &f->opt, NULL);
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    char path[600];
    DIR *d;

    wk_wal_writer_free(f->writer);
    wk_fs_posix_free(&f->real);
    d = opendir(f->dir);
    for (const struct dirent *e; d && (e = readdir(d)) != NULL;) {
        snprintf(path, sizeof(path), "%s/%s", f->dir, e->d_name);
        unlink(path);
    }
    if (d)
        closedir(d);
    rmdir(f->dir);
    free(f);
    return 0;
}

struct item {
    struct wk_wal_submit submit;
    struct wk_wal_entry entry;
    _Atomic int done;
    _Atomic uint64_t *order;
};

static void on_done(struct wk_wal_submit *s)
{
    struct item *it = (struct item *)(void *)s;
    /* Completions of one group come in order. */
    const uint64_t before = it->order ? atomic_exchange(it->order, it->entry.index) : 0;

    atomic_store(&it->done, it->order && before + 1 != it->entry.index ? 2 : 1);
}

static void item_init(struct item *it, uint32_t group, uint64_t index, _Atomic uint64_t *order)
{
    memset(it, 0, sizeof(*it));
    it->entry = (struct wk_wal_entry){
        .term = 1, .index = index, .data = wk_blob_copy(&index, sizeof(index))};
    it->order = order;
    it->submit.batch = (struct wk_wal_batch){.group = group, .entries = &it->entry, .n_entries = 1};
    it->submit.done = on_done;
}

static void wait_done(struct item *it)
{
    while (!atomic_load(&it->done))
        sched_yield();
}

struct job {
    struct fixture *f;
    uint32_t group;
    _Atomic uint64_t order;
    struct item items[PER_THREAD];
    bool ok;
};

static void *submit_and_read(void *arg)
{
    struct job *j = arg;
    struct wk_wal_entry out[4];
    uint64_t term;

    j->ok = true;
    for (uint64_t i = 1; i <= PER_THREAD; i++) {
        item_init(&j->items[i - 1], j->group, i, &j->order);
        wk_wal_writer_submit(j->f->writer, &j->items[i - 1].submit);
        if (i % 50 == 0) {
            wait_done(&j->items[i - 1]);
            const wkim_ssize n =
                wk_wal_writer_entries(j->f->writer, j->group, i - 30, i, 4096, out, 4);
            j->ok = j->ok && n > 0 && out[0].index == i - 30 &&
                    wk_wal_writer_term(j->f->writer, j->group, i, &term) == WKIM_OK && term == 1;
            for (wkim_ssize k = 0; k < n; k++)
                wk_blob_unref(out[k].data);
            wk_wal_writer_compact(j->f->writer, j->group, i - 40);
        }
    }
    wait_done(&j->items[PER_THREAD - 1]);
    for (unsigned i = 0; i < PER_THREAD; i++) {
        j->ok = j->ok && j->items[i].submit.rc == WKIM_OK && j->items[i].done == 1;
        wk_blob_unref(j->items[i].entry.data);
    }
    return NULL;
}

static void many_threads_submit_read_and_compact(void **state)
{
    struct fixture *f = *state;
    struct job *jobs = calloc(THREADS, sizeof(*jobs));
    pthread_t threads[THREADS];
    struct wk_wal_group_state s;
    struct wk_wal_stats st;

    for (uint32_t i = 0; i < THREADS; i++) {
        jobs[i].f = f;
        jobs[i].group = i;
        pthread_create(&threads[i], NULL, submit_and_read, &jobs[i]);
    }
    for (uint32_t i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
        assert_true(jobs[i].ok);
    }
    wk_wal_writer_stats(f->writer, &st);
    assert_true(st.syncs > 0 && f->rounds > 0);
    free(jobs);
    wk_wal_writer_free(f->writer);
    assert_int_equal(wk_wal_writer_new(&f->writer, &f->fs, &f->opt, NULL), WKIM_OK);
    for (uint32_t i = 0; i < THREADS; i++) {
        assert_int_equal(wk_wal_writer_group_find(f->writer, i, &s), WKIM_OK);
        assert_int_equal(s.last_index, PER_THREAD);
    }
}

static void refused_batch_does_not_fail_its_neighbours(void **state)
{
    struct fixture *f = *state;
    struct item *items = calloc(3, sizeof(*items));

    item_init(&items[0], 1, 1, NULL);
    item_init(&items[1], 2, 9, NULL); /* a gap */
    item_init(&items[2], 3, 1, NULL);
    for (int i = 0; i < 3; i++)
        wk_wal_writer_submit(f->writer, &items[i].submit);
    for (int i = 0; i < 3; i++) {
        wait_done(&items[i]);
        assert_int_equal(items[i].submit.rc, i == 1 ? WKIM_EINVAL : WKIM_OK);
        wk_blob_unref(items[i].entry.data);
    }
    free(items);
}

static void reset_keeps_its_place_among_submissions(void **state)
{
    struct fixture *f = *state;
    struct item *items = calloc(3, sizeof(*items));
    struct wk_wal_group_state s;

    item_init(&items[0], 1, 1, NULL);
    item_init(&items[1], 1, 100, NULL);
    item_init(&items[2], 1, 101, NULL);
    wk_wal_writer_submit(f->writer, &items[0].submit);
    wk_wal_writer_reset(f->writer, &items[1].submit, 100, 5);
    wk_wal_writer_submit(f->writer, &items[2].submit);
    for (int i = 0; i < 3; i++) {
        wait_done(&items[i]);
        assert_int_equal(items[i].submit.rc, WKIM_OK);
        wk_blob_unref(items[i].entry.data);
    }
    free(items);
    assert_int_equal(wk_wal_writer_group_find(f->writer, 1, &s), WKIM_OK);
    assert_int_equal(s.first_index, 101);
    assert_int_equal(s.last_index, 101);
    assert_int_equal(s.base_term, 5);
}

static void stopping_finishes_what_was_submitted(void **state)
{
    struct fixture *f = *state;
    struct item *items = calloc(100, sizeof(*items));

    for (uint64_t i = 0; i < 100; i++) {
        item_init(&items[i], 1, i + 1, NULL);
        wk_wal_writer_submit(f->writer, &items[i].submit);
    }
    wk_wal_writer_free(f->writer);
    f->writer = NULL;
    for (int i = 0; i < 100; i++) {
        assert_int_equal(items[i].done, 1);
        assert_int_equal(items[i].submit.rc, WKIM_OK);
        wk_blob_unref(items[i].entry.data);
    }
    free(items);
}

/* Submissions of a failing disk are kept, written when it works again, and found after a
 * restart. */
static void submissions_outlive_a_failing_disk(void **state)
{
    struct fixture *f = *state;
    struct item *items = calloc(400, sizeof(*items));
    _Atomic uint64_t order = 0;
    const int kinds[] = {FAIL_WRITE, FAIL_SYNC, FAIL_OPEN | FAIL_WRITE, FAIL_OPEN | FAIL_SYNC};
    struct wk_wal_group_state s;

    for (uint64_t i = 0; i < 400; i++) {
        item_init(&items[i], 1, i + 1, &order);
        if (i % 100 == 50) {
            atomic_store(&f->failures, 0);
            atomic_store(&f->failing, kinds[i / 100]);
        }
        wk_wal_writer_submit(f->writer, &items[i].submit);
        if (i % 100 == 60) {
            while (atomic_load(&f->failures) < 3)
                sched_yield();
            assert_int_not_equal(wk_wal_writer_fault(f->writer), WKIM_OK);
            assert_int_equal(items[i].done, 0);
            atomic_store(&f->failing, 0);
            wait_done(&items[i]);
            while (wk_wal_writer_fault(f->writer)) /* cleared right after the reports */
                sched_yield();
        }
    }
    wait_done(&items[399]);
    for (int i = 0; i < 400; i++) {
        assert_int_equal(items[i].done, 1);
        assert_int_equal(items[i].submit.rc, WKIM_OK);
        wk_blob_unref(items[i].entry.data);
    }
    free(items);
    wk_wal_writer_free(f->writer);
    assert_int_equal(wk_wal_writer_new(&f->writer, &f->fs, &f->opt, NULL), WKIM_OK);
    assert_int_equal(wk_wal_writer_group_find(f->writer, 1, &s), WKIM_OK);
    assert_int_equal(s.code, WKIM_OK);
    assert_int_equal(s.last_index, 400);
}

/* Segments end while no file can be opened: the one at hand serves on, nobody notices. */
static void missing_descriptors_are_bridged(void **state)
{
    struct fixture *f = *state;
    struct item *items = calloc(100, sizeof(*items));
    struct wk_wal_stats before, after;

    wk_wal_writer_stats(f->writer, &before);
    atomic_store(&f->failing, FAIL_OPEN);
    for (uint64_t i = 0; i < 100; i++) {
        item_init(&items[i], 1, i + 1, NULL);
        wk_blob_unref(items[i].entry.data);
        items[i].entry.data = wk_blob_new(800);
        memset(items[i].entry.data->p, 'x', 800);
        wk_wal_writer_submit(f->writer, &items[i].submit);
        wait_done(&items[i]);
        assert_int_equal(items[i].submit.rc, WKIM_OK);
        assert_int_equal(wk_wal_writer_fault(f->writer), WKIM_OK);
        wk_blob_unref(items[i].entry.data);
    }
    free(items);
    assert_true(atomic_load(&f->failures) > 0);
    wk_wal_writer_stats(f->writer, &after);
    assert_int_equal(after.segments, before.segments);
    atomic_store(&f->failing, 0);
}

static void closing_does_not_wait_for_a_dead_disk(void **state)
{
    struct fixture *f = *state;
    struct item *items = calloc(10, sizeof(*items));

    atomic_store(&f->failing, FAIL_WRITE | FAIL_SYNC | FAIL_OPEN);
    for (uint64_t i = 0; i < 10; i++) {
        item_init(&items[i], 1, i + 1, NULL);
        wk_wal_writer_submit(f->writer, &items[i].submit);
    }
    wk_wal_writer_free(f->writer);
    f->writer = NULL;
    for (int i = 0; i < 10; i++) {
        assert_int_equal(items[i].done, 1);
        assert_int_equal(items[i].submit.rc, WKIM_ESTOPPED);
        wk_blob_unref(items[i].entry.data);
    }
    free(items);
}

/* Nothing happens but in wk_wal_writer_run, and pauses pass by the caller's clock. */
static void a_driven_writer_writes_when_it_is_run(void **state)
{
    struct fixture *f = *state;
    struct item items[2];

    wk_wal_writer_free(f->writer);
    f->opt.driven = true;
    assert_int_equal(wk_wal_writer_new(&f->writer, &f->fs, &f->opt, NULL), WKIM_OK);
    assert_int_equal(wk_wal_writer_due_ms(f->writer), UINT64_MAX);
    item_init(&items[0], 1, 1, NULL);
    wk_wal_writer_submit(f->writer, &items[0].submit);
    assert_int_equal(wk_wal_writer_due_ms(f->writer), 0);
    atomic_store(&f->failing, FAIL_SYNC);
    wk_wal_writer_run(f->writer, 5000);
    assert_int_equal(items[0].done, 0);
    const uint64_t due = wk_wal_writer_due_ms(f->writer);
    assert_true(due > 5000);
    item_init(&items[1], 1, 2, NULL);
    wk_wal_writer_submit(f->writer, &items[1].submit);
    assert_int_equal(wk_wal_writer_due_ms(f->writer), due); /* more work ends no pause */
    atomic_store(&f->failing, 0);
    wk_wal_writer_run(f->writer, due);
    assert_int_equal(wk_wal_writer_due_ms(f->writer), UINT64_MAX);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(items[i].done, 1);
        assert_int_equal(items[i].submit.rc, WKIM_OK);
        wk_blob_unref(items[i].entry.data);
    }
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
int main(void)
{
    const struct CMUnitTest tests[] = {
        T(many_threads_submit_read_and_compact),
        T(refused_batch_does_not_fail_its_neighbours),
        T(reset_keeps_its_place_among_submissions),
        T(stopping_finishes_what_was_submitted),
        T(submissions_outlive_a_failing_disk),
        T(missing_descriptors_are_bridged),
        T(closing_does_not_wait_for_a_dead_disk),
        T(a_driven_writer_writes_when_it_is_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
