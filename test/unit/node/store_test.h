/* Blocking record calls and folders for the tests of wkim/store.h. */
#ifndef TEST_STORE_H
#define TEST_STORE_H
#include "node_test.h"

#define PATH_BYTES 600

static inline void expect_text(wkim_slice got, const char *want)
{
    assert_int_equal(got.n, strlen(want));
    assert_memory_equal(got.p, want, got.n);
}

/* `rc` is what the call returned. */
static inline void expect_answer(struct test_node *t, int rc, int code)
{
    assert_int_equal(rc, WKIM_OK);
    assert_int_equal(take_code(t->q), code);
}

/* Returns the new version. */
static inline uint64_t put(struct test_node *t, const char *partition, const char *key,
                           const char *value)
{
    assert_int_equal(wkim_store_put(t->n, text(partition), text(key), text(value), t->q, 0),
                     WKIM_OK);
    wkim_reply *r = take_reply(t->q);
    assert_int_equal(wkim_reply_code(r), WKIM_OK);
    const uint64_t version = wkim_reply_record(r, 0)->version;
    wkim_reply_free(r);
    return version;
}

/* Returns the version.  value NULL: there must be no record. */
static inline uint64_t expect_record(struct test_node *t, const char *partition, const char *key,
                                     const char *value)
{
    uint64_t version = 0;

    assert_int_equal(wkim_store_get(t->n, text(partition), text(key), t->q, 0), WKIM_OK);
    wkim_reply *r = take_reply(t->q);
    assert_int_equal(wkim_reply_code(r), value ? WKIM_OK : WKIM_ENOTFOUND);
    if (value) {
        const wkim_record *record = wkim_reply_record(r, 0);
        expect_text(record->partition, partition);
        expect_text(record->key, key);
        expect_text(record->value, value);
        version = record->version;
    }
    wkim_reply_free(r);
    return version;
}

/* A string of up to WKIM_STORE_VALUE_MAX + 1 bytes. */
static inline const char *filler(size_t bytes)
{
    static char all[WKIM_STORE_VALUE_MAX + 2];

    memset(all, 'x', sizeof(all) - 1);
    return all + sizeof(all) - 1 - bytes;
}

static inline void node_remove(struct test_node *t)
{
    if (t->n)
        node_stop(t);
    tmpdir_remove(&t->dir);
}
#endif
