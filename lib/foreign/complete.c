/* Are these all folders of one cluster, with all of their shards?  Version 2 keeps no list of them,
 * so it is concluded from what is there. */
#include "foreign/folder.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define PATH_BYTES 4200
#define SHARDS_DEFAULT 8u
#define SHARDS_MAX 1000u
#define SAMPLES_OF_TABLE 64 /* from each shard */
#define SAMPLES_SURE 24     /* so many do not fit a wrong number of shards by chance */

int foreign_lost(const struct wk_foreign *f, wkim_error *err, const char *path, const char *fmt,
                 ...)
{
    const size_t n = strlen(path), skip = n > 100 ? n - 100 : 0; /* its end says most */
    char what[130], text[240];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(what, sizeof(what), fmt, ap);
    va_end(ap);
    snprintf(text, sizeof(text), "%s%.100s: %s", skip ? "..." : "", path + skip, what);
    if (!f->opt.lost)
        return wk_fail(err, WKIM_ECORRUPT, "%s; --lossy takes what is there", text);
    f->opt.lost(f->opt.user, text);
    return WKIM_OK;
}

/* ---- shards ---------------------------------------------------------------------------------- */

static bool complete_fits(const struct wk_buf *samples, uint32_t shards)
{
    const struct foreign_sample *s = (const void *)samples->p;

    for (size_t i = 0; i < samples->n / sizeof(*s); i++) {
        if (s[i].hash % shards != s[i].shard)
            return false;
    }
    return true;
}

/* A key lives in shard hash % count.  The first 4 of 8 shards also fit a count of 4, so higher
 * counts are tried, too. */
int foreign_check_shard_count(const struct wk_foreign *f, const char *path, uint32_t last,
                              const struct wk_buf *samples, wkim_error *err)
{
    const bool sure = samples->n / sizeof(struct foreign_sample) >= SAMPLES_SURE;

    if (samples->oom)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    for (uint32_t count = last + 2; count <= SHARDS_MAX; count++) {
        if ((sure || count == SHARDS_DEFAULT) && complete_fits(samples, count))
            return foreign_lost(f, err, path, "shard%03u is missing: the keys are spread over %u "
                                "shards or more", last + 1, count);
    }
    return complete_fits(samples, last + 1)
               ? WKIM_OK
               : foreign_lost(f, err, path, "the keys do not fit %u shards: some are missing or "
                              "mixed up", last + 1);
}

/* The first channels among the keys that begin with `head`. */
static int complete_sample(struct foreign_shard *s, const uint8_t head[4], struct wk_buf *samples)
{
    struct foreign_sample one = { .shard = s->number };
    wkim_slice key, value;
    int rc = foreign_scan_seek(s->look, wk_slice(head, 4));

    for (int n = 0; rc >= 0 && n < SAMPLES_OF_TABLE;) {
        rc = foreign_scan_next(s->look, &key, &value);
        if (rc != 1 || key.n < 12 || memcmp(key.p, head, 4) != 0)
            break;
        const uint64_t hash = foreign_number(wk_slice(key.p + 4, 8));
        if (hash == one.hash)
            continue;
        one.hash = hash;
        wk_buf_bytes(samples, &one, sizeof(one));
        n++;
    }
    return rc < 0 ? rc : WKIM_OK;
}

static int complete_check_shards(const struct wk_foreign *f, struct foreign_node *n,
                                 wkim_error *err)
{
    static const uint8_t logs[] = { TABLE_MESSAGE, 1, 4, 0 }, rows[] = { TABLE_CHANNEL, 1, 1, 0 };
    struct wk_buf samples = WK_BUF_INIT;
    char path[PATH_BYTES];
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < n->n_shards; i++) {
        const size_t before = samples.n;
        rc = complete_sample(&n->shards[i], logs, &samples);
        if (rc == WKIM_OK && samples.n == before) /* no channel counts twice */
            rc = complete_sample(&n->shards[i], rows, &samples);
        if (rc != WKIM_OK)
            wk_fail(err, rc, "%.200s: %s", n->shards[i].store->path, wkim_strerror(rc));
    }
    snprintf(path, sizeof(path), "%s/db/wukongimdb", n->path);
    if (rc == WKIM_OK)
        rc = foreign_check_shard_count(f, path, n->shards[n->n_shards - 1].number, &samples, err);
    wk_buf_fini(&samples);
    return rc;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static unsigned long long complete_webhooks_waiting(const struct foreign_node *n)
{
    struct wk_buf text = WK_BUF_INIT;
    char path[PATH_BYTES];

    snprintf(path, sizeof(path), "%s/diskqueue/wk_webhook_q.diskqueue.meta.dat", n->path);
    (void)foreign_file_all(path, 4096, &text, NULL);
    wk_buf_u8(&text, 0);
    const unsigned long long waiting = text.oom ? 0 : strtoull((const char *)text.p, NULL, 10);
    wk_buf_fini(&text);
    return waiting;
}

int foreign_check_node(const struct wk_foreign *f, struct foreign_node *n, wkim_error *err)
{
    const unsigned long long webhooks = f->opt.served ? 0 : complete_webhooks_waiting(n);
    int rc = complete_check_shards(f, n, err);

    if (rc == WKIM_OK && !json_array_size(json_object_get(n->document, "nodes")))
        rc = foreign_lost(f, err, n->path, "cluster/config/remote.json is missing or names no "
                          "nodes: there may be more of them");
    if (rc == WKIM_OK && !f->opt.served && !json_is_array(n->pending))
        rc = foreign_lost(f, err, n->path, "conversationv2/conversations.json, which an orderly "
                          "stop writes, is missing: so are the newest conversations");
    if (rc == WKIM_OK && webhooks)
        rc = foreign_lost(f, err, n->path, "%llu webhooks are not delivered: run the old server "
                          "without clients until they are", webhooks);
    return rc;
}

static bool complete_is_equal(const json_t *a, const json_t *b, const char *name)
{
    return json_integer_value(json_object_get(a, name)) ==
           json_integer_value(json_object_get(b, name));
}

/* A cluster has no id, but its documents agree on when a node was created. */
static bool complete_is_same_cluster(const json_t *a, const json_t *b)
{
    const json_t *x, *y;
    size_t i, k;

    json_array_foreach(json_object_get(a, "nodes"), i, x) {
        json_array_foreach(json_object_get(b, "nodes"), k, y) {
            if (complete_is_equal(x, y, "id") && complete_is_equal(x, y, "createdAt"))
                return complete_is_equal(a, b, "slotCount");
        }
    }
    return false;
}

static bool complete_is_same_folder(const char *a, const char *b)
{
    struct stat x, y;

    return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

int foreign_check_cluster(const struct wk_foreign *f, const struct foreign_node *newest,
                          wkim_error *err)
{
    const size_t nodes = json_array_size(json_object_get(newest->document, "nodes"));
    int rc = WKIM_OK;

    for (const struct foreign_node *n = f->nodes; rc == WKIM_OK && n < f->nodes + f->n_nodes; n++) {
        for (const struct foreign_node *other = f->nodes; other < n; other++) {
            if (complete_is_same_folder(n->path, other->path))
                return wk_fail(err, WKIM_EINVAL, "%.200s is named twice", n->path);
        }
        if (nodes && n->document && !complete_is_same_cluster(n->document, newest->document))
            rc = foreign_lost(f, err, n->path, "it is of another cluster than %.80s", newest->path);
    }
    if (rc == WKIM_OK && nodes && nodes != f->n_nodes)
        rc = foreign_lost(f, err, newest->path, "its cluster has %zu nodes, folders named: %zu; "
                          "name one for each node", nodes, f->n_nodes);
    return rc;
}
