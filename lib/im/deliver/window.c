/* With other nodes: messages of the slots that this node leads, until all receivers have them for
 * sure.  Each goes to the nodes that lead its receivers' slots, in the order of the log.
 *
 * Two things stop the way to a slot: its leadership ended (the node refuses), or a call to the node
 * failed.  When the way is there again, all that the slot is owed goes in its old order before
 * anything new.  Who gets a message twice knows it (im/had.h). */
#include "im/deliver/window.h"
#include "im/cutoff.h"
#include "im/deliver/current.h"

#define DELIVERED_MS (1000 - WK_RIDE_MS) /* between two commands that say what is settled */
#define REFUSED_MS 1000 /* a node that does not lead is asked again */
#define LOOKUP_MS 10000 /* then the users of slots that have not answered count as away */
#define BEHIND_BYTES 262144 /* sent once and not answered: the SENDs of more wait */

/* ---- a message comes to its end -------------------------------------------------------------- */

static void window_owe(struct im_sent *s, struct owed_slot *o, enum owed what)
{
    struct reach *r = &s->window->reach[o->slot];

    if (o->what != OWED_NOTHING)
        r->owed--;
    if (what != OWED_NOTHING)
        r->owed++;
    o->what = (uint8_t)what;
}

static void window_owe_all(struct im_sent *s, enum owed what)
{
    for (uint32_t i = 0; i < s->n; i++)
        window_owe(s, &s->owed[i], what);
}

static bool window_owes(const struct im_sent *s, enum owed what)
{
    bool any = false;

    for (uint32_t i = 0; i < s->n; i++)
        any |= s->owed[i].what == what;
    return any;
}

static size_t window_bytes(const struct im_sent *s)
{
    return sizeof(*s) + s->n * sizeof(s->owed[0]) + sizeof(*s->parcel) + s->parcel->blob->n;
}

/* A heavy parcel that is not settled counts as one that waits here: senders are refused
 * (pace.c) before the window is full and closes clients. */
static size_t window_backlog_bytes(const struct part *p)
{
    return im_parcel_is_heavy(p->sent->parcel) ? window_bytes(p->sent) + p->call.in->n : 0;
}

/* Nobody waits for it any more. */
static void window_forget(struct im_sent *s)
{
    if (!wk_list_empty(&s->age))
        s->window->bytes -= window_bytes(s);
    if (!s->parcel->id && !s->parcel->quiet && !wk_list_empty(&s->link))
        s->window->once_bytes -= window_bytes(s);
    wk_list_remove(&s->age);
    wk_list_remove(&s->link);
    window_owe_all(s, OWED_NOTHING);
    s->is = NULL;
}

static void window_free_sent(struct im_sent *s)
{
    window_forget(s);
    im_parcel_unref(s->parcel);
    wk_buf_fini(&s->away);
    wk_free(s);
}

static void window_tell_away(struct im_sent *s)
{
    if (s->told || window_owes(s, OWED_ALL))
        return;
    s->told = true;
    if (s->asks)
        im_offline_tell(s->window->im, s->slot, s->parcel, &s->row, &s->away, s->resent);
}

/* It is not sent again, whatever it still owes. */
static void window_end_sent(struct im_sent *s)
{
    struct im_window *w = s->window;

    if (s->asks && !s->told) {
        for (uint32_t i = 0; i < s->n; i++)
            w->mark[s->owed[i].slot] = s->owed[i].what == OWED_ALL;
        im_offline_unreached(w->im, s->parcel, w->mark, &s->away);
        for (uint32_t i = 0; i < s->n; i++)
            w->mark[s->owed[i].slot] = false;
    }
    window_forget(s);
    window_tell_away(s);
    if (!s->parts)
        window_free_sent(s);
}

/* Nothing is freed while messages are gone through. */
static void window_sweep(struct wk_shard *sh, struct wk_deferred *h)
{
    struct im_window *w = WK_CONTAINER(h, struct im_window, sweep);
    struct wk_list *n;
    (void)sh;

    while ((n = wk_list_pop(&w->ended))) {
        struct part *p = WK_CONTAINER(n, struct part, link);
        struct im_sent *s = p->sent;
        atomic_fetch_sub_explicit(&w->im->backlog_bytes, p->backlog_bytes, memory_order_relaxed);
        wk_call_fini(&p->call);
        wk_free(p);
        s->parts--;
        s->told |= w->im->ending; /* the row stays */
        window_tell_away(s);
        struct wk_call *held = s->parts ? NULL : s->held;
        if (!s->parts && (!s->is || (!window_owes(s, OWED_ALL) && !window_owes(s, OWED_WORD))))
            window_end_sent(s);
        if (held)
            wk_call_finish(held); /* last: the next SEND may come at once */
    }
}

static void window_end_part(struct im_window *w, struct part *p)
{
    wk_list_remove(&p->link);
    p->over = true;
    if (!p->answered)
        return;
    wk_list_push(&w->ended, &p->link);
    wk_shard_defer(w->shard, WK_STAGE_FLUSH, &w->sweep);
}

/* ---- answers --------------------------------------------------------------------------------- */

/* Everything that the node has, or that was on its way there, goes again. */
static void window_way_fails(struct im_window *w, uint16_t node)
{
    struct way *way = &w->ways[node];

    im_line_break(&way->line);
    way->again_ms = w->shard->now_ms + WK_SHARD_PERIOD_MS;
    while (!wk_list_empty(&way->parts))
        window_end_part(w, WK_CONTAINER(way->parts.next, struct part, link));
    im_window_arm(w);
}

static void window_refused(struct im_window *w, struct part *p, wkim_slice slots)
{
    struct wk_cursor c = wk_cursor(slots);

    while (wk_cursor_left(&c) && !c.bad) {
        const uint32_t slot = wk_cursor_u32(&c);
        for (uint32_t i = 0; i < p->n; i++) {
            struct reach *r = &w->reach[p->slots[i].slot];
            if (p->slots[i].slot != slot)
                continue;
            if (r->route == p->slots[i].route)
                r->refused_ms = w->shard->now_ms;
            p->slots[i].route = 0;
        }
    }
}

/* The slots that the node leads: from `from` to `to`. */
static void window_move_owed(struct part *p, enum owed from, enum owed to)
{
    struct im_sent *s = p->sent;

    for (uint32_t i = 0; i < p->n; i++) {
        struct owed_slot *o = &s->owed[p->slots[i].at];
        if (p->slots[i].route && o->what == from)
            window_owe(s, o, to);
    }
}

/* Nodes share no clock, so the latency ends here, with the slowest answer.  The time for which a
 * node held its answer to find out who is away does not count: no client waited for that. */
static void window_measure(struct im_sent *s, uint64_t held_us)
{
    const struct im_options *opt = &s->window->im->opt;
    const uint64_t now_us = s->window->shard->now_us, taken_us = now_us - s->parcel->stored_us;

    if (!opt->on_delivered || !s->parcel->stored_us || s->parcel->quiet || s->told)
        return;
    if (taken_us > held_us && taken_us - held_us > s->latency_us)
        s->latency_us = taken_us - held_us;
    if (!window_owes(s, OWED_ALL))
        opt->on_delivered(opt->user, s->window->shard, now_us - s->latency_us);
}

static void window_answered(struct wk_call *c)
{
    struct part *p = WK_CONTAINER(c, struct part, call);
    struct im_sent *s = p->sent;
    struct im_window *w = s->window;
    struct wk_cursor out = wk_cursor(wk_buf_slice(&c->out));
    const wkim_slice refused = wk_cursor_str(&out), away = wk_cursor_str(&out);

    p->answered = true;
    if (p->paced)
        p->paced->undelivered--;
    im_parcel_unref(p->paced);
    if (c->code == WKIM_OK) {
        window_refused(w, p, refused);
        window_move_owed(p, OWED_ALL, s->parcel->quiet ? OWED_NOTHING : OWED_WORD);
        if (!s->told)
            wk_buf_bytes(&s->away, away.p, away.n);
        window_measure(s, wk_cursor_u64(&out));
        window_tell_away(s);
    } else if (!p->over && !w->im->ending) {
        window_way_fails(w, c->node);
    }
    if (p->over || !s->is || s->parcel->quiet)
        window_end_part(w, p);
}

enum wk_call_result im_settled_handle(struct im *im, struct wk_call *c)
{
    struct im_window *w = im->shards[wk_cluster_shard_of(im->opt.cluster, c->slot)->index].window;
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct way *way = &w->ways[c->node];
    struct wk_list *it, *tmp;

    while (wk_cursor_left(&cur) && !cur.bad) {
        const uint64_t row = wk_cursor_u64(&cur), number = wk_cursor_u64(&cur);
        const wkim_slice refused = wk_cursor_str(&cur);
        WK_LIST_EACH(it, tmp, &way->parts) { /* nearly always the oldest */
            struct part *p = WK_CONTAINER(it, struct part, link);
            if (p->row != row || p->number != number)
                continue;
            window_refused(w, p, refused); /* a leadership that ended since the answer */
            window_move_owed(p, OWED_WORD, OWED_NOTHING);
            window_end_part(w, p);
            break;
        }
    }
    c->code = cur.bad ? WKIM_EPROTO : WKIM_OK;
    return WK_CALL_DONE;
}

/* ---- sending --------------------------------------------------------------------------------- */

static bool window_reaches(const struct im_window *w, const struct reach *r)
{
    return r->node && !r->missed && !r->refused_ms && !w->ways[r->node].again_ms;
}

/* Whether what the message owes to its i-th slot goes to the node now. */
static bool window_goes(const struct im_window *w, const struct im_sent *s, uint32_t i,
                        uint16_t node, bool due_only)
{
    const struct reach *r = &w->reach[s->owed[i].slot];

    return s->owed[i].what != OWED_NOTHING && r->node == node && window_reaches(w, r) &&
           (r->due || !due_only);
}

/* What the message owes to slots of one node.  The call goes by the first slot of the shard, so
 * that all of them keep their order. */
static void window_send_part(struct im_window *w, struct im_sent *s, uint16_t node, bool due_only)
{
    struct way *way = &w->ways[node];
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->n; i++)
        n += window_goes(w, s, i, node, due_only);
    struct part *p = wk_calloc(1, sizeof(*p) + n * sizeof(p->slots[0]));
    if (!p) {
        window_way_fails(w, node);
        return;
    }
    wk_list_init(&p->link);
    p->sent = s;
    s->resent |= due_only;
    for (uint32_t i = 0; i < s->n; i++) {
        if (!window_goes(w, s, i, node, due_only))
            continue;
        window_owe(s, &s->owed[i], OWED_ALL);
        const uint32_t slot = s->owed[i].slot;
        p->slots[p->n++] = (struct part_slot){ slot, i, w->reach[slot].route };
    }
    const uint32_t link = wk_cluster_member_link(w->im->opt.cluster, node);
    if (wk_list_empty(&way->parts) && way->link != link) {
        way->link = link;
        im_line_break(&way->line); /* a node that started anew refuses the middle of a row */
    }
    p->call.node = node;
    p->row = way->line.row;
    p->number = way->line.next;
    struct wk_blob *in = im_depart_encode(w, p);
    if (!in) {
        wk_free(p);
        window_way_fails(w, node);
        return;
    }
    wk_call_init(&p->call, IM_DELIVER, in, window_answered);
    p->call.slot = w->shard->index;
    p->call.origin = w->shard;
    s->parts++;
    wk_list_push(&way->parts, &p->link);
    p->paced = s->parcel->paced ? im_parcel_ref(s->parcel) : NULL;
    if (p->paced)
        p->paced->undelivered++;
    p->backlog_bytes = window_backlog_bytes(p);
    atomic_fetch_add_explicit(&w->im->backlog_bytes, p->backlog_bytes, memory_order_relaxed);
    wk_call_send_node(w->im->opt.cluster, &p->call, node);
}

static void window_send(struct im_window *w, struct im_sent *s, bool due_only)
{
    for (uint32_t i = 0; i < s->n; i++) {
        const struct reach *r = &w->reach[s->owed[i].slot];
        bool first = s->owed[i].what != OWED_NOTHING && (!due_only || r->due) &&
                     window_reaches(w, r);
        for (uint32_t k = 0; first && k < i; k++) {
            const struct reach *e = &w->reach[s->owed[k].slot];
            first = s->owed[k].what == OWED_NOTHING || (due_only && !e->due) ||
                    !window_reaches(w, e) || e->node != r->node;
        }
        if (first && !im_post_leaves_out(w->im, w->shard, s->parcel, r->node))
            window_send_part(w, s, r->node, due_only);
    }
}

/* ---- again ----------------------------------------------------------------------------------- */

/* Whether another leadership has to get all that the slot is owed. */
static bool window_turn(struct im_window *w, uint32_t slot)
{
    struct reach *r = &w->reach[slot];
    uint16_t node;
    const uint64_t route = wk_cluster_route(w->im->opt.cluster, slot, &node);

    if (route != r->route) {
        r->route = route;
        r->node = node;
        r->refused_ms = 0;
        r->due = r->owed > 0;
    }
    return r->due;
}

static void window_note_missed(struct im_window *w, const struct im_sent *s)
{
    for (uint32_t i = 0; i < s->n; i++) {
        if (s->owed[i].what != OWED_NOTHING)
            im_missed_note(w, s->owed[i].slot, IM_CUTOFF_ALL);
    }
}

/* Sends the message as it is now.  False: it is recalled, removed or unreadable. */
static bool window_resend(struct im_window *w, struct im_sent *s)
{
    struct im_parcel *now;
    bool goes = false;

    for (uint32_t i = 0; !goes && i < s->n; i++)
        goes = window_goes(w, s, i, w->reach[s->owed[i].slot].node, true);
    if (!goes)
        return true;
    const int rc = im_current_parcel(s->is, s->parcel, &now);
    if (rc != WKIM_OK) {
        if (rc != WKIM_ENOTFOUND)
            window_note_missed(w, s);
        return false;
    }
    w->bytes -= window_bytes(s);
    im_parcel_unref(s->parcel);
    s->parcel = now;
    w->bytes += window_bytes(s);
    window_send(w, s, true);
    return true;
}

static void window_send_due(struct im_window *w)
{
    struct wk_list gone, *m, *tmp;

    wk_list_init(&gone);
    for (struct wk_list *n = w->slots.next; n != &w->slots; n = n->next) {
        struct im_slot *is = WK_CONTAINER(n, struct im_slot, window_link);
        WK_LIST_EACH(m, tmp, &is->window) {
            if (window_resend(w, WK_CONTAINER(m, struct im_sent, link)))
                continue;
            wk_list_remove(m);
            wk_list_push(&gone, m);
        }
    }
    for (struct wk_list *n = w->lookups.next; n != &w->lookups; n = n->next)
        window_send(w, WK_CONTAINER(n, struct im_sent, link), true);
    for (uint32_t i = 0; i < w->im->n_owners; i++)
        w->reach[i].due = false;
    while ((m = wk_list_pop(&gone)))
        window_end_sent(WK_CONTAINER(m, struct im_sent, link));
}

static bool window_can_try(const struct im_window *w, uint16_t node)
{
    return w->shard->now_ms >= w->ways[node].again_ms &&
           (node == w->im->opt.node_id || wk_cluster_linked(w->im->opt.cluster, node));
}

/* A node that answered and went will never say that its parts are settled. */
static void window_look_at_links(struct im_window *w)
{
    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        const struct way *way = &w->ways[node];
        if (!wk_list_empty(&way->parts) &&
            way->link != wk_cluster_member_link(w->im->opt.cluster, node))
            window_way_fails(w, node);
    }
}

static bool window_look_at_ways(struct im_window *w)
{
    const uint64_t now_ms = w->shard->now_ms;
    bool due = false, back[WK_NODES_MAX];

    for (uint16_t node = 0; node < WK_NODES_MAX; node++) { /* links change on other threads */
        back[node] = w->ways[node].again_ms && window_can_try(w, node);
        if (back[node])
            w->ways[node].again_ms = 0;
    }
    for (uint32_t i = 0; i < w->im->n_owners; i++) {
        struct reach *r = &w->reach[i];
        if (!r->owed)
            continue;
        due |= window_turn(w, i);
        const bool refused = r->refused_ms && now_ms >= r->refused_ms + REFUSED_MS;
        if (refused)
            r->refused_ms = 0;
        r->due |= refused || back[r->node];
        due |= r->due;
    }
    return due;
}

/* ---- messages that nobody can deliver -------------------------------------------------------- */

/* Memory has a bound: what has waited for the longest time is given up. */
static void window_trim(struct im_window *w)
{
    while (w->bytes > w->im->shares.bytes[WK_FOR_KEPT]) {
        struct im_sent *s = WK_CONTAINER(w->age.next, struct im_sent, age);
        window_note_missed(w, s);
        window_end_sent(s);
    }
}

static void window_expire_lookups(struct im_window *w)
{
    while (!wk_list_empty(&w->lookups)) {
        struct im_sent *s = WK_CONTAINER(w->lookups.next, struct im_sent, link);
        if (w->shard->now_ms < s->deadline_ms)
            return;
        window_end_sent(s);
    }
}

/* ---- what is settled ------------------------------------------------------------------------- */

/* In the log, for the next leader. */
static void window_put_delivered(const struct im_slot *is, uint64_t id, bool rides)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u64(&b, id);
    wk_buf_u64(&b, wk_slot_mark(is->slot));
    struct wk_call *c =
        wk_call_new(IM_DELIVERED, wk_blob_take(&b), wk_slot_shard(is->slot), wk_call_free);
    if (!c)
        return; /* at the next look */
    c->saves = c->settles = true;
    c->rides = rides;
    wk_slot_send(is->slot, c);
}

bool im_window_save(struct im_slot *is)
{
    if (is->announced >= is->heard)
        return true;
    window_put_delivered(is, is->delivered, false);
    return false;
}

/* Whether an IM_DELIVERED with this id would spare the next leader anything. */
static bool window_is_progress(const struct im_slot *is, uint64_t id)
{
    return id > is->delivered &&
           (is->kept_from > is->delivered || is->heard > is->announced ||
            wk_list_empty(&is->kept) || WK_CONTAINER(is->kept.next, struct kept, link)->id <= id);
}

/* True: the slot has nothing left to settle or to put. */
static bool window_progress(const struct im_window *w, struct im_slot *is)
{
    const bool empty = wk_list_empty(&is->window);
    const uint64_t id =
        empty ? wk_slot_mark(is->slot)
              : WK_CONTAINER(is->window.next, struct im_sent, link)->parcel->id - 1;

    if (w->n_missed)
        return false; /* the next leader would have to close clients, too */
    if (empty && is->delivered >= id)
        return true;
    if (w->shard->now_ms < is->delivered_ms + DELIVERED_MS || !window_is_progress(is, id))
        return false;
    is->delivered_ms = w->shard->now_ms;
    window_put_delivered(is, id, is->delivered >= is->awaited);
    return false;
}

static void window_look(struct wk_timer *t)
{
    struct im_window *w = WK_CONTAINER(t, struct im_window, look);
    struct wk_list *it, *tmp;

    window_look_at_links(w);
    if (window_look_at_ways(w))
        window_send_due(w);
    WK_LIST_EACH(it, tmp, &w->slots) {
        if (window_progress(w, WK_CONTAINER(it, struct im_slot, window_link)))
            wk_list_remove(it);
    }
    im_missed_tell_all(w);
    window_expire_lookups(w);
    if (!wk_list_empty(&w->slots) || !wk_list_empty(&w->lookups) || w->n_missed)
        im_window_arm(w);
}

/* The slot is looked at until the log says that all its messages are settled. */
static void window_watch(struct im_window *w, struct im_slot *is)
{
    if (wk_list_empty(&is->window_link))
        wk_list_push(&w->slots, &is->window_link);
    im_window_arm(w);
}

bool im_window_settle(struct im_slot *is, uint64_t id)
{
    struct im_window *w = is->im->shards[wk_slot_shard(is->slot)->index].window;

    if (!w || is->delivered >= id)
        return true;
    is->delivered_ms = 0;
    is->awaited = id;
    window_watch(w, is);
    return false;
}

void im_window_lead(struct im_slot *is)
{
    struct im_window *w = is->im->shards[wk_slot_shard(is->slot)->index].window;

    if (w)
        window_watch(w, is);
}

/* ---- a new message --------------------------------------------------------------------------- */

static void window_note_slot(struct im_window *w, uint32_t slot)
{
    if (w->mark[slot])
        return;
    w->mark[slot] = true;
    w->found[w->n_found++] = slot;
}

static void window_note_uid(struct im_window *w, wkim_slice uid)
{
    window_note_slot(w, wk_cluster_slot_of(w->im->opt.cluster, uid));
}

/* Slots of the receivers.  A long list has some in every slot, or nearly. */
static void window_find_slots(struct im_window *w, const struct im_parcel *p)
{
    struct wk_cursor c = wk_cursor(p->uids);
    struct im_members_at at = { 0 };
    const struct im_member *m;
    wkim_slice uid;

    w->n_found = 0;
    for (uint8_t i = 0; i < p->channel.n_uids; i++)
        window_note_uid(w, p->channel.uids[i]);
    while (wk_cursor_left(&c) && !c.bad && w->n_found < w->im->n_owners)
        window_note_uid(w, wk_cursor_str(&c));
    if (im_parcel_is_long(p)) {
        for (uint32_t i = 0; i < w->im->n_owners; i++)
            window_note_slot(w, i);
    } else {
        while (p->members && (m = im_members_next(p->members, &at, &uid)))
            window_note_slot(w, m->slot);
    }
    for (uint32_t i = 0; i < w->n_found; i++)
        w->mark[w->found[i]] = false;
}

static struct im_sent *window_new_sent(struct im_window *w, struct im_slot *is,
                                       struct im_parcel *p)
{
    struct im_sent *s = wk_calloc(1, sizeof(*s) + w->n_found * sizeof(s->owed[0]));

    if (!s)
        return NULL;
    wk_list_init(&s->link);
    wk_list_init(&s->age);
    s->window = w;
    s->is = p->id || p->quiet ? is : NULL;
    s->parcel = im_parcel_ref(p);
    s->slot = wk_slot_id(is->slot);
    s->n = w->n_found;
    for (uint32_t i = 0; i < s->n; i++)
        s->owed[i].slot = w->found[i];
    return s;
}

static void window_keep(struct im_window *w, struct im_slot *is, struct im_sent *s)
{
    if (s->parcel->quiet) { /* it is asked again when a leader changes */
        s->deadline_ms = w->shard->now_ms + LOOKUP_MS;
        wk_list_push(&w->lookups, &s->link);
        return;
    }
    wk_list_push(&is->window, &s->link);
    wk_list_push(&w->age, &s->age);
    w->bytes += window_bytes(s);
    window_watch(w, is);
}

void im_window_send(struct im_slot *is, struct im_parcel *p, const struct im_offline_row *row,
                    bool asks)
{
    struct im_window *w = is->im->shards[wk_slot_shard(is->slot)->index].window;
    /* While nothing was owed nobody looked whether ways that had failed are back. */
    bool due = !w->look.pos && window_look_at_ways(w);

    im_window_arm(w);
    window_find_slots(w, p);
    struct im_sent *s = w->n_found ? window_new_sent(w, is, p) : NULL;
    if (!s) {
        if (w->n_found && p->id)
            im_window_missed(is, IM_CUTOFF_ALL);
        if (p->id) /* replicas keep it until the log says that it is settled */
            window_watch(w, is);
        if (asks)
            im_offline_none(is, row, w->n_found > 0);
        return;
    }
    s->row = *row;
    s->asks = asks;
    for (uint32_t i = 0; i < s->n; i++)
        due |= window_turn(w, s->owed[i].slot);
    if (due)
        window_send_due(w); /* what is older goes first */
    if (s->is)
        window_keep(w, is, s);
    window_owe_all(s, OWED_ALL);
    s->parts++; /* it stays while it is sent */
    window_send(w, s, false);
    s->parts--;
    if (!s->is && !s->parts) { /* nobody could be reached, and it is sent once */
        window_end_sent(s);
    } else if (!p->id && !p->quiet) {
        wk_list_push(&w->once, &s->link);
        w->once_bytes += window_bytes(s);
    }
    window_trim(w);
}

/* No log slows its sender down, and a connection has only so many SENDs under way. */
bool im_window_holds(struct im_slot *is, struct wk_call *c)
{
    struct im_window *w = is->im->shards[wk_slot_shard(is->slot)->index].window;

    if (!w || w->once_bytes <= BEHIND_BYTES)
        return false;
    struct im_sent *s = WK_CONTAINER(w->once.prev, struct im_sent, link);
    if (s->parcel->blob != c->in || s->held)
        return false; /* it went to nobody */
    s->held = c;
    return true;
}

/* ---- life ------------------------------------------------------------------------------------ */

/* The next leader gets no calls of a node before this one has answered. */
static void window_let_go(struct im_window *w, uint32_t slot)
{
    struct wk_list all, *n;

    wk_list_init(&all);
    for (n = w->once.next; n != &w->once; n = n->next) {
        struct im_sent *s = WK_CONTAINER(n, struct im_sent, link);
        if (s->held && s->slot == slot) {
            wk_list_push(&all, &s->held->link);
            s->held = NULL;
        }
    }
    while ((n = wk_list_pop(&all)))
        wk_call_finish(WK_CONTAINER(n, struct wk_call, link));
}

static void window_abandon(struct im_sent *s)
{
    window_forget(s);
    s->told = true; /* the next leader finds the row */
    if (!s->parts)
        window_free_sent(s);
}

void im_window_unlead(struct im_slot *is)
{
    struct im_window *w = is->im->shards[wk_slot_shard(is->slot)->index].window;
    struct wk_list *n, *tmp;

    while ((n = wk_list_pop(&is->window)))
        window_abandon(WK_CONTAINER(n, struct im_sent, link));
    WK_LIST_EACH(n, tmp, &w->lookups) {
        if (WK_CONTAINER(n, struct im_sent, link)->is == is)
            window_abandon(WK_CONTAINER(n, struct im_sent, link));
    }
    wk_list_remove(&is->window_link);
    window_let_go(w, wk_slot_id(is->slot));
}

int im_windows_new(struct im *im)
{
    for (uint32_t i = 0; !im->alone && i < im->opt.n_shards; i++) {
        struct im_window *w = wk_calloc(1, sizeof(*w));
        if (!w)
            return WKIM_ENOMEM;
        im->shards[i].window = w;
        w->im = im;
        w->made_us = wk_clock_now_us(im->opt.clock);
        w->shard = &im->opt.shards[i];
        w->look.fire = window_look;
        w->sweep.run = window_sweep;
        wk_list_init(&w->slots);
        wk_list_init(&w->age);
        wk_list_init(&w->once);
        wk_list_init(&w->lookups);
        wk_list_init(&w->ended);
        for (uint32_t node = 0; node < WK_NODES_MAX; node++) {
            wk_list_init(&w->ways[node].parts);
            im_line_begin(&w->ways[node].line, im_wall_ms(im));
        }
        w->reach = wk_calloc(im->n_owners, sizeof(*w->reach));
        w->mark = wk_calloc(im->n_owners, sizeof(*w->mark));
        w->found = wk_calloc(im->n_owners, sizeof(*w->found));
        if (!w->reach || !w->mark || !w->found)
            return WKIM_ENOMEM;
    }
    return WKIM_OK;
}

void im_windows_free(struct im *im)
{
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct im_window *w = im->shards[i].window;
        if (!w)
            continue;
        wk_timer_disarm(&w->shard->timers, &w->look);
        for (uint32_t node = 0; node < WK_NODES_MAX; node++) {
            while (!wk_list_empty(&w->ways[node].parts))
                window_end_part(w, WK_CONTAINER(w->ways[node].parts.next, struct part, link));
            im_mirror_out_free(w->ways[node].mirror);
        }
        while (!wk_list_empty(&w->lookups))
            window_abandon(WK_CONTAINER(w->lookups.next, struct im_sent, link));
        window_sweep(w->shard, &w->sweep);
        wk_buf_fini(&w->request);
        wk_buf_fini(&w->request_slots);
        wk_free(w->reach);
        wk_free(w->mark);
        wk_free(w->found);
        wk_free(w);
    }
}
