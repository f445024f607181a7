/* A channel creates its members' conversations only once, and they live in other slots.  After a
 * recovery, a restore or a repair, those slots may lack them.  So the leader of every slot then
 * makes one pass over its channels, and sends the effects that create them again.
 *
 * Always:
 *   - An existing conversation keeps its state, so one that its user has deleted stays deleted.
 *   - Members are read on the shard, and their effects take their place in the outbox at once.  So
 *     they neither pass a later removal nor follow it.
 *   - A slot records the end of a pass once all effects have arrived.  Until then, each new leader
 *     starts it again.
 *   - Apply does nothing that earlier releases do not, so replicas of those stay equal. */
#include "im/channel/heal.h"
#include <sys/param.h>
#include "base/hold.h"
#include "cluster/lossy.h"
#include "cluster/scatter.h"
#include "im/channel/summary.h"
#include "im/effect_requests.h"
#include "im/outbox.h"

#define STEP_CHANNELS 64
#define STEP_ROWS 512
#define ROWS_PER_MS 20 /* The scans of one shard share this rate. */
#define PAUSE_MIN_MS 2
#define PAUSE_MAX_MS 256
#define ASKED_BYTES_MAX 65536 /* Further channels wait for their turn in the scan. */

/* ---- whether a pass is due ------------------------------------------------------------------- */

/* A slot stores the highest position of each source of effects (machine/effects.c).  These
 * sources are no slots and send no effects, so each is a stored number that only grows.  Releases
 * have stored them in this way.  Only heal_get_mark and heal_encode_raise know it, and a new number
 * belongs in a table of its own. */
enum source {
    SOURCE_TOLD = 0x10000, /* The latest time of a repair that any slot has told this one. */
    SOURCE_HEALED          /* The generation of the last complete pass. */
};

struct marks {
    uint64_t epoch, told, healed;
    uint64_t lost; /* The time of this slot's own last repair. */
};

/* Grows with each restore, recovery and repair, whatever the clocks say. */
static uint64_t heal_generation(const struct marks *m)
{
    return m->epoch + m->told;
}

static int heal_get_mark(struct wk_store *store, uint32_t slot, enum source source, uint64_t *out)
{
    const uint32_t key = htobe32(source);
    struct wk_buf row = WK_BUF_INIT;
    struct im_effect_mark mark = { 0 };
    int rc = wk_row_get(store, slot, IM_TABLE_EFFECTS, wk_slice(&key, sizeof(key)), &row);

    if (rc == WKIM_OK && im_effect_mark_decode(&mark, wk_buf_slice(&row)) != WKIM_OK)
        rc = WKIM_ECORRUPT;
    *out = mark.position;
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int heal_get_marks(struct wk_store *store, uint32_t slot, struct marks *out)
{
    int rc = im_feed_epoch_get(store, slot, &out->epoch); /* An import loses nothing. */

    if (rc == WKIM_OK)
        rc = wk_lossy_get_repair(store, slot, &out->lost);
    if (rc == WKIM_OK)
        rc = heal_get_mark(store, slot, SOURCE_TOLD, &out->told);
    if (rc == WKIM_OK)
        rc = heal_get_mark(store, slot, SOURCE_HEALED, &out->healed);
    return rc;
}

static bool heal_is_due(const struct marks *m)
{
    return m->lost > m->told || heal_generation(m) > m->healed;
}

int im_heal_is_due(const struct im *im, struct wk_store *store, uint32_t slot)
{
    struct marks m = { 0 };
    const int rc = im->opt.conversations_off ? WKIM_OK : heal_get_marks(store, slot, &m);

    return rc == WKIM_OK ? heal_is_due(&m) : rc;
}

int im_heal_last_repair(struct wk_store *store, uint32_t slot, uint64_t *time_ms)
{
    return heal_get_mark(store, slot, SOURCE_TOLD, time_ms);
}

void im_heal_prefetch(struct wk_store *store, uint32_t slot)
{
    (void)heal_get_marks(store, slot, &(struct marks){ 0 });
}

/* Appends the request of IM_EFFECTS that raises a mark. */
static void heal_encode_raise(struct wk_buf *out, enum source source, uint64_t to)
{
    wk_buf_u32(out, source);
    im_effect_part_encode(out, &(struct im_effect_part){ .position = to, .request = WK_LIT("") });
}

int im_heal_note_loss(struct wk_store *store, struct wk_txn *txn, uint32_t slot, uint64_t now_ms)
{
    uint64_t told = 0;
    const int rc = heal_get_mark(store, slot, SOURCE_TOLD, &told);

    if (rc == WKIM_OK)
        wk_lossy_put_repair(txn, slot, MAX(now_ms, told + 1));
    return rc;
}

/* ---- the effects of some channels; any thread ------------------------------------------------ */

/* Channels that are left to do.  The first one is done up to the member `after`. */
struct todo {
    struct wk_buf keys; /* (key)* */
    struct wk_buf after;
};

struct page {
    const struct im_slot *is;
    uint64_t now_ms;
    uint32_t rows;         /* It has read so many. */
    struct wk_buf effects; /* for im_outbox_repeat */
    struct todo rest;
    /* These describe the present channel. */
    struct wk_channel_key key;
    struct wk_row_channel row;
    uint64_t newest; /* 0: it shows no message */
};

static void heal_todo_fini(struct todo *t)
{
    wk_buf_fini(&t->keys);
    wk_buf_fini(&t->after);
}

static void heal_page_fini(struct page *p)
{
    wk_buf_fini(&p->effects);
    heal_todo_fini(&p->rest);
}

/* A denied user's conversation is suspended, and the effect would resume it. */
static int heal_add(struct page *p, wkim_slice uid, uint64_t read_seq, uint8_t bits)
{
    const struct im_effect_spec e = { .kind = IM_EFFECT_ENSURE,
                                      .bits = bits,
                                      .key = p->key,
                                      .read_seq = read_seq,
                                      .now_ms = p->now_ms };
    struct wk_row_member denied;
    int rc = WKIM_ENOTFOUND;

    if (p->row.n_deny && p->key.type != WKIM_CHANNEL_PERSON)
        rc = wk_member_get(wk_slot_store(p->is->slot), wk_slot_id(p->is->slot), &p->key,
                           WK_LIST_DENY, uid, &denied);
    if (rc != WKIM_ENOTFOUND)
        return rc;
    im_effect_add(&p->effects, &e, uid);
    return WKIM_OK;
}

/* Adds the users whom the id names, unless the next message creates their conversations anyway.
 * After an erasure it does, but the other user's unread messages need not wait for that. */
static int heal_add_named(struct page *p)
{
    static const uint8_t erased[] = { IM_ENSURE_FIRST_ERASED, IM_ENSURE_SECOND_ERASED };
    const wkim_channel_id id = im_key_id(&p->key);
    const uint64_t *hidden_to = p->row.hidden_to;
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < MIN(id.n_uids, sizeof(erased)); i++) {
        const bool outlives_peer = p->row.renewed && !hidden_to[i] && hidden_to[1 - i];
        const bool is_user = id.uids[i].n && !wk_slice_eq(id.uids[i], WK_LIT(WKIM_SYSTEM_UID));

        if (is_user && (p->row.conversations || outlives_peer))
            rc = heal_add(p, id.uids[i], hidden_to[i], hidden_to[i] ? erased[i] : 0);
    }
    return rc;
}

/* What came after the join is unread.  A managed group is listed even if that is nothing. */
static int heal_add_member(void *arg, wkim_slice uid, const struct wk_row_member *member)
{
    struct page *p = arg;
    const uint64_t read_seq = member->join_seq ? member->join_seq - 1 : 0;
    const bool shown = p->row.has_roles && p->newest <= read_seq;
    const bool has_none = member->attributes & WK_MEMBER_AGENT;
    const int rc = has_none ? WKIM_OK : heal_add(p, uid, read_seq, shown ? IM_ENSURE_SHOWN : 0);

    if (rc != WKIM_OK || ++p->rows < STEP_ROWS)
        return rc;
    wk_buf_bytes(&p->rest.after, uid.p, uid.n);
    return 1;
}

static int heal_found(void *arg, wkim_slice uid, const struct wk_row_member *member)
{
    (void)arg;
    (void)uid;
    (void)member;
    return 1;
}

/* Returns 1 if the page is full before the channel's end. */
static int heal_add_channel(struct page *p, wkim_slice after)
{
    struct wk_store *store = wk_slot_store(p->is->slot);
    const uint32_t slot = wk_slot_id(p->is->slot);

    p->rows++;
    p->row = (struct wk_row_channel){ 0 };
    p->newest = 0;
    int rc = wk_channel_get(store, slot, &p->key, &p->row);

    if (rc == WKIM_OK && p->row.has_roles)
        rc = wk_message_last_seq(store, slot, &p->key, MAX(p->row.retained_from, 1), &p->newest);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    rc = after.n || p->key.type == WKIM_CHANNEL_AGENT ? WKIM_OK : heal_add_named(p);
    /* A data source's members replace the stored ones. */
    if (rc == WKIM_OK && p->is->im->opt.source.members)
        rc = wk_member_scan(store, slot, &p->key, WK_LIST_SOURCE, WK_LIT(""), heal_found, NULL);
    if (rc < 0)
        return rc;
    return wk_member_scan(store, slot, &p->key, rc ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER, after,
                          heal_add_member, p);
}

static int heal_fill_page(struct page *p, const struct todo *todo)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&todo->keys)), rest = c;
    wkim_slice after = wk_buf_slice(&todo->after);
    int rc = WKIM_OK;

    for (uint32_t n = 0; rc == WKIM_OK && n < STEP_CHANNELS && wk_cursor_left(&c); n++) {
        im_channel_key_decode(&c, &p->key);
        WK_ASSERT(!c.bad);
        rc = heal_add_channel(p, after);
        after = WK_LIT("");
        if (rc == WKIM_OK)
            rest = c;
    }
    wk_buf_bytes(&p->rest.keys, rest.p, wk_cursor_left(&rest));
    if (p->effects.oom || p->rest.keys.oom || p->rest.after.oom)
        return WKIM_ENOMEM;
    return rc < 0 ? rc : WKIM_OK;
}

/* The lists of rooms and of temporary channels only say who receives. */
static bool heal_is_chat(const struct wk_channel_key *key)
{
    return key->type != WKIM_CHANNEL_LIVE && key->type != WKIM_CHANNEL_TEMP &&
           !im_key_id(key).command;
}

/* ---- a pass ---------------------------------------------------------------------------------- */

/* A pass that tells of a loss ends with that, and the pass that replaces it scans. */
enum phase {
    PHASE_TELL_OTHERS, /* The other slots do not know of this one's loss yet. */
    PHASE_TELL_SELF,   /* They do, and this slot records it. */
    PHASE_SCAN,
    PHASE_LAST_CHANNELS /* `scan` has been given the last channel. */
};

struct im_heal {
    struct im_slot *is; /* NULL: it was stopped, and only waits for its call. */
    struct wk_timer timer;
    uint64_t pause_ms;   /* It doubles while nothing moves. */
    bool busy;           /* A call is under way; a reader may have all fields from `marks` on. */
    struct wk_buf asked; /* (key)* of channels with new messages, until they become `urgent` */
    uint64_t scan_at_ms;
    struct marks marks;
    enum phase phase;
    int last_code;      /* Only the first of several failed steps is logged. */
    struct wk_buf last; /* The key of the last channel that `scan` was given. */
    struct todo scan, urgent;
    struct todo *todo; /* The one of these two that the latest step takes from. */
};

static void heal_advance(struct im_heal *h, enum phase to)
{
    WK_ASSERT((h->phase == PHASE_TELL_OTHERS && to == PHASE_TELL_SELF) ||
              (h->phase == PHASE_SCAN && to == PHASE_LAST_CHANNELS));
    h->phase = to;
}

static void heal_free(struct im_heal *h)
{
    wk_buf_fini(&h->asked);
    wk_buf_fini(&h->last);
    heal_todo_fini(&h->scan);
    heal_todo_fini(&h->urgent);
    wk_free(h);
}

static void heal_log_stall(const struct im_slot *is, int code)
{
    wk_log(is->im->opt.log, WK_LOG_ERROR, "im", "lists_wait_for_restart", "slot=%u code=%s",
           wk_slot_id(is->slot), wkim_err_name(code));
}

static void heal_resume_at(struct im_heal *h, uint64_t at_ms)
{
    if (wk_timer_arm(&wk_slot_shard(h->is->slot)->timers, &h->timer, at_ms) != WKIM_OK)
        heal_log_stall(h->is, WKIM_ENOMEM);
}

static void heal_pause(struct im_heal *h)
{
    heal_resume_at(h, wk_slot_shard(h->is->slot)->now_ms + h->pause_ms);
    h->pause_ms = MIN(h->pause_ms * 2, PAUSE_MAX_MS);
}

static void heal_end_step(struct im_heal *h, int code)
{
    WK_ASSERT(h->busy);
    h->busy = false;
    if (!h->is) {
        heal_free(h);
        return;
    }
    if (code == WKIM_OK)
        h->pause_ms = PAUSE_MIN_MS;
    heal_pause(h);
}

struct listing {
    struct wk_buf keys, last;
    uint32_t n;
};

static int heal_list_channel(void *arg, const struct wk_channel_key *key,
                             const struct wk_row_channel *row)
{
    struct listing *l = arg;
    (void)row;

    if (heal_is_chat(key))
        im_channel_key_encode(&l->keys, key->type, key->id);
    if (++l->n < STEP_CHANNELS)
        return 0;
    im_channel_key_encode(&l->last, key->type, key->id);
    return 1;
}

/* Refills h->scan with the next channels.  A failure changes nothing. */
static int heal_list_channels(const struct im_slot *is, struct im_heal *h)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&h->last));
    struct wk_channel_key after;
    struct listing l = { .n = 0 };

    im_channel_key_decode(&c, &after);
    const int rc = wk_channel_scan(wk_slot_store(is->slot), wk_slot_id(is->slot),
                                   h->last.n ? &after : NULL, heal_list_channel, &l);

    if (rc < 0 || l.keys.oom || l.last.oom) {
        wk_buf_fini(&l.keys);
        wk_buf_fini(&l.last);
        return rc < 0 ? rc : WKIM_ENOMEM;
    }
    wk_buf_fini(&h->scan.keys);
    wk_buf_fini(&h->last);
    h->scan.keys = l.keys;
    h->last = l.last;
    if (!l.last.n)
        heal_advance(h, PHASE_LAST_CHANNELS);
    return WKIM_OK;
}

/* The reader only brings the rows into the cache, for members may change before it is back. */
static void heal_read(struct im_slot *is, struct wk_call *c)
{
    struct im_heal *h = c->mark;
    struct page p = { .is = is };
    const bool needs_channels = !h->todo->keys.n && h->phase == PHASE_SCAN;

    c->code = needs_channels ? heal_list_channels(is, h) : WKIM_OK;
    if (c->code == WKIM_OK)
        c->code = heal_fill_page(&p, h->todo);
    heal_page_fini(&p);
}

static int heal_send_page(struct im_heal *h)
{
    const struct wk_shard *s = wk_slot_shard(h->is->slot);
    struct im_shard *shared = im_shard_of(h->is);
    struct todo *todo = h->todo;
    struct page p = { .is = h->is, .now_ms = s->wall_ms };
    const uint64_t loss_ms = MIN(MAX(h->marks.epoch, h->marks.told), s->wall_ms);
    int rc = heal_fill_page(&p, todo);

    if (rc == WKIM_OK && todo == &h->scan) {
        shared->heal_at_ms = MAX(shared->heal_at_ms, s->now_ms) + p.rows / ROWS_PER_MS;
        h->scan_at_ms = shared->heal_at_ms;
    }
    if (rc == WKIM_OK)
        rc = im_outbox_repeat(h->is, wk_buf_slice(&p.effects), loss_ms);
    if (rc == WKIM_OK) {
        const struct todo done = *todo;

        *todo = p.rest;
        p.rest = done;
    }
    heal_page_fini(&p);
    return rc;
}

static void heal_has_read(struct im_slot *is, struct wk_call *c)
{
    struct im_heal *h = c->mark;

    if (c->code == WKIM_OK && h->is)
        c->code = heal_send_page(h);
    const bool fails = c->code != WKIM_OK && c->code != WKIM_ESTOPPED && h->is;

    if (fails && h->last_code == WKIM_OK)
        wk_log(is->im->opt.log, WK_LOG_WARN, "im", "lists_postponed", "slot=%u code=%s",
               wk_slot_id(is->slot), wkim_err_name(c->code));
    h->last_code = fails ? c->code : WKIM_OK;
    wk_call_finish(c);
}

enum wk_call_result im_heal_handle(struct im_slot *is, struct wk_call *c)
{
    if (is->heal && c->mark == is->heal)
        return im_read_slowly(is, c, heal_read, heal_has_read);
    c->code = WKIM_EUNSUPPORTED;
    return WK_CALL_DONE;
}

static void heal_answered(struct wk_call *c)
{
    struct im_heal *h = c->mark;
    const int code = c->code;

    wk_call_free(c);
    heal_end_step(h, code);
}

static void heal_call(struct im_heal *h, enum im_op op, struct wk_buf *in_take)
{
    struct wk_slot *slot = h->is->slot;
    struct wk_call *c = wk_call_new(op, wk_blob_take(in_take), wk_slot_shard(slot), heal_answered);

    if (!c) {
        heal_pause(h);
        return;
    }
    h->busy = true;
    c->mark = h;
    wk_slot_send(slot, c);
}

/* Once that is applied, the pass is replaced by the next one, or by none. */
static void heal_raise(struct im_heal *h, enum source source, uint64_t to)
{
    struct wk_buf in = WK_BUF_INIT;

    heal_encode_raise(&in, source, to);
    heal_call(h, IM_EFFECTS, &in);
}

static void heal_told(struct wk_scatter *others)
{
    struct im_heal *h = wk_scatter_user(others);
    const int code = wk_scatter_code(others);

    wk_scatter_free(others);
    if (code == WKIM_OK)
        heal_advance(h, PHASE_TELL_SELF);
    heal_end_step(h, code);
}

static void heal_tell_others(struct im_heal *h)
{
    struct wk_slot *slot = h->is->slot;
    struct wk_cluster *cluster = wk_slot_cluster(slot);
    struct wk_scatter *others;

    if (wk_scatter_new(&others, cluster, wk_slot_shard(slot)) != WKIM_OK) {
        heal_pause(h);
        return;
    }
    for (uint32_t i = 0; i < wk_cluster_slot_count(cluster); i++) {
        if (i != wk_slot_id(slot))
            heal_encode_raise(wk_scatter_request(others, i), SOURCE_TOLD, h->marks.lost);
    }
    h->busy = true;
    wk_scatter_send(others, IM_EFFECTS, heal_told, h);
}

/* Urgent channels go first, but leave the scan its turns. */
static void heal_next(struct wk_timer *t)
{
    struct im_heal *h = WK_CONTAINER(t, struct im_heal, timer);
    const bool scan_is_due = h->scan_at_ms <= wk_slot_shard(h->is->slot)->now_ms;

    WK_ASSERT(!h->busy);
    if (!h->urgent.keys.n && !h->asked.oom) {
        wk_buf_fini(&h->urgent.keys);
        h->urgent.keys = h->asked;
        h->asked = (struct wk_buf)WK_BUF_INIT;
    }
    if (wk_is_held("healing")) {
        heal_pause(h);
        return;
    }
    if (h->phase == PHASE_TELL_OTHERS) {
        heal_tell_others(h);
    } else if (h->phase == PHASE_TELL_SELF) {
        heal_raise(h, SOURCE_TOLD, h->marks.lost);
    } else if (im_outbox_is_repeating(h->is)) {
        heal_pause(h);
    } else if (h->phase == PHASE_LAST_CHANNELS && !h->scan.keys.n) {
        heal_raise(h, SOURCE_HEALED, heal_generation(&h->marks));
    } else if (h->urgent.keys.n || scan_is_due) {
        const bool scan_has_turn = h->todo == &h->urgent && scan_is_due;

        h->todo = h->urgent.keys.n && !scan_has_turn ? &h->urgent : &h->scan;
        heal_call(h, IM_HEAL, &(struct wk_buf)WK_BUF_INIT);
    } else {
        heal_resume_at(h, h->scan_at_ms);
    }
}

void im_heal_hurry(struct im_slot *is, struct im_channel *ch)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct im_heal *h = is->heal;
    const uint32_t generation = (uint32_t)heal_generation(&h->marks);

    if (ch->hurried == generation || h->asked.n >= ASKED_BYTES_MAX || !heal_is_chat(&key))
        return;
    ch->hurried = generation;
    if (!h->busy && !h->asked.n)
        heal_resume_at(h, wk_slot_shard(is->slot)->now_ms);
    im_channel_key_encode(&h->asked, key.type, key.id);
}

void im_heal_stop(struct im_slot *is)
{
    struct im_heal *h = is->heal;

    if (!h)
        return;
    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &h->timer);
    is->heal = NULL;
    h->is = NULL;
    if (!h->busy)
        heal_free(h);
}

void im_heal_start(struct im_slot *is)
{
    struct marks m = { 0 };

    im_heal_stop(is);
    if (is->im->opt.conversations_off)
        return;
    const int rc = heal_get_marks(wk_slot_store(is->slot), wk_slot_id(is->slot), &m);

    if (rc == WKIM_OK && !heal_is_due(&m))
        return;
    is->heal = rc == WKIM_OK ? wk_calloc(1, sizeof(*is->heal)) : NULL;
    if (!is->heal) {
        heal_log_stall(is, rc == WKIM_OK ? WKIM_ENOMEM : rc);
        return;
    }
    *is->heal = (struct im_heal){ .is = is,
                                  .timer.fire = heal_next,
                                  .pause_ms = PAUSE_MIN_MS,
                                  .marks = m,
                                  .phase = m.lost > m.told ? PHASE_TELL_OTHERS : PHASE_SCAN };
    heal_resume_at(is->heal, wk_slot_shard(is->slot)->now_ms);
}

bool im_heal_effects_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    const uint32_t source = wk_cursor_u32(&c);

    if (source == SOURCE_TOLD) /* The accounts' indexes count no longer (conversation/index.h). */
        im_summaries_reset(is);
    if (source == SOURCE_TOLD || source == SOURCE_HEALED)
        im_heal_start(is);
    if (source == SOURCE_HEALED && !is->heal)
        wk_log(is->im->opt.log, WK_LOG_INFO, "im", "lists_healed", "slot=%u", wk_slot_id(is->slot));
    return im_outbox_start(is, cmd);
}
