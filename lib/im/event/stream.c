/* The lanes of one message and the rows they are read from. */
#include "im/event/internal.h"
#include "im/channel/revision.h"

/* No text starts like this.  A client_msg_no that imitates it is never used as a name. */
static const uint8_t name_mark[] = { 0, 0xff, 's', 0xfe };

wkim_slice im_stream_name(uint8_t out[IM_STREAM_NAME_BYTES], uint64_t message_seq)
{
    const uint64_t bytes = htobe64(message_seq);

    memcpy(out, name_mark, sizeof(name_mark));
    memcpy(out + sizeof(name_mark), &bytes, sizeof(bytes));
    return wk_slice(out, IM_STREAM_NAME_BYTES);
}

uint64_t im_stream_name_seq(wkim_slice name)
{
    struct wk_cursor c = wk_cursor(name);

    if (name.n != IM_STREAM_NAME_BYTES || memcmp(name.p, name_mark, sizeof(name_mark)) != 0)
        return 0;
    (void)wk_cursor_bytes(&c, sizeof(name_mark));
    return wk_cursor_u64(&c);
}

void im_stream_free(struct im_stream *st)
{
    if (!st)
        return;
    wk_buf_fini(&st->address);
    wk_list_remove(&st->lru);
    wk_list_remove(&st->dirty);
    wk_list_remove(&st->flushing);
    for (size_t i = 0; i < st->n_lanes; i++) {
        im_lane_fini(st->lanes[i]);
        wk_free(st->lanes[i]);
    }
    wk_free(st->lanes);
    wk_buf_fini(&st->from_uid);
    wk_buf_fini(&st->routing);
    im_members_unref(st->first_members);
    wk_free(st);
}

wkim_slice im_stream_key(struct wk_key *k, const struct wk_channel_key *channel, wkim_slice name)
{
    size_t length = name.n;

    (void)im_key_with_name(k, channel, WK_LIT(""));
    for (; length >= 0x80; length >>= 7)
        wk_key_u8(k, (uint8_t)(length | 0x80));
    wk_key_u8(k, (uint8_t)length);
    wk_key_tail(k, name);
    return wk_slice(k->p, k->rc == WKIM_OK && k->n <= WK_ROW_KEY_BYTES_MAX ? k->n : 0);
}

struct im_stream *im_stream_find(struct im_slot *is, const struct wk_channel_key *channel,
                                 wkim_slice name)
{
    struct wk_key k;
    struct wk_map_entry *e =
        is->events ? wk_map_get(&is->events->streams, im_stream_key(&k, channel, name)) : NULL;

    return e ? WK_CONTAINER(e, struct im_stream, entry) : NULL;
}

struct im_lane *im_stream_lane(const struct im_stream *st, wkim_slice key)
{
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (wk_slice_eq(wk_buf_slice(&st->lanes[i]->key), key))
            return st->lanes[i];
    }
    return NULL;
}

bool im_stream_any_open(const struct im_stream *st)
{
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (st->lanes[i]->status == IM_LANE_OPEN)
            return true;
    }
    return false;
}

struct im_lane *im_stream_add_lane(struct im_stream *st, wkim_slice key)
{
    if (st->n_lanes == st->cap_lanes) {
        size_t cap = st->cap_lanes ? st->cap_lanes * 2 : 2;
        struct im_lane **v = wk_realloc(st->lanes, cap * sizeof(struct im_lane *));
        if (!v)
            return NULL;
        st->lanes = v;
        st->cap_lanes = cap;
    }
    struct im_lane *l = wk_calloc(1, sizeof(*l));
    if (!l)
        return NULL;
    wk_buf_bytes(&l->key, key.p, key.n);
    if (l->key.oom) {
        wk_free(l);
        return NULL;
    }
    st->lanes[st->n_lanes++] = l;
    return l;
}

void im_stream_remove_lane(struct im_stream *st, struct im_lane *l)
{
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (st->lanes[i] == l)
            st->lanes[i] = st->lanes[--st->n_lanes];
    }
    im_lane_fini(l);
    wk_free(l);
}

int im_stream_settle(struct im_stream *st)
{
    const struct im_lane *finish = im_stream_lane(st, WK_LIT(IM_LANE_FINISH));
    int rc = WKIM_OK;

    for (size_t i = 0; finish && im_lane_terminal(finish) && rc == WKIM_OK && i < st->n_lanes; i++)
        rc = im_lane_settle(st->lanes[i], finish);
    return rc;
}

static int stream_lane_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct im_stream *st = arg;
    struct wk_cursor c = wk_cursor(wk_slice(key.p + st->key_n, key.n - st->key_n));
    struct im_lane *l = im_stream_add_lane(st, wk_cursor_str(&c));

    if (!l)
        return WKIM_ENOMEM;
    int rc = c.bad ? WKIM_ECORRUPT : im_lane_row_decode(l, value);
    if (rc == WKIM_OK && l->seq > st->seq)
        st->seq = l->seq;
    if (rc == WKIM_OK && st->from_uid.n == 0)
        wk_buf_bytes(&st->from_uid, l->from_uid.p, l->from_uid.n);
    if (rc == WKIM_OK && l->message_id)
        st->message_id = l->message_id;
    return rc;
}

static int stream_chunk_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct im_stream *st = arg;
    struct wk_cursor c = wk_cursor(wk_slice(key.p + st->key_n, key.n - st->key_n));
    wkim_slice name = wk_cursor_str(&c);
    uint64_t number = wk_cursor_u64(&c);

    if (c.bad)
        return WKIM_ECORRUPT;
    struct im_lane *l = im_stream_lane(st, name);
    if (!l)
        l = im_stream_add_lane(st, name);
    const int rc = l ? im_lane_chunk_apply(l, number, value) : WKIM_ENOMEM;
    if (rc == WKIM_OK && st->from_uid.n == 0)
        wk_buf_bytes(&st->from_uid, l->from_uid.p, l->from_uid.n);
    return rc;
}

int im_stream_load(struct im_slot *is, const struct wk_channel_key *channel, wkim_slice name,
                   struct im_stream **out)
{
    struct wk_key k;
    const wkim_slice key = im_stream_key(&k, channel, name);
    struct wk_store *store = wk_slot_store(is->slot);
    uint32_t slot = wk_slot_id(is->slot);
    struct im_stream *st = wk_calloc(1, sizeof(*st) + key.n);

    *out = NULL;
    if (!st)
        return WKIM_ENOMEM;
    wk_list_init(&st->lru);
    wk_list_init(&st->dirty);
    wk_list_init(&st->flushing);
    st->key_n = key.n;
    memcpy(st->key, key.p, key.n);
    /* A client_msg_no may be longer than what events can be kept for. */
    const bool any = key.n != 0;
    int rc =
        any ? wk_row_scan(store, slot, IM_TABLE_LANE, key, wk_slice(NULL, 0), stream_lane_row, st)
            : WKIM_OK;
    if (rc == WKIM_OK && any)
        rc = wk_row_scan(store, slot, IM_TABLE_CHUNK, key, wk_slice(NULL, 0), stream_chunk_row, st);
    if (rc == WKIM_OK)
        rc = im_stream_settle(st);
    if (rc != WKIM_OK) {
        im_stream_free(st);
        return rc;
    }
    *out = st;
    return WKIM_OK;
}
