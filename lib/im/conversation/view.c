#include "im/conversation/view.h"
#include <stdlib.h>
#include <sys/param.h>
#include "im/conversation/state.h"

#define LONG_BYTES (1u << 20) /* encoding more would hold up the slots of the shard */

void im_conv_view_fini(struct im_conv_view *v)
{
    im_account_fini(&v->account);
    wk_scatter_free(v->heads);
    wk_scatter_free(v->again);
    wk_buf_fini(&v->text);
    wk_free(v->items);
}

wkim_slice im_conv_view_id(const struct im_conv_view *v, const struct im_conv_item *it)
{
    return wk_slice(v->text.p ? v->text.p + it->key_off : NULL, it->key_len);
}

static bool view_has_room(struct im_conv_view *v)
{
    if (v->n == v->cap) {
        const struct im_account *a = &v->account;
        const size_t expected = a->whole && !a->indexed ? MIN(a->n_rows, v->max) : 0;
        const size_t cap = v->cap ? v->cap * 2 : MAX(expected, 64);
        struct im_conv_item *items = wk_realloc(v->items, cap * sizeof(*items));
        if (!items)
            return false;
        v->items = items;
        v->cap = cap;
    }
    return true;
}

int im_conv_view_add(struct im_conv_view *v, const struct wk_channel_key *key,
                     const struct wk_row_conversation *row)
{
    if (v->n == v->max)
        return 1;
    if (!view_has_room(v))
        return WKIM_ENOMEM;
    struct im_conv_item *it = &v->items[v->n];
    *it = (struct im_conv_item){ .key_off = (uint32_t)v->text.n, .key_len = (uint32_t)key->id.n,
                                 .type = key->type, .row = *row, .number = v->added++ };
    wk_buf_bytes(&v->text, key->id.p, key->id.n);
    if (v->text.oom)
        return WKIM_ENOMEM;
    if (row->has_extra && v->count) {
        const int rc = im_conv_extra_get(wk_slot_store(v->is->slot), wk_slot_id(v->is->slot),
                                         v->uid, key, &v->text);
        if (rc != WKIM_OK)
            return rc;
        it->extra_len = (uint32_t)v->text.n - it->key_off - it->key_len;
    }
    v->n++;
    return 0;
}

void im_conv_view_open(struct im_conv_view *v, im_read_fn opened)
{
    v->account.uid = v->uid;
    v->n_accounts = 1;
    im_accounts_open(v->is, v->call, &v->account, &v->n_accounts, true, opened);
}

void im_conv_view_load(struct im_conv_view *v, im_read_fn read, im_read_fn after)
{
    if (v->call->code != WKIM_OK || !v->account.whole || v->account.indexed)
        im_account_read(&v->account, v->call, true, read, after);
    else if (im_read_small(v->is, v->call, v->uid, read, after) == WK_CALL_DONE)
        after(v->is, v->call);
}

static int view_row_found(void *v, const struct wk_channel_key *key,
                          const struct wk_row_conversation *row)
{
    return im_conv_view_add(v, key, row);
}

int im_conv_view_next(struct im_conv_view *v)
{
    v->n = 0;
    wk_buf_clear(&v->text);
    return im_account_next(&v->account, v->max, view_row_found, v);
}

int im_conv_view_move(struct im_conv_view *to, struct im_conv_view *from)
{
    for (size_t i = 0; i < from->n; i++) {
        const struct im_conv_item *it = &from->items[i];
        const uint32_t key_off = (uint32_t)to->text.n;
        wk_buf_bytes(&to->text, im_conv_view_id(from, it).p, it->key_len + it->extra_len);
        if (to->text.oom || !view_has_room(to))
            return WKIM_ENOMEM;
        to->items[to->n] = *it;
        to->items[to->n++].key_off = key_off;
    }
    from->n = from->text.n = 0;
    return WKIM_OK;
}

int im_conv_view_get(const struct im_conv_view *v, const struct wk_channel_key *key,
                     struct wk_row_conversation *out)
{
    const struct im_account unopened = { .uid = v->uid, .is = v->is };
    int rc = im_account_get(v->account.is ? &v->account : &unopened, key, out);

    if (rc == WKIM_OK && out->kind == WK_CONVERSATION_SUSPENDED)
        rc = WKIM_ENOTFOUND;
    if (rc != WKIM_OK)
        *out = (struct wk_row_conversation){ 0 };
    return rc;
}

wkim_slice im_conv_shown_id(const struct im_conv_view *v, const struct wk_channel_key *key)
{
    const wkim_channel_id id = im_key_id(key);

    return key->type == WKIM_CHANNEL_PERSON ? wkim_channel_id_peer(&id, v->uid) : key->id;
}

bool im_conv_key_hidden(const struct im_conv_view *v, const struct wk_channel_key *key)
{
    if (key->type != WKIM_CHANNEL_PERSON)
        return false;
    const wkim_channel_id id = im_key_id(key);
    return im_is_system_chat(&id, v->uid);
}

bool im_conv_view_hidden(const struct im_conv_view *v, const struct im_conv_item *it)
{
    return im_conv_key_hidden(v, &(struct wk_channel_key){ it->type, im_conv_view_id(v, it) });
}

static int view_by_activation(const void *a, const void *b)
{
    const struct im_conv_item *x = a, *y = b;
    const uint64_t x_ms = im_conv_activation_ms(&x->row), y_ms = im_conv_activation_ms(&y->row);

    if (x_ms != y_ms)
        return x_ms < y_ms ? 1 : -1;
    return (x->number > y->number) - (x->number < y->number);
}

void im_conv_view_sort_by_activation(struct im_conv_view *v)
{
    for (size_t i = 0; i < v->n; i++)
        v->items[i].number = i;
    if (v->n)
        qsort(v->items, v->n, sizeof(*v->items), view_by_activation);
}

static void view_encode(struct im_slot *is, struct wk_call *c)
{
    struct im_conv_view *v = c->mark;
    (void)is;

    v->encode(v);
}

static void view_finish(struct im_slot *is, struct wk_call *c)
{
    struct im_conv_view *v = c->mark;
    (void)is;

    c->code = v->rc != WKIM_OK ? v->rc : c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    v->done(v);
    wk_call_finish(c);
}

void im_conv_view_finish(struct im_conv_view *v)
{
    struct wk_call *c = v->call;
    size_t bytes = 0;

    for (size_t i = 0; i < v->n; i++)
        bytes += im_conv_item_bytes(&v->items[i]) + 2 * (size_t)v->items[i].key_len;
    c->mark = v;
    if (v->rc == WKIM_OK) {
        if (bytes > LONG_BYTES &&
            im_read_then(v->is, c, view_encode, view_finish) == WK_CALL_PENDING)
            return;
        v->encode(v);
    }
    view_finish(v->is, c);
}

void im_conv_view_row(const struct im_conv_view *v, const struct im_conv_item *it,
                      struct im_conv_row *out)
{
    wkim_slice id = im_conv_view_id(v, it);
    const struct im_unread_terms terms = { .read = it->row.read_seq,
                                           .forced = im_conv_forced(&it->row),
                                           .own = it->head.own,
                                           .hidden = it->row.deleted_seq,
                                           .floor = it->head.floor,
                                           .last = it->head.last,
                                           .gaps = it->head.holes };
    const uint64_t read = im_read_to(terms.read, terms.forced, terms.own);
    const struct wk_channel_key key = { it->type, id };

    *out = (struct im_conv_row){ .type = it->type, .stored_id = id };
    out->channel_id = im_conv_shown_id(v, &key);
    out->unread = im_unread_count(&terms);
    out->mention_seq = it->head.mention_seq;
    out->read_seq = MIN(read, terms.last);
    out->deleted_seq = it->row.deleted_seq;
    out->timestamp_ms = it->head.newest_ms;
    out->last_seq = it->head.newest_seq;
    out->last_client_msg_no = it->head.newest_no;
    out->updated_ms = it->row.updated_ms;
    out->version =
        (it->head.newest_ms ? it->head.newest_ms / 1000 : it->row.updated_ms / 1000) * 1000000000u;
    if (it->row.state_ms * 1000000u > out->version)
        out->version = it->row.state_ms * 1000000u;
    out->n_recents = it->head.n_recents;
    out->recents = it->head.recents;
}

void im_conv_view_put(const struct im_conv_view *v, const struct im_conv_item *it,
                      struct im_conv_row row, struct wk_buf *out)
{
    const bool has_settings = it->row.state_ms && !it->omit;

    row.state |= has_settings ? IM_CONV_HAS_SETTINGS : 0;
    im_conv_row_encode(out, &row);
    if (!has_settings)
        return;
    const struct im_conv_settings settings = {
        .mute_until = (uint64_t)it->row.mute_until,
        .pinned = it->row.pinned,
        .extra = wk_slice(v->text.p + it->key_off + it->key_len, it->extra_len)
    };
    im_conv_settings_encode(out, &settings);
}
