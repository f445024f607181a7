/* See disk.h.  A file is two images, what reads see and what is on the platters, and the list
 * of writes between them; the folder is two tables and the list of changes between them. */
#include "sim/disk.h"
#include <stdio.h>
#include <stdlib.h>
#include "base/hash.h"
#include "sim/time.h"

#define NAMES_MAX 512
#define FDS_MAX 512
#define NAME_BYTES 32
#define SECTOR 512

struct image {
    uint8_t *p;
    uint64_t n, cap;
};
struct write {
    uint64_t off, n;
    uint8_t *p;
};
struct inode {
    struct image seen, stored;
    struct write *writes; /* unsynced */
    size_t n_writes, cap;
    unsigned refs; /* names in both tables, open files, pending folder changes */
};
struct name {
    char name[NAME_BYTES];
    struct inode *inode;
};
struct folder {
    struct name names[NAMES_MAX];
    size_t n;
};
enum change_kind { CREATE, RENAME, UNLINK };
struct change {
    enum change_kind kind;
    char from[NAME_BYTES], to[NAME_BYTES];
    struct inode *inode;
};
struct wk_sim_disk {
    struct wk_rng rng;
    struct folder seen, stored;
    struct change *changes;
    size_t n_changes, change_cap;
    struct inode *fds[FDS_MAX];
    uint64_t ops, stop_at, space;
    uint64_t fail_from, fail_to; /* operations [from, to) fail */
    unsigned fail_syncs, fail_reads;
    bool stop_after, dead;
};

static void disk_image_write(struct image *m, uint64_t off, const uint8_t *p, uint64_t n)
{
    if (off + n > m->cap) {
        m->cap = (off + n) * 2;
        m->p = wk_sim_must(realloc(m->p, m->cap));
    }
    if (off + n > m->n) {
        if (off > m->n)
            memset(m->p + m->n, 0, off - m->n);
        m->n = off + n;
    }
    if (n > 0)
        memcpy(m->p + off, p, n);
}

static void disk_image_copy(struct image *to, const struct image *from)
{
    to->n = 0;
    disk_image_write(to, 0, from->p, from->n);
}

static void disk_writes_clear(struct inode *i)
{
    for (size_t k = 0; k < i->n_writes; k++)
        free(i->writes[k].p);
    i->n_writes = 0;
}

static void disk_inode_unref(struct inode *i)
{
    if (--i->refs > 0)
        return;
    disk_writes_clear(i);
    free(i->writes);
    free(i->seen.p);
    free(i->stored.p);
    free(i);
}

static struct name *disk_folder_find(struct folder *f, const char *name)
{
    for (size_t i = 0; i < f->n; i++) {
        if (strcmp(f->names[i].name, name) == 0)
            return &f->names[i];
    }
    return NULL;
}

static void disk_folder_remove(struct folder *f, const char *name)
{
    struct name *n = disk_folder_find(f, name);

    if (!n)
        return;
    disk_inode_unref(n->inode);
    memmove(n, n + 1, (size_t)(f->names + f->n - (n + 1)) * sizeof(*n));
    f->n--;
}

static void disk_folder_put(struct folder *f, const char *name, struct inode *i)
{
    i->refs++;
    disk_folder_remove(f, name);
    if (f->n == NAMES_MAX)
        abort();
    snprintf(f->names[f->n].name, NAME_BYTES, "%s", name);
    f->names[f->n++].inode = i;
}

static void disk_folder_clear(struct folder *f)
{
    while (f->n > 0)
        disk_folder_remove(f, f->names[0].name);
}

static void disk_folder_apply(struct folder *f, const struct change *c)
{
    if (c->kind == CREATE)
        disk_folder_put(f, c->to, c->inode);
    else if (c->kind == UNLINK)
        disk_folder_remove(f, c->from);
    else if (disk_folder_find(f, c->from)) {
        disk_folder_put(f, c->to, c->inode);
        disk_folder_remove(f, c->from);
    }
}

static void disk_change_add(struct wk_sim_disk *d, enum change_kind kind, const char *from,
                            const char *to, struct inode *i)
{
    if (d->n_changes == d->change_cap) {
        d->change_cap = d->change_cap ? d->change_cap * 2 : 8;
        d->changes = wk_sim_must(realloc(d->changes, d->change_cap * sizeof(*d->changes)));
    }
    struct change *c = &d->changes[d->n_changes++];
    memset(c, 0, sizeof(*c));
    c->kind = kind;
    c->inode = i;
    i->refs++;
    snprintf(c->from, NAME_BYTES, "%s", from);
    snprintf(c->to, NAME_BYTES, "%s", to);
    disk_folder_apply(&d->seen, c);
}

static void disk_changes_clear(struct wk_sim_disk *d)
{
    for (size_t i = 0; i < d->n_changes; i++)
        disk_inode_unref(d->changes[i].inode);
    d->n_changes = 0;
}

/* Counts one changing operation on a file (fd >= 0) or the folder.  False: the disk stopped before
 * it, or a cut closed the file. */
static bool disk_op_begin(struct wk_sim_disk *d, int fd)
{
    if (d->dead || (fd >= 0 && !d->fds[fd]))
        return false;
    d->ops++;
    if (d->stop_at != 0 && d->ops >= d->stop_at) {
        d->dead = true;
        return d->stop_after;
    }
    return true;
}

static bool disk_op_fails(const struct wk_sim_disk *d)
{
    return d->ops >= d->fail_from && d->ops < d->fail_to;
}

static int disk_op_end(const struct wk_sim_disk *d)
{
    return d->dead ? WKIM_EIO : WKIM_OK;
}

static int disk_open(void *user, const char *name, bool create, int *fd)
{
    struct wk_sim_disk *d = user;
    struct name *n = disk_folder_find(&d->seen, name);
    struct inode *inode = n ? n->inode : NULL;

    if (!create && (d->dead || !inode))
        return d->dead ? WKIM_EIO : WKIM_ENOTFOUND;
    if (create) {
        if (!disk_op_begin(d, -1) || disk_op_fails(d))
            return WKIM_EIO;
        if (d->seen.n == NAMES_MAX)
            return WKIM_ENOSPC;
        inode = wk_sim_must(calloc(1, sizeof(*inode)));
        disk_change_add(d, CREATE, "", name, inode);
    }
    for (int i = 0; i < FDS_MAX; i++) {
        if (d->fds[i])
            continue;
        d->fds[i] = inode;
        inode->refs++;
        *fd = i;
        return create ? disk_op_end(d) : WKIM_OK;
    }
    abort();
}

static int disk_close(void *user, int fd)
{
    struct wk_sim_disk *d = user;

    if (d->fds[fd]) /* a cut closed it already */
        disk_inode_unref(d->fds[fd]);
    d->fds[fd] = NULL;
    return WKIM_OK;
}

static void disk_inode_note(struct inode *f, uint64_t off, const wkim_slice *parts, size_t n)
{
    uint64_t total = 0;

    for (size_t i = 0; i < n; i++)
        total += parts[i].n;
    if (f->n_writes == f->cap) {
        f->cap = f->cap ? f->cap * 2 : 8;
        f->writes = wk_sim_must(realloc(f->writes, f->cap * sizeof(*f->writes)));
    }
    struct write *w = &f->writes[f->n_writes++];
    *w = (struct write){off, 0, wk_sim_must(malloc(total ? total : 1))};
    for (size_t i = 0; i < n; i++) {
        if (parts[i].n > 0)
            memcpy(w->p + w->n, parts[i].p, parts[i].n);
        w->n += parts[i].n;
    }
    disk_image_write(&f->seen, off, w->p, w->n);
}

static int disk_pwritev(void *user, int fd, const wkim_slice *parts, size_t n, uint64_t off)
{
    struct wk_sim_disk *d = user;
    uint64_t total = 0;

    if (!disk_op_begin(d, fd))
        return WKIM_EIO;
    if (disk_op_fails(d)) {
        const wkim_slice half = {parts[0].p, wk_rng_below(&d->rng, parts[0].n + 1)};
        disk_inode_note(d->fds[fd], off, &half, 1);
        return WKIM_EIO;
    }
    for (size_t i = 0; i < n; i++)
        total += parts[i].n;
    if (total > d->space)
        return WKIM_ENOSPC;
    if (d->space != UINT64_MAX)
        d->space -= total;
    disk_inode_note(d->fds[fd], off, parts, n);
    return disk_op_end(d);
}

static wkim_ssize disk_pread(void *user, int fd, void *p, size_t n, uint64_t off)
{
    struct wk_sim_disk *d = user;

    if (d->dead || !d->fds[fd])
        return WKIM_EIO;
    const struct image *m = &d->fds[fd]->seen;
    if (d->fail_reads > 0) {
        d->fail_reads--;
        return WKIM_EIO;
    }
    if (off >= m->n)
        return 0;
    if (n > m->n - off)
        n = m->n - off;
    memcpy(p, m->p + off, n);
    return (wkim_ssize)n;
}

static int disk_sync(void *user, int fd)
{
    struct wk_sim_disk *d = user;
    struct inode *f = d->fds[fd];

    if (!disk_op_begin(d, fd))
        return WKIM_EIO;
    if (d->fail_syncs > 0 ||
        disk_op_fails(d)) { /* the pages count as clean, never reach the platters */
        d->fail_syncs -= d->fail_syncs > 0;
        disk_writes_clear(f);
        return WKIM_EIO;
    }
    for (size_t i = 0; i < f->n_writes; i++)
        disk_image_write(&f->stored, f->writes[i].off, f->writes[i].p, f->writes[i].n);
    disk_writes_clear(f);
    return disk_op_end(d);
}

static int disk_size(void *user, int fd, uint64_t *n)
{
    struct wk_sim_disk *d = user;

    *n = d->fds[fd]->seen.n;
    return d->dead ? WKIM_EIO : WKIM_OK;
}

static int disk_allocate(void *user, int fd, uint64_t n)
{
    (void)user, (void)fd, (void)n;
    return WKIM_OK;
}

static int disk_rename(void *user, const char *from, const char *to)
{
    struct wk_sim_disk *d = user;
    const struct name *n = disk_folder_find(&d->seen, from);

    if (!disk_op_begin(d, -1) || disk_op_fails(d))
        return WKIM_EIO;
    if (!n)
        return WKIM_ENOTFOUND;
    disk_change_add(d, RENAME, from, to, n->inode);
    return disk_op_end(d);
}

static int disk_unlink(void *user, const char *name)
{
    struct wk_sim_disk *d = user;
    const struct name *n = disk_folder_find(&d->seen, name);

    if (!disk_op_begin(d, -1) || disk_op_fails(d))
        return WKIM_EIO;
    if (!n)
        return WKIM_ENOTFOUND;
    disk_change_add(d, UNLINK, name, "", n->inode);
    return disk_op_end(d);
}

static int disk_sync_dir(void *user)
{
    struct wk_sim_disk *d = user;

    if (!disk_op_begin(d, -1) || disk_op_fails(d))
        return WKIM_EIO;
    for (size_t i = 0; i < d->n_changes; i++)
        disk_folder_apply(&d->stored, &d->changes[i]);
    disk_changes_clear(d);
    return disk_op_end(d);
}

static int disk_list(void *user, void (*each)(void *arg, const char *name), void *arg)
{
    struct wk_sim_disk *d = user;

    for (size_t i = 0; i < d->seen.n; i++)
        each(arg, d->seen.names[i].name);
    return d->dead ? WKIM_EIO : WKIM_OK;
}

struct wk_sim_disk *wk_sim_disk_new(uint64_t seed)
{
    struct wk_sim_disk *d = wk_sim_must(calloc(1, sizeof(*d)));

    wk_rng_seed(&d->rng, seed);
    d->space = UINT64_MAX;
    return d;
}

void wk_sim_disk_free(struct wk_sim_disk *d)
{
    if (!d)
        return;
    wk_sim_disk_kill(d);
    disk_changes_clear(d);
    disk_folder_clear(&d->seen);
    disk_folder_clear(&d->stored);
    free(d->changes);
    free(d);
}

struct wk_fs wk_sim_disk_fs(struct wk_sim_disk *d)
{
    return (struct wk_fs){.user = d,
                          .open = disk_open,
                          .close = disk_close,
                          .pwritev = disk_pwritev,
                          .pread = disk_pread,
                          .sync = disk_sync,
                          .size = disk_size,
                          .allocate = disk_allocate,
                          .rename = disk_rename,
                          .unlink = disk_unlink,
                          .sync_dir = disk_sync_dir,
                          .list = disk_list};
}

static void disk_write_tear(struct wk_sim_disk *d, struct inode *f, const struct write *w)
{
    const uint64_t fate = wk_rng_below(&d->rng, 4);

    if (fate == 0 || w->n == 0)
        return;
    if (fate == 1) {
        disk_image_write(&f->stored, w->off, w->p, w->n);
        return;
    }
    if (fate == 2) {
        disk_image_write(&f->stored, w->off, w->p, wk_rng_below(&d->rng, w->n + 1));
        return;
    }
    for (uint64_t at = w->off; at < w->off + w->n;) { /* sectors of the file, not of the write */
        uint64_t end = (at / SECTOR + 1) * SECTOR;
        if (end > w->off + w->n)
            end = w->off + w->n;
        if (wk_rng_below(&d->rng, 2))
            disk_image_write(&f->stored, at, w->p + (at - w->off), end - at);
        at = end;
    }
}

static void disk_inode_cut(struct wk_sim_disk *d, struct inode *f, enum wk_sim_cut cut)
{
    for (size_t i = 0; i < f->n_writes; i++) {
        if (cut == WK_SIM_CUT_KEEP)
            disk_image_write(&f->stored, f->writes[i].off, f->writes[i].p, f->writes[i].n);
        else if (cut == WK_SIM_CUT_TEAR)
            disk_write_tear(d, f, &f->writes[i]);
    }
    disk_writes_clear(f);
    disk_image_copy(&f->seen, &f->stored);
}

void wk_sim_disk_kill(struct wk_sim_disk *d)
{
    for (int i = 0; i < FDS_MAX; i++)
        disk_close(d, i);
    d->dead = false;
    d->stop_at = 0;
}

void wk_sim_disk_cut(struct wk_sim_disk *d, enum wk_sim_cut cut)
{
    wk_sim_disk_kill(d);
    for (size_t i = 0; i < d->n_changes; i++) {
        if (cut == WK_SIM_CUT_KEEP || (cut == WK_SIM_CUT_TEAR && wk_rng_below(&d->rng, 2)))
            disk_folder_apply(&d->stored, &d->changes[i]);
    }
    disk_changes_clear(d);
    disk_folder_clear(&d->seen);
    for (size_t i = 0; i < d->stored.n; i++) {
        disk_folder_put(&d->seen, d->stored.names[i].name, d->stored.names[i].inode);
        disk_inode_cut(d, d->stored.names[i].inode, cut);
    }
}

uint64_t wk_sim_disk_ops(const struct wk_sim_disk *d)
{
    return d->ops;
}

void wk_sim_disk_stop_at(struct wk_sim_disk *d, uint64_t op, bool after)
{
    d->stop_at = op;
    d->stop_after = after;
}

bool wk_sim_disk_stopped(const struct wk_sim_disk *d)
{
    return d->dead;
}

void wk_sim_disk_fail_ops(struct wk_sim_disk *d, uint64_t op, uint64_t n)
{
    d->fail_from = op;
    d->fail_to = op + n;
}

void wk_sim_disk_fail_syncs(struct wk_sim_disk *d, unsigned n)
{
    d->fail_syncs = n;
}

void wk_sim_disk_fail_reads(struct wk_sim_disk *d, unsigned n)
{
    d->fail_reads = n;
}

void wk_sim_disk_space(struct wk_sim_disk *d, uint64_t bytes)
{
    d->space = bytes;
}

bool wk_sim_disk_flip(struct wk_sim_disk *d, const char *name, uint64_t off, unsigned bit)
{
    struct name *n = disk_folder_find(&d->seen, name);

    if (!n || off >= n->inode->seen.n)
        return false;
    n->inode->seen.p[off] ^= (uint8_t)(1u << bit);
    if (off < n->inode->stored.n)
        n->inode->stored.p[off] ^= (uint8_t)(1u << bit);
    return true;
}

const char *wk_sim_disk_name(const struct wk_sim_disk *d, size_t i, uint64_t *size)
{
    if (i >= d->seen.n)
        return NULL;
    *size = d->seen.names[i].inode->seen.n;
    return d->seen.names[i].name;
}

uint64_t wk_sim_disk_hash(const struct wk_sim_disk *d)
{
    uint64_t h = d->seen.n;

    for (size_t i = 0; i < d->seen.n; i++)
        h = wk_hash64(d->seen.names[i].inode->seen.p, d->seen.names[i].inode->seen.n, h);
    return h;
}
