/* The reader of channel state.  Lists, syncs and totals ask about many channels of a slot at once,
 * and name the parts that they want (channel/state.h).  state_codec.c has their bytes.
 *
 * A walk on the shard answers what it can from cached summaries (channel/summary.h) and from the
 * channels in memory.  The other channels are its misses, which jobs of bounded size read from the
 * store.  What a job has read is cached unless the channel has changed meanwhile.  The answer keeps
 * the order of the request, and does not depend on what was cached. */
#include "im/history/summaries.h"
#include <sys/param.h>
#include "im/channel/channel.h"
#include "im/channel/expiring.h"
#include "im/channel/gaps.h"
#include "im/channel/sent.h"
#include "im/channel/summary.h"
#include "im/deliver/deliver.h"
#include "im/event/event.h"
#include "im/history/history.h"
#include "im/history/shown.h"
#include "im/message/check.h"
#include "im/message/message.h"
#include "store/small_read.h"

/* A sync asks all slots at once.  Reading more than these for one of them is a slow job. */
#define MISSES_QUICK 32
#define MESSAGES_QUICK 512
/* A job ends after these, and the rest is another: strangers can aim all their names at a slot. */
#define MISSES_JOB 256
#define MESSAGES_JOB 4096

/* The parts that the user's summary helps with, and those that the channel's does. */
#define USER_PARTS (IM_STATE_CHANGED | IM_STATE_ACCESS | IM_STATE_UNREAD)
#define SUMMARY_PARTS (USER_PARTS | IM_STATE_REVISED)

/* What has to be read next. */
enum need {
    NEED_NOTHING,
    NEED_HEAD,
    NEED_SHOWN, /* the newest message that this user is shown */
    NEED_ROW,   /* this one and the rest go into the summaries */
    NEED_NEWEST,
    NEED_REVISION,
    NEED_ACCESS,
    NEED_OWN,
    NEED_COUNT
};

/* One channel of the request, with copies of its summaries. */
struct lookup {
    struct im_state_entry entry;
    uint8_t parts; /* that are still to be found */
    struct im_summary channel;
    struct im_user_summary user;
    bool learned;      /* the copies have more than the summaries had */
    bool of_source;    /* the data source decides about access ... */
    int source_access; /* ... as im_check_cached says */
    bool counted;      /* just now, so the count holds whatever until_ms says */
    uint64_t seen;     /* for NEED_COUNT */
    bool in_memory;    /* the channel was, with the next two */
    struct im_bounds bounds;
    struct im_newest newest;
    size_t hits_before; /* bytes of request.hits that precede its answer */
};

/* How far the answer has got.  A job works on a copy, because a small read may be run again. */
struct progress {
    size_t misses, hits; /* that are in the call's answer; hits in bytes */
    size_t room;         /* for messages */
    uint32_t heads_left;
};

struct request {
    struct wk_list link; /* im_summaries.waiting */
    struct im_slot *is;
    struct wk_call *call;
    uint64_t now_ms;    /* of the last walk */
    bool slow;          /* once a job was, all are */
    struct wk_buf hits; /* answers of the walk that come after its first miss */
    struct lookup *misses;
    size_t n_misses, cap;
    struct progress done, after_job;
    struct im_state_query query; /* last, for its uids */
};

/* What the misses of one job share. */
struct job {
    struct im_heads_scan heads;
    struct im_revised_scan revised;
    uint64_t expiry_ms; /* the slot's next one; 0 until it is read */
    uint64_t scanned;   /* messages, for counts */
};

/* ---- what is known without the store; any thread --------------------------------------------- */

/* Sets the user's `denied` and `first_seq` in *access.  False: they are not known. */
static bool summaries_access(const struct lookup *l, bool enforce, struct im_user_summary *access)
{
    *access = enforce && !l->of_source ? l->user : (struct im_user_summary){ 0 };
    if (!enforce || !l->of_source)
        return !enforce || l->user.has_access;
    access->denied = l->source_access == WKIM_EDENIED;
    return access->denied || (l->source_access == WKIM_OK && l->channel.neutral);
}

static enum need summaries_find_changed(const struct request *r, struct lookup *l)
{
    const struct im_state_query *q = &r->query;
    const struct im_summary *s = &l->channel;
    struct im_state_entry *e = &l->entry;
    struct im_user_summary access;

    e->unchanged = IM_UNDECIDED;
    if (e->item.changed || s->changed_ms >= q->since_ms)
        return NEED_NOTHING;
    if (!s->checked_ms || s->checked_ms > q->since_ms)
        return NEED_REVISION;
    if (!s->has_row)
        return NEED_ROW;
    if (!s->has_newest)
        return NEED_NEWEST;
    if (!summaries_access(l, q->enforce, &access))
        return l->of_source ? NEED_NOTHING : NEED_ACCESS;
    if (!access.denied)
        e->unchanged = s->newest_seq >= access.first_seq ? s->newest_seq : 0;
    e->no_news = im_state_has_no_news(&e->item, q->catch_up, e->unchanged);
    return NEED_NOTHING;
}

static enum need summaries_find_revised(const struct request *r, struct lookup *l)
{
    const struct im_state_query *q = &r->query;
    const struct im_summary *s = &l->channel;

    l->entry.facts.revised =
        s->revised_ms >= q->since_ms || (q->enforce && s->settings_ms >= q->since_ms);
    if (l->entry.facts.revised)
        return NEED_NOTHING;
    if (!s->checked_ms || s->checked_ms > q->since_ms)
        return NEED_REVISION;
    return q->enforce && !s->has_row ? NEED_ROW : NEED_NOTHING;
}

static enum need summaries_find_access(const struct request *r, struct lookup *l)
{
    struct im_state_entry *e = &l->entry;
    (void)r;

    if (!l->user.has_access)
        return NEED_ACCESS;
    e->facts.denied = l->user.denied;
    e->facts.first_seq = l->user.denied ? 0 : l->user.first_seq;
    im_state_hide_before(e->facts.first_seq, &e->item.hidden, &e->item.from);
    return NEED_NOTHING;
}

/* What im_shown_scan would find first. */
static enum need summaries_find_newest(const struct request *r, struct lookup *l)
{
    struct im_state_entry *e = &l->entry;
    const struct im_newest *m = &l->newest;
    const uint64_t last = l->bounds.last;

    if (!l->in_memory)
        return NEED_SHOWN;
    if (last < l->bounds.first || (last < e->item.from && last <= e->item.hidden))
        return NEED_NOTHING;
    const bool expired = m->expire_s && m->ms + (uint64_t)m->expire_s * 1000 <= r->now_ms;
    if (m->seq != last || l->bounds.holed_to >= last || expired)
        return NEED_SHOWN;
    if (last >= e->item.from || m->changed) {
        e->facts.newest_seq = m->seq;
        e->facts.newest_ms = m->ms;
    }
    return NEED_NOTHING;
}

/* Each term is needed only if messages are still unread without it. */
static enum need summaries_find_unread(const struct request *r, struct lookup *l)
{
    const struct im_user_summary *u = &l->user;
    struct im_state_entry *e = &l->entry;
    struct im_user_summary access = { 0 };

    e->facts.unread = IM_UNDECIDED;
    if (!l->channel.has_row)
        return NEED_ROW;
    struct im_unread_terms t = { .read = e->item.read,
                                 .forced = e->item.forced,
                                 .hidden = e->item.hidden,
                                 .floor = l->channel.bounds.first - 1,
                                 .last = l->channel.bounds.last };
    if (!u->has_own && im_unread_count(&t))
        return NEED_OWN;
    t.own = u->own;
    if (im_unread_count(&t) && !summaries_access(l, r->query.counts_access, &access))
        return l->of_source ? NEED_NOTHING : NEED_ACCESS;
    im_unread_restrict(&t, access.denied, access.first_seq);
    l->seen = im_unread_after(&t);
    if (l->seen < t.last && !l->counted &&
        (u->until_ms <= r->now_ms || u->after > l->seen || (u->after < l->seen && u->gaps) ||
         u->forced != t.forced))
        return NEED_COUNT;
    t.gaps = u->gaps;
    e->facts.unread = im_unread_count(&t);
    return NEED_NOTHING;
}

/* A sync that also ranks gets the heads of the channels that it will probably show.  It asks again
 * if it lacks one. */
static enum need summaries_find_head(const struct request *r, struct lookup *l)
{
    const struct im_state_query *q = &r->query;
    struct im_state_item *item = &l->entry.item;
    const struct im_state_facts *f = &l->entry.facts;
    const bool revised = item->revised || f->revised;

    if (!(q->parts & IM_STATE_NEWEST))
        return NEED_HEAD;
    if (!q->catch_up)
        return f->newest_seq ? NEED_HEAD : NEED_NOTHING;
    item->from = im_state_catch_up_from(item->from, item->known, f->newest_seq, revised);
    return revised || item->changed || f->newest_ms >= q->since_ms ||
                   f->newest_seq > (item->known ? item->known : item->read)
               ? NEED_HEAD
               : NEED_NOTHING;
}

/* Finds the parts in their order, up to the first one that needs a read. */
static enum need summaries_need(const struct request *r, struct lookup *l)
{
    static enum need (*const find[])(const struct request *, struct lookup *) = {
        summaries_find_changed, summaries_find_revised, summaries_find_access,
        summaries_find_newest,  summaries_find_unread,  summaries_find_head
    }; /* by the bits of enum im_state_part */

    for (; l->parts && !l->entry.no_news && !l->entry.facts.denied;
         l->parts &= (uint8_t)(l->parts - 1)) {
        const enum need need = find[__builtin_ctz(l->parts)](r, l);
        if (need != NEED_NOTHING)
            return need;
    }
    return NEED_NOTHING;
}

static void summaries_take_row(const struct im *im, struct im_summary *s,
                               const struct wk_row_channel *row, uint64_t last)
{
    s->bounds = im_bounds_of(row, last);
    s->changed_ms = MAX(s->changed_ms, row->updated_ms);
    s->settings_ms = row->updated_ms;
    s->neutral = im_check_row_is_neutral(im, row);
    s->never_folded = !row->folded_revision;
    s->has_row = true;
}

static void summaries_take_newest(struct im_summary *s, uint64_t seq, uint64_t ms)
{
    s->newest_seq = seq;
    s->changed_ms = MAX(s->changed_ms, ms);
    s->has_newest = true;
}

/* ---- on a reader thread, or as a small read -------------------------------------------------- */

static bool summaries_found_newest(void *arg, const struct wk_record *r, wkim_slice bytes)
{
    (void)bytes;
    summaries_take_newest(arg, r->message_seq, r->timestamp_ms);
    return true;
}

/* The bounds come from the same scan as the newest message, which only IM_STATE_CHANGED needs.
 * Where no message can expire, that one is kept in any case, for the list of changes to come. */
static int summaries_read_channel(const struct request *r, struct lookup *l)
{
    const bool with_newest =
        (l->parts & IM_STATE_CHANGED) || im_expiring_from(r->is, &l->entry.item.key) == UINT64_MAX;
    const struct im_shown shown = { .key = l->entry.item.key,
                                    .from = 1,
                                    .now_ms = r->now_ms,
                                    .each = with_newest ? summaries_found_newest : NULL,
                                    .arg = &l->channel };
    struct wk_row_channel row;
    struct im_bounds bounds;

    if (with_newest)
        summaries_take_newest(&l->channel, 0, 0);
    const int rc = im_shown_scan_row(r->is, &shown, &row, &bounds);
    if (rc == WKIM_OK)
        summaries_take_row(r->is->im, &l->channel, &row, bounds.last);
    return rc;
}

static int summaries_read_count(const struct request *r, struct job *j, struct lookup *l)
{
    const struct im_gaps g = { r->is, l->entry.item.key, l->channel.bounds, r->now_ms };
    const struct im_unread_terms t = { .read = l->seen, .forced = l->entry.item.forced };
    struct im_user_summary *u = &l->user;
    struct im_gap_count count;
    struct im_own_count own = { 0 };
    int rc = im_gaps_count(&g, l->seen, &l->channel.red_dots, &count);

    if (rc == WKIM_OK)
        rc = im_sent_count(&g, r->query.uids[l->entry.user], u->sent, &t, &count, &own);
    u->after = l->seen;
    u->forced = t.forced;
    u->gaps = count.gaps + own.count;
    u->until_ms = count.until_ms;
    l->counted = true;
    j->scanned += count.scanned;
    return rc;
}

static int summaries_read_user(const struct request *r, struct job *j, struct lookup *l,
                               enum need need)
{
    const struct wk_channel_key *key = &l->entry.item.key;
    const wkim_slice uid = r->query.uids[l->entry.user];
    struct im_user_summary *u = &l->user;
    struct im_slot *is = r->is;
    int rc;

    if (need == NEED_COUNT)
        return summaries_read_count(r, j, l);
    if (need == NEED_OWN) {
        u->has_own = true;
        return im_sent_get(is, key, uid, &u->own, &u->sent);
    }
    rc = im_check_stored(is, key, uid, &u->first_seq);
    u->has_access = true;
    u->denied = rc == WKIM_EDENIED;
    return u->denied ? WKIM_OK : rc;
}

static int summaries_found_expiry(void *arg, wkim_slice key, wkim_slice value)
{
    struct wk_cursor cur = wk_cursor(key);
    (void)value;

    *(uint64_t *)arg = wk_cursor_u64(&cur);
    return 1;
}

/* The filter knows only a channel's first expiry.  After that, the slot's next one stands in. */
static int summaries_take_checked(const struct request *r, struct job *j, struct lookup *l)
{
    struct im_summary *s = &l->channel;
    const uint64_t from = htobe64(r->now_ms + 1);
    uint64_t until_ms = im_expiring_from(r->is, &l->entry.item.key);
    int rc = WKIM_OK;

    if (until_ms <= r->now_ms && !j->expiry_ms) {
        j->expiry_ms = UINT64_MAX;
        rc = wk_row_scan(wk_slot_store(r->is->slot), wk_slot_id(r->is->slot), IM_TABLE_EXPIRY,
                         WK_LIT(""), wk_slice(&from, sizeof(from)), summaries_found_expiry,
                         &j->expiry_ms);
    }
    if (rc < 0)
        return rc;
    if (until_ms <= r->now_ms)
        until_ms = j->expiry_ms;
    if (!s->checked_ms || until_ms < s->until_ms)
        s->until_ms = until_ms;
    s->checked_ms = r->query.since_ms;
    return WKIM_OK;
}

static int summaries_read_revision(const struct request *r, struct job *j, struct lookup *l)
{
    const uint64_t since_ms = r->query.since_ms;
    const int rc =
        im_revised_read(r->is, &j->revised, &l->entry.item.key, l->channel.never_folded, since_ms);

    if (rc <= 0)
        return rc < 0 ? rc : summaries_take_checked(r, j, l);
    l->channel.revised_ms = MAX(l->channel.revised_ms, since_ms);
    l->channel.changed_ms = MAX(l->channel.changed_ms, since_ms);
    return WKIM_OK;
}

static bool summaries_found_shown(void *arg, const struct wk_record *r, wkim_slice bytes)
{
    struct im_state_facts *facts = arg;
    (void)bytes;

    facts->newest_seq = r->message_seq;
    facts->newest_ms = r->timestamp_ms;
    return true;
}

static int summaries_read_shown(const struct request *r, const struct job *j, struct lookup *l)
{
    const struct im_shown shown = { .key = l->entry.item.key,
                                    .from = l->entry.item.from,
                                    .hidden = l->entry.item.hidden,
                                    .now_ms = j->heads.now_ms,
                                    .each = summaries_found_shown,
                                    .arg = &l->entry.facts };
    struct im_bounds bounds;

    l->parts &= (uint8_t)~IM_STATE_NEWEST;
    return im_shown_scan(r->is, &shown, &bounds);
}

/* A failure leaves the lookup as it was, so that a reader goes on where a small read has failed. */
static int summaries_read_one(const struct request *r, struct job *j, struct lookup *l,
                              enum need need)
{
    const struct lookup before = *l;
    int rc;

    l->learned |= need >= NEED_ROW;
    if (need == NEED_SHOWN)
        rc = summaries_read_shown(r, j, l);
    else if (need == NEED_REVISION)
        rc = summaries_read_revision(r, j, l);
    else if (need == NEED_ROW || need == NEED_NEWEST)
        rc = summaries_read_channel(r, l);
    else
        rc = summaries_read_user(r, j, l, need);
    if (rc != WKIM_OK)
        *l = before;
    return rc;
}

static void summaries_put_hits(const struct request *r, struct progress *p, size_t end)
{
    if (end > p->hits)
        wk_buf_bytes(&r->call->out, r->hits.p + p->hits, end - p->hits);
    p->hits = end;
}

/* Answers for the next miss, of which at most the head is still to be read. */
static int summaries_put_miss(struct request *r, struct job *j, struct lookup *l, bool with_head)
{
    struct progress *p = &r->after_job;

    summaries_put_hits(r, p, l->hits_before);
    p->misses++;
    l->entry.facts.has_head = with_head && p->heads_left;
    r->query.codec->put(&l->entry, &r->call->out);
    if (!l->entry.facts.has_head)
        return WKIM_OK;
    p->heads_left--;
    struct im_red_dots *red_dots = &l->channel.red_dots;
    const struct im_red_dots before = *red_dots;
    const int rc = im_heads_read(r->is, &j->heads, &l->entry, red_dots, &r->call->out);
    l->learned |= red_dots->after != before.after || red_dots->last != before.last;
    return rc;
}

/* Caches what was read.  @shard */
static void summaries_adopt(const struct request *r, const struct lookup *l)
{
    struct im_summary *s = l->learned ? im_summary_get(r->is, &l->entry.item.key, false) : NULL;

    if (!s || s->serial != l->channel.serial || s->version != l->channel.version)
        return;
    const uint64_t read_ms = MAX(s->read_ms, r->now_ms);
    *s = l->channel;
    s->read_ms = read_ms;
    if (!l->user.has_own && !l->user.has_access)
        return;
    struct im_user_summary *u =
        im_user_summary_get(r->is, s, &l->entry.item.key, r->query.uids[l->entry.user], true);
    if (!u)
        return;
    const struct im_user_summary kept = *u;
    *u = l->user;
    if (kept.has_own) { /* reading the head may have added it */
        u->has_own = true;
        u->own = kept.own;
        u->sent = kept.sent;
        u->own_after = kept.own_after;
        u->own_count = kept.own_count;
        u->own_leading = kept.own_leading;
    }
}

/* A small read takes the bounds of a head from the cached summary (head_cache.c).  Filling that
 * first costs no more than reading the bounds alone, and spares the next total the same reads. */
static enum need summaries_next_read(const struct request *r, struct lookup *l)
{
    const enum need need = summaries_need(r, l);
    const bool for_head = need == NEED_SHOWN || (need == NEED_HEAD && r->after_job.heads_left);

    if (!for_head || !l->channel.serial || !r->is->im->opt.summary_bytes || !wk_small_read_is_on())
        return need;
    if (!l->channel.has_row)
        return NEED_ROW;
    summaries_adopt(r, l);
    return need;
}

static struct im_heads_scan summaries_heads_scan(const struct request *r)
{
    return (struct im_heads_scan){ .uid = r->query.uids[0],
                                   .viewer = r->query.enforce ? r->query.uids[0] : WK_LIT(""),
                                   .now_ms = im_wall_ms(r->is->im),
                                   .room = r->done.room };
}

/* What goes into the summaries has the time of the walk, at which their copies were valid. */
static void summaries_read(struct im_slot *is, struct wk_call *c)
{
    struct request *r = c->mark;
    struct job j = { .heads = summaries_heads_scan(r) };
    (void)is;

    j.revised.now_ms = j.heads.now_ms;
    r->after_job = r->done;
    c->code = WKIM_OK;
    while (c->code == WKIM_OK && r->after_job.misses < r->n_misses &&
           j.scanned + j.heads.messages < MESSAGES_JOB) {
        struct lookup *l = &r->misses[r->after_job.misses];
        const enum need need = summaries_next_read(r, l);
        c->code = need <= NEED_HEAD ? summaries_put_miss(r, &j, l, need == NEED_HEAD)
                                    : summaries_read_one(r, &j, l, need);
    }
    r->after_job.room = j.heads.room;
    im_heads_scan_fini(&j.heads);
}

/* ---- on the shard ---------------------------------------------------------------------------- */

/* Messages expire without a command, and a clock that is set back brings them back.  Replicas have
 * the busy channels in memory, so a new leader need not read those. */
static void summaries_refresh(const struct request *r, const struct wk_channel_key *key,
                              struct im_summary *s)
{
    struct im_slot *is = r->is;

    if (s->appended_ms <= r->now_ms || s->read_ms > r->now_ms)
        im_summary_clear(is, s);
    if (s->checked_ms && s->until_ms <= r->now_ms) {
        s->checked_ms = 0;
        s->has_newest = false;
    }
    const bool lacks = !s->has_row || ((r->query.parts & IM_STATE_CHANGED) && !s->has_newest);
    const struct im_channel *ch = lacks ? im_channel_peek(is, key) : NULL;
    if (!ch)
        return;
    summaries_take_row(is->im, s, &ch->row, ch->last_seq);
    const struct im_newest *m = &ch->newest;
    if (m->seq == ch->last_seq && m->seq >= s->bounds.first && m->seq > s->bounds.holed_to &&
        !m->expire_s)
        summaries_take_newest(s, m->seq, m->ms);
}

static void summaries_peek(const struct request *r, struct lookup *l)
{
    const struct im_channel *ch = im_channel_peek(r->is, &l->entry.item.key);

    if (!ch)
        return;
    l->in_memory = true;
    l->newest = ch->newest;
    l->bounds = im_bounds_of(&ch->row, ch->last_seq);
}

/* Takes from memory only as much as the answer needs. */
static enum need summaries_look_up(const struct request *r, struct lookup *l)
{
    const struct im_state_query *q = &r->query;
    const struct wk_channel_key *key = &l->entry.item.key;
    const wkim_slice uid = q->uids[l->entry.user];
    struct im_summary *s = l->parts & SUMMARY_PARTS ? im_summary_get(r->is, key, true) : NULL;

    if (s) {
        summaries_refresh(r, key, s);
        l->channel = *s;
    }
    l->of_source = q->enforce && (q->counts_access || (l->parts & IM_STATE_CHANGED)) &&
                   im_source_owns(r->is->im, key->type);
    if (l->of_source)
        l->source_access = im_check_cached(r->is, key, uid);
    enum need need = summaries_need(r, l);
    const struct im_user_summary *u = s && need != NEED_NOTHING && (l->parts & USER_PARTS)
                                          ? im_user_summary_get(r->is, s, key, uid, false)
                                          : NULL;
    if (u) {
        l->user = *u;
        need = summaries_need(r, l);
    }
    if (need == NEED_NOTHING || !(l->parts & IM_STATE_NEWEST))
        return need;
    summaries_peek(r, l);
    return summaries_need(r, l);
}

static int summaries_add_miss(struct request *r, const struct lookup *l)
{
    if (r->n_misses == r->cap) {
        const size_t cap = r->cap ? 4 * r->cap : 4;
        struct lookup *misses = wk_realloc(r->misses, cap * sizeof(*misses));
        if (!misses)
            return WKIM_ENOMEM;
        r->misses = misses;
        r->cap = cap;
    }
    r->misses[r->n_misses++] = *l;
    return WKIM_OK;
}

/* Answers from memory, and stops in front of the first miss beyond `most`. */
static int summaries_walk(struct request *r, size_t most)
{
    struct im_state_query *q = &r->query;
    const uint8_t counted = q->parts & (IM_STATE_CHANGED | IM_STATE_UNREAD);
    const uint8_t parts = r->done.heads_left ? q->parts : q->parts & (uint8_t)~IM_STATE_HEAD;

    r->now_ms = im_wall_ms(r->is->im);
    while (wk_cursor_left(&q->items)) {
        struct wk_cursor next = q->items;
        struct lookup l = { .entry = { .count = q->count, .share = q->share },
                            .parts = parts,
                            .hits_before = r->hits.n };
        q->codec->take(&l.entry, &next);
        if (next.bad || l.entry.user >= q->n_uids)
            return WKIM_EPROTO;
        const bool miss = summaries_look_up(r, &l) != NEED_NOTHING;
        if (miss && r->n_misses >= most)
            break;
        wk_count(&r->is->count->summaries[miss && (l.parts & counted)], counted != 0);
        if (!miss)
            q->codec->put(&l.entry, r->n_misses ? &r->hits : &r->call->out);
        else if (summaries_add_miss(r, &l) != WKIM_OK)
            return WKIM_ENOMEM;
        q->items = next;
    }
    return r->hits.oom || r->call->out.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* Any number of visitors may stay just below the bounds, so their jobs are always slow. */
static bool summaries_are_slow(const struct request *r, wkim_slice owner)
{
    uint64_t messages = 0;

    for (size_t i = 0; i < r->n_misses; i++)
        messages += r->misses[i].parts & IM_STATE_HEAD ? r->misses[i].entry.count : 0;
    return r->n_misses > MISSES_QUICK || messages > MESSAGES_QUICK ||
           im_quota_of(r->is->im, owner)->low_priority;
}

static void summaries_job_done(struct im_slot *is, struct wk_call *c);

/* False: the call has failed. */
static bool summaries_submit(struct request *r)
{
    struct im_slot *is = r->is;
    const wkim_slice owner = r->query.background ? WK_LIT(WKIM_SYSTEM_UID) : r->query.uids[0];

    r->slow = r->slow || summaries_are_slow(r, owner);
    if ((r->slow ? im_read_for_user(is, r->call, owner, true, summaries_read, summaries_job_done)
                 : im_read_small(is, r->call, owner, summaries_read, summaries_job_done)) ==
        WK_CALL_DONE)
        return false;
    is->summaries.busy |= r->query.background;
    return true;
}

/* What only the shard knows of the events gets the room that is left. */
static int summaries_annotate(struct request *r)
{
    const struct im_state_codec *codec = r->query.codec;
    struct wk_buf *out = &r->call->out, plain = *out;
    struct wk_cursor answer = wk_cursor(wk_buf_slice(&plain));
    struct im_heads_scan heads = summaries_heads_scan(r);
    int rc = WKIM_OK;

    *out = (struct wk_buf)WK_BUF_INIT;
    while (rc == WKIM_OK && wk_cursor_left(&answer) && !answer.bad) {
        if (!codec->copy || codec->copy(&answer, out))
            rc = im_heads_annotate(r->is, &heads, &answer, out);
    }
    r->done.room = heads.room;
    im_heads_scan_fini(&heads);
    wk_buf_fini(&plain);
    return rc;
}

static void summaries_finish(struct request *r)
{
    struct wk_call *c = r->call;

    if (c->code == WKIM_OK && !c->out.oom && r->done.heads_left < r->query.heads_max &&
        im_events_in_memory(r->is))
        c->code = summaries_annotate(r);
    if (c->code == WKIM_OK && c->out.oom)
        c->code = WKIM_ENOMEM;
    c->number[0] = c->op == IM_CHANNEL_STATE ? 0 : r->done.room;
    wk_buf_fini(&r->hits);
    wk_free(r->misses);
    wk_free(r);
    wk_call_finish(c);
}

/* The badges of one message come from every slot at once.  Their jobs run one after the other, so
 * that they neither fill the readers' queue nor read the same channel many times. */
static void summaries_continue(struct request *r)
{
    struct im_summaries *all = &r->is->summaries;
    struct wk_call *c = r->call;
    const bool must_wait = r->query.background && all->busy;

    if (c->code == WKIM_OK && !r->n_misses)
        c->code = summaries_walk(r, must_wait ? 0 : MISSES_JOB);
    if (c->code == WKIM_OK && (r->n_misses || wk_cursor_left(&r->query.items))) {
        if (must_wait) {
            wk_list_push(&all->waiting, &r->link);
            return;
        }
        if (summaries_submit(r))
            return;
    }
    summaries_finish(r);
}

static void summaries_take_job(struct request *r)
{
    const size_t n = r->after_job.misses;

    for (size_t i = 0; i < n; i++)
        summaries_adopt(r, &r->misses[i]);
    r->done = r->after_job;
    r->done.misses = 0;
    r->n_misses -= n;
    if (r->n_misses) {
        memmove(r->misses, r->misses + n, r->n_misses * sizeof(*r->misses));
        return;
    }
    summaries_put_hits(r, &r->done, r->hits.n);
    r->done.hits = r->hits.n = 0;
}

static void summaries_job_done(struct im_slot *is, struct wk_call *c)
{
    struct im_summaries *all = &is->summaries;
    struct request *r = c->mark;

    if (c->code == WKIM_OK)
        summaries_take_job(r);
    if (!r->query.background) {
        summaries_continue(r);
        return;
    }
    all->busy = false;
    wk_list_push(&all->waiting, &r->link);
    while (!all->busy && !wk_list_empty(&all->waiting))
        summaries_continue(WK_CONTAINER(wk_list_pop(&all->waiting), struct request, link));
}

/* Only im_check_start can ask a data source, and only IM_ACCESS leads there. */
enum wk_call_result im_summaries_handle(struct im_slot *is, struct wk_call *c)
{
    const bool has_source = im_state_has_source(is->im);

    if (c->op == IM_ACCESS && has_source)
        return im_access_handle(is, c);
    struct request *r = c->mark = wk_malloc(sizeof(*r));
    if (!r) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    memset(r, 0, offsetof(struct request, query.uids));
    r->is = is;
    r->call = c;
    c->code = im_state_decode(&r->query, c);
    if (has_source && (r->query.parts & IM_STATE_ACCESS)) {
        c->number[0] = 1;
        wk_free(r);
        return WK_CALL_DONE;
    }
    if (c->op == IM_CHANNEL_STATE && !r->query.enforce && (r->query.parts & IM_STATE_HEAD))
        wk_count(&is->count->ops[IM_HEADS], 1); /* the metric of such reads */
    r->done = (struct progress){ .room = r->query.spare, .heads_left = r->query.heads_max };
    summaries_continue(r);
    return WK_CALL_PENDING;
}
