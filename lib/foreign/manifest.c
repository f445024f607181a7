/* The manifest: edits that say which tables a store consists of. */
#include "foreign/internal.h"
#include <stdlib.h>

#define FILES_MAX 4000000u
#define TAG 8u

enum manifest_tag {
    TAG_COMPARER = 1,
    TAG_LOG = 2,
    TAG_NEXT_FILE = 3,
    TAG_LAST_SEQUENCE = 4,
    TAG_DELETED_FILE = 6,
    TAG_EARLIER_LOG = 9,
    TAG_NEW_FILE = 100,
    TAG_NEW_FILE_WITH_MORE = 103
};

static struct foreign_listed *manifest_files(const struct foreign_manifest *m, size_t *n)
{
    *n = m->files.n / sizeof(struct foreign_listed);
    return (struct foreign_listed *)(void *)m->files.p;
}

static void manifest_drop(struct foreign_listed *f)
{
    wk_buf_fini(&f->first);
    wk_buf_fini(&f->last);
}

void foreign_manifest_fini(struct foreign_manifest *m)
{
    size_t n;
    struct foreign_listed *f = manifest_files(m, &n);

    for (size_t i = 0; i < n; i++)
        manifest_drop(&f[i]);
    wk_buf_fini(&m->files);
}

/* Tables come and go at the end of a manifest, so the search begins there. */
static void manifest_remove(struct foreign_manifest *m, uint64_t level, uint64_t number)
{
    size_t n;
    struct foreign_listed *f = manifest_files(m, &n);

    for (size_t i = n; i > 0; i--) {
        if (f[i - 1].number != number || f[i - 1].level != level)
            continue;
        manifest_drop(&f[i - 1]);
        memmove(&f[i - 1], &f[i], (n - i) * sizeof(*f));
        m->files.n -= sizeof(*f);
        return;
    }
}

static void manifest_key(struct wk_buf *out, struct wk_cursor *c)
{
    const wkim_slice key = wk_cursor_str(c);

    if (key.n < TAG)
        c->bad = true;
    else
        wk_buf_bytes(out, key.p, key.n - TAG);
}

static int manifest_add(struct foreign_manifest *m, struct wk_cursor *c, bool more)
{
    struct foreign_listed f = { .level = 0 };
    const uint64_t level = wk_cursor_varint(c);

    f.level = (uint32_t)level;
    f.number = wk_cursor_varint(c);
    f.size = wk_cursor_varint(c);
    manifest_key(&f.first, c);
    manifest_key(&f.last, c);
    (void)wk_cursor_varint(c); /* lowest and highest sequence number */
    (void)wk_cursor_varint(c);
    while (more && !c->bad && wk_cursor_varint(c) != 1)
        (void)wk_cursor_str(c);
    if (!c->bad && level < FOREIGN_LEVELS && !f.first.oom && !f.last.oom &&
        m->files.n / sizeof(f) < FILES_MAX) {
        wk_buf_bytes(&m->files, &f, sizeof(f));
        if (!m->files.oom)
            return WKIM_OK;
        m->files.oom = false;
        manifest_drop(&f);
        return WKIM_ENOMEM;
    }
    const bool oom = f.first.oom || f.last.oom;
    manifest_drop(&f);
    return oom ? WKIM_ENOMEM : WKIM_ECORRUPT;
}

static int manifest_edit(struct foreign_manifest *m, wkim_slice edit, wkim_error *err)
{
    struct wk_cursor c = wk_cursor(edit);
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&c) && !c.bad) {
        const uint64_t tag = wk_cursor_varint(&c);
        uint64_t level;

        switch (tag) {
        case TAG_COMPARER:
            if (!wk_slice_eq(wk_cursor_str(&c), WK_LIT("leveldb.BytewiseComparator")))
                return wk_fail(err, WKIM_EVERSION, "the order of its keys is not known");
            break;
        case TAG_LOG: m->log = wk_cursor_varint(&c); break;
        case TAG_LAST_SEQUENCE: m->last_seq = wk_cursor_varint(&c); break;
        case TAG_NEXT_FILE:
        case TAG_EARLIER_LOG: (void)wk_cursor_varint(&c); break;
        case TAG_DELETED_FILE:
            level = wk_cursor_varint(&c);
            manifest_remove(m, level, wk_cursor_varint(&c));
            break;
        case TAG_NEW_FILE:
        case TAG_NEW_FILE_WITH_MORE:
            rc = manifest_add(m, &c, tag == TAG_NEW_FILE_WITH_MORE);
            break;
        default:
            return wk_fail(err, WKIM_EVERSION, "the manifest has an unknown edit (%llu)",
                           (unsigned long long)tag);
        }
    }
    rc = rc == WKIM_OK && c.bad ? WKIM_ECORRUPT : rc;
    return rc == WKIM_OK ? rc : wk_fail(err, rc, "an edit of the manifest makes no sense");
}

static int manifest_order(const void *a, const void *b)
{
    const struct foreign_listed *x = a, *y = b;

    if (x->level != y->level)
        return x->level < y->level ? -1 : 1;
    const int d = foreign_key_compare(wk_buf_slice(&x->first), wk_buf_slice(&y->first));
    return d ? d : x->number < y->number ? -1 : x->number > y->number;
}

int foreign_manifest_read(struct foreign_manifest *m, uint8_t *p, size_t n, wkim_error *err)
{
    struct foreign_records r = { .p = p, .n = n };
    struct foreign_listed *f;
    wkim_slice edit;
    int rc = WKIM_OK;

    *m = (struct foreign_manifest){ .log = 0 };
    while (rc == WKIM_OK && foreign_records_next(&r, &edit))
        rc = manifest_edit(m, edit, err);
    if (rc == WKIM_OK && (r.damaged || m->log == 0))
        rc = wk_fail(err, WKIM_ECORRUPT, "the manifest is damaged");
    f = manifest_files(m, &n);
    if (n)
        qsort(f, n, sizeof(*f), manifest_order);
    return rc;
}
