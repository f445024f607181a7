/* Tables: sorted blocks, an index of them, range deletions.
 *
 * The last 53 bytes say where the two indexes are.  Block = entries | restart points u32* | their
 * count u32; behind it u8 compression | crc u32.  Entry = varint bytes shared with the key before |
 * varint bytes of the rest | varint length of the value | rest | value. */
#include "foreign/internal.h"
#include <snappy-c.h>
#include "base/hash.h"

#define FOOTER 53u
#define TAG 8u

struct handle {
    uint64_t at, n;
};

static uint32_t table_u32(const uint8_t *p)
{
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

static uint64_t table_u64(const uint8_t *p)
{
    return table_u32(p) | (uint64_t)table_u32(p + 4) << 32;
}

static struct handle table_handle(struct wk_cursor *c)
{
    struct handle h = { .at = wk_cursor_varint(c) };
    h.n = wk_cursor_varint(c);
    return h;
}

/* ---- blocks ---------------------------------------------------------------------------------- */

void foreign_block_fini(struct foreign_block *b)
{
    wk_buf_fini(&b->bytes);
    wk_buf_fini(&b->packed);
    wk_buf_fini(&b->key);
}

static int table_unpack(struct foreign_block *b, size_t n)
{
    const char *packed = (const char *)b->packed.p;
    size_t size;

    if (snappy_uncompressed_length(packed, n, &size) != SNAPPY_OK || size > FOREIGN_BLOCK_BYTES_MAX)
        return WKIM_ECORRUPT;
    wk_buf_clear(&b->bytes);
    if (wk_buf_reserve(&b->bytes, size + 1) != WKIM_OK)
        return WKIM_ENOMEM;
    if (snappy_uncompress(packed, n, (char *)b->bytes.p, &size) != SNAPPY_OK)
        return WKIM_ECORRUPT;
    b->bytes.n = size;
    return WKIM_OK;
}

static int table_block(struct foreign_table *t, struct handle h, struct foreign_block *b)
{
    if (h.n > FOREIGN_BLOCK_BYTES_MAX || h.at > t->file.size || h.n + 5 > t->file.size - h.at)
        return WKIM_ECORRUPT;
    const size_t n = (size_t)h.n;
    wk_buf_clear(&b->packed);
    wk_buf_clear(&b->key);
    if (wk_buf_reserve(&b->packed, n + 5) != WKIM_OK)
        return WKIM_ENOMEM;
    int rc = foreign_file_read(&t->file, h.at, b->packed.p, n + 5);
    if (rc != WKIM_OK)
        return rc;
    const uint32_t sum = wk_crc32c(0, b->packed.p, n + 1);
    if ((sum >> 15 | sum << 17) + 0xa282ead8u != table_u32(b->packed.p + n + 1)) {
        t->damaged = true;
        return WKIM_ECORRUPT;
    }
    if (b->packed.p[n] > 1)
        return WKIM_EVERSION;
    if (b->packed.p[n] == 1) {
        rc = table_unpack(b, n);
        if (rc != WKIM_OK)
            return rc;
    } else {
        const struct wk_buf plain = b->packed;
        b->packed = b->bytes;
        b->bytes = plain;
        b->bytes.n = n;
    }
    if (b->bytes.n < 4)
        return WKIM_ECORRUPT;
    const uint64_t tail = 4 + 4ull * table_u32(b->bytes.p + b->bytes.n - 4);
    if (tail > b->bytes.n)
        return WKIM_ECORRUPT;
    b->at = 0;
    b->end = b->bytes.n - (size_t)tail;
    return WKIM_OK;
}

bool foreign_block_next(struct foreign_block *b, int *rc)
{
    if (b->at == b->end)
        return false;
    struct wk_cursor c = wk_cursor(wk_slice(b->bytes.p + b->at, b->end - b->at));
    const uint64_t shared = wk_cursor_varint(&c), fresh = wk_cursor_varint(&c);
    const uint64_t n = wk_cursor_varint(&c);
    const wkim_slice rest = wk_cursor_bytes(&c, (size_t)fresh);
    b->value = wk_cursor_bytes(&c, (size_t)n);
    if (c.bad || shared > b->key.n) {
        *rc = WKIM_ECORRUPT;
        return false;
    }
    b->key.n = (size_t)shared;
    wk_buf_bytes(&b->key, rest.p, rest.n);
    b->at = (size_t)(c.p - b->bytes.p);
    if (b->key.oom)
        *rc = WKIM_ENOMEM;
    return !b->key.oom;
}

/* ---- the index ------------------------------------------------------------------------------- */

static int table_footer(struct foreign_table *t, struct handle *meta, struct handle *index)
{
    static const uint8_t magic[8] = { 0xf0, 0x9f, 0xaa, 0xb3, 0xf0, 0x9f, 0xaa, 0xb3 };
    uint8_t p[FOOTER];

    if (t->file.size < FOOTER)
        return WKIM_ECORRUPT;
    const int rc = foreign_file_read(&t->file, t->file.size - FOOTER, p, FOOTER);
    if (rc != WKIM_OK)
        return rc;
    if (memcmp(p + FOOTER - sizeof(magic), magic, sizeof(magic)) != 0)
        return WKIM_ECORRUPT;
    const uint32_t version = table_u32(p + FOOTER - 12);
    if (p[0] != 1 || version < 1 || version > 2)
        return WKIM_EVERSION;
    struct wk_cursor c = wk_cursor(wk_slice(p + 1, FOOTER - 13));
    *meta = table_handle(&c);
    *index = table_handle(&c);
    return c.bad ? WKIM_ECORRUPT : WKIM_OK;
}

/* The handle that stands under `name`; *n 0: there is none. */
static int table_find_meta(struct foreign_table *t, struct handle meta, const char *name,
                           struct handle *out)
{
    struct foreign_block b = { .at = 0 };
    int rc = table_block(t, meta, &b);

    *out = (struct handle){ 0 };
    while (rc == WKIM_OK && foreign_block_next(&b, &rc)) {
        struct wk_cursor c = wk_cursor(b.value);
        if (wk_slice_eq(wk_buf_slice(&b.key), wk_str(name)))
            *out = table_handle(&c);
        if (c.bad)
            rc = WKIM_ECORRUPT;
    }
    foreign_block_fini(&b);
    return rc;
}

/* Whether the index leads to more indexes. */
static int table_has_two_levels(struct foreign_table *t, struct handle meta, bool *two)
{
    struct foreign_block b = { .at = 0 };
    struct handle h;
    int rc = table_find_meta(t, meta, "rocksdb.properties", &h);

    *two = false;
    if (rc == WKIM_OK && h.n)
        rc = table_block(t, h, &b);
    while (rc == WKIM_OK && h.n && foreign_block_next(&b, &rc)) {
        if (wk_slice_eq(wk_buf_slice(&b.key), WK_LIT("rocksdb.block.based.table.index.type")))
            *two = b.value.n && b.value.p[0] == 2;
    }
    foreign_block_fini(&b);
    return rc;
}

static int table_add_places(struct foreign_table *t, struct handle index, bool two)
{
    struct foreign_block b = { .at = 0 };
    int rc = table_block(t, index, &b);

    while (rc == WKIM_OK && foreign_block_next(&b, &rc)) {
        struct wk_cursor c = wk_cursor(b.value);
        const struct handle h = table_handle(&c);
        if (c.bad || b.key.n < TAG || h.n > FOREIGN_BLOCK_BYTES_MAX || t->keys.n > UINT32_MAX) {
            rc = WKIM_ECORRUPT;
        } else if (two) {
            rc = table_add_places(t, h, false);
        } else {
            const struct foreign_place p = { .at = h.at, .n = (uint32_t)h.n,
                                             .key_at = (uint32_t)t->keys.n,
                                             .key_n = (uint32_t)(b.key.n - TAG) };
            wk_buf_bytes(&t->places, &p, sizeof(p));
            wk_buf_bytes(&t->keys, b.key.p, b.key.n - TAG);
        }
    }
    foreign_block_fini(&b);
    return rc != WKIM_OK ? rc : t->places.oom || t->keys.oom ? WKIM_ENOMEM : WKIM_OK;
}

int foreign_table_index(struct foreign_table *t)
{
    struct handle meta, index;
    bool two;

    if (t->indexed)
        return WKIM_OK;
    int rc = table_footer(t, &meta, &index);
    if (rc == WKIM_OK)
        rc = table_has_two_levels(t, meta, &two);
    if (rc == WKIM_OK)
        rc = table_add_places(t, index, two);
    t->indexed = rc == WKIM_OK;
    return rc;
}

/* The tag that a key ends with leaves it. */
static int table_entry(const struct foreign_block *b, struct foreign_entry *out)
{
    if (b->key.n < TAG)
        return WKIM_ECORRUPT;
    *out = (struct foreign_entry){ .key = wk_slice(b->key.p, b->key.n - TAG),
                                   .value = b->value,
                                   .tag = table_u64(b->key.p + b->key.n - TAG) };
    return WKIM_OK;
}

int foreign_table_ranges(struct foreign_table *t, foreign_range_fn each, void *arg)
{
    struct foreign_block b = { .at = 0 };
    struct handle meta, index, h = { 0 };
    struct foreign_entry e;
    int rc = table_footer(t, &meta, &index);

    if (rc == WKIM_OK)
        rc = table_find_meta(t, meta, "rocksdb.range_del2", &h);
    if (rc == WKIM_OK && h.n)
        rc = table_block(t, h, &b);
    while (rc == WKIM_OK && h.n && foreign_block_next(&b, &rc)) {
        rc = table_entry(&b, &e);
        if (rc == WKIM_OK)
            rc = each(arg, &e);
    }
    foreign_block_fini(&b);
    return rc;
}

void foreign_table_close(struct foreign_table *t)
{
    foreign_file_close(&t->file);
    wk_buf_fini(&t->places);
    wk_buf_fini(&t->keys);
}

/* ---- entries in their order ------------------------------------------------------------------ */

int foreign_key_compare(wkim_slice a, wkim_slice b)
{
    const size_t n = a.n < b.n ? a.n : b.n;
    const int d = n ? memcmp(a.p, b.p, n) : 0;

    return d ? d : a.n < b.n ? -1 : a.n > b.n;
}

int foreign_entry_compare(const struct foreign_entry *a, const struct foreign_entry *b)
{
    const int d = foreign_key_compare(a->key, b->key);

    return d ? d : a->tag > b->tag ? -1 : a->tag < b->tag;
}

static wkim_slice table_place_key(const struct foreign_table *t, const struct foreign_place *p)
{
    return wk_slice(p->key_n ? t->keys.p + p->key_at : NULL, p->key_n);
}

static const struct foreign_place *table_place(const struct foreign_table *t, size_t i)
{
    return (const struct foreign_place *)(const void *)t->places.p + i;
}

int foreign_table_next(struct foreign_table_at *a)
{
    const size_t n = a->table->places.n / sizeof(struct foreign_place);
    int rc = WKIM_OK;

    while (!foreign_block_next(&a->block, &rc)) {
        if (rc != WKIM_OK || a->next == n)
            return rc;
        const struct foreign_place *p = table_place(a->table, a->next++);
        rc = table_block(a->table, (struct handle){ p->at, p->n }, &a->block);
        if (rc != WKIM_OK)
            return rc;
    }
    rc = table_entry(&a->block, &a->entry);
    return rc == WKIM_OK ? 1 : rc;
}

int foreign_table_seek(struct foreign_table_at *a, struct foreign_table *t, wkim_slice from)
{
    int rc = foreign_table_index(t);
    size_t low = 0, high = t->places.n / sizeof(struct foreign_place);

    if (rc != WKIM_OK)
        return rc;
    while (low < high) {
        const size_t i = low + (high - low) / 2;
        const struct foreign_place *p = table_place(t, i);
        if (foreign_key_compare(table_place_key(t, p), from) < 0)
            low = i + 1;
        else
            high = i;
    }
    a->table = t;
    a->next = low;
    a->block.at = a->block.end = 0;
    do
        rc = foreign_table_next(a);
    while (rc == 1 && foreign_key_compare(a->entry.key, from) < 0);
    return rc;
}
