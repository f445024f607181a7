/* Effects of a command that live in other slots: a durable row in this slot, calls to the others,
 * then the row goes away.
 *
 * A row is cut into parts, each for one target slot.  Parts wait in the queue of their target in
 * the order of the log, and a queue has one call under way.  So every leader, an old one too, sends
 * a part only with or behind all earlier ones, and the target needs nothing but the position of the
 * last one to leave out what it had (machine/effects.c).
 *
 * Effects that are only repeated have no row.  Their position is the end of the last applied entry,
 * so a target that has had a later effect leaves them out. */
#include "im/outbox.h"
#include "im/effect_requests.h"
#include "im/queue_rows.h"
#include "store/txn.h"

#define RETRY_MS 500
/* Numbers of parts are stored by their targets: how a row is cut is part of the disk format. */
#define WINDOW_UIDS 512
#define CALL_BYTES 65536 /* a call takes no further part beyond this */
#define SECOND_ROW 0x8000u
#define ENTRY_ROW 0x7fffu /* above the number of any command */
#define REPEATED_PART 0x80000000u /* It is above the number of any part of a row. */

/* Of one leadership. */
struct im_outbox {
    struct im_slot *is;     /* NULL: it is over, and only answers are waited for */
    uint32_t refs;          /* the slot, calls under way, functions that may see it end */
    uint64_t unread;        /* rows from this id on are not in memory */
    struct wk_list runs;    /* in their order */
    struct wk_map by_id;    /* the same */
    struct wk_map queues;   /* by target slot */
    struct wk_list ready;   /* queues with parts and without a call */
    struct wk_list resting; /* the same after a failure, until the timer */
    struct wk_buf stale;    /* repeated u64: rows that could not be removed, until the timer */
    struct run *repeat;     /* The one run that has no row and is not in by_id; may be NULL. */
    uint32_t repeated;      /* The parts of such runs so far. */
};

/* A row in memory. */
struct run {
    struct wk_list link;
    struct wk_map_entry entry;
    uint64_t id, now_ms;
    uint16_t op;          /* of its parts in IM_EFFECTS */
    bool late;            /* a part has failed: the command's answer does not wait for it */
    uint32_t owed;        /* parts without an answer */
    struct wk_list parts; /* until they are in their queues */
    struct wk_call *call; /* the command's own, while it waits */
};

struct part {
    struct wk_list link;
    struct run *run;
    struct queue *queue;
    uint32_t number, window;
    bool failed;
    struct wk_buf request;
};

struct queue {
    struct wk_map_entry entry;
    struct wk_list link; /* ready, resting or none */
    struct im_outbox *outbox;
    uint32_t slot;
    uint32_t sent; /* parts in the call under way; 0: there is none */
    struct wk_list parts;
    struct part *open; /* while a window is cut: takes further uids */
    struct wk_call call;
};

/* Grows in the order of the log, which ids do not: the second row of a command comes first. */
static uint64_t outbox_position(uint64_t id)
{
    return id >> 16 << 16 | (id & (SECOND_ROW - 1)) << 1 | !(id & SECOND_ROW);
}

void im_named_put(struct wk_buf *uids, const wkim_channel_id *id)
{
    for (uint8_t i = 0; i < id->n_uids; i++) {
        if (id->uids[i].n && !wk_slice_eq(id->uids[i], WK_LIT(WKIM_SYSTEM_UID)))
            wk_buf_str(uids, id->uids[i]);
    }
}

static void outbox_encode(struct wk_buf *out, const struct im_effect_spec *e)
{
    im_outbox_head_encode(out, &(struct im_outbox_head){ .kind = e->kind,
                                                         .bits = e->bits,
                                                         .type = e->key.type,
                                                         .id = e->key.id,
                                                         .read_seq = e->read_seq,
                                                         .now_ms = e->now_ms });
}

void im_outbox_put(struct im_slot *is, struct wk_txn *txn, uint64_t id,
                   const struct im_effect_spec *e, wkim_slice uids)
{
    struct wk_buf b = WK_BUF_INIT;

    outbox_encode(&b, e);
    wk_buf_bytes(&b, uids.p, uids.n);
    if (b.oom)
        wk_txn_fail(txn, WKIM_ENOMEM); /* or the effect would be lost */
    else
        wk_outbox_put(txn, wk_slot_id(is->slot), id, wk_buf_slice(&b));
    wk_buf_fini(&b);
}

int im_outbox_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    uint64_t id = wk_cursor_u64(&c);

    if (!c.bad)
        wk_outbox_delete(txn, wk_slot_id(is->slot), id);
    return WKIM_OK;
}

static int outbox_note_index(void *index, uint64_t id, wkim_slice body)
{
    (void)body;
    *(uint64_t *)index = id >> 16;
    return 1;
}

int im_outbox_oldest(struct wk_store *store, uint32_t slot, uint64_t *index)
{
    struct im_restore_state restored = { .index_offset = 0 };
    uint64_t first = UINT64_MAX;
    int rc = im_restored_get(store, slot, &restored);

    if (rc == WKIM_OK)
        rc = wk_outbox_scan(store, slot, 0, outbox_note_index, &first);
    *index = first > restored.index_offset ? first - restored.index_offset : 0;
    return rc < 0 ? rc : first != UINT64_MAX;
}

/* ---- memory ---------------------------------------------------------------------------------- */

static struct part *outbox_part_at(const struct wk_list *n)
{
    return WK_CONTAINER(n, struct part, link);
}

static struct run *outbox_run_at(const struct wk_list *n)
{
    return WK_CONTAINER(n, struct run, link);
}

static void outbox_free_part(struct part *p)
{
    wk_buf_fini(&p->request);
    wk_free(p);
}

static void outbox_free_parts(struct wk_list *parts)
{
    for (struct wk_list *n; (n = wk_list_pop(parts));)
        outbox_free_part(outbox_part_at(n));
}

static void outbox_free_run(struct im_outbox *o, struct run *r)
{
    outbox_free_parts(&r->parts);
    wk_list_remove(&r->link);
    if (r == o->repeat)
        o->repeat = NULL;
    else
        wk_map_remove(&o->by_id, &r->entry);
    wk_free(r);
}

static void outbox_free_runs(struct im_outbox *o, struct wk_list *runs)
{
    for (struct wk_list *n; (n = wk_list_pop(runs));)
        outbox_free_run(o, outbox_run_at(n));
}

static void outbox_free_queue(struct queue *q)
{
    outbox_free_parts(&q->parts);
    wk_map_remove(&q->outbox->queues, &q->entry);
    wk_free(q);
}

static void outbox_unref(struct im_outbox *o)
{
    if (--o->refs)
        return;
    for (struct wk_map_entry *e; (e = wk_map_next(&o->queues, NULL));)
        outbox_free_queue(WK_CONTAINER(e, struct queue, entry));
    outbox_free_runs(o, &o->runs);
    wk_map_fini(&o->queues);
    wk_map_fini(&o->by_id);
    wk_buf_fini(&o->stale);
    wk_free(o);
}

static struct im_outbox *outbox_of(struct im_slot *is)
{
    struct im_outbox *o = is->outbox;

    if (o || !(o = wk_calloc(1, sizeof(*o))))
        return o;
    o->is = is;
    o->refs = 1;
    wk_map_init(&o->by_id, 0); /* no key comes from outside */
    wk_map_init(&o->queues, 0);
    wk_list_init(&o->runs);
    wk_list_init(&o->ready);
    wk_list_init(&o->resting);
    return is->outbox = o;
}

static struct queue *outbox_queue_of(struct im_outbox *o, wkim_slice uid)
{
    const uint32_t slot = wk_cluster_slot_of(wk_slot_cluster(o->is->slot), uid);
    struct wk_map_entry *e = wk_map_get(&o->queues, wk_slice(&slot, sizeof(slot)));
    struct queue *q = e ? WK_CONTAINER(e, struct queue, entry) : wk_calloc(1, sizeof(*q));

    if (e || !q)
        return q;
    q->outbox = o;
    q->slot = slot;
    wk_list_init(&q->link);
    wk_list_init(&q->parts);
    if (wk_map_put(&o->queues, &q->entry, wk_slice(&q->slot, sizeof(slot))) == WKIM_OK)
        return q;
    wk_free(q);
    return NULL;
}

/* ---- a row becomes parts --------------------------------------------------------------------- */

struct cutter {
    struct im_outbox *outbox;
    struct wk_list runs; /* that were read, in their order */
    struct run *run;
    struct im_effect_spec e;
    uint32_t window;
};

/* shared: uids of one slot and window go into one part. */
static int outbox_cut_uid(struct cutter *c, wkim_slice stored_id, wkim_slice uid, bool shared)
{
    struct wk_cursor effect = wk_cursor(uid);
    const bool nested = c->e.kind == IM_EFFECT_PUSH || c->e.kind == IM_EFFECT_NOTICES ||
                        c->e.kind == IM_EFFECT_HOLDS;
    struct queue *q = outbox_queue_of(c->outbox, nested ? wk_cursor_str(&effect) : uid);

    if (!q)
        return WKIM_ENOMEM;
    struct part *p = q->open;
    if (!shared || !p || p->window != c->window) {
        p = q->open = wk_calloc(1, sizeof(*p));
        if (!p)
            return WKIM_ENOMEM;
        *p = (struct part){ .run = c->run, .queue = q, .number = c->run->owed++,
                            .window = c->window };
        wk_list_push(&c->run->parts, &p->link);
        im_channel_key_encode(&p->request, c->e.key.type, stored_id);
        if (c->e.kind == IM_EFFECT_ENSURE) {
            wk_buf_u64(&p->request, c->e.read_seq);
            wk_buf_u8(&p->request, c->e.bits);
        }
        wk_buf_u64(&p->request, c->e.now_ms);
    }
    wk_buf_str(&p->request, uid);
    return p->request.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* The list of a person: each uid means the pair of it and the owner.  A list may hold names that no
 * user can have: they would mean a pair of others. */
static int outbox_cut_pair(struct cutter *c, wkim_slice uid)
{
    const wkim_slice owner = c->e.key.id;
    struct wk_buf id = WK_BUF_INIT;

    if (wkim_uid_check(owner) != WKIM_ID_FINE || wkim_uid_check(uid) != WKIM_ID_FINE)
        return WKIM_OK;
    wk_channel_id_put(&id, WKIM_CHANNEL_PERSON, uid, owner, false);
    int rc = id.oom ? WKIM_ENOMEM : outbox_cut_uid(c, wk_buf_slice(&id), uid, false);
    if (rc == WKIM_OK && c->e.bits & IM_ENSURE_OWNER)
        rc = outbox_cut_uid(c, wk_buf_slice(&id), owner, false);
    wk_buf_fini(&id);
    return rc;
}

/* In WuKongIM 3, a muted member's conversation goes on.  Apply cannot ask for the dialect. */
static bool outbox_denied_keep_chats(const struct im_outbox *o)
{
    return o->is && o->is->im->opt.version3 && o->is->im->opt.clients.deny_mutes;
}

/* Bytes that make no sense give no parts. */
static int outbox_cut(struct cutter *c, wkim_slice body)
{
    struct wk_cursor in = wk_cursor(body);
    struct run *r = c->run;
    struct im_outbox_head h;
    int rc = WKIM_OK;

    (void)im_outbox_head_take(&h, &in);
    c->e = (struct im_effect_spec){ h.kind, h.bits, { h.type, h.id }, h.read_seq, h.now_ms };
    in.bad |= !im_channel_key_fits(&c->e.key);
    r->now_ms = h.now_ms;
    if (c->e.kind == IM_EFFECT_SUSPEND && outbox_denied_keep_chats(c->outbox))
        return WKIM_OK;
    r->op = c->e.kind == IM_EFFECT_ENSURE    ? IM_CONV_ENSURE
            : c->e.kind == IM_EFFECT_RENEW   ? IM_CONV_ERASE
            : c->e.kind == IM_EFFECT_PUSH    ? IM_PUSH_REGISTER
            : c->e.kind == IM_EFFECT_SUSPEND ? IM_CONV_SUSPEND
            : c->e.kind == IM_EFFECT_NOTICES ? IM_SLEEP
            : c->e.kind == IM_EFFECT_HOLDS   ? IM_FILE_STEPS
                                             : IM_CONV_LEAVE;
    for (uint32_t n = 0; rc == WKIM_OK && wk_cursor_left(&in); n++) {
        const wkim_slice uid = wk_cursor_str(&in);
        if (in.bad)
            break;
        c->window = n / WINDOW_UIDS;
        rc = c->e.bits & IM_ENSURE_PAIR ? outbox_cut_pair(c, uid)
                                        : outbox_cut_uid(c, c->e.key.id, uid, true);
    }
    for (const struct wk_list *n = r->parts.next; n != &r->parts; n = n->next)
        outbox_part_at(n)->queue->open = NULL;
    return rc;
}

static int outbox_read_row(void *arg, uint64_t id, wkim_slice body)
{
    struct cutter *c = arg;
    struct run *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return WKIM_ENOMEM;
    r->id = id;
    wk_list_init(&r->parts);
    if (wk_map_put(&c->outbox->by_id, &r->entry, wk_slice(&r->id, sizeof(id))) != WKIM_OK) {
        wk_free(r);
        return WKIM_ENOMEM;
    }
    /* Its place is near that of the row before. */
    struct wk_list *at = c->run ? c->run->link.next : &c->runs;
    const uint64_t position = outbox_position(id);
    while (at != &c->runs && outbox_position(outbox_run_at(at)->id) < position)
        at = at->next;
    while (at->prev != &c->runs && outbox_position(outbox_run_at(at->prev)->id) > position)
        at = at->prev;
    wk_list_add_before(at, &r->link);
    c->run = r;
    return outbox_cut(c, body);
}

/* ---- answers --------------------------------------------------------------------------------- */

static void outbox_look_again(struct wk_timer *t)
{
    im_outbox_recover(WK_CONTAINER(t, struct im_slot, outbox_retry));
}

static void outbox_postpone(struct im_slot *is)
{
    struct wk_shard *s = wk_slot_shard(is->slot);

    is->outbox_retry.fire = outbox_look_again;
    if (!is->outbox_retry.pos &&
        wk_timer_arm(&s->timers, &is->outbox_retry, s->now_ms + RETRY_MS) != WKIM_OK)
        wk_log(is->im->opt.log, WK_LOG_ERROR, "im", "effects_wait_for_restart", "slot=%u",
               wk_slot_id(is->slot));
}

static void outbox_forget_done(struct wk_call *c)
{
    struct im_outbox *o = c->mark;

    if (o->is && c->code != WKIM_OK) {
        wk_buf_bytes(&o->stale, c->in->p, c->in->n);
        outbox_postpone(o->is);
    }
    outbox_unref(o);
    wk_call_free(c);
}

/* The row is no longer needed; losing this proposal only means that the next leader sends it. */
static void outbox_forget(struct im_outbox *o, uint64_t id)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u64(&b, id);
    struct wk_call *c = wk_call_new(IM_OUTBOX_DONE, wk_blob_take(&b),
                                    wk_slot_shard(o->is->slot), outbox_forget_done);
    if (!c)
        return;
    c->mark = o;
    o->refs++;
    wk_slot_send(o->is->slot, c);
}

static void outbox_forget_stale(struct im_outbox *o)
{
    struct wk_buf ids = o->stale;

    o->stale = (struct wk_buf)WK_BUF_INIT;
    o->refs++;
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&ids)); o->is && wk_cursor_left(&c);)
        outbox_forget(o, wk_cursor_u64(&c));
    outbox_unref(o);
    wk_buf_fini(&ids);
}

/* The last run of a command answers it.  Callers may come back at once, so calls are gathered in
 * `home` and answered when nothing is half done. */
static void outbox_release(struct run *r, struct wk_list *home)
{
    if (r->call && --r->call->stage == 0)
        wk_list_push(home, &r->call->link);
    r->call = NULL;
}

static void outbox_answer(struct wk_list *home)
{
    for (struct wk_list *n; (n = wk_list_pop(home));)
        wk_call_finish(WK_CONTAINER(n, struct wk_call, link));
}

/* Runs that owe nothing more; they are in no other list. */
static void outbox_end_runs(struct im_outbox *o, struct wk_list *done)
{
    struct wk_list home;

    wk_list_init(&home);
    for (struct wk_list *n; (n = wk_list_pop(done));) {
        struct run *r = outbox_run_at(n);
        const uint64_t id = r->id;
        const bool has_row = r != o->repeat;
        outbox_release(r, &home);
        outbox_free_run(o, r);
        if (!o->is || !has_row)
            continue;
        wk_count(&o->is->count->effects, (uint64_t)-1);
        outbox_forget(o, id);
    }
    outbox_answer(&home);
}

static void outbox_call_worked(struct queue *q)
{
    struct im_outbox *o = q->outbox;
    struct wk_list done;

    wk_list_init(&done);
    for (struct wk_list *n; q->sent && (n = wk_list_pop(&q->parts)); q->sent--) {
        struct run *r = outbox_part_at(n)->run;
        outbox_free_part(outbox_part_at(n));
        if (--r->owed == 0) {
            wk_list_remove(&r->link);
            wk_list_push(&done, &r->link);
        }
    }
    if (wk_list_empty(&q->parts))
        outbox_free_queue(q);
    else
        wk_list_push(&o->ready, &q->link);
    outbox_end_runs(o, &done);
}

/* The commands are stored, so they are answered; their effects stay owed. */
static void outbox_call_failed(struct queue *q)
{
    struct wk_list home;

    wk_list_init(&home);
    q->sent = 0;
    for (struct wk_list *n = q->parts.prev; n != &q->parts && !outbox_part_at(n)->failed;
         n = n->prev) {
        struct part *p = outbox_part_at(n);
        p->failed = p->run->late = true;
        outbox_release(p->run, home.next); /* in front: this walks backwards */
    }
    wk_list_push(&q->outbox->resting, &q->link);
    outbox_postpone(q->outbox->is);
    outbox_answer(&home);
}

/* ---- calls ----------------------------------------------------------------------------------- */

static void outbox_send_ready(struct im_outbox *o);

static void outbox_call_done(struct wk_call *c)
{
    struct queue *q = WK_CONTAINER(c, struct queue, call);
    struct im_outbox *o = q->outbox;
    const int code = c->code;

    wk_call_fini(c);
    if (o->is && code != WKIM_OK) {
        outbox_call_failed(q);
    } else if (o->is) {
        outbox_call_worked(q);
        outbox_send_ready(o);
    }
    outbox_unref(o);
}

/* All that waits, but one window of a long list at a time, so that no round gets much at once. */
static void outbox_send(struct queue *q)
{
    struct wk_slot *from = q->outbox->is->slot;
    struct wk_buf b = WK_BUF_INIT;
    const struct part *last = NULL;
    bool frees = true;

    wk_buf_u32(&b, wk_slot_id(from));
    for (struct wk_list *n = q->parts.next; n != &q->parts && b.n < CALL_BYTES; n = n->next) {
        const struct part *p = outbox_part_at(n);
        if (last && last->run == p->run && last->window != p->window)
            break;
        im_effect_part_encode(&b, &(struct im_effect_part){ .position = outbox_position(p->run->id),
                                                            .part = p->number,
                                                            .now_ms = p->run->now_ms,
                                                            .op = p->run->op,
                                                            .request = wk_buf_slice(&p->request) });
        frees &= p->run->op != IM_CONV_ENSURE;
        q->sent++;
        last = p;
    }
    struct wk_blob *in = wk_blob_take(&b);
    if (!in) {
        outbox_call_failed(q);
        return;
    }
    wk_call_init(&q->call, frees ? IM_EFFECTS_LEAVE : IM_EFFECTS, in, outbox_call_done);
    q->call.slot = q->slot;
    q->call.origin = wk_slot_shard(from);
    q->outbox->refs++;
    wk_call_send(wk_slot_cluster(from), &q->call);
}

static void outbox_send_ready(struct im_outbox *o)
{
    for (struct wk_list *n; o->is && (n = wk_list_pop(&o->ready));)
        outbox_send(WK_CONTAINER(n, struct queue, link));
}

/* ---- the leader ------------------------------------------------------------------------------ */

static void outbox_enqueue(struct im_outbox *o, struct run *r)
{
    for (struct wk_list *n; (n = wk_list_pop(&r->parts));) {
        struct queue *q = outbox_part_at(n)->queue;
        wk_list_push(&q->parts, n);
        if (q->sent)
            continue;
        wk_list_remove(&q->link);
        wk_list_push(&o->ready, &q->link);
    }
}

/* All rows that are not in memory, or none of them: no later one may pass one that is missing. */
static void outbox_read(struct im_slot *is)
{
    struct im_outbox *o = outbox_of(is);
    struct cutter c = { .outbox = o };
    struct wk_list empty;
    int rc = WKIM_ENOMEM;

    wk_list_init(&c.runs);
    wk_list_init(&empty);
    if (o)
        rc = wk_outbox_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), o->unread,
                            outbox_read_row, &c);
    is->notices.unsent = rc < 0;
    if (rc < 0) {
        outbox_postpone(is);
        wk_log(is->im->opt.log, WK_LOG_ERROR, "im", "effects_postponed", "slot=%u code=%s",
               wk_slot_id(is->slot), wkim_err_name(rc));
    }
    if (!o)
        return;
    if (rc < 0)
        outbox_free_runs(o, &c.runs);
    for (struct wk_list *n; (n = wk_list_pop(&c.runs));) {
        struct run *r = outbox_run_at(n);
        o->unread = ((r->id >> 16) + 1) << 16; /* the rows of an entry are stored together */
        wk_count(&is->count->effects, 1);
        wk_list_push(r->owed ? &o->runs : &empty, n);
        outbox_enqueue(o, r);
    }
    o->refs++;
    outbox_end_runs(o, &empty);
    outbox_send_ready(o);
    outbox_unref(o);
}

static void outbox_wait_for(const struct im_outbox *o, uint64_t id, struct wk_call *call)
{
    struct wk_map_entry *e = o ? wk_map_get(&o->by_id, wk_slice(&id, sizeof(id))) : NULL;
    struct run *r = e ? WK_CONTAINER(e, struct run, entry) : NULL;

    if (r && !r->late) {
        r->call = call;
        call->stage++;
    }
}

bool im_outbox_start(struct im_slot *is, const struct im_command *cmd)
{
    if (cmd->call->stage && (!is->outbox || cmd->id >= is->outbox->unread))
        outbox_read(is);
    cmd->call->stage = 0;
    return true;
}

bool im_outbox_applied(struct im_slot *is, const struct im_command *cmd)
{
    if (!cmd->call->stage)
        return true;
    (void)im_outbox_start(is, cmd); /* from here on, the stage counts the runs that it waits for */
    outbox_wait_for(is->outbox, cmd->id | SECOND_ROW, cmd->call);
    outbox_wait_for(is->outbox, cmd->id, cmd->call);
    return cmd->call->stage == 0;
}

void im_outbox_recover(struct im_slot *is)
{
    if (is->outbox)
        wk_list_move(&is->outbox->resting, &is->outbox->ready);
    outbox_read(is);
    if (is->outbox)
        outbox_forget_stale(is->outbox);
}

/* Commands that wait are stored; their rows tell the next leader what is owed. */
void im_outbox_drop_all(struct im_slot *is)
{
    struct im_outbox *o = is->outbox;
    struct wk_list home;

    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &is->outbox_retry);
    if (!o)
        return;
    is->outbox = NULL;
    o->is = NULL;
    wk_count(&is->count->effects, -(uint64_t)o->by_id.count);
    wk_list_init(&home);
    for (const struct wk_list *n = o->runs.next; n != &o->runs; n = n->next)
        outbox_release(outbox_run_at(n), &home);
    outbox_unref(o);
    outbox_answer(&home);
}

/* ---- effects that are repeated --------------------------------------------------------------- */

void im_effect_add(struct wk_buf *effects, const struct im_effect_spec *e, wkim_slice uid)
{
    struct wk_buf b = WK_BUF_INIT;

    outbox_encode(&b, e);
    wk_buf_str(&b, uid);
    wk_buf_str(effects, wk_buf_slice(&b));
    effects->oom |= b.oom;
    wk_buf_fini(&b);
}

bool im_outbox_is_repeating(const struct im_slot *is)
{
    return is->outbox && is->outbox->repeat;
}

bool im_outbox_is_idle(const struct im_slot *is)
{
    return is->outbox && wk_list_empty(&is->outbox->runs) && !is->outbox->repeat &&
           !is->notices.unsent;
}

int im_outbox_repeat(struct im_slot *is, wkim_slice effects, uint64_t loss_ms)
{
    struct wk_row_applied applied;

    if (!effects.n)
        return WKIM_OK;
    outbox_read(is); /* No stored row may come behind them. */
    struct im_outbox *o = is->outbox;
    if (!o || o->repeat || is->notices.unsent)
        return WKIM_EAGAIN;
    int rc = wk_applied_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &applied);
    if (rc != WKIM_OK)
        return rc;
    struct run *r = o->repeat = wk_calloc(1, sizeof(*r));
    if (!r)
        return WKIM_ENOMEM;
    r->id = (applied.index + is->restored.state.index_offset) << 16 | ENTRY_ROW;
    wk_list_init(&r->parts);
    wk_list_push(&o->runs, &r->link);
    for (struct wk_cursor c = wk_cursor(effects); rc == WKIM_OK && wk_cursor_left(&c);)
        rc = outbox_cut(&(struct cutter){ .outbox = o, .run = r }, wk_cursor_str(&c));
    if (rc != WKIM_OK) {
        outbox_free_run(o, r);
        return rc;
    }
    WK_ASSERT(r->owed && r->op == IM_CONV_ENSURE);
    r->now_ms = loss_ms;
    for (const struct wk_list *n = r->parts.next; n != &r->parts; n = n->next)
        outbox_part_at(n)->number = REPEATED_PART | o->repeated++;
    outbox_enqueue(o, r);
    o->refs++;
    outbox_send_ready(o);
    outbox_unref(o);
    return WKIM_OK;
}

/* ---- notices --------------------------------------------------------------------------------- */

void im_notices_add(struct im_slot *is, const struct im_notice *n, uint64_t now_ms)
{
    struct im_notices *all = &is->notices;
    struct wk_buf b = WK_BUF_INIT;

    if (!all->items.n || now_ms > all->now_ms)
        all->now_ms = now_ms;
    im_notice_encode(&b, n);
    wk_buf_str(&all->items, wk_buf_slice(&b));
    all->items.oom |= b.oom;
    wk_buf_fini(&b);
}

static void outbox_write_holds(struct im_slot *is, struct wk_txn *txn)
{
    struct im_notices *all = &is->notices;
    const struct im_effect_spec e = { .kind = IM_EFFECT_HOLDS, .now_ms = all->holds_ms };

    if (all->holds.oom)
        wk_txn_fail(txn, WKIM_ENOMEM);
    if (!all->holds.n)
        return;
    im_outbox_put(is, txn, all->entry << 16 | ENTRY_ROW | SECOND_ROW, &e,
                  wk_buf_slice(&all->holds));
    wk_buf_fini(&all->holds);
    all->unsent = true;
}

void im_notices_write(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_notices *all = &is->notices;

    if (!cmd)
        outbox_write_holds(is, txn);
    if (all->items.oom)
        wk_txn_fail(txn, WKIM_ENOMEM);
    if (!all->items.n)
        return;
    const struct im_effect_spec e = { .kind = IM_EFFECT_NOTICES, .now_ms = all->now_ms };
    im_outbox_put(is, txn, cmd ? cmd->id : all->entry << 16 | ENTRY_ROW, &e,
                  wk_buf_slice(&all->items));
    wk_buf_fini(&all->items);
    all->unsent = true;
    if (cmd && cmd->call)
        cmd->call->stage = 1;
}

void im_notices_send(struct im_slot *is)
{
    if (is->notices.unsent && is->outbox)
        outbox_read(is);
}

struct wk_cursor im_notices_of(wkim_slice part)
{
    struct wk_cursor c = wk_cursor(part);

    im_channel_key_decode(&c, &(struct wk_channel_key){ 0 });
    (void)wk_cursor_u64(&c);
    return c;
}

enum wk_call_result im_wakes_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    const uint32_t slot = wk_cursor_u32(&in);
    struct im_notice notice;

    im_notices_send(is);
    struct wk_map_entry *e =
        is->outbox ? wk_map_get(&is->outbox->queues, wk_slice(&slot, sizeof(slot))) : NULL;
    const struct wk_list *parts = e ? &WK_CONTAINER(e, struct queue, entry)->parts : NULL;
    for (const struct wk_list *n = e ? parts->next : NULL; n != parts; n = n->next) {
        const struct part *p = outbox_part_at(n);
        struct wk_cursor all = im_notices_of(wk_buf_slice(&p->request));
        while (p->run->op == IM_SLEEP &&
               im_notice_decode(&notice, wk_cursor_str(&all)) == WKIM_OK) {
            if (notice.state == IM_AWAKE)
                im_notice_encode(&c->out, &notice);
        }
    }
    c->code = in.bad ? WKIM_EPROTO : c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    if (!is->outbox || is->notices.unsent)
        c->code = WKIM_EBUSY;
    return WK_CALL_DONE;
}
