/* Lets a replica that is behind the log read the state of this one, as it was at one moment. */
#include "cluster/seed.h"
#include "base/cursor.h"
#include "base/hash.h"
#include "base/mem.h"
#include "cluster/rank.h"
#include "cluster/repair.h"
#include "store/part.h"

#define CUTS_MAX 2 /* of a node at once */

struct cut {
    struct wk_list link;   /* of the shard */
    struct wk_slot *slot;
    uint64_t number, heard_ms;
    uint32_t drops;        /* of the space, when it began */
    uint16_t node;
    bool busy, over;
    struct wk_store *rows; /* NULL until something was read */
    struct wk_row_applied at; /* of them */
    /* What is asked. */
    struct wk_read_job job;
    struct wk_post post;
    struct wk_part part;
    uint64_t index, hash;
    uint32_t step;
    int code;
    bool same, lossy;
    struct wk_loss loss;
};

static void cut_end(struct cut *cut)
{
    struct wk_cluster *c = cut->slot->cluster;

    if (cut->busy) {
        cut->over = true; /* a reader has it */
        return;
    }
    wk_list_remove(&cut->link);
    wk_store_close(cut->rows);
    wk_part_fini(&cut->part);
    wk_loss_fini(&cut->loss);
    wk_free(cut);
    atomic_fetch_sub(&c->cuts, 1);
}

static void cut_answer(struct wk_slot *s, uint16_t node, uint64_t number, uint32_t step, int code,
                       const struct cut *cut)
{
    const bool busy = atomic_load_explicit(&s->cluster->log_is_busy, memory_order_relaxed);
    const bool same = cut && cut->same;
    const bool tells_loss = cut && cut->lossy && cut->loss.known && step == 1;
    struct wk_wire *w = s->cluster->wire;
    struct wk_buf *b = wk_wire_begin(w, s->shard, node, WK_LINK_SEED, WK_WIRE_PART, s->id);

    wk_buf_u64(b, number);
    wk_buf_u32(b, step);
    wk_buf_u32(b, (uint32_t)code);
    wk_buf_u8(b, (uint8_t)((same ? WK_PART_SAME : 0) | (busy ? WK_PART_SLOWLY : 0) |
                           (cut && cut->lossy ? WK_PART_LOSSY : 0) |
                           (tells_loss ? WK_PART_LOSS : 0)));
    wk_buf_u64(b, cut ? cut->at.index : 0);
    wk_buf_u64(b, cut ? cut->at.term : 0);
    wk_buf_u64(b, cut ? cut->at.mark : 0);
    if (tells_loss)
        wk_buf_str(b, wk_buf_slice(&cut->loss.ranges));
    if (cut && code == WKIM_OK && !same) {
        wk_buf_str(b, wk_buf_slice(&cut->part.to));
        wk_buf_bytes(b, cut->part.rows.p, cut->part.rows.n);
    }
    wk_wire_end(w, s->shard);
}

/* ---- on a reader ----------------------------------------------------------------------------- */

/* A source that has just started may still be applying what it once had. */
static int cut_make(struct cut *cut)
{
    struct wk_lossy mark = { 0 };
    int rc = wk_store_cut(&cut->rows, cut->slot->cluster->opt.store, cut->slot->id);

    if (rc == WKIM_OK)
        rc = wk_slot_stored(cut->rows, cut->slot->id, &cut->at);
    if (rc == WKIM_ENOTFOUND)
        rc = WKIM_EAGAIN; /* it is being refilled itself */
    if (rc == WKIM_OK && cut->at.index < cut->index)
        rc = WKIM_EAGAIN;
    if (rc == WKIM_OK)
        rc = wk_lossy_get(cut->rows, cut->slot->id, &mark);
    if (rc == WKIM_OK && mark.is)
        rc = wk_lossy_get_loss(cut->rows, cut->slot->id, &cut->loss);
    cut->lossy = mark.is;
    if (rc != WKIM_OK) {
        wk_store_close(cut->rows);
        cut->rows = NULL;
    }
    return rc;
}

static void cut_read(struct wk_read_job *j)
{
    struct cut *cut = WK_CONTAINER(j, struct cut, job);
    struct wk_part *p = &cut->part;
    const bool to_end = p->to.n == 0;

    cut->code = cut->rows ? WKIM_OK : cut_make(cut);
    if (cut->slot->repair.finding == WK_FINDING_OUTVOTED)
        cut->code = WKIM_ECORRUPT;
    if (cut->code == WKIM_OK)
        cut->code = wk_part_read_if(p, cut->rows, cut->slot->id, NULL, NULL);
    /* The last row says where the part ends, but for that at the end of the column. */
    cut->same = cut->code == WKIM_OK && to_end == (p->to.n == 0) &&
                wk_hash64(p->rows.p, p->rows.n, cut->number) == cut->hash;
}

/* Who gets the rows goes on from the log: without it he would soon have to copy them again.  Of
 * several copies the oldest counts. */
static void cut_pin(const struct cut *cut)
{
    struct wk_slot *s = cut->slot;
    const uint64_t now = s->shard->now_ms, pin = atomic_load(&s->pin);

    if (!pin || cut->at.index < pin || now >= atomic_load(&s->pin_ms) + s->cluster->opt.log_keep_ms)
        atomic_store(&s->pin, cut->at.index);
    atomic_store(&s->pin_ms, now);
}

static void cut_back(struct wk_shard *sh, struct wk_post *post)
{
    struct cut *cut = WK_CONTAINER(post, struct cut, post);

    cut->busy = false;
    cut->heard_ms = sh->now_ms;
    if (cut->rows)
        cut_pin(cut);
    if (cut->code == WKIM_ECORRUPT && cut->slot->leading)
        cut->slot->handover.copy_failed = true;
    if (!cut->over && !cut->slot->cluster->ending)
        cut_answer(cut->slot, cut->node, cut->number, cut->step, cut->code, cut);
    wk_buf_clear(&cut->part.rows);
    if (cut->over || cut->code != WKIM_OK)
        cut_end(cut);
}

static void cut_done(struct wk_read_job *j)
{
    struct cut *cut = WK_CONTAINER(j, struct cut, job);

    cut->post.run = cut_back;
    wk_shard_post(cut->slot->shard, &cut->post);
}

/* ---- questions ------------------------------------------------------------------------------- */

static bool cut_is_member(const struct wk_slot *s, uint16_t node)
{
    for (uint8_t i = 0; i < s->conf.n_voters; i++) {
        if (wk_member_node(s->conf.voters[i]) == node)
            return true;
    }
    for (uint8_t i = 0; i < s->conf.n_learners; i++) {
        if (wk_member_node(s->conf.learners[i]) == node)
            return true;
    }
    return false;
}

static struct cut *cut_find(const struct wk_slot *s, uint16_t node, uint64_t number)
{
    const struct wk_list *cuts = &wk_slot_runner(s)->cuts;

    for (struct wk_list *it = cuts->next; it != cuts; it = it->next) {
        struct cut *cut = WK_CONTAINER(it, struct cut, link);
        if (cut->slot == s && cut->node == node && cut->number == number)
            return cut;
    }
    return NULL;
}

static int cut_new(struct cut **out, struct wk_slot *s, uint16_t node,
                   const struct wk_part_question *q)
{
    struct wk_cluster *c = s->cluster;

    if (q->column != 0 || q->after.n)
        return WKIM_ENOTFOUND; /* the one that it read is gone: it begins anew */
    if (!cut_is_member(s, node))
        return WKIM_EDENIED;
    if (atomic_fetch_add(&c->cuts, 1) >= CUTS_MAX) {
        atomic_fetch_sub(&c->cuts, 1);
        return WKIM_EBUSY;
    }
    struct cut *cut = wk_calloc(1, sizeof(*cut));
    if (!cut) {
        atomic_fetch_sub(&c->cuts, 1);
        return WKIM_ENOMEM;
    }
    cut->slot = s;
    cut->node = node;
    cut->drops = c->space.drops;
    cut->number = q->number;
    cut->heard_ms = s->shard->now_ms;
    cut->job = (struct wk_read_job){ .run = cut_read, .done = cut_done, .slow = true };
    wk_list_push(&wk_slot_runner(s)->cuts, &cut->link);
    wk_seed_watch(wk_slot_runner(s));
    *out = cut;
    return WKIM_OK;
}

static int cut_ask(struct cut *cut, const struct wk_part_question *q)
{
    struct wk_part *p = &cut->part;

    cut->index = q->index;
    cut->hash = q->hash;
    cut->step = q->step;
    p->column = q->column;
    wk_buf_clear(&p->after);
    wk_buf_clear(&p->to);
    wk_buf_bytes(&p->after, q->after.p, q->after.n);
    wk_buf_bytes(&p->to, q->to.p, q->to.n);
    const int rc = p->after.oom || p->to.oom
                       ? WKIM_ENOMEM
                       : wk_readers_submit(cut->slot->cluster->opt.readers, &cut->job);
    cut->busy = rc == WKIM_OK;
    return rc;
}

static void cut_on_question(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_cursor cur = wk_cursor(bytes);
    struct wk_part_question q;

    q.number = wk_cursor_u64(&cur);
    q.step = wk_cursor_u32(&cur);
    q.index = wk_cursor_u64(&cur);
    q.column = wk_cursor_u8(&cur);
    q.after = wk_cursor_str(&cur);
    q.to = wk_cursor_str(&cur);
    q.hash = wk_cursor_u64(&cur);
    struct cut *cut = cut_find(s, node, q.number);
    if (cur.bad || atomic_load(&c->refusing))
        return;
    if (q.column == WK_SEED_OVER) {
        if (cut)
            cut_end(cut);
        return;
    }
    if (cut && cut->busy)
        return; /* it asks again */
    int rc = cut ? WKIM_OK : cut_new(&cut, s, node, &q);
    if (rc == WKIM_OK)
        rc = cut_ask(cut, &q);
    if (rc != WKIM_OK)
        cut_answer(s, node, q.number, q.step, rc, NULL);
}

void wk_cut_lost(struct wk_cluster *c, const struct wk_shard *s, uint16_t node)
{
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &c->runners[s->index].cuts) {
        struct cut *cut = WK_CONTAINER(it, struct cut, link);
        if (cut->node == node)
            cut_end(cut);
    }
}

void wk_cut_look(struct wk_slot_runner *r, uint64_t idle_ms)
{
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &r->cuts) {
        struct cut *cut = WK_CONTAINER(it, struct cut, link);
        /* It keeps rows that have been deleted since.  The receiver starts again, and keeps what
         * it has. */
        if (cut->drops != r->cluster->space.drops ||
            (!cut->busy && r->shard->now_ms >= cut->heard_ms + idle_ms))
            cut_end(cut);
    }
}

void wk_cut_listen(struct wk_cluster *c)
{
    wk_wire_take(c->wire, WK_WIRE_SEED, cut_on_question);
}
