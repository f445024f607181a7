/* Logs of channels and their messages.
 *
 * In a cluster each node has its own copy of a log.  They are equal up to the place where a leader
 * was lost; behind it the copy counts whose last message has the highest term, then the longest.
 * Messages of the others from there on are orphans: readers of the cluster do not see them. */
#include "foreign/folder.h"

#define PART_HEAD 4

struct replica {
    size_t node;
    struct foreign_shard *shard; /* NULL: the node does not have the log */
    uint64_t last;               /* rows above it do not count */
    uint64_t highest, term;      /* of the last row there is */
};

static void messages_key(uint8_t *out, uint8_t part, uint64_t hash)
{
    const uint8_t head[] = { TABLE_MESSAGE, 1, part, 0 };

    memcpy(out, head, sizeof(head));
    for (int i = 0; i < 8; i++)
        out[4 + i] = (uint8_t)(hash >> (56 - 8 * i));
}

static struct wk_item messages_item(uint8_t kind, const struct foreign_row *r)
{
    return (struct wk_item){ .kind = kind,
                             .channel_id = r->column[8],
                             .channel_type = (uint8_t)foreign_number(r->column[9]),
                             .seq = foreign_number(wk_slice(r->key + 8, 8)),
                             .message_id = (int64_t)foreign_number(r->column[4]),
                             .from_uid = r->column[11],
                             .term = foreign_number(r->column[13]),
                             .client_msg_no = r->column[6],
                             .timestamp_ms = foreign_number(r->column[7]) * 1000,
                             .flags = foreign_number(r->column[1]) & 15,
                             .setting = (uint8_t)foreign_number(r->column[2]),
                             .expire_s = (uint32_t)foreign_number(r->column[3]),
                             .topic = r->column[10],
                             .payload = r->column[12] };
}

/* To the first row from `from` on: 1, 0 when there is none. */
static int messages_seek(struct foreign_rows *rows, uint64_t hash, uint64_t from)
{
    uint8_t key[12];

    messages_key(key, 1, hash);
    const int rc = foreign_rows_seek(rows, TABLE_MESSAGE, 16, wk_slice(key + 4, 8), from);
    return rc == WKIM_OK ? foreign_rows_next(rows) : rc;
}

/* ---- several copies -------------------------------------------------------------------------- */

static int messages_find_head(const struct foreign_node *n, uint64_t hash, struct replica *out)
{
    uint8_t key[12];
    wkim_slice v;
    int rc = 0;

    messages_key(key, PART_HEAD, hash);
    for (size_t i = 0; rc == 0 && i < n->n_shards; i++) {
        rc = foreign_look(&n->shards[i], wk_slice(key, sizeof(key)), &v);
        if (rc == 1 && v.n >= 8) {
            out->shard = &n->shards[i];
            out->last = foreign_number(wk_slice(v.p, 8));
        }
    }
    return rc < 0 ? rc : WKIM_OK;
}

int foreign_has_log(const struct wk_foreign *f, uint64_t hash)
{
    struct replica r = { .last = 0 };
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && r.last == 0 && i < f->n_nodes; i++)
        rc = messages_find_head(&f->nodes[i], hash, &r);
    return rc == WKIM_OK ? r.last > 0 : rc;
}

static int messages_find_end(struct replica *r, uint64_t hash)
{
    struct foreign_rows *rows = &r->shard->rows;
    int rc = messages_seek(rows, hash, r->last);

    if (rc == 0)
        rc = messages_seek(rows, hash, 0);
    for (; rc == 1; rc = foreign_rows_next(rows)) {
        r->highest = foreign_number(wk_slice(rows->row.key + 8, 8));
        r->term = foreign_number(rows->row.column[13]);
    }
    return rc;
}

static int messages_find_replicas(const struct wk_foreign *f, uint64_t hash, struct replica *all,
                                  size_t *best)
{
    int rc = WKIM_OK;

    *best = 0;
    for (size_t i = 0; rc == WKIM_OK && i < f->n_nodes; i++) {
        all[i] = (struct replica){ .node = i };
        rc = messages_find_head(&f->nodes[i], hash, &all[i]);
        if (rc == WKIM_OK && all[i].shard)
            rc = messages_find_end(&all[i], hash);
        const struct replica *b = &all[*best];
        if (all[i].shard && (!b->shard || all[i].term > b->term ||
                             (all[i].term == b->term && all[i].last > b->last)))
            *best = i;
    }
    return rc;
}

/* 0: no such row. */
static int messages_id(const struct replica *r, uint64_t hash, uint64_t seq, uint64_t *id)
{
    uint8_t key[22];
    wkim_slice v;

    *id = 0;
    if (!r->shard)
        return WKIM_OK;
    messages_key(key, 1, hash);
    for (int i = 0; i < 8; i++)
        key[12 + i] = (uint8_t)(seq >> (56 - 8 * i));
    key[20] = TABLE_MESSAGE;
    key[21] = 4;
    const int rc = foreign_look(r->shard, wk_slice(key, sizeof(key)), &v);
    if (rc == 1)
        *id = foreign_number(v);
    return rc < 0 ? rc : WKIM_OK;
}

/* Copies that agree in a message agree in all before it. */
static int messages_find_fork(const struct replica *r, const struct replica *best, uint64_t hash,
                              uint64_t *fork)
{
    const uint64_t end = r->highest < best->last ? r->highest : best->last;
    uint64_t low = 1, high = end + 1, mine, other;
    int rc = WKIM_OK;

    for (bool first = true; rc == WKIM_OK && low < high; first = false) {
        const uint64_t at = first ? end : low + (high - low) / 2; /* mostly there is no fork */
        rc = messages_id(r, hash, at, &mine);
        if (rc == WKIM_OK)
            rc = messages_id(best, hash, at, &other);
        if (mine == other)
            low = at + 1;
        else
            high = at;
    }
    *fork = low;
    return rc;
}

static int messages_was_told(const struct replica *all, size_t before, size_t best, uint64_t hash,
                             const struct wk_item *item)
{
    uint64_t id;

    for (size_t i = 0; i < before; i++) {
        const int rc = messages_id(&all[i], hash, item->seq, &id);
        if (rc != WKIM_OK)
            return rc;
        if (id == (uint64_t)item->message_id && (i != best || item->seq > all[best].last))
            return 1;
    }
    return 0;
}

static int messages_tell_orphans(struct foreign_reading *g, uint64_t hash,
                                 const struct replica *all, size_t best)
{
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < g->f->n_nodes; i++) {
        uint64_t fork = all[best].last + 1;
        if (all[i].shard && i != best)
            rc = messages_find_fork(&all[i], &all[best], hash, &fork);
        if (rc != WKIM_OK || !all[i].shard || all[i].highest < fork)
            continue;
        struct foreign_rows *rows = &all[i].shard->rows;
        for (rc = messages_seek(rows, hash, fork); rc == 1; rc = foreign_rows_next(rows)) {
            const struct wk_item item = messages_item(WK_ITEM_ORPHAN, &rows->row);
            rc = messages_was_told(all, i, best, hash, &item);
            if (rc == 0)
                rc = g->r->each(g->r->user, &item);
            if (rc < 0)
                break;
        }
    }
    return rc;
}

/* ---- one log --------------------------------------------------------------------------------- */

static int messages_tell_log(struct foreign_reading *g, struct foreign_shard *s, uint64_t hash,
                             uint64_t last)
{
    const struct foreign_head head = { hash, last };
    struct foreign_rows *rows = &s->rows;
    int rc = messages_seek(rows, hash, 0);

    if (rc == 0) {
        wk_buf_bytes(&g->nameless, &head, sizeof(head));
        return g->nameless.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    if (rc < 0)
        return rc;
    struct wk_item item = messages_item(WK_ITEM_LOG, &rows->row);
    item.last_seq = last;
    item.channel_hash = hash;
    const uint64_t have = g->r->have ? g->r->have(g->r->user, &item) : 0;
    rc = g->r->each(g->r->user, &item);
    if (rc == WKIM_OK)
        rc = have >= item.seq ? messages_seek(rows, hash, have + 1) : 1;
    while (rc == 1) {
        item = messages_item(WK_ITEM_MESSAGE, &rows->row);
        if (item.seq > last)
            return WKIM_OK;
        rc = g->r->each(g->r->user, &item);
        if (rc == WKIM_OK)
            rc = foreign_rows_next(rows);
    }
    return rc;
}

static int messages_merge(struct foreign_reading *g, size_t node, uint64_t hash)
{
    struct replica *all = wk_calloc(g->f->n_nodes, sizeof(*all));
    size_t best;
    int rc = all ? messages_find_replicas(g->f, hash, all, &best) : WKIM_ENOMEM;

    for (size_t i = 0; rc == WKIM_OK && i < node; i++) {
        if (all[i].shard) { /* its turn was with that node */
            wk_free(all);
            return WKIM_OK;
        }
    }
    if (rc == WKIM_OK)
        rc = messages_tell_log(g, all[best].shard, hash, all[best].last);
    if (rc == WKIM_OK)
        rc = messages_tell_orphans(g, hash, all, best);
    wk_free(all);
    return rc;
}

/* Hashes are spread evenly, and come in their order. */
static void messages_note_progress(struct wk_foreign *f, size_t node, const struct foreign_shard *s,
                                   uint64_t hash)
{
    const struct foreign_node *n = &f->nodes[node];
    const double shard = (double)(s - n->shards) + (double)hash / (double)UINT64_MAX;

    f->done = ((double)node + shard / (double)n->n_shards) / (double)f->n_nodes;
}

static int messages_read_shard(struct foreign_reading *g, size_t node, struct foreign_shard *s)
{
    uint8_t from[12];
    wkim_slice key, value;

    messages_key(from, PART_HEAD, 0);
    int rc = foreign_scan_seek(s->look, wk_slice(from, 4));
    while (rc == WKIM_OK && (rc = foreign_scan_next(s->look, &key, &value)) == 1) {
        if (key.n < 12 || memcmp(key.p, from, 4) != 0)
            return WKIM_OK;
        const uint64_t hash = foreign_number(wk_slice(key.p + 4, 8));
        const uint64_t last = foreign_number(wk_slice(value.p, value.n < 8 ? value.n : 8));
        messages_note_progress(g->f, node, s, hash);
        if (g->f->n_nodes == 1) {
            const bool skip = g->r->skip && g->r->skip(g->r->user, hash, last);
            rc = skip ? WKIM_OK : messages_tell_log(g, s, hash, last);
            continue;
        }
        rc = messages_merge(g, node, hash); /* looks elsewhere, this shard included */
        if (rc == WKIM_OK && hash == UINT64_MAX)
            return WKIM_OK;
        messages_key(from, PART_HEAD, hash + 1);
        if (rc == WKIM_OK)
            rc = foreign_scan_seek(s->look, wk_slice(from, sizeof(from)));
    }
    return rc;
}

static int messages_tell_nameless(struct foreign_reading *g)
{
    const struct foreign_head *h = (const void *)g->nameless.p;
    const size_t n = g->nameless.n / sizeof(*h);
    int rc = WKIM_OK;

    if (g->f->opt.messages_only)
        return WKIM_OK;
    for (size_t i = 0; rc == WKIM_OK && i < n; i++)
        rc = foreign_ids_want(&g->f->ids, h[i].hash);
    if (rc == WKIM_OK)
        rc = foreign_resolve(g->f);
    for (size_t i = 0; rc == WKIM_OK && i < n; i++) {
        struct wk_item item = { .kind = WK_ITEM_LOG, .last_seq = h[i].last };
        foreign_name(&g->f->ids, h[i].hash, &item);
        rc = g->r->each(g->r->user, &item);
    }
    return rc;
}

int foreign_read_logs(struct foreign_reading *g)
{
    int rc = WKIM_OK;

    for (size_t i = 0; i < g->f->n_nodes; i++) {
        for (size_t k = 0; rc == WKIM_OK && k < g->f->nodes[i].n_shards; k++)
            rc = messages_read_shard(g, i, &g->f->nodes[i].shards[k]);
    }
    return rc == WKIM_OK ? messages_tell_nameless(g) : rc;
}
