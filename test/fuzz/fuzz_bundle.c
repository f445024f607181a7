/* Hostile bundles.  The first byte says what the others are: the manifest, a file of records (plain
 * or gzip, with a right checksum), or one line.  What is read must survive writing and reading. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "bundle/bundle.h"
#include "tmpdir.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct tmpdir folder;

static void remove_folder(void)
{
    tmpdir_remove(&folder);
}

static int on_item(void *user, const struct wk_item *item)
{
    struct wk_buf first = WK_BUF_INIT, second = WK_BUF_INIT;
    struct wk_item_decoder d = { 0 };
    struct wk_item again;
    (void)user;

    wk_item_encode(&first, item);
    WK_ASSERT(wk_item_decode(&d, &again, wk_buf_slice(&first), NULL) == WKIM_OK && !d.unknown);
    wk_item_encode(&second, &again);
    WK_ASSERT(wk_slice_eq(wk_buf_slice(&first), wk_buf_slice(&second)));
    wk_item_decoder_fini(&d);
    wk_buf_fini(&first);
    wk_buf_fini(&second);
    return WKIM_OK;
}

static int on_unknown(void *user, wkim_slice line)
{
    (void)user;
    WK_ASSERT(!memchr(line.p, '\n', line.n));
    return WKIM_OK;
}

static struct wk_bundle_sum put_file(const char *name, wkim_slice s)
{
    struct wk_bundle_sum sum;
    char path[600];
    const int fd = open(tmpdir_path(&folder, path, sizeof(path), name), O_RDWR | O_CREAT, 0600);

    WK_ASSERT(write(fd, s.p, s.n) == (ssize_t)s.n && ftruncate(fd, (off_t)s.n) == 0);
    WK_ASSERT(wk_bundle_sum(fd, &sum) == WKIM_OK);
    close(fd);
    return sum;
}

static void read_folder(wkim_slice in, bool is_manifest, unsigned rows)
{
    const struct wk_bundle_reader reader = { .each = on_item, .unknown = on_unknown };
    struct wk_bundle *b = NULL;
    wkim_error err = { 0 };
    char text[300];

    if (!folder.path[0]) {
        tmpdir_new(&folder);
        atexit(remove_folder);
    }
    const struct wk_bundle_sum sum = put_file("r", is_manifest ? WK_LIT("{\"t\":\"user\"}\n") : in);
    snprintf(text, sizeof(text), "{\"format\":\"wkim-bundle\",\"version\":1,\"scope\":\"full\","
             "\"files\":[{\"path\":\"r\",\"rows\":%u,\"bytes\":%zu,\"sha256\":\"%s\"}]}", rows,
             in.n, sum.sha256);
    put_file(WK_BUNDLE_MANIFEST, is_manifest ? in : wk_str(text));
    int rc = wk_bundle_open(&b, folder.path, &err);
    WK_ASSERT(is_manifest || rc == WKIM_OK);
    if (rc == WKIM_OK)
        rc = wk_bundle_read(b, &reader, &err);
    WK_ASSERT(rc == WKIM_OK || err.text[0]);
    wk_bundle_close(b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wk_item_decoder d = { 0 };
    struct wk_item item;

    if (size == 0)
        return 0;
    const wkim_slice in = wk_slice(data + 1, size - 1);
    if (data[0] < 16)
        read_folder(in, data[0] == 0, data[0]);
    else if (wk_item_decode(&d, &item, in, NULL) == WKIM_OK)
        on_item(NULL, &item);
    wk_item_decoder_fini(&d);
    return 0;
}
