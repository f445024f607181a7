/* Conversations: rows that their index knows, and those that an orderly stop wrote beside them. */
#include "foreign/folder.h"
#include <stdlib.h>
#include <wkim/id.h>
#include "base/hash.h"

/* The index of one user: channel hash -> id of the row that counts. */
struct index {
    uint64_t user;
    bool ended;           /* the scan stands behind the last entry */
    bool held;
    wkim_slice key, value;
    struct wk_buf pairs;  /* struct pair, ascending */
};
struct pair {
    uint64_t channel, row;
};

static const uint8_t index_head[] = { TABLE_CONVERSATION, 1, 2, 0, TABLE_CONVERSATION, 1 };
#define INDEX_KEY (sizeof(index_head) + 16)

static bool conversation_is_index(const struct index *x)
{
    return x->key.n == INDEX_KEY && memcmp(x->key.p, index_head, sizeof(index_head)) == 0;
}

static int conversation_step(struct index *x, struct foreign_shard *s)
{
    const int rc = foreign_scan_next(s->look, &x->key, &x->value);

    x->held = rc == 1;
    x->ended = rc != 1 || !conversation_is_index(x);
    return rc < 0 ? rc : WKIM_OK;
}

/* Rows and index ascend by user alike. */
static int conversation_load(struct index *x, struct foreign_shard *s, uint64_t user)
{
    int rc = WKIM_OK;

    x->user = user;
    wk_buf_clear(&x->pairs);
    while (rc == WKIM_OK && !x->ended) {
        const uint64_t at = foreign_number(wk_slice(x->key.p + sizeof(index_head), 8));
        if (at > user)
            break;
        const struct pair p = { foreign_number(wk_slice(x->key.p + sizeof(index_head) + 8, 8)),
                                foreign_number(x->value) };
        if (at == user)
            wk_buf_bytes(&x->pairs, &p, sizeof(p));
        rc = conversation_step(x, s);
    }
    return x->pairs.oom ? WKIM_ENOMEM : rc;
}

static int conversation_pair_order(const void *a, const void *b)
{
    const struct pair *x = a, *y = b;
    return x->channel < y->channel ? -1 : x->channel > y->channel;
}

/* Version 2 sees no other row. */
static bool conversation_counts(const struct index *x, const struct foreign_row *r,
                                const struct wk_item *item)
{
    const struct pair want = { .channel = foreign_channel_hash(item->channel_id,
                                                               item->channel_type) };
    const struct pair *p = x->pairs.n ? bsearch(&want, x->pairs.p, x->pairs.n / sizeof(want),
                                                sizeof(want), conversation_pair_order)
                                      : NULL;

    return foreign_row_has(r, 2) && p && p->row == foreign_number(wk_slice(r->key + 8, 8));
}

static int conversation_tell(struct foreign_reading *g, size_t node, const struct index *x,
                             const struct foreign_row *r)
{
    const struct wk_item item = { .kind = WK_ITEM_CONVERSATION,
                                  .uid = r->column[1],
                                  .channel_id = r->column[2],
                                  .channel_type = (uint8_t)foreign_number(r->column[3]),
                                  .command = (uint8_t)foreign_number(r->column[4]),
                                  .read_seq = foreign_number(r->column[6]),
                                  .deleted_seq = foreign_number(r->column[9]),
                                  .created_ms = foreign_number(r->column[7]) / 1000000,
                                  .updated_ms = foreign_number(r->column[8]) / 1000000 };

    if (!conversation_counts(x, r, &item) || !foreign_is_source(g->f, node, item.uid))
        return WKIM_OK;
    return g->r->each(g->r->user, &item);
}

static int conversation_read(struct foreign_reading *g, size_t node, struct foreign_shard *s)
{
    struct index x = { .ended = false };
    int rc = foreign_scan_seek(s->look, wk_slice(index_head, sizeof(index_head)));
    bool first = true;

    if (rc == WKIM_OK)
        rc = conversation_step(&x, s);
    if (rc == WKIM_OK)
        rc = foreign_rows_seek(&s->rows, TABLE_CONVERSATION, 16, wk_slice(NULL, 0), 0);
    while (rc == WKIM_OK && (rc = foreign_rows_next(&s->rows)) == 1) {
        const uint64_t user = foreign_number(wk_slice(s->rows.row.key, 8));
        rc = first || user != x.user ? conversation_load(&x, s, user) : WKIM_OK;
        first = false;
        if (rc == WKIM_OK)
            rc = conversation_tell(g, node, &x, &s->rows.row);
    }
    wk_buf_fini(&x.pairs);
    return rc;
}

/* ---- those of the last minute ---------------------------------------------------------------- */

static void conversation_index_key(uint8_t out[INDEX_KEY], const struct wk_item *item)
{
    const uint64_t hash[] = { wk_fnv1a64(item->uid),
                              foreign_channel_hash(item->channel_id, item->channel_type) };

    memcpy(out, index_head, sizeof(index_head));
    for (size_t i = 0; i < 16; i++)
        out[sizeof(index_head) + i] = (uint8_t)(hash[i / 8] >> (56 - 8 * (i % 8)));
}

/* 1: a row is stored. */
static int conversation_is_stored(struct foreign_reading *g, const struct wk_item *item)
{
    uint8_t key[INDEX_KEY];
    wkim_slice value;
    int rc = 0;

    conversation_index_key(key, item);
    for (size_t i = 0; i < g->f->n_nodes; i++) {
        if (!foreign_is_source(g->f, i, item->uid))
            continue;
        for (size_t k = 0; rc == 0 && k < g->f->nodes[i].n_shards; k++)
            rc = foreign_look(&g->f->nodes[i].shards[k], wk_slice(key, sizeof(key)), &value);
    }
    return rc;
}

/* Whether an earlier node has the same one. */
static bool conversation_was_told(const struct foreign_reading *g, size_t node,
                                  const struct wk_item *item)
{
    for (size_t i = 0; i < node; i++) {
        const json_t *row;
        size_t k;
        json_array_foreach(g->f->nodes[i].pending, k, row) {
            const json_t *id = json_object_get(row, "channel_id");
            if (wk_slice_eq(wk_slice(json_string_value(id), json_string_length(id)),
                            item->channel_id) &&
                json_integer_value(json_object_get(row, "channel_type")) == item->channel_type &&
                json_object_getn(json_object_get(row, "user_read_seqs"), (const char *)item->uid.p,
                                 item->uid.n))
                return true;
        }
    }
    return false;
}

static int conversation_tell_pending(struct foreign_reading *g, size_t node, json_t *row)
{
    const json_t *id = json_object_get(row, "channel_id");
    json_t *users = json_object_get(row, "user_read_seqs");
    struct wk_item item = {
        .kind = WK_ITEM_CONVERSATION,
        .channel_id = wk_slice(json_string_value(id), json_string_length(id)),
        .channel_type = (uint8_t)json_integer_value(json_object_get(row, "channel_type"))
    };
    int rc = WKIM_OK;

    item.command = wk_slice_ends_with(item.channel_id, WK_LIT("____cmd"));
    for (void *at = json_object_iter(users); rc == WKIM_OK && at;
         at = json_object_iter_next(users, at)) {
        item.uid = wk_str(json_object_iter_key(at));
        item.read_seq = (uint64_t)json_integer_value(json_object_iter_value(at));
        rc = conversation_is_stored(g, &item);
        if (rc == 0 && !conversation_was_told(g, node, &item))
            rc = g->r->each(g->r->user, &item);
        else if (rc == 1)
            rc = WKIM_OK;
    }
    return rc;
}

/* Without that file, both persons of a channel with messages get the conversation they lack. */
static int conversation_make_pair(void *arg, size_t node, const struct foreign_row *r)
{
    struct foreign_reading *g = arg;
    struct wk_item item = { .kind = WK_ITEM_CONVERSATION, .channel_id = r->column[1],
                            .channel_type = (uint8_t)foreign_column(r, 2) };
    wkim_channel_id id;

    wkim_channel_id_read(&id, item.channel_type, item.channel_id);
    if (item.channel_type != WKIM_CHANNEL_PERSON || !foreign_is_source(g->f, node, item.channel_id))
        return WKIM_OK;
    item.command = id.command != 0;
    int rc = foreign_has_log(g->f, foreign_channel_hash(item.channel_id, item.channel_type));
    for (size_t i = 0, n = rc == 1 ? id.n_uids : 0; rc >= 0 && i < n; i++) {
        item.uid = id.uids[i];
        if (item.uid.n == 0 || wk_slice_eq(item.uid, WK_LIT(WKIM_SYSTEM_UID)))
            continue;
        rc = conversation_is_stored(g, &item);
        if (rc == 0 && !conversation_was_told(g, g->f->n_nodes, &item))
            rc = g->r->each(g->r->user, &item);
    }
    return rc < 0 ? rc : WKIM_OK;
}

int foreign_read_conversations(struct foreign_reading *g)
{
    static const struct foreign_rows_of pairs = { TABLE_PLACEMENT, 8, false,
                                                  conversation_make_pair };
    int rc = WKIM_OK;

    for (size_t i = 0; i < g->f->n_nodes; i++) {
        for (size_t k = 0; rc == WKIM_OK && k < g->f->nodes[i].n_shards; k++)
            rc = conversation_read(g, i, &g->f->nodes[i].shards[k]);
    }
    for (size_t i = 0; rc == WKIM_OK && i < g->f->n_nodes; i++) {
        json_t *row;
        size_t k;
        json_array_foreach(g->f->nodes[i].pending, k, row) {
            rc = conversation_tell_pending(g, i, row);
            if (rc != WKIM_OK)
                break;
        }
    }
    return rc != WKIM_OK || wk_foreign_was_stopped(g->f) ? rc : foreign_each_row(g->f, &pairs, g);
}
