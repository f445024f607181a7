/* Files of a bundle -> records.  In memory are the manifest and one line. */
#include "bundle/bundle.h"
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>
#include "base/limits.h"

#define MANIFEST_BYTES_MAX (4u << 20) /* 20,000 files */
#define STEP_BYTES 65536u

struct wk_bundle {
    char path[120]; /* for errors */
    int dir, attachments; /* attachments: -1 without that folder */
    json_t *manifest, *files;
    unsigned scope;
    uint64_t bytes, rows, rows_read;
};
struct listed {
    const char *path, *sha256;
    json_int_t rows, bytes;
};

/* ---- the manifest ---------------------------------------------------------------------------- */

/* The descriptor, or an error.  A pipe or a device would never end. */
static int read_open(const struct wk_bundle *b, const char *name, uint64_t max, wkim_error *err)
{
    const int fd = openat(b->dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    struct stat st;

    if (fd < 0)
        return wk_fail(err, errno == ENOENT ? WKIM_ECORRUPT : WKIM_EIO, "%s/%.60s: %s", b->path,
                       name, strerror(errno));
    if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (uint64_t)st.st_size <= max)
        return fd;
    close(fd);
    return wk_fail(err, WKIM_ECORRUPT, "%s/%.60s is no file of at most %llu bytes", b->path, name,
                   (unsigned long long)max);
}

/* Opens file `i` of the manifest: as read_open. */
static int read_open_listed(const struct wk_bundle *b, size_t i, struct listed *f, wkim_error *err)
{
    *f = (struct listed){ .path = "", .sha256 = "" };
    if (json_unpack(json_array_get(b->files, i), "{ss ss sI sI}", "path", &f->path, "sha256",
                    &f->sha256, "rows", &f->rows, "bytes", &f->bytes) != 0 ||
        f->rows < 0 || f->bytes < 0 || strchr(f->path, '/'))
        return wk_fail(err, WKIM_ECORRUPT, "%s/" WK_BUNDLE_MANIFEST ": file %zu needs path (a name "
                       "without \"/\"), rows, bytes and sha256", b->path, i + 1);
    return read_open(b, f->path, (uint64_t)f->bytes, err);
}

static int read_manifest(struct wk_bundle *b, wkim_error *err)
{
    const int fd = read_open(b, WK_BUNDLE_MANIFEST, MANIFEST_BYTES_MAX, err);
    const char *format = "", *scope = "", *name;
    json_int_t version = 0;
    json_error_t why;

    if (fd < 0)
        return fd;
    FILE *file = fdopen(fd, "r");
    if (!file) {
        close(fd);
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    }
    b->manifest = json_loadf(file, JSON_REJECT_DUPLICATES, &why);
    fclose(file);
    if (!b->manifest ||
        json_unpack_ex(b->manifest, &why, 0, "{ss sI}", "format", &format, "version", &version))
        return wk_fail(err, WKIM_ECORRUPT, "%s/" WK_BUNDLE_MANIFEST ": %.100s", b->path, why.text);
    if (strcmp(format, "wkdb-import-bundle") == 0)
        return wk_fail(err, WKIM_EVERSION, "%s is a \"%s\" of WuKongIM 3: convert the nodes' data "
                       "folders instead, with wkim-from-v3 data", b->path, format);
    if (strcmp(format, WK_BUNDLE_FORMAT) != 0 || version != WK_BUNDLE_VERSION)
        return wk_fail(err, WKIM_EVERSION, "%s is \"%.30s\" version %lld; this program reads \""
                       WK_BUNDLE_FORMAT "\" version %d", b->path, format, (long long)version,
                       WK_BUNDLE_VERSION);
    (void)json_unpack(b->manifest, "{ss so}", "scope", &scope, "files", &b->files);
    while ((name = wk_bundle_scope_name(b->scope)) != NULL && strcmp(name, scope) != 0)
        b->scope++;
    if (!name || !json_is_array(b->files))
        return wk_fail(err, WKIM_ECORRUPT, "%s/" WK_BUNDLE_MANIFEST " needs \"files\" and a "
                       "\"scope\" of full, node, delta or chats", b->path);
    return WKIM_OK;
}

static int read_check_file(struct wk_bundle *b, size_t i, wkim_error *err)
{
    struct wk_bundle_sum sum;
    struct listed f;
    const int fd = read_open_listed(b, i, &f, err);

    if (fd < 0)
        return fd;
    const int rc = wk_bundle_sum(fd, &sum);
    close(fd);
    if (rc != WKIM_OK)
        return wk_fail(err, rc, "%s/%.60s cannot be read", b->path, f.path);
    if (sum.bytes != (uint64_t)f.bytes || strcmp(sum.sha256, f.sha256) != 0)
        return wk_fail(err, WKIM_ECORRUPT, "%s/%.60s does not have the size and checksum of the "
                       "manifest: copy it again", b->path, f.path);
    b->bytes += sum.bytes;
    b->rows += (uint64_t)f.rows;
    return WKIM_OK;
}

/* A bundle of an earlier release may have a file of records with this name. */
static int read_open_attachments(struct wk_bundle *b, wkim_error *err)
{
    b->attachments =
        openat(b->dir, WK_BUNDLE_FILES, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (b->attachments >= 0 || errno == ENOENT || errno == ENOTDIR || errno == ELOOP)
        return WKIM_OK;
    return wk_fail(err, WKIM_EIO, "%s/" WK_BUNDLE_FILES ": %s", b->path, strerror(errno));
}

int wk_bundle_open(struct wk_bundle **out, const char *dir, wkim_error *err)
{
    struct wk_bundle *b = wk_calloc(1, sizeof(*b));
    int rc;

    if (!b)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    snprintf(b->path, sizeof(b->path), "%.119s", dir);
    b->attachments = -1;
    b->dir = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (b->dir < 0)
        rc = wk_fail(err, errno == ENOENT ? WKIM_ENOTFOUND : WKIM_EIO, "%s: %s", b->path,
                     strerror(errno));
    else if (faccessat(b->dir, WK_BUNDLE_MANIFEST, F_OK, 0) != 0)
        rc = wk_fail(err, WKIM_ENOTFOUND, "%s has no " WK_BUNDLE_MANIFEST ": it is no bundle, or "
                     "its export did not finish", b->path);
    else
        rc = read_manifest(b, err);
    for (size_t i = 0; rc == WKIM_OK && i < json_array_size(b->files); i++)
        rc = read_check_file(b, i, err);
    if (rc == WKIM_OK)
        rc = read_open_attachments(b, err);
    if (rc == WKIM_OK)
        *out = b;
    else
        wk_bundle_close(b);
    return rc;
}

void wk_bundle_close(struct wk_bundle *b)
{
    if (!b)
        return;
    if (b->dir >= 0)
        close(b->dir);
    if (b->attachments >= 0)
        close(b->attachments);
    json_decref(b->manifest);
    wk_free(b);
}

enum wk_bundle_scope wk_bundle_scope(const struct wk_bundle *b)
{
    return (enum wk_bundle_scope)b->scope;
}

static const json_t *read_source(const struct wk_bundle *b, const char *key)
{
    return json_object_get(json_object_get(b->manifest, "source"), key);
}

uint32_t wk_bundle_slot_count(const struct wk_bundle *b)
{
    const json_int_t count = json_integer_value(read_source(b, "slot_count"));
    const bool says = json_is_array(json_object_get(b->manifest, "slots")) &&
                      json_is_string(read_source(b, "cluster_id"));

    return says && count > 0 && count <= WK_SLOT_COUNT_MAX ? (uint32_t)count : 0;
}

static bool read_same_cluster(const struct wk_bundle *a, const struct wk_bundle *b)
{
    return wk_bundle_slot_count(a) == wk_bundle_slot_count(b) &&
           json_equal(read_source(a, "cluster_id"), read_source(b, "cluster_id"));
}

static json_int_t read_of_slot(const struct wk_bundle *b, const char *name, uint32_t slot)
{
    return json_integer_value(json_array_get(json_object_get(b->manifest, name), slot));
}

/* As in an election: a longer log of an earlier term ends with entries that nobody acknowledged. */
static bool read_is_newer(const struct wk_bundle *a, const struct wk_bundle *b, uint32_t slot)
{
    const json_int_t term_a = read_of_slot(a, "terms", slot);
    const json_int_t term_b = read_of_slot(b, "terms", slot);

    if (term_a && term_b && term_a != term_b)
        return term_a > term_b;
    return read_of_slot(a, "applied", slot) > read_of_slot(b, "applied", slot);
}

void wk_bundle_find_stale(const struct wk_bundle *b, const struct wk_bundle *other, bool *stale)
{
    const uint32_t count = read_same_cluster(b, other) ? wk_bundle_slot_count(b) : 0;

    for (uint32_t slot = 0; slot < count; slot++)
        stale[slot] |= read_is_newer(other, b, slot);
}

bool wk_bundle_add_slots(const struct wk_bundle *b, const struct wk_bundle *like, bool *have)
{
    const json_t *slots = json_object_get(b->manifest, "slots");
    const uint32_t count = wk_bundle_slot_count(b);

    if (!read_same_cluster(b, like))
        return false;
    for (size_t i = 0; i < json_array_size(slots); i++) {
        const json_t *slot = json_array_get(slots, i);
        if (json_is_integer(slot) && (uint64_t)json_integer_value(slot) < count)
            have[json_integer_value(slot)] = true;
    }
    return true;
}

/* A day is [number, first millisecond, last millisecond]. */
static json_int_t read_of_day(const json_t *days, size_t n, size_t field)
{
    const json_t *value = json_array_get(json_array_get(days, n), field);

    return json_is_integer(value) ? json_integer_value(value) : -1;
}

static bool read_coverage_is_valid(const json_t *days, const json_t *all, const json_t *unlisted)
{
    bool valid = (!days || json_is_array(days)) && (!all || json_is_boolean(all)) &&
                 (!unlisted || json_is_array(unlisted));

    for (size_t n = 0; n < json_array_size(days); n++) {
        const json_int_t number = read_of_day(days, n, 0), first = read_of_day(days, n, 1);

        valid &= number >= 0 && number <= INT32_MAX && first <= read_of_day(days, n, 2) &&
                 first > (n ? read_of_day(days, n - 1, 2) : -1);
    }
    for (size_t n = 0; n < json_array_size(unlisted); n++)
        valid &= json_string_length(json_array_get(unlisted, n)) > 0;
    return valid;
}

int wk_bundle_coverage(const struct wk_bundle *b, struct wk_bundle_coverage *out, wkim_error *err)
{
    const json_t *since = json_object_get(b->manifest, "since_ms");
    const json_t *days = json_object_get(b->manifest, "days");
    const json_t *all = json_object_get(b->manifest, "all_members");
    const char *product = json_string_value(read_source(b, "product"));
    const bool has_since = json_is_integer(since) && json_integer_value(since) >= 0;
    const bool is_slack = product && strcmp(product, "slack") == 0;
    /* The converter of 0.8.0 and earlier states no all_members, and guesses the zone of --since. */
    const bool guesses = !all && (is_slack || (product && strcmp(product, "table") == 0));

    if (!read_coverage_is_valid(days, all, json_object_get(b->manifest, "unlisted")))
        return wk_fail(err, WKIM_ECORRUPT, "%s/" WK_BUNDLE_MANIFEST ": \"days\", \"all_members\" "
                       "or \"unlisted\" is malformed", b->path);
    *out = (struct wk_bundle_coverage){ .members = WK_BUNDLE_UNSTATED_MEMBERS };
    out->since_ms = has_since ? (uint64_t)json_integer_value(since) : 0;
    out->since_is_exact = has_since && (!out->since_ms || !guesses);
    if (days)
        out->days = WK_BUNDLE_STATED_DAYS;
    else if (guesses && is_slack && !out->since_is_exact)
        out->days = WK_BUNDLE_UNSTATED_DAYS;
    if (!guesses)
        out->members = json_is_false(all) ? WK_BUNDLE_SOME_MEMBERS : WK_BUNDLE_ALL_MEMBERS;
    return WKIM_OK;
}

int64_t wk_bundle_day_of(const struct wk_bundle *b, uint64_t ms)
{
    const json_t *days = json_object_get(b->manifest, "days");

    for (size_t low = 0, high = json_array_size(days); low < high;) {
        const size_t middle = (low + high) / 2;

        if (ms < (uint64_t)read_of_day(days, middle, 1))
            high = middle;
        else if (ms > (uint64_t)read_of_day(days, middle, 2))
            low = middle + 1;
        else
            return read_of_day(days, middle, 0);
    }
    return -1;
}

wkim_slice wk_bundle_unlisted(const struct wk_bundle *b, size_t n)
{
    const json_t *id = json_array_get(json_object_get(b->manifest, "unlisted"), n);

    return wk_slice(json_string_value(id), json_string_length(id));
}

bool wk_bundle_has_files(const struct wk_bundle *b)
{
    return b->attachments >= 0;
}

bool wk_bundle_has_all_files(const struct wk_bundle *b)
{
    return json_is_true(json_object_get(b->manifest, "all_files"));
}

int wk_bundle_open_file(const struct wk_bundle *b, const struct wk_item *file)
{
    struct wk_bundle_sum sum;
    char name[sizeof(sum.sha256)] = "";
    struct stat st;

    if (file->sha256.n == sizeof(name) - 1)
        memcpy(name, file->sha256.p, file->sha256.n);
    if (strspn(name, "0123456789abcdef") != sizeof(name) - 1)
        return WKIM_ENOTFOUND;
    const int fd = openat(b->attachments, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0)
        return errno == ENOENT || errno == ELOOP ? WKIM_ENOTFOUND : WKIM_EIO;
    int rc = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (uint64_t)st.st_size == file->bytes
                 ? wk_bundle_sum(fd, &sum)
                 : WKIM_ECORRUPT;
    if (rc == WKIM_OK && strcmp(sum.sha256, name) != 0)
        rc = WKIM_ECORRUPT;
    if (rc == WKIM_OK)
        return fd;
    close(fd);
    return rc;
}

uint64_t wk_bundle_bytes(const struct wk_bundle *b)
{
    return b->bytes;
}

uint64_t wk_bundle_permille(const struct wk_bundle *b)
{
    return b->rows_read < b->rows ? b->rows_read * 1000 / b->rows : 1000;
}

/* ---- lines ----------------------------------------------------------------------------------- */

struct reading {
    struct wk_bundle *b;
    const struct wk_bundle_reader *r;
    struct wk_item_decoder decoder;
    struct wk_buf text;
    wkim_error why;
    /* The log whose messages come now, and the numbers that the next one may have: (seq, last]. */
    struct wk_buf log_id;
    uint8_t log_type;
    uint64_t seq, last;
};

/* A message out of order would count as one that the node has already. */
static int read_check_order(struct reading *g, const struct wk_item *item)
{
    if (item->kind == WK_ITEM_MESSAGE) {
        if (item->seq <= g->seq || item->seq > g->last || item->channel_type != g->log_type ||
            !wk_slice_eq(item->channel_id, wk_buf_slice(&g->log_id)))
            return wk_fail(&g->why, WKIM_ECORRUPT, "messages must follow their \"log\" and ascend "
                                                   "from its first_seq to its last_seq");
        g->seq = item->seq;
        return WKIM_OK;
    }
    g->last = item->last_seq; /* 0 but for a log */
    g->seq = item->first_seq ? item->first_seq - 1 : 0;
    if (g->last > INT64_MAX || g->seq > g->last)
        return wk_fail(&g->why, WKIM_ECORRUPT, "first_seq or last_seq is too high");
    g->log_type = item->channel_type;
    wk_buf_clear(&g->log_id);
    wk_buf_bytes(&g->log_id, item->channel_id.p, item->channel_id.n);
    return g->log_id.oom ? WKIM_ENOMEM : WKIM_OK;
}

static int read_line(struct reading *g, wkim_slice line)
{
    struct wk_item item;
    int rc = wk_item_decode(&g->decoder, &item, line, &g->why);

    if (rc == WKIM_EUNSUPPORTED)
        return g->r->unknown(g->r->user, line);
    if (rc == WKIM_OK)
        rc = read_check_order(g, &item);
    if (rc == WKIM_OK && g->decoder.unknown)
        rc = g->r->unknown(g->r->user, line);
    return rc == WKIM_OK ? g->r->each(g->r->user, &item) : rc;
}

/* Takes the whole lines out of the text; there is no line end in front of `from`. */
static int read_lines(struct reading *g, size_t from)
{
    size_t at = 0;

    for (const uint8_t *end; (end = memchr(g->text.p + from, '\n', g->text.n - from)) != NULL;) {
        from = (size_t)(end - g->text.p) + 1;
        const int rc = read_line(g, wk_slice(g->text.p + at, from - 1 - at));
        if (rc != WKIM_OK)
            return rc;
        g->b->rows_read++;
        at = from;
    }
    if (at)
        wk_buf_consume(&g->text, at);
    return g->text.n < WK_BUNDLE_LINE_BYTES_MAX
               ? WKIM_OK
               : wk_fail(&g->why, WKIM_ECORRUPT, "more than %u bytes", WK_BUNDLE_LINE_BYTES_MAX);
}

/* zlib passes on a file that is not compressed as it is. */
static int read_text(struct reading *g, gzFile gz)
{
    int rc = WKIM_OK, code = Z_OK;

    while (rc == WKIM_OK && (rc = wk_buf_reserve(&g->text, STEP_BYTES)) == WKIM_OK) {
        const size_t from = g->text.n;
        const int n = gzread(gz, g->text.p + from, STEP_BYTES);
        if (n <= 0)
            break;
        g->text.n += (size_t)n;
        rc = read_lines(g, from);
    }
    (void)gzerror(gz, &code);
    if (rc == WKIM_OK && (code != Z_OK || g->text.n))
        return wk_fail(&g->why, WKIM_ECORRUPT, "%s",
                       code != Z_OK ? "it cannot be decompressed" : "the line has no end");
    return rc;
}

static int read_file(struct reading *g, size_t i, wkim_error *err)
{
    const uint64_t before = g->b->rows_read;
    struct listed f;
    const int fd = read_open_listed(g->b, i, &f, err);

    if (fd < 0)
        return fd;
    gzFile gz = gzdopen(fd, "rb");
    int rc = gz ? read_text(g, gz) : WKIM_ENOMEM;
    (void)(gz ? gzclose(gz) : close(fd));
    const unsigned long long rows = g->b->rows_read - before;
    if (rc == WKIM_OK && rows != (uint64_t)f.rows)
        rc = wk_fail(&g->why, WKIM_ECORRUPT, "the manifest says %lld lines", (long long)f.rows);
    return rc == WKIM_OK ? rc
                         : wk_fail(err, rc, "%s/%.60s, line %llu: %s", g->b->path, f.path, rows + 1,
                                   g->why.code ? g->why.text : wkim_strerror(rc));
}

int wk_bundle_read(struct wk_bundle *b, const struct wk_bundle_reader *r, wkim_error *err)
{
    struct reading g = { .b = b, .r = r };
    int rc = WKIM_OK;

    b->rows_read = 0;
    for (size_t i = 0; rc == WKIM_OK && i < json_array_size(b->files); i++)
        rc = read_file(&g, i, err);
    wk_item_decoder_fini(&g.decoder);
    wk_buf_fini(&g.text);
    wk_buf_fini(&g.log_id);
    return rc;
}
