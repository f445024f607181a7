/* A bundle gives back what was put into it, or an error. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "bundle/bundle.h"
#include "tmpdir.h"

static unsigned failing_write; /* counted down; 0: none */

/* Takes the place of the C library's, for zlib and jansson too. */
__attribute__((visibility("default"))) ssize_t write(int fd, const void *p, size_t n)
{
    if (!failing_write || --failing_write)
        return syscall(SYS_write, fd, p, n);
    errno = EIO;
    return -1;
}

static int take(void *user, const struct wk_item *item)
{
    wk_item_encode(user, item);
    return WKIM_OK;
}

static int read_all(const struct tmpdir *d, struct wk_buf *out)
{
    const struct wk_bundle_reader reader = { .each = take, .user = out };
    struct wk_bundle *b = NULL;
    int rc = wk_bundle_open(&b, d->path, NULL);

    wk_buf_clear(out);
    if (rc == WKIM_OK)
        rc = wk_bundle_read(b, &reader, NULL);
    wk_bundle_close(b);
    return rc;
}

/* One record of each kind, in several files. */
static void write_all(const struct tmpdir *d, uint64_t seq, bool finish, struct wk_buf *out)
{
    const struct wk_bundle_source source = { .version = "1" };
    struct wk_item item = { .channel_id = WK_LIT("a\"\n\0b"), .uid = WK_LIT("\xff"), .list = 4,
                            .seq = seq, .last_seq = 7, .message_id = INT64_MIN, .hidden = true,
                            .read_seq = UINT64_MAX, .payload = WK_LIT("\1\2"),
                            .document = WK_LIT("{\"a\":[1]}") };
    struct wk_bundle_writer *w;
    uint64_t bytes;

    wk_buf_clear(out);
    assert_int_equal(wk_bundle_create(&w, d->path, 1000, NULL), WKIM_OK);
    for (; item.kind < WK_ITEM_KINDS; item.kind++) {
        assert_int_equal(wk_bundle_put(w, &item, NULL), WKIM_OK);
        take(out, &item);
    }
    if (finish)
        assert_int_equal(wk_bundle_finish(w, &source, &bytes, NULL), WKIM_OK);
    wk_bundle_writer_free(w);
}

static void any_flipped_byte_gives_the_same_or_an_error(void **state)
{
    static const char *const names[] = { WK_BUNDLE_MANIFEST, "records-000002.jsonl.gz" };
    struct wk_buf want = WK_BUF_INIT, got = WK_BUF_INIT;
    struct wk_bundle_writer *w;
    struct tmpdir d;
    char path[600];
    uint8_t byte;
    (void)state;

    tmpdir_new(&d);
    write_all(&d, 1, false, &want);
    assert_int_equal(read_all(&d, &got), WKIM_ENOTFOUND);
    write_all(&d, 7, true, &want);
    assert_int_equal(wk_bundle_create(&w, d.path, 1000, NULL), WKIM_EEXIST);
    assert_int_equal(read_all(&d, &got), WKIM_OK);
    assert_true(wk_slice_eq(wk_buf_slice(&got), wk_buf_slice(&want)));
    for (size_t i = 0; i < 2; i++) {
        const int fd = open(tmpdir_path(&d, path, sizeof(path), names[i]), O_RDWR);
        assert_true(fd >= 0);
        for (off_t at = 0; pread(fd, &byte, 1, at) == 1; at++) {
            const uint8_t other = byte ^ 1;
            assert_int_equal(pwrite(fd, &other, 1, at), 1);
            if (read_all(&d, &got) == WKIM_OK)
                assert_true(i == 0 && wk_slice_eq(wk_buf_slice(&got), wk_buf_slice(&want)));
            assert_int_equal(pwrite(fd, &byte, 1, at), 1);
        }
        close(fd);
    }
    assert_int_equal(unlink(path), 0);
    assert_int_equal(read_all(&d, &got), WKIM_ECORRUPT);
    assert_int_equal(got.n, 0);
    wk_buf_fini(&want);
    wk_buf_fini(&got);
    tmpdir_remove(&d);
}

static void any_failed_write_fails_the_bundle(void **state)
{
    const struct wk_bundle_source source = { .version = "1" };
    const struct wk_item item = { .kind = WK_ITEM_USER, .uid = WK_LIT("a") };
    unsigned left = 0;
    (void)state;

    for (unsigned n = 1; !left; n++) {
        struct wk_bundle_writer *w;
        struct tmpdir d;
        uint64_t bytes;

        tmpdir_new(&d);
        assert_int_equal(wk_bundle_create(&w, d.path, 1000, NULL), WKIM_OK);
        assert_int_equal(wk_bundle_put(w, &item, NULL), WKIM_OK);
        failing_write = n;
        const int rc = wk_bundle_finish(w, &source, &bytes, NULL);
        left = failing_write;
        failing_write = 0;
        wk_bundle_writer_free(w);
        tmpdir_remove(&d);
        assert_int_equal(rc, left ? WKIM_OK : WKIM_EIO);
        assert_true(!left || n > 2); /* records and manifest were met */
    }
}

static void a_message_outside_of_its_log_is_refused(void **state)
{
    struct wk_buf text = WK_BUF_INIT;
    struct tmpdir d;
    (void)state;

    tmpdir_new(&d);
    write_all(&d, 8, true, &text);
    assert_int_equal(read_all(&d, &text), WKIM_ECORRUPT);
    wk_buf_fini(&text);
    tmpdir_remove(&d);
}

static void wrong_values_are_refused_and_unknown_ones_counted(void **state)
{
    static const char *const wrong[] = {
        "", "[]", "{}", "{\"t\":\"event\"}", "{\"t\":\"log\",\"last_seq\":-1}",
        "{\"t\":\"log\",\"last_seq\":\"18446744073709551616\"}", "{\"t\":\"user\",\"uid\":1}",
        "{\"t\":\"log\",\"channel_type\":256}", "{\"t\":\"message\",\"payload\":\"*\"}",
        "{\"t\":\"member\",\"list\":\"x\"}"
    };
    struct wk_item_decoder d = { 0 };
    struct wk_item item;
    (void)state;

    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        assert_int_equal(wk_item_decode(&d, &item, wk_str(wrong[i]), NULL), WKIM_ECORRUPT);
    assert_int_equal(wk_item_decode(&d, &item, WK_LIT("{\"t\":\"x\"}"), NULL), WKIM_EUNSUPPORTED);
    assert_int_equal(wk_item_decode(&d, &item, WK_LIT("{\"t\":\"user\",\"x\":1}"), NULL), WKIM_OK);
    assert_int_equal(d.unknown, 1);
    wk_item_decoder_fini(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_flipped_byte_gives_the_same_or_an_error),
        cmocka_unit_test(any_failed_write_fails_the_bundle),
        cmocka_unit_test(a_message_outside_of_its_log_is_refused),
        cmocka_unit_test(wrong_values_are_refused_and_unknown_ones_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
