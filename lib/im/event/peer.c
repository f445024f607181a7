/* An event on a message of a person channel that names the receiver only.  The receiver's slot
 * knows the sender of young messages; of others it asks the channels that the receiver talks in,
 * but only those whose peer owns its numbers (im_owns_msgno). */
#include "im/event/event.h"
#include "cluster/scatter.h"
#include "im/channel/msgno.h"
#include "im/event/lane.h"
#include "im/deliver/deliver.h"

#define PEERS_MAX 10000

struct peer {
    struct im_slot *is;
    struct wk_call *call;
    uint16_t op;
    wkim_slice uid, client_msg_no, rest; /* borrowed from the call */
    struct wk_buf keys;                  /* of person channels, repeated str id */
    uint32_t n;
};

static int peer_request_of(const struct peer *p, wkim_slice stored_id, struct wk_buf *out)
{
    struct wk_cursor c = wk_cursor(p->rest);
    struct wk_channel_key none;
    struct im_event e;

    if (p->op == IM_EVENT) {
        if (im_event_decode(&e, p->rest) != WKIM_OK)
            return WKIM_EPROTO;
        e.stored_id = stored_id;
        im_event_encode(out, &e);
    } else {
        im_channel_key_decode(&c, &none);
        im_channel_key_encode(out, WKIM_CHANNEL_PERSON, stored_id);
        const wkim_slice rest = wk_cursor_rest(&c);
        wk_buf_bytes(out, rest.p, rest.n);
    }
    return c.bad ? WKIM_EPROTO : out->oom ? WKIM_ENOMEM : WKIM_OK;
}

/* To the pair's slot; after WKIM_OK the call is not ours any more.  Nobody is known: it was the
 * system, or there is no such message. */
static int peer_go_on(const struct peer *p, wkim_slice from)
{
    struct wk_cluster *cl = wk_slot_cluster(p->is->slot);
    struct wk_buf sid = WK_BUF_INIT, in = WK_BUF_INIT;

    wk_channel_id_put(&sid, WKIM_CHANNEL_PERSON, p->uid, from.n ? from : WK_LIT(WKIM_SYSTEM_UID),
                      false);
    int rc = sid.oom ? WKIM_ENOMEM : peer_request_of(p, wk_buf_slice(&sid), &in);
    const uint32_t slot = im_channel_slot(cl, WKIM_CHANNEL_PERSON, wk_buf_slice(&sid));
    wk_buf_fini(&sid);
    if (rc == WKIM_OK)
        im_ask_for(p->is, p->call, slot, p->op, &in);
    else
        wk_buf_fini(&in);
    return rc;
}

static void peer_end(struct peer *p, int rc, wkim_slice from)
{
    struct wk_call *c = p->call;

    if (rc == WKIM_OK)
        rc = peer_go_on(p, from);
    wk_buf_fini(&p->keys);
    wk_free(p);
    if (rc != WKIM_OK) {
        c->code = rc;
        wk_call_finish(c);
    }
}

static void peer_asked(struct wk_scatter *s)
{
    struct peer *p = wk_scatter_user(s);
    const uint32_t n = wk_cluster_slot_count(wk_slot_cluster(p->is->slot));
    wkim_slice from = wk_slice(NULL, 0);
    struct wk_buf copy = WK_BUF_INIT;

    for (uint32_t i = 0; !from.n && i < n; i++) {
        struct wk_cursor *answer =
            wk_scatter_code_of(s, i) == WKIM_OK ? wk_scatter_answer(s, i) : NULL;
        if (answer)
            from = wk_cursor_str(answer);
    }
    const int rc = from.n ? WKIM_OK : wk_scatter_code(s); /* one that failed may have it */
    if (from.n)
        im_anchor_found(p->is, p->uid, p->client_msg_no, from);
    wk_buf_bytes(&copy, from.p, from.n);
    wk_scatter_free(s);
    peer_end(p, copy.oom ? WKIM_ENOMEM : rc, wk_buf_slice(&copy));
    wk_buf_fini(&copy);
}

static int peer_take(void *arg, const struct wk_channel_key *key,
                     const struct wk_row_conversation *row)
{
    struct peer *p = arg;
    const wkim_channel_id id = im_key_id(key);
    (void)row;

    if (key->type != WKIM_CHANNEL_PERSON || id.command ||
        !im_owns_msgno(p->is->im, wkim_channel_id_peer(&id, p->uid)))
        return 0;
    wk_buf_str(&p->keys, key->id);
    return ++p->n == PEERS_MAX;
}

static void peer_read_peers(struct im_slot *is, struct wk_call *c)
{
    struct peer *p = c->mark;
    const int rc =
        wk_conversation_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), p->uid, peer_take, p);

    c->code = rc < 0 ? rc : p->keys.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void peer_ask(struct im_slot *is, struct wk_call *c)
{
    struct wk_cluster *cl = wk_slot_cluster(is->slot);
    struct peer *p = c->mark;
    struct wk_cursor keys = wk_cursor(wk_buf_slice(&p->keys));
    struct wk_scatter *s;
    int rc = c->code;

    c->mark = NULL;
    if (rc == WKIM_OK && p->n)
        rc = wk_scatter_new(&s, cl, wk_slot_shard(is->slot));
    if (rc != WKIM_OK || !p->n) {
        peer_end(p, rc, wk_slice(NULL, 0));
        return;
    }
    while (wk_cursor_left(&keys)) {
        const wkim_slice id = wk_cursor_str(&keys);
        struct wk_buf *b = wk_scatter_request(s, im_channel_slot(cl, WKIM_CHANNEL_PERSON, id));
        if (!b->n)
            wk_buf_str(b, p->client_msg_no);
        im_channel_key_encode(b, WKIM_CHANNEL_PERSON, id);
    }
    wk_scatter_send(s, IM_EVENT_FIND, peer_asked, p);
}

enum wk_call_result im_event_peer_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct peer one = { .is = is, .call = c, .op = wk_cursor_u16(&cur) };
    struct im_anchor a;

    one.uid = wk_cursor_str(&cur);
    one.client_msg_no = wk_cursor_str(&cur);
    one.rest = wk_cursor_rest(&cur);
    c->code = cur.bad || (one.op != IM_EVENT && one.op != IM_EVENT_SYNC) ? WKIM_EPROTO : WKIM_OK;
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    if (im_anchor_sender(is, one.uid, one.client_msg_no, &a)) {
        const int rc = peer_go_on(&one, a.from_uid);
        if (rc == WKIM_OK)
            return WK_CALL_PENDING;
        c->code = rc;
        return WK_CALL_DONE;
    }
    struct peer *p = wk_malloc(sizeof(*p));
    if (!p) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    *p = one;
    c->mark = p;
    const enum wk_call_result res = im_scan_conversations(is, c, p->uid, peer_read_peers, peer_ask);
    if (res == WK_CALL_DONE)
        wk_free(p);
    return res;
}

/* ---- in the slots of the channels ------------------------------------------------------------ */

static void peer_find(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const wkim_slice no = wk_cursor_str(&cur);
    struct wk_buf row = WK_BUF_INIT;
    struct wk_record r = { 0 };
    int rc = WKIM_OK;

    while (rc == WKIM_OK && !row.n && wk_cursor_left(&cur)) {
        struct wk_channel_key key;
        im_channel_key_decode(&cur, &key);
        rc = cur.bad ? WKIM_EPROTO
                     : im_msgno_lookup(is, &key, no, IM_MSGNO_NEWEST, im_wall_ms(is->im), &row);
        rc = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    }
    struct wk_cursor found = wk_cursor(wk_buf_slice(&row));
    if (rc == WKIM_OK && row.n)
        rc = wk_record_decode(&r, wk_cursor_str(&found));
    wk_buf_str(&c->out, r.from_uid);
    wk_buf_fini(&row);
    c->code = rc;
}

/* All channels of a request are of one uid. */
enum wk_call_result im_event_find_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct wk_channel_key key;

    (void)wk_cursor_str(&cur);
    im_channel_key_decode(&cur, &key);
    const wkim_channel_id id = im_key_id(&key);
    if (is->im->opt.quotas[im_class_of_channel(is->im, key.type, &id)].low_priority)
        return im_read_slowly(is, c, peer_find, NULL);
    return im_read(is, c, peer_find);
}
