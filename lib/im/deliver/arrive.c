/* A parcel comes from another node, or from this one. */
#include "im/cutoff.h"
#include "im/line.h"
#include "im/deliver/mirror.h"

/* ---- IM_DELIVER: for clients of slots that this node leads ----------------------------------- */

/* Who is away, and which slots this node does not lead. */
static void arrive_answer(struct im_report *r)
{
    struct im_delivery *d = r->delivery;
    struct wk_buf away = WK_BUF_INIT;
    struct wk_call *c = d->call;

    for (uint32_t i = 0; r->asks && i < r->im->opt.n_shards; i++) {
        wk_buf_bytes(&away, r->away[i].p, r->away[i].n);
        away.oom |= r->away[i].oom;
    }
    im_delivery_put_refused(d, &c->out);
    wk_buf_str(&c->out, wk_buf_slice(&away));
    if (atomic_load(&d->held_us))
        wk_buf_u64(&c->out, wk_clock_now_us(r->im->opt.clock) - atomic_load(&d->held_us));
    if (c->out.oom || away.oom)
        c->code = WKIM_ENOMEM;
    wk_buf_fini(&away);
    d->call = NULL;
    im_report_free(r);
    wk_call_finish(c);
}

struct arrived {
    uint8_t bits;
    uint32_t from;
    uint64_t id, age_us;
    wkim_slice slots, members, bytes;
};

static bool arrive_decode(struct arrived *a, struct wk_cursor *c)
{
    *a = (struct arrived){ .bits = wk_cursor_u8(c) };
    a->from = wk_cursor_u32(c);
    a->id = wk_cursor_u64(c);
    a->age_us = a->bits & IM_DELIVER_REPEAT ? wk_cursor_u64(c) : 0;
    a->slots = wk_cursor_str(c);
    a->members = wk_cursor_str(c);
    a->bytes = wk_cursor_rest(c);
    return !c->bad;
}

static size_t arrive_count(wkim_slice uids)
{
    struct wk_cursor c = wk_cursor(uids);
    size_t n = 0;

    for (; wk_cursor_left(&c) && !c.bad; n++)
        (void)wk_cursor_str(&c);
    return n;
}

/* Only a list that is built can be walked in pieces. */
static int arrive_set_members(struct im *im, struct im_parcel *p, const struct wk_call *c,
                              const struct arrived *a)
{
    if (a->bits & IM_DELIVER_LONG)
        return im_mirror_take(im, c, a->members, &p->members);
    if (im_walk_is_heavy(arrive_count(a->members), p->blob->n))
        return im_members_build(&p->members, im->opt.cluster, a->members);
    if (a->members.n) {
        p->uids = a->members;
        p->also = wk_blob_ref(c->in);
    }
    return WKIM_OK;
}

static int arrive_make_parcel(struct im *im, struct im_parcel **out, const struct arrived *a,
                              const struct wk_call *c)
{
    struct im_parcel *p = NULL;
    int rc = im_parcel_from_bytes(&p, a->bytes, a->bits & IM_DELIVER_EVENT);

    if (rc == WKIM_OK)
        rc = arrive_set_members(im, p, c, a);
    if (rc != WKIM_OK) {
        im_parcel_unref(p);
        return rc;
    }
    p->quiet = a->bits & IM_DELIVER_QUIET;
    p->from = a->from;
    p->id = a->id;
    p->repeated = a->bits & IM_DELIVER_REPEAT;
    p->cutoff = p->id ? im_cutoff_ago(im, a->age_us) : IM_CUTOFF_ALL;
    *out = p;
    return WKIM_OK;
}

static struct im_delivery *arrive_new_delivery(struct im *im, struct wk_call *c,
                                               const struct arrived *a)
{
    struct im_delivery *d = wk_calloc(1, sizeof(*d) + im->n_owners);

    if (!d)
        return NULL;
    atomic_init(&d->refs, 1);
    d->im = im;
    d->home = wk_cluster_shard_of(im->opt.cluster, c->slot);
    d->in = wk_blob_ref(c->in);
    d->slots_asked = a->slots;
    d->slot = c->slot;
    d->node = c->node;
    d->call = c;
    return d;
}

static int arrive_start(struct im *im, struct wk_call *c, const struct arrived *a,
                        const struct im_line *line)
{
    struct im_delivery *d = arrive_new_delivery(im, c, a);
    struct im_parcel *p = NULL;
    int rc = d ? arrive_make_parcel(im, &p, a, c) : WKIM_ENOMEM;
    const uint32_t walks = rc == WKIM_OK ? im_walks(im, p, d) : 0;
    struct im_report *r = rc == WKIM_OK ? im_report_new(im, d->home, p, arrive_answer) : NULL;

    if (rc == WKIM_OK && (!r || !walks))
        rc = r ? WKIM_EPROTO : WKIM_ENOMEM;
    if (rc == WKIM_OK) {
        atomic_init(&r->left, walks);
        atomic_init(&d->unsettled, walks);
        r->delivery = im_delivery_ref(d);
        r->wanted = true;
        r->asks = a->bits & IM_DELIVER_AWAY;
        d->row = p->id ? line->row : 0;
        d->number = line->next - 1;
        rc = im_walk_asked(im, p, r, d);
    }
    if (rc != WKIM_OK && r)
        im_report_free(r);
    im_parcel_unref(p);
    im_delivery_unref(d);
    return rc;
}

enum wk_call_result im_deliver_handle(struct im *im, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct im_line *line = im_line_take(im, c, &cur);
    struct arrived a;

    if (!line) {
        c->code = cur.bad ? WKIM_EPROTO : WKIM_EAGAIN;
        return WK_CALL_DONE;
    }
    if (!arrive_decode(&a, &cur))
        c->code = WKIM_EPROTO;
    else
        c->code = im_posts_full(im) ? WKIM_EBUSY : arrive_start(im, c, &a, line);
    if (c->code == WKIM_OK)
        return WK_CALL_PENDING;
    im_line_refuse(line);
    return WK_CALL_DONE;
}

/* ---- IM_PUSH: for clients of this node that the leader of their slots names ------------------ */

static int arrive_make_pushed(const struct im *im, struct im_parcel **out, const struct wk_call *c,
                              struct wk_cursor *cur, bool *walked)
{
    const uint32_t from = wk_cursor_u32(cur);
    const uint64_t id = wk_cursor_u64(cur);
    const uint8_t bits = wk_cursor_u8(cur);
    const uint64_t age_us = bits & IM_PUSH_REPEAT ? wk_cursor_u64(cur) : 0;
    const wkim_slice slots = wk_cursor_str(cur), conns = wk_cursor_str(cur);
    const wkim_slice bytes = wk_cursor_rest(cur);
    const int rc = cur->bad || conns.n % IM_PUSHED_CONN_BYTES
                       ? WKIM_EPROTO
                       : im_parcel_from_bytes(out, bytes, bits & IM_PUSH_EVENT);

    if (rc != WKIM_OK)
        return rc;
    struct im_parcel *p = *out;
    p->from = from;
    p->id = id;
    p->repeated = bits & IM_PUSH_REPEAT;
    p->cutoff = p->repeated ? im_cutoff_ago(im, age_us) : IM_CUTOFF_ALL;
    p->is_pushed = true;
    p->slots = slots;
    p->conns = conns;
    p->also = wk_blob_ref(c->in);
    *walked = bits & IM_PUSH_WALKED;
    return WKIM_OK;
}

static void arrive_answer_push(struct im_report *r)
{
    struct wk_call *c = r->call;

    im_report_free(r);
    wk_call_finish(c);
}

/* A heavy parcel is answered when it was walked, so that its sender is slowed down; any other if
 * the sender asks for that.  *waits: that is later. */
static int arrive_start_push(struct im *im, struct wk_call *c, struct im_parcel *p, bool walked,
                             bool *waits)
{
    const uint32_t walks = walked || im_parcel_is_heavy(p) ? im_walks(im, p, NULL) : 0;
    struct wk_shard *home = wk_cluster_shard_of(im->opt.cluster, c->slot);
    struct im_report *r = walks ? im_report_new(im, home, p, arrive_answer_push) : NULL;

    if (walks && !r)
        return WKIM_ENOMEM;
    if (r) {
        atomic_init(&r->left, walks);
        r->wanted = true;
        r->call = c;
    }
    const int rc = im_walk_asked(im, p, r, NULL);
    if (rc != WKIM_OK && r)
        im_report_free(r);
    *waits = rc == WKIM_OK && walks;
    return rc;
}

enum wk_call_result im_push_handle(struct im *im, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct im_line *line = im_line_take(im, c, &cur);
    struct im_parcel *p = NULL;
    bool walked = false, waits = false;

    if (!line) {
        c->code = cur.bad ? WKIM_EPROTO : WKIM_EAGAIN;
        return WK_CALL_DONE;
    }
    c->code = arrive_make_pushed(im, &p, c, &cur, &walked);
    if (c->code == WKIM_OK)
        c->code = arrive_start_push(im, c, p, walked, &waits);
    im_parcel_unref(p);
    if (c->code != WKIM_OK)
        im_line_refuse(line);
    return waits ? WK_CALL_PENDING : WK_CALL_DONE;
}
