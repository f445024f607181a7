/* Makes the data folder of a version 2 node: groups with messages, members, tokens, conversations.
 *
 * usage: old_data DIR GROUPS MESSAGES          so many messages in each of the groups
 *        old_data DIR GROUPS MESSAGES MORE     that folder gets so many more, as in its log */
#include <inttypes.h>
#include <snappy-c.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include "base/buf.h"
#include "base/error.h"
#include "base/hash.h"
#include "foreign/folder.h"

#define SHARDS 8u
#define BLOCK 32768u
#define FILE_BYTES (64u << 20)
#define MEMBERS 3u
#define LOG_NUMBER 900000u
#define START_S 1700000000u

/* ---- files ----------------------------------------------------------------------------------- */

struct table {
    char dir[600];
    FILE *file;
    uint64_t number, at;
    struct wk_buf block, index, key, first, packed;
    struct wk_buf edits; /* of the manifest */
};

static void little(struct wk_buf *b, uint64_t v, size_t n)
{
    for (size_t i = 0; i < n; i++)
        wk_buf_u8(b, (uint8_t)(v >> 8 * i));
}

static uint32_t masked(const void *p, size_t n)
{
    const uint32_t c = wk_crc32c(0, p, n);
    return (c >> 15 | c << 17) + 0xa282ead8u;
}

static void write_all(FILE *f, const void *p, size_t n)
{
    if (fwrite(p, 1, n, f) != n) {
        perror("old_data");
        exit(1);
    }
}

static FILE *create(const char *dir, const char *name)
{
    char path[700];

    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *f = fopen(path, "w");
    if (!f) {
        perror(path);
        exit(1);
    }
    return f;
}

static void add_plain(struct wk_buf *b, wkim_slice key, wkim_slice value)
{
    wk_buf_varint(b, 0);
    wk_buf_varint(b, key.n);
    wk_buf_varint(b, value.n);
    wk_buf_bytes(b, key.p, key.n);
    wk_buf_bytes(b, value.p, value.n);
}

static void add_entry(struct wk_buf *b, wkim_slice key, uint64_t tag, wkim_slice value)
{
    const uint64_t tag_little = htole64(tag);

    wk_buf_varint(b, 0);
    wk_buf_varint(b, key.n + 8);
    wk_buf_varint(b, value.n);
    wk_buf_bytes(b, key.p, key.n);
    wk_buf_bytes(b, &tag_little, 8);
    wk_buf_bytes(b, value.p, value.n);
}

/* Its handle is appended to `handle`. */
static void end_block(struct table *t, struct wk_buf *b, struct wk_buf *handle)
{
    size_t n;

    little(b, 0, 4);
    little(b, 1, 4);
    n = snappy_max_compressed_length(b->n);
    wk_buf_clear(&t->packed);
    WK_ASSERT(wk_buf_reserve(&t->packed, n + 5) == WKIM_OK);
    snappy_compress((const char *)b->p, b->n, (char *)t->packed.p, &n);
    t->packed.n = n;
    wk_buf_varint(handle, t->at);
    wk_buf_varint(handle, n);
    wk_buf_u8(&t->packed, 1);
    little(&t->packed, masked(t->packed.p, n + 1), 4);
    write_all(t->file, t->packed.p, t->packed.n);
    t->at += t->packed.n;
    wk_buf_clear(b);
}

static void end_data_block(struct table *t)
{
    struct wk_buf handle = WK_BUF_INIT;

    if (t->block.n) {
        end_block(t, &t->block, &handle);
        add_entry(&t->index, wk_buf_slice(&t->key), 1, wk_buf_slice(&handle));
    }
    wk_buf_fini(&handle);
}

static void end_table(struct table *t)
{
    static const uint8_t magic[] = { 0xf0, 0x9f, 0xaa, 0xb3, 0xf0, 0x9f, 0xaa, 0xb3 };
    struct wk_buf footer = WK_BUF_INIT, meta = WK_BUF_INIT, handle = WK_BUF_INIT;

    if (!t->file)
        return;
    end_data_block(t);
    add_plain(&meta, WK_LIT("rocksdb.block.based.table.index.type"), WK_LIT("\0\0\0\0"));
    end_block(t, &meta, &handle);
    add_plain(&meta, WK_LIT("rocksdb.properties"), wk_buf_slice(&handle));
    wk_buf_u8(&footer, 1);
    end_block(t, &meta, &footer);
    end_block(t, &t->index, &footer);
    while (footer.n < 41)
        wk_buf_u8(&footer, 0);
    little(&footer, 2, 4);
    wk_buf_bytes(&footer, magic, sizeof(magic));
    write_all(t->file, footer.p, footer.n);
    fclose(t->file);
    wk_buf_varint(&t->edits, 100);
    wk_buf_varint(&t->edits, 6);
    wk_buf_varint(&t->edits, t->number);
    wk_buf_varint(&t->edits, t->at + footer.n);
    wk_buf_varint(&t->edits, t->first.n + 8);
    wk_buf_bytes(&t->edits, t->first.p, t->first.n);
    little(&t->edits, 1, 8);
    wk_buf_varint(&t->edits, t->key.n + 8);
    wk_buf_bytes(&t->edits, t->key.p, t->key.n);
    little(&t->edits, 1, 8);
    wk_buf_varint(&t->edits, 1);
    wk_buf_varint(&t->edits, 1);
    t->file = NULL;
    wk_buf_fini(&footer);
    wk_buf_fini(&meta);
    wk_buf_fini(&handle);
}

static void put_in_table(struct table *t, wkim_slice key, wkim_slice value)
{
    char name[32];

    if (t->file && t->at > FILE_BYTES)
        end_table(t);
    if (!t->file) {
        snprintf(name, sizeof(name), "%06" PRIu64 ".sst", ++t->number);
        t->file = create(t->dir, name);
        t->at = 0;
        wk_buf_clear(&t->first);
        wk_buf_bytes(&t->first, key.p, key.n);
    }
    if (t->block.n > BLOCK)
        end_data_block(t);
    add_entry(&t->block, key, 1ull << 8 | 1, value);
    wk_buf_clear(&t->key);
    wk_buf_bytes(&t->key, key.p, key.n);
}

/* A record file with one record after the other, in chunks. */
struct log {
    FILE *file;
    size_t at;
    uint32_t number; /* 0: a manifest */
};

static void put_record(struct log *l, wkim_slice s)
{
    const size_t head = l->number ? 11 : 7;
    static const uint8_t zeros[16];

    for (bool first = true, last = false; !last; first = false) {
        size_t left = BLOCK - l->at % BLOCK;
        if (left < 11) {
            write_all(l->file, zeros, left);
            l->at += left;
            left = BLOCK;
        }
        const size_t n = s.n < left - head ? s.n : left - head;
        struct wk_buf b = WK_BUF_INIT;
        last = n == s.n;
        little(&b, 0, 4);
        little(&b, n, 2);
        wk_buf_u8(&b, (uint8_t)((first ? last ? 1 : 2 : last ? 4 : 3) + (l->number ? 4 : 0)));
        if (l->number)
            little(&b, l->number, 4);
        wk_buf_bytes(&b, s.p, n);
        const uint32_t c = masked(b.p + 6, b.n - 6);
        for (int i = 0; i < 4; i++)
            b.p[i] = (uint8_t)(c >> 8 * i);
        write_all(l->file, b.p, b.n);
        l->at += b.n;
        s = wk_slice(s.p + n, s.n - n);
        wk_buf_fini(&b);
    }
}

/* ---- rows ------------------------------------------------------------------------------------ */

struct out {
    struct table *table; /* NULL: into the batch */
    struct wk_buf batch;
    uint32_t in_batch;
};

static void put(struct out *o, const struct wk_buf *key, wkim_slice value)
{
    if (o->table) {
        put_in_table(o->table, wk_buf_slice(key), value);
        return;
    }
    wk_buf_u8(&o->batch, 1);
    wk_buf_str(&o->batch, wk_buf_slice(key));
    wk_buf_str(&o->batch, value);
    o->in_batch++;
}

static void put_key(struct wk_buf *b, uint8_t table, uint8_t part, uint64_t a)
{
    wk_buf_clear(b);
    wk_buf_u8(b, table);
    wk_buf_u8(b, 1);
    wk_buf_u8(b, part);
    wk_buf_u8(b, 0);
    wk_buf_u64(b, a);
}

/* The column of a row whose primary key is in b. */
static void put_column(struct out *o, struct wk_buf *b, uint8_t column, wkim_slice value)
{
    wk_buf_u8(b, b->p[0]);
    wk_buf_u8(b, column);
    put(o, b, value);
    b->n -= 2;
}

static void put_number(struct out *o, struct wk_buf *b, uint8_t column, uint64_t v, size_t n)
{
    uint8_t p[8];

    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)(v >> 8 * (n - 1 - i));
    put_column(o, b, column, wk_slice(p, n));
}

struct group {
    uint64_t hash;
    uint32_t number;
};

static void put_message(struct out *o, struct wk_buf *b, const struct group *g, uint64_t seq)
{
    char id[24], from[24], no[48];
    uint8_t payload[200];
    uint64_t x = g->hash + seq * 0x9e3779b97f4a7c15u;

    for (size_t i = 0; i < sizeof(payload); i++) {
        x ^= x << 13, x ^= x >> 7, x ^= x << 17;
        payload[i] = (uint8_t)('a' + x % 26);
    }
    snprintf(id, sizeof(id), "g%u", g->number);
    snprintf(from, sizeof(from), "u%u-%u", g->number, (unsigned)(seq % MEMBERS));
    snprintf(no, sizeof(no), "no-%u-%" PRIu64, g->number, seq);
    put_key(b, TABLE_MESSAGE, 1, g->hash);
    wk_buf_u64(b, seq);
    put_number(o, b, 1, 2, 1);
    put_number(o, b, 2, 0, 1);
    put_number(o, b, 3, 0, 4);
    put_number(o, b, 4, (uint64_t)g->number << 32 | seq, 8);
    put_number(o, b, 5, seq, 8);
    put_column(o, b, 6, wk_str(no));
    put_number(o, b, 7, START_S + seq, 4);
    put_column(o, b, 8, wk_str(id));
    put_number(o, b, 9, 2, 1);
    put_column(o, b, 10, wk_slice(NULL, 0));
    put_column(o, b, 11, wk_str(from));
    put_column(o, b, 12, wk_slice(payload, sizeof(payload)));
    put_number(o, b, 13, 1, 8);
}

static void put_head(struct out *o, struct wk_buf *b, const struct group *g, uint64_t last)
{
    uint8_t v[16] = { 0 };

    for (int i = 0; i < 8; i++)
        v[i] = (uint8_t)(last >> (56 - 8 * i));
    put_key(b, TABLE_MESSAGE, 4, g->hash);
    put(o, b, wk_slice(v, sizeof(v)));
}

static void put_group(struct out *o, struct wk_buf *b, const struct group *g)
{
    char id[24];

    snprintf(id, sizeof(id), "g%u", g->number);
    put_key(b, TABLE_CHANNEL, 1, g->hash);
    put_column(o, b, 2, wk_str(id));
    put_number(o, b, 3, 2, 1);
    put_number(o, b, 10, START_S * 1000000000ull, 8);
}

static int by_hash(const void *a, const void *b)
{
    const struct group *x = a, *y = b;
    return x->hash < y->hash ? -1 : x->hash > y->hash;
}

/* Tables that have one row for each group or member; ascending by hash. */
static void put_members(struct out *o, struct wk_buf *b, const struct group *g, size_t n)
{
    struct group *u = calloc(n * MEMBERS + 1, sizeof(*u));
    char uid[24], id[24];

    for (size_t i = 0; i < n * MEMBERS; i++) {
        snprintf(uid, sizeof(uid), "u%u-%u", g[i / MEMBERS].number, (unsigned)(i % MEMBERS));
        u[i] = (struct group){ wk_fnv1a64(wk_str(uid)), (uint32_t)i };
    }
    qsort(u, n * MEMBERS, sizeof(*u), by_hash);
    for (int pass = 0; pass < 3; pass++) { /* tokens, conversations, their index */
        for (size_t i = 0; i < n * MEMBERS; i++) {
            const struct group *of = &g[u[i].number / MEMBERS];
            snprintf(uid, sizeof(uid), "u%u-%u", of->number, u[i].number % MEMBERS);
            snprintf(id, sizeof(id), "g%u", of->number);
            put_key(b, pass ? TABLE_CONVERSATION : TABLE_DEVICE, pass == 2 ? 2 : 1, u[i].hash);
            if (pass == 2) {
                b->n -= 8;
                wk_buf_u8(b, TABLE_CONVERSATION);
                wk_buf_u8(b, 1);
                wk_buf_u64(b, u[i].hash);
                wk_buf_u64(b, of->hash);
                put(o, b, wk_slice("\0\0\0\0\0\0\0\1", 8));
                continue;
            }
            if (pass == 1)
                wk_buf_u64(b, 1);
            put_column(o, b, 1, wk_str(uid));
            put_column(o, b, 2, wk_str(pass ? id : "token"));
            put_number(o, b, 3, pass ? 2 : 0, pass ? 1 : 8);
            put_number(o, b, 4, pass ? 0 : 1, 1);
            if (pass)
                put_number(o, b, 6, 1, 8);
        }
        if (pass == 0) {
            for (size_t i = 0; i < n; i++)
                put_group(o, b, &g[i]);
        }
    }
    free(u);
}

/* ---- shards ---------------------------------------------------------------------------------- */

static void write_manifest(struct table *t)
{
    struct log l = { .file = create(t->dir, "MANIFEST-000001") };
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, 1);
    wk_buf_str(&b, WK_LIT("leveldb.BytewiseComparator"));
    wk_buf_u8(&b, 2);
    wk_buf_varint(&b, LOG_NUMBER);
    wk_buf_u8(&b, 4);
    wk_buf_varint(&b, 1);
    wk_buf_bytes(&b, t->edits.p, t->edits.n);
    put_record(&l, wk_buf_slice(&b));
    fclose(l.file);
    fclose(create(t->dir, "marker.manifest.000001.MANIFEST-000001"));
    fclose(create(t->dir, "marker.format-version.000001.014"));
    fclose(create(t->dir, "LOCK"));
    wk_buf_fini(&b);
}

static void make_shard(const char *dir, const struct group *g, size_t n, uint64_t messages)
{
    struct table t = { .number = 0 };
    struct out o = { .table = &t };
    struct wk_buf b = WK_BUF_INIT;

    snprintf(t.dir, sizeof(t.dir), "%s", dir);
    for (size_t i = 0; i < n; i++) {
        for (uint64_t seq = 1; seq <= messages; seq++)
            put_message(&o, &b, &g[i], seq);
    }
    for (size_t i = 0; i < n; i++)
        put_head(&o, &b, &g[i], messages);
    put_members(&o, &b, g, n);
    end_table(&t);
    write_manifest(&t);
    struct wk_buf *const all[] = { &t.block, &t.index, &t.key, &t.first, &t.packed, &t.edits, &b };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        wk_buf_fini(all[i]);
}

static void grow_shard(const char *dir, const struct group *g, size_t n, uint64_t from, uint64_t to)
{
    struct log l = { .file = create(dir, "900000.log"), .number = LOG_NUMBER };
    struct out o = { .table = NULL };
    struct wk_buf b = WK_BUF_INIT, head = WK_BUF_INIT;
    uint64_t tag = 2;

    for (size_t i = 0; i < n; i++) {
        for (uint64_t seq = from + 1; seq <= to; seq++)
            put_message(&o, &b, &g[i], seq);
        put_head(&o, &b, &g[i], to);
        wk_buf_clear(&head);
        little(&head, tag, 8);
        little(&head, o.in_batch, 4);
        wk_buf_bytes(&head, o.batch.p, o.batch.n);
        put_record(&l, wk_buf_slice(&head));
        tag += o.in_batch;
        o.in_batch = 0;
        wk_buf_clear(&o.batch);
    }
    static const uint8_t zeros[11];
    const size_t left = BLOCK - l.at % BLOCK;
    write_all(l.file, zeros, left < sizeof(zeros) ? left : 0);
    wk_buf_clear(&head); /* the mark of a log that was closed */
    little(&head, 5ull << 48, 7);
    little(&head, LOG_NUMBER + 1, 4);
    write_all(l.file, head.p, head.n);
    fclose(l.file);
    wk_buf_fini(&o.batch);
    wk_buf_fini(&head);
    wk_buf_fini(&b);
}

static void write_documents(const char *root)
{
    static const char *const files[][3] = {
        { "cluster", NULL, NULL },
        { "cluster/config", "remote.json", "{\"slotCount\":64,\"nodes\":[{\"id\":1001}]}" },
        { "conversationv2", "conversations.json", "[]" }
    };
    char dir[600];

    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        snprintf(dir, sizeof(dir), "%s/%s", root, files[i][0]);
        (void)mkdir(dir, 0755);
        if (!files[i][1])
            continue;
        FILE *f = create(dir, files[i][1]);
        write_all(f, files[i][2], strlen(files[i][2]));
        fclose(f);
    }
}

int main(int argc, char **argv)
{
    const uint32_t groups = argc > 3 ? (uint32_t)strtoul(argv[2], NULL, 10) : 0;
    const uint64_t messages = argc > 3 ? strtoull(argv[3], NULL, 10) : 0;
    const uint64_t more = argc > 4 ? strtoull(argv[4], NULL, 10) : 0;
    struct group *g = calloc(groups + 1, sizeof(*g));
    char dir[600], id[24];

    if (groups == 0 || messages == 0) {
        fprintf(stderr, "usage: old_data DIR GROUPS MESSAGES [MORE]\n");
        return 2;
    }
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        size_t n = 0;
        for (uint32_t i = 0; i < groups; i++) {
            snprintf(id, sizeof(id), "g%u", i);
            const uint64_t hash = foreign_channel_hash(wk_str(id), 2);
            if (hash % SHARDS == shard)
                g[n++] = (struct group){ hash, i };
        }
        qsort(g, n, sizeof(*g), by_hash);
        for (int depth = 0; depth < 4; depth++) {
            static const char *const below[] = { "", "/db", "/db/wukongimdb", "" };
            snprintf(dir, sizeof(dir), "%s%s", argv[1], below[depth]);
            if (depth == 3)
                snprintf(dir, sizeof(dir), "%s/db/wukongimdb/shard%03u", argv[1], shard);
            (void)mkdir(dir, 0755);
        }
        if (!more)
            make_shard(dir, g, n, messages);
        grow_shard(dir, g, more ? n : 0, messages, messages + more);
    }
    if (!more)
        write_documents(argv[1]);
    free(g);
    return 0;
}
