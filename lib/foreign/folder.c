/* Folders of the nodes of a version 2 cluster: which stores they have, which node knows most. */
#include "foreign/folder.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/folder.h"
#include "base/hash.h"

#define PATH_BYTES 4200
#define JSON_BYTES_MAX (256u << 20)
#define SLOTS_MAX 4096u

static bool folder_exists(const char *dir, const char *name)
{
    char path[PATH_BYTES];
    struct stat st;

    snprintf(path, sizeof(path), "%s/%s", dir, name);
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

bool wk_foreign_is_here(const char *dir)
{
    return folder_exists(dir, "db/wukongimdb") || folder_exists(dir, "data/db/wukongimdb");
}

static int folder_is_locked(const char *dir, const char *stores, wkim_error *err)
{
    char path[PATH_BYTES];
    int rc = 0;

    for (unsigned i = 0; rc == 0; i++) {
        struct flock l = { .l_type = F_RDLCK, .l_whence = SEEK_SET };
        snprintf(path, sizeof(path), "%s/%s/shard%03u/LOCK", dir, stores, i);
        const int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0 && (errno == ENOENT || errno == ENOTDIR))
            break;
        rc = fd >= 0 && fcntl(fd, F_GETLK, &l) == 0
                 ? l.l_type != F_UNLCK
                 : wk_fail(err, WKIM_EIO, "cannot tell whether the old server runs (stop it and "
                           "import from a copy): %s: %.130s", strerror(errno), path);
        if (fd >= 0)
            close(fd);
    }
    return rc;
}

/* Its server locks every store, and closes one after the other. */
int wk_foreign_is_served(const char *dir, wkim_error *err)
{
    static const char *const stores[] = { "db/wukongimdb", "data/db/wukongimdb", "cluster/logdb",
                                          "data/cluster/logdb" };
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < sizeof(stores) / sizeof(stores[0]); i++)
        rc = folder_is_locked(dir, stores[i], err);
    return rc;
}

/* ---- stores ---------------------------------------------------------------------------------- */

struct shard_name {
    char text[64];
};

static int folder_name_order(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* In their order. */
static int folder_list_shards(const char *path, struct wk_buf *names, wkim_error *err)
{
    struct shard_name name;
    DIR *dir = opendir(path);
    int error = dir || errno == ENOENT ? 0 : errno;

    for (const struct dirent *e; dir && (e = wk_folder_next(dir, &error));) {
        if (strncmp(e->d_name, "shard", 5) != 0 || strlen(e->d_name) != 8 ||
            strspn(e->d_name + 5, "0123456789") != 3)
            continue;
        memset(&name, 0, sizeof(name));
        memcpy(name.text, e->d_name, strlen(e->d_name));
        wk_buf_bytes(names, &name, sizeof(name));
    }
    if (dir)
        closedir(dir);
    if (error)
        return wk_fail(err, WKIM_EIO, "%.300s: %s", path, strerror(error));
    if (names->oom)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    if (names->n == 0)
        return wk_fail(err, WKIM_ENOTFOUND, "%.300s has no shards", path);
    qsort(names->p, names->n / sizeof(name), sizeof(name), folder_name_order);
    return WKIM_OK;
}

static int folder_open_shard(const struct wk_foreign *f, struct foreign_shard *s, const char *path,
                             wkim_error *err)
{
    int rc = foreign_store_open(&s->store, path, f->opt.served, err);

    if (rc == WKIM_OK && s->store->loss.code)
        rc = foreign_lost(f, err, path, "%s", s->store->loss.text);
    if (rc == WKIM_OK && (foreign_rows_init(&s->rows, s->store) != WKIM_OK ||
                          foreign_scan_new(&s->look, s->store) != WKIM_OK))
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    return rc;
}

static int folder_open_shards(const struct wk_foreign *f, const char *dir,
                              struct foreign_shard **out, size_t *n, wkim_error *err)
{
    struct wk_buf names = WK_BUF_INIT;
    char path[PATH_BYTES + 70];
    int rc = folder_list_shards(dir, &names, err);
    const struct shard_name *name = (const void *)names.p;
    const size_t all = names.n / sizeof(*name);

    *n = 0;
    *out = rc == WKIM_OK ? wk_calloc(all, sizeof(**out)) : NULL;
    if (rc == WKIM_OK && !*out)
        rc = wk_fail(err, WKIM_ENOMEM, "out of memory");
    for (uint32_t next = 0; rc == WKIM_OK && *n < all; ++*n) {
        struct foreign_shard *s = &(*out)[*n];
        s->number = (uint32_t)strtoul(name[*n].text + 5, NULL, 10);
        snprintf(path, sizeof(path), "%s/%s", dir, name[*n].text);
        rc = folder_open_shard(f, s, path, err);
        for (; rc == WKIM_OK && next < s->number; next++)
            rc = foreign_lost(f, err, dir, "shard%03u is missing", next);
        next++;
    }
    wk_buf_fini(&names);
    return rc;
}

static void folder_close_shards(struct foreign_shard *s, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        foreign_rows_fini(&s[i].rows);
        foreign_scan_free(s[i].look);
        foreign_store_close(s[i].store);
    }
    wk_free(s);
}

int foreign_look(struct foreign_shard *s, wkim_slice key, wkim_slice *value)
{
    wkim_slice found;
    int rc = foreign_scan_seek(s->look, key);

    if (rc == WKIM_OK)
        rc = foreign_scan_next(s->look, &found, value);
    return rc == 1 ? wk_slice_eq(found, key) : rc;
}

/* ---- documents ------------------------------------------------------------------------------- */

/* *out NULL: there is none, which is an error only if it must be there. */
static int folder_json(const char *dir, const char *name, bool must, json_t **out, wkim_error *err)
{
    struct wk_buf text = WK_BUF_INIT;
    char path[PATH_BYTES];
    json_error_t why;

    snprintf(path, sizeof(path), "%s/%s", dir, name);
    int rc = foreign_file_all(path, JSON_BYTES_MAX, &text, err);
    if (rc == WKIM_OK) {
        *out = json_loadb((const char *)text.p, text.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, &why);
        if (!*out)
            rc = wk_fail(err, WKIM_ECORRUPT, "%.300s, line %d: %.100s", path, why.line, why.text);
    }
    wk_buf_fini(&text);
    return rc == WKIM_ENOTFOUND && !must ? WKIM_OK : rc;
}

static uint64_t folder_number(const json_t *object, const char *name)
{
    const json_int_t v = json_integer_value(json_object_get(object, name));
    return v > 0 ? (uint64_t)v : 0;
}

/* FNV-1 of 32 bits: it chooses the shard of a slot's log. */
static uint32_t folder_slot_hash(const char *digits)
{
    uint32_t h = 0x811c9dc5u;

    for (; *digits; digits++)
        h = h * 16777619u ^ (uint8_t)*digits;
    return h;
}

/* How far the node had applied the log of each slot. */
static int folder_read_applied(const struct wk_foreign *f, struct foreign_node *n, wkim_error *err)
{
    struct wk_buf samples = WK_BUF_INIT;
    static const uint8_t head[] = { 2, 2, 0, 0 };
    struct foreign_shard *s = NULL;
    char path[PATH_BYTES], digits[16];
    size_t n_shards = 0;

    snprintf(path, sizeof(path), "%s/cluster/logdb", n->path);
    n->applied = wk_calloc(f->slots, sizeof(*n->applied));
    int rc = n->applied ? folder_open_shards(f, path, &s, &n_shards, err)
                        : wk_fail(err, WKIM_ENOMEM, "out of memory");
    for (uint32_t slot = 0; rc == WKIM_OK && slot < f->slots; slot++) {
        const int len = snprintf(digits, sizeof(digits), "%u", slot);
        const uint64_t hash = wk_fnv1a64(wk_slice(digits, (size_t)len));
        uint8_t key[12];
        memcpy(key, head, sizeof(head));
        for (int i = 0; i < 8; i++)
            key[4 + i] = (uint8_t)(hash >> (56 - 8 * i));
        for (size_t i = 0; rc == WKIM_OK && i < n_shards; i++) {
            wkim_slice v;
            const int found = foreign_look(&s[i], wk_slice(key, sizeof(key)), &v);
            const struct foreign_sample sample = { folder_slot_hash(digits), s[i].number };
            if (found == 1)
                wk_buf_bytes(&samples, &sample, sizeof(sample));
            if (found == 1 && v.n >= 8)
                n->applied[slot] = foreign_number(wk_slice(v.p, 8));
            else if (found < 0)
                rc = wk_fail(err, found, "%.300s is damaged", path);
        }
    }
    if (rc == WKIM_OK && n_shards)
        rc = foreign_check_shard_count(f, path, s[n_shards - 1].number, &samples, err);
    wk_buf_fini(&samples);
    folder_close_shards(s, n_shards);
    return rc;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static int folder_open_node(const struct wk_foreign *f, struct foreign_node *n, const char *dir,
                            wkim_error *err)
{
    char path[PATH_BYTES];

    if (!wk_foreign_is_here(dir))
        return wk_fail(err, WKIM_ENOTFOUND,
                       "%.200s has no data of WuKongIM 2: name the folder with db/wukongimdb in it",
                       dir);
    snprintf(path, sizeof(path), "%s%s", dir, folder_exists(dir, "db/wukongimdb") ? "" : "/data");
    n->path = wk_strdup_n(path, strlen(path));
    if (!n->path)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    snprintf(path, sizeof(path), "%s/db/wukongimdb", n->path);
    int rc = folder_open_shards(f, path, &n->shards, &n->n_shards, err);
    if (rc == WKIM_OK)
        rc = folder_json(n->path, "cluster/config/remote.json", false, &n->document, err);
    if (rc == WKIM_OK && !f->opt.served)
        rc = folder_json(n->path, "conversationv2/conversations.json", false, &n->pending, err);
    return rc == WKIM_OK ? foreign_check_node(f, n, err) : rc;
}

/* The node with the newest document. */
static const struct foreign_node *folder_newest(const struct wk_foreign *f)
{
    const struct foreign_node *best = f->nodes;

    for (size_t i = 1; i < f->n_nodes; i++) {
        const json_t *d = f->nodes[i].document, *b = best->document;
        const uint64_t term = folder_number(d, "term"), most = folder_number(b, "term");
        if (term > most ||
            (term == most && folder_number(d, "version") > folder_number(b, "version")))
            best = &f->nodes[i];
    }
    return best;
}

int wk_foreign_open(struct wk_foreign **out, const char *const *dirs, size_t n,
                    const struct wk_foreign_options *opt, wkim_error *err)
{
    struct wk_foreign *f = wk_calloc(1, sizeof(*f));
    int rc = WKIM_OK;

    if (f)
        f->nodes = wk_calloc(n, sizeof(*f->nodes));
    if (!f || !f->nodes) {
        wk_free(f);
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    }
    f->opt = *opt;
    for (; rc == WKIM_OK && f->n_nodes < n; f->n_nodes++)
        rc = folder_open_node(f, &f->nodes[f->n_nodes], dirs[f->n_nodes], err);
    if (rc == WKIM_OK)
        rc = foreign_check_cluster(f, folder_newest(f), err);
    if (rc == WKIM_OK && n > 1) {
        f->slots = (uint32_t)folder_number(folder_newest(f)->document, "slotCount");
        if (f->slots == 0 || f->slots > SLOTS_MAX)
            rc = wk_fail(err, WKIM_ECORRUPT, "%.200s/cluster/config/remote.json has no slotCount",
                         f->nodes[0].path);
    }
    for (size_t i = 0; rc == WKIM_OK && n > 1 && i < n; i++)
        rc = folder_read_applied(f, &f->nodes[i], err);
    if (rc != WKIM_OK) {
        wk_foreign_close(f);
        return rc;
    }
    *out = f;
    return WKIM_OK;
}

void wk_foreign_close(struct wk_foreign *f)
{
    if (!f)
        return;
    for (size_t i = 0; i < f->n_nodes; i++) {
        struct foreign_node *n = &f->nodes[i];
        folder_close_shards(n->shards, n->n_shards);
        json_decref(n->document);
        json_decref(n->pending);
        wk_free(n->applied);
        wk_free(n->path);
    }
    foreign_ids_fini(&f->ids);
    wk_free(f->nodes);
    wk_free(f);
}

uint64_t wk_foreign_bytes(const struct wk_foreign *f)
{
    uint64_t n = 0;

    for (size_t i = 0; i < f->n_nodes; i++) {
        for (size_t k = 0; k < f->nodes[i].n_shards; k++)
            n += f->nodes[i].shards[k].store->bytes;
    }
    return n;
}

uint64_t wk_foreign_permille(const struct wk_foreign *f)
{
    return (uint64_t)(f->done * 1000);
}

bool wk_foreign_was_stopped(const struct wk_foreign *f)
{
    for (size_t i = 0; i < f->n_nodes; i++) {
        if (!f->nodes[i].pending)
            return false;
    }
    return true;
}

bool foreign_is_source(const struct wk_foreign *f, size_t node, wkim_slice key)
{
    const uint32_t slot = f->n_nodes > 1 ? wk_crc32_ieee(key) % f->slots : 0;
    size_t best = 0;

    for (size_t i = 1; i < f->n_nodes; i++) {
        if (f->nodes[i].applied[slot] > f->nodes[best].applied[slot])
            best = i;
    }
    return best == node;
}

int foreign_each_row(struct wk_foreign *f, const struct foreign_rows_of *t, void *arg)
{
    int rc = WKIM_OK;

    for (size_t i = 0; i < f->n_nodes; i++) {
        const struct foreign_node *n = &f->nodes[i];
        for (size_t k = 0; rc == WKIM_OK && k < (t->first_shard ? 1 : n->n_shards); k++) {
            struct foreign_rows *rows = &n->shards[k].rows;
            rc = foreign_rows_seek(rows, t->table, t->key_n, wk_slice(NULL, 0), 0);
            while (rc == WKIM_OK && (rc = foreign_rows_next(rows)) == 1)
                rc = t->each(arg, i, &rows->row);
        }
    }
    return rc;
}
