/* What the leaders of slots ask of the node that has the clients. */
#include "im/line.h"
#include "im/owner/internal.h"

/* ---- who is here ----------------------------------------------------------------------------- */

static void serve_list(const struct im_owner *o, struct wk_buf *out)
{
    for (struct wk_map_entry *e = NULL; (e = wk_map_next(&o->conns, e));) {
        const struct im_conn *c = WK_CONTAINER(e, struct im_conn, entry);
        if (!c->online)
            continue;
        wk_buf_str(out, c->uid);
        wk_buf_u64(out, c->conn);
        wk_buf_u64(out, c->login_no);
        wk_buf_u64(out, c->login_index);
        wk_buf_u8(out, c->device_flag);
        wk_buf_u8(out, c->level);
        wk_buf_u8(out, (uint8_t)(c->kicked | c->send_ban << 1));
        wk_buf_str(out, c->device_id);
    }
}

static void serve_close_all(struct im_owner *o)
{
    if (o->conns.count)
        wk_log(o->im->opt.log, WK_LOG_WARN, "im", "clients_closed",
               "slot=%u clients=%zu reason=\"they may lack messages, and sync when they are back\"",
               o->slot, (size_t)o->conns.count);
    im_owner_close_all(o);
}

/* Whether a later leader has asked for the clients of the slot. */
static bool serve_is_over(const struct im_owner *o, uint64_t login_no)
{
    return login_no >> 32 < o->asked_no >> 32;
}

enum wk_call_result im_gather_handle(struct im *im, struct wk_call *c)
{
    struct im_owner *o = &im->owners[c->slot];
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const uint64_t login_no = wk_cursor_u64(&cur);
    const enum im_gather how = wk_cursor_u8(&cur);
    const uint64_t digest = wk_cursor_u64(&cur);

    c->code = cur.bad ? WKIM_EPROTO : serve_is_over(o, login_no) ? WKIM_ENOTLEADER : WKIM_OK;
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    /* A comparison ends no login: answers of this leader that it has overtaken still count. */
    const uint64_t void_to = how == IM_GATHER_COMPARE ? login_no >> 32 << 32 : login_no;
    if (void_to > o->asked_no)
        o->asked_no = void_to;
    o->asked_ms = o->shard->now_ms;
    c->number[0] = how;
    if (how == IM_GATHER_CLOSE)
        serve_close_all(o);
    else if (how == IM_GATHER_LIST)
        serve_list(o, &c->out);
    else
        c->number[1] = digest == o->digest;
    if (c->out.oom)
        c->code = WKIM_ENOMEM;
    return WK_CALL_DONE;
}

/* ---- messages and events --------------------------------------------------------------------- */

/* A request of IM_PUSH. */
struct serve_request {
    uint32_t from;      /* slot of the channel */
    uint64_t id;        /* of the message there; 0: it is sent once */
    bool is_event;
    wkim_slice slots;   /* repeated u32 slot, u64 login_no of its leader */
    wkim_slice conns;   /* repeated u32 slot, u64 conn */
    wkim_slice bytes;
};

static bool serve_decode(struct serve_request *r, struct wk_cursor *c)
{
    *r = (struct serve_request){ .from = wk_cursor_u32(c) };
    r->id = wk_cursor_u64(c);
    r->is_event = wk_cursor_u8(c);
    r->slots = wk_cursor_str(c);
    r->conns = wk_cursor_str(c);
    r->bytes = wk_cursor_rest(c);
    return !c->bad;
}

/* The part of one shard. */
struct serve_push {
    struct wk_post post;
    struct im *im;
    struct wk_blob *in;     /* of the call: r points there */
    struct serve_request r;
    struct wk_blob *blob;   /* r.bytes alone, which connections may keep */
    uint8_t take[];         /* by slot: its clients get it */
};

struct serve_what {
    struct im_event_push event;
    struct im_send_head head;
    struct wk_record record;
    wkim_channel_id channel;
};

static void serve_give(const struct serve_push *p, const struct serve_what *w, struct im_conn *to)
{
    struct im_push push;

    if (p->r.is_event) {
        to->ops->event(to, &w->event.event);
        return;
    }
    im_push_for(&push, p->blob, &w->record, &w->channel, to->uid);
    to->ops->push(to, &push);
}

/* Slots of this shard whose clients did not have it.  What an earlier leader sends is left to the
 * later one. */
static void serve_choose_slots(struct wk_shard *s, struct serve_push *p, const struct wk_record *r)
{
    const struct im_had_message m = im_had_message(p->r.from, p->r.id, r);
    struct im_had *had = &p->im->shards[s->index].had;
    struct wk_cursor c = wk_cursor(p->r.slots);

    while (wk_cursor_left(&c) && !c.bad) {
        const uint32_t slot = wk_cursor_u32(&c);
        const uint64_t login_no = wk_cursor_u64(&c);
        if (!c.bad && slot < p->im->n_owners && p->im->owners[slot].shard == s &&
            !serve_is_over(&p->im->owners[slot], login_no))
            p->take[slot] = !p->r.id || !im_had(had, &m, slot, s->now_ms);
    }
}

static void serve_push_here(struct wk_shard *s, struct serve_push *p)
{
    struct wk_cursor c = wk_cursor(p->r.conns);
    struct serve_what w = { 0 };
    const int rc = p->r.is_event
                       ? im_event_push_decode(&w.event, wk_blob_slice(p->blob))
                       : im_send_read(&w.head, &w.record, &w.channel, wk_blob_slice(p->blob));

    serve_choose_slots(s, p, &w.record);
    while (rc == WKIM_OK && wk_cursor_left(&c) && !c.bad) {
        const uint32_t slot = wk_cursor_u32(&c);
        const uint64_t conn = wk_cursor_u64(&c);
        struct im_conn *to =
            !c.bad && slot < p->im->n_owners && p->take[slot] ? im_owner_find(p->im, slot, conn)
                                                              : NULL;
        if (to)
            serve_give(p, &w, to);
    }
    wk_blob_unref(p->in);
    wk_blob_unref(p->blob);
    wk_free(p);
}

static void serve_push_arrives(struct wk_shard *s, struct wk_post *post)
{
    serve_push_here(s, WK_CONTAINER(post, struct serve_push, post));
}

static bool serve_concerns(const struct im *im, const struct wk_shard *s, wkim_slice slots)
{
    struct wk_cursor c = wk_cursor(slots);

    while (wk_cursor_left(&c) && !c.bad) {
        const uint32_t slot = wk_cursor_u32(&c);
        (void)wk_cursor_u64(&c);
        if (slot < im->n_owners && im->owners[slot].shard == s)
            return true;
    }
    return false;
}

static int serve_push_on(struct im *im, const struct wk_call *c, const struct serve_request *r,
                         struct wk_blob *blob, struct wk_shard *to)
{
    struct serve_push *p = wk_calloc(1, sizeof(*p) + im->n_owners);

    if (!p)
        return WKIM_ENOMEM;
    p->im = im;
    p->r = *r;
    p->in = wk_blob_ref(c->in);
    p->blob = wk_blob_ref(blob);
    p->post.run = serve_push_arrives;
    if (wk_shard_is_owner(to))
        serve_push_here(to, p);
    else
        wk_shard_post(to, &p->post);
    return WKIM_OK;
}

enum wk_call_result im_push_handle(struct im *im, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct im_line *line = im_line_take(im, c, &cur);
    struct serve_request r;

    if (!line || !serve_decode(&r, &cur)) {
        c->code = cur.bad ? WKIM_EPROTO : WKIM_EAGAIN;
        return WK_CALL_DONE;
    }
    struct wk_blob *blob = wk_blob_copy(r.bytes.p, r.bytes.n);
    c->code = blob ? WKIM_OK : WKIM_ENOMEM;
    for (uint32_t i = 0; c->code == WKIM_OK && i < im->opt.n_shards; i++) {
        if (serve_concerns(im, &im->opt.shards[i], r.slots))
            c->code = serve_push_on(im, c, &r, blob, &im->opt.shards[i]);
    }
    wk_blob_unref(blob);
    if (c->code != WKIM_OK)
        im_line_refuse(line);
    return WK_CALL_DONE;
}

/* ---- single connections ---------------------------------------------------------------------- */

enum wk_call_result im_tell_handle(struct im *im, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const uint64_t login_no = wk_cursor_u64(&cur), conn = wk_cursor_u64(&cur);
    const enum im_tell what = wk_cursor_u8(&cur);
    const uint32_t delay_ms = wk_cursor_u32(&cur);
    const wkim_slice text = wk_cursor_str(&cur);

    c->code = cur.bad ? WKIM_EPROTO : WKIM_OK;
    if (cur.bad || serve_is_over(&im->owners[c->slot], login_no))
        return WK_CALL_DONE;
    switch (what) {
    case IM_TELL_KICK:
    case IM_TELL_KICK_SILENT:
        im_owner_kick(im, c->slot, conn, text, delay_ms, what == IM_TELL_KICK_SILENT);
        break;
    case IM_TELL_BAN:
    case IM_TELL_NO_BAN:
        im_owner_ban(im, c->slot, conn, what == IM_TELL_BAN);
        break;
    case IM_TELL_CLOSE:
        im_owner_close(im, c->slot, conn);
        break;
    }
    return WK_CALL_DONE;
}

enum wk_call_result im_report_handle(struct im *im, struct wk_call *c)
{
    c->code = im->opt.on_report ? im->opt.on_report(im->opt.user, &c->out) : WKIM_EUNSUPPORTED;
    return WK_CALL_DONE;
}
