/* A label is the type, and then a tail:
 *
 *   TYPE NUL "xxh3 " HASH " " SIZE " " CRC LF
 *
 * The numbers are hexadecimal, with 16, 16 and 8 digits.  HASH is XXH3-64 of the file.  CRC is the
 * CRC-32C of all before it, so a damaged label is never taken for the label of other bytes.
 *
 * The digest has no file of its own, so an upload pays for no further name or sync. */
#include "backup/label.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/error.h"
#include "base/hash.h"

#define MAGIC "xxh3 "
#define TAIL_BYTES (1 + sizeof(MAGIC) - 1 + 17 + 17 + 9)
#define FILE_MODE 0660
#define SHARE_ROUNDS 7
#define SHARE_FILES 1000
#define SHARE_BYTES (UINT64_C(256) << 20)

static_assert(IM_FILE_TYPE_BYTES_MAX + TAIL_BYTES < WK_LABEL_BYTES_MAX);

/* ---- digests --------------------------------------------------------------------------------- */

bool wk_hasher_add(struct wk_hasher *h, wkim_slice bytes)
{
    if (!h->state) {
        h->state = XXH3_createState();
        if (!h->state)
            return false;
        (void)XXH3_64bits_reset(h->state);
    }
    h->bytes += bytes.n;
    return XXH3_64bits_update(h->state, bytes.p, bytes.n) == XXH_OK;
}

struct wk_digest wk_hasher_end(struct wk_hasher *h)
{
    const struct wk_digest digest = { h->state ? XXH3_64bits_digest(h->state) : XXH3_64bits("", 0),
                                      h->bytes };

    (void)XXH3_freeState(h->state);
    *h = (struct wk_hasher){};
    return digest;
}

int wk_digest_read(int fd, struct wk_digest *out)
{
    struct wk_hasher hasher = {};
    uint8_t block[65536];
    int error = 0;

    for (ssize_t got = 1; !error && got;) {
        got = read(fd, block, sizeof(block));
        if (got < 0 && errno != EINTR)
            error = errno;
        else if (got > 0 && !wk_hasher_add(&hasher, wk_slice(block, (size_t)got)))
            error = ENOMEM;
    }
    *out = wk_hasher_end(&hasher);
    return error;
}

int wk_digest_of(int folder, const char *id, struct wk_digest *out)
{
    const int fd = openat(folder, id, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

    if (fd < 0)
        return errno;
    const int error = wk_digest_read(fd, out);

    close(fd);
    return error;
}

/* ---- labels ---------------------------------------------------------------------------------- */

void wk_label_set_digest(struct wk_label *l, struct wk_digest digest)
{
    size_t n = strnlen(l->text, IM_FILE_TYPE_BYTES_MAX);

    WK_ASSERT(l->kind == WK_LABEL_ABSENT || l->kind == WK_LABEL_PLAIN);
    l->text[n++] = '\0';
    n += (size_t)snprintf(l->text + n, sizeof(l->text) - n, MAGIC "%016" PRIx64 " %016" PRIx64 " ",
                          digest.hash, digest.bytes);
    const uint32_t crc = wk_crc32c(0, l->text, n);

    l->n = n + (size_t)snprintf(l->text + n, sizeof(l->text) - n, "%08" PRIx32 "\n", crc);
    l->kind = WK_LABEL_DIGEST;
    l->digest = digest;
}

void wk_label_parse(struct wk_label *l, wkim_slice stored)
{
    *l = (struct wk_label){ .n = stored.n < WK_LABEL_BYTES_MAX ? stored.n : WK_LABEL_BYTES_MAX };
    if (!l->n)
        return;
    memcpy(l->text, stored.p, l->n);
    const char *tail = l->n >= TAIL_BYTES ? l->text + l->n - TAIL_BYTES : NULL;

    /* A crash can leave zeros in the place of a tail that was not synced. */
    l->kind = WK_LABEL_PLAIN;
    if (!tail || memcmp(tail + 1, MAGIC, strlen(MAGIC)) != 0) {
        for (size_t i = strlen(l->text); i < l->n; i++)
            if (l->text[i])
                l->kind = WK_LABEL_DAMAGED;
        return;
    }
    struct wk_label expected = *l;
    char *rest;

    l->digest.hash = strtoull(tail + 1 + strlen(MAGIC), &rest, 16);
    l->digest.bytes = strtoull(rest, NULL, 16);
    wk_label_set_digest(&expected, l->digest);
    const bool is_intact = expected.n == l->n && memcmp(expected.text, l->text, l->n) == 0;

    l->kind = is_intact ? WK_LABEL_DIGEST : WK_LABEL_DAMAGED;
}

static int label_open(int folder, const char *id, int flags)
{
    char name[PATH_MAX];

    errno = ENAMETOOLONG;
    if (snprintf(name, sizeof(name), "%s" WK_LABEL_ENDING, id) >= (int)sizeof(name))
        return -1;
    return openat(folder, name, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, FILE_MODE);
}

int wk_label_read(int folder, const char *id, struct wk_label *out)
{
    const int fd = label_open(folder, id, O_RDONLY);
    uint8_t stored[WK_LABEL_BYTES_MAX];
    struct stat st = {};
    const ssize_t n = fd < 0 || fstat(fd, &st) != 0 ? -1 : read(fd, stored, sizeof(stored));
    const int error = n < 0 ? errno : 0;

    if (fd >= 0)
        close(fd);
    wk_label_parse(out, wk_slice(stored, n < 0 ? 0 : (size_t)n));
    out->written = st.st_mtim;
    return error == ENOENT ? 0 : error;
}

/* The tail is written in place.  So the type is never at risk, and a label that was deleted
 * meanwhile does not come back. */
int wk_label_store_digest(int folder, const char *id, struct wk_label *l, struct wk_digest digest)
{
    const bool is_new = l->kind == WK_LABEL_ABSENT;
    const int fd = label_open(folder, id, is_new ? O_WRONLY | O_CREAT : O_WRONLY);

    if (fd < 0)
        return errno;
    wk_label_set_digest(l, digest);
    const size_t at = l->n - TAIL_BYTES;

    errno = ENOSPC; /* A short write sets no errno. */
    int error = pwrite(fd, l->text + at, TAIL_BYTES, (off_t)at) == TAIL_BYTES ? 0 : errno;

    if (error && ftruncate(fd, (off_t)at) != 0)
        error = errno;
    return close(fd) == 0 || error ? error : errno;
}

int wk_label_verify(int folder, const char *id)
{
    struct wk_digest digest;
    struct wk_label label;
    int error = wk_label_read(folder, id, &label);

    if (!error)
        error = wk_digest_of(folder, id, &digest);
    if (error)
        return error;
    const bool differs = label.kind == WK_LABEL_DIGEST && !wk_digest_eq(digest, label.digest);

    return differs || label.kind == WK_LABEL_DAMAGED ? EBADMSG : 0;
}

bool wk_label_is_outdated(const struct wk_label *l, const struct stat *file)
{
    const struct timespec *at = &file->st_mtim;

    return at->tv_sec == l->written.tv_sec ? at->tv_nsec > l->written.tv_nsec
                                           : at->tv_sec > l->written.tv_sec;
}

/* ---- the share of a pass --------------------------------------------------------------------- */

/* Each file has its turn in one of seven rounds.  Out of turn, a pass reads every file that was
 * written after its label, and as many others as cost next to nothing. */
bool wk_share_takes(struct wk_share *s, const char *id, const struct stat *file,
                    const struct wk_label *l)
{
    const uint64_t bytes = (uint64_t)file->st_size;

    if (wk_label_is_outdated(l, file) || bytes != l->digest.bytes ||
        wk_hash64(id, IM_FILE_ID_BYTES, 0) % SHARE_ROUNDS == s->round % SHARE_ROUNDS)
        return true;
    if (s->files >= SHARE_FILES || s->bytes + bytes > SHARE_BYTES)
        return false;
    s->files++;
    s->bytes += bytes;
    return true;
}
