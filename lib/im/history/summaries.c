/* IM_UNREAD and IM_UNCHANGED answer for many channels on the shard, from their summaries
 * (channel/summary.h).  What a summary lacks is read from the store, and cached unless the
 * channel has changed meanwhile. */
#include "im/history/history.h"
#include <sys/param.h>
#include "im/channel/channel.h"
#include "im/channel/expiring.h"
#include "im/channel/gaps.h"
#include "im/channel/summary.h"
#include "im/deliver/deliver.h"
#include "im/history/shown.h"
#include "im/message/check.h"
#include "im/message/message.h"
#include "im/access_requests.h"

#define MISSES_QUICK 32 /* reading more of them is a slow job */
#define MISSES_JOB 256  /* a job ends after these, and the rest is another */
#define MESSAGES_JOB 4096

enum need { NEED_NOTHING, NEED_ROW, NEED_NEWEST, NEED_REVISION, NEED_ACCESS, NEED_OWN, NEED_COUNT };

/* One channel of the request, with copies of its summaries. */
struct lookup {
    struct im_unread_item item;
    struct im_summary channel;
    struct im_user_summary user;
    bool of_source;    /* the data source decides about access ... */
    int source_access; /* ... as im_check_cached says */
    bool counted;      /* just now, so the count holds whatever until_ms says */
    uint64_t seen;     /* for NEED_COUNT */
    uint64_t answer;
    size_t at; /* its offset in the call's answer */
};

struct request {
    struct wk_list link; /* im_summaries.waiting */
    struct im_slot *is;
    struct wk_call *call;
    struct wk_cursor items;
    uint64_t since_ms; /* of IM_UNCHANGED, otherwise 0 */
    uint64_t now_ms;   /* of the walk or the job under way */
    bool enforce, background;
    uint64_t scanned; /* messages, in the job under way */
    struct lookup *misses;
    size_t n_misses, cap, n_read;
    size_t n_uids;
    wkim_slice uids[IM_UNREAD_USERS_MAX];
};

/* ---- what the summaries say; any thread ------------------------------------------------------ */

/* Sets the user's `denied` and `first_seq` in *access.  False: they are not known. */
static bool summaries_access(const struct request *r, const struct lookup *l,
                             struct im_user_summary *access)
{
    *access = r->enforce && !l->of_source ? l->user : (struct im_user_summary){ 0 };
    if (!l->of_source)
        return !r->enforce || l->user.has_access;
    access->denied = l->source_access == WKIM_EDENIED;
    return access->denied || (l->source_access == WKIM_OK && l->channel.neutral);
}

static enum need summaries_unchanged(const struct request *r, struct lookup *l)
{
    const struct im_summary *s = &l->channel;
    struct im_user_summary access;

    if (s->changed_ms >= r->since_ms)
        return NEED_NOTHING;
    if (!s->checked_ms || s->checked_ms > r->since_ms)
        return NEED_REVISION;
    if (!s->has_row)
        return NEED_ROW;
    if (!s->has_newest)
        return NEED_NEWEST;
    if (!summaries_access(r, l, &access))
        return l->of_source ? NEED_NOTHING : NEED_ACCESS;
    if (!access.denied)
        l->answer = s->newest_seq >= access.first_seq ? s->newest_seq : 0;
    return NEED_NOTHING;
}

/* The same count as im_conv_view_row.  Each fact is needed only if messages are still unread. */
static enum need summaries_unread(const struct request *r, struct lookup *l)
{
    const struct im_user_summary *u = &l->user;
    const uint64_t last = l->channel.bounds.last;
    struct im_user_summary access = { 0 };

    if (!l->channel.has_row)
        return NEED_ROW;
    l->seen = MAX(MAX(l->item.read, l->item.hidden), l->channel.bounds.first - 1);
    if (l->seen < last && !u->has_own)
        return NEED_OWN;
    const uint64_t read_to = im_read_to(l->item.read, l->item.forced, u->own);
    l->seen = MAX(l->seen, read_to);
    if (l->seen < last && !summaries_access(r, l, &access))
        return l->of_source ? NEED_NOTHING : NEED_ACCESS;
    l->seen = MAX(l->seen + 1, access.first_seq) - 1;
    if (l->seen >= last || access.denied) {
        l->answer = 0;
        return NEED_NOTHING;
    }
    if (!l->counted &&
        (u->until_ms <= r->now_ms || u->after > l->seen || (u->after < l->seen && u->gaps)))
        return NEED_COUNT;
    l->answer = last - l->seen > u->gaps ? last - l->seen - u->gaps : 0;
    return NEED_NOTHING;
}

/* With NEED_NOTHING, the answer is set. */
static enum need summaries_need(const struct request *r, struct lookup *l)
{
    l->answer = IM_UNDECIDED;
    if (r->call->op == IM_ACCESS) { /* the first visible message, or 0 */
        l->answer = l->user.denied ? 0 : l->user.first_seq;
        return l->user.has_access ? NEED_NOTHING : NEED_ACCESS;
    }
    return r->since_ms ? summaries_unchanged(r, l) : summaries_unread(r, l);
}

static void summaries_take_row(const struct im *im, struct im_summary *s,
                               const struct wk_row_channel *row, uint64_t last)
{
    s->bounds = (struct im_bounds){ .first = MAX(row->retained_from, 1),
                                    .last = MAX(last, row->last_seq_floor),
                                    .holed_to = row->holed_to };
    s->changed_ms = MAX(s->changed_ms, row->updated_ms);
    s->neutral = im_check_row_is_neutral(im, row);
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

/* The bounds come from the same scan as the newest message, which only IM_UNCHANGED needs. */
static int summaries_read_channel(const struct request *r, struct lookup *l)
{
    const struct im_shown shown = { .key = l->item.key,
                                    .from = 1,
                                    .now_ms = r->now_ms,
                                    .each = r->since_ms ? summaries_found_newest : NULL,
                                    .arg = &l->channel };
    struct wk_row_channel row;
    struct im_bounds bounds;

    if (r->since_ms)
        summaries_take_newest(&l->channel, 0, 0);
    const int rc = im_shown_scan_row(r->is, &shown, &row, &bounds);
    if (rc == WKIM_OK)
        summaries_take_row(r->is->im, &l->channel, &row, bounds.last);
    return rc;
}

static int summaries_read_user(struct request *r, struct lookup *l, enum need need)
{
    const struct wk_channel_key *key = &l->item.key;
    const wkim_slice uid = r->uids[l->item.user];
    struct im_user_summary *u = &l->user;
    struct im_slot *is = r->is;
    int rc;

    if (need == NEED_COUNT) {
        struct im_gap_count count;
        rc = im_gaps_count(&(struct im_gaps){ is, *key, l->channel.bounds, r->now_ms }, l->seen,
                           &count);
        u->after = l->seen;
        u->gaps = count.gaps;
        u->until_ms = count.until_ms;
        l->counted = true;
        r->scanned += count.scanned;
        return rc;
    }
    if (need == NEED_OWN) {
        u->has_own = true;
        u->own = 0;
        rc = wk_sent_get(wk_slot_store(is->slot), wk_slot_id(is->slot), key, uid, &u->own);
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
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

/* The filter knows only a channel's first expiry.  After that, the slot's next one stands in.
 * *slot_ms: 0 until it is read. */
static int summaries_take_checked(const struct request *r, struct lookup *l, uint64_t *slot_ms)
{
    struct im_summary *s = &l->channel;
    const uint64_t from = htobe64(r->now_ms + 1);
    uint64_t until_ms = im_expiring_from(r->is, &l->item.key);
    int rc = WKIM_OK;

    if (until_ms <= r->now_ms && !*slot_ms) {
        *slot_ms = UINT64_MAX;
        rc =
            wk_row_scan(wk_slot_store(r->is->slot), wk_slot_id(r->is->slot), IM_TABLE_EXPIRY,
                        WK_LIT(""), wk_slice(&from, sizeof(from)), summaries_found_expiry, slot_ms);
    }
    if (rc < 0)
        return rc;
    if (until_ms <= r->now_ms)
        until_ms = *slot_ms;
    if (!s->checked_ms || until_ms < s->until_ms)
        s->until_ms = until_ms;
    s->checked_ms = r->since_ms;
    return WKIM_OK;
}

/* For all misses at once, because they share a scan of the expiry index. */
static int summaries_read_revisions(struct request *r)
{
    struct wk_buf keys = WK_BUF_INIT, revised = WK_BUF_INIT;
    uint64_t slot_ms = 0;

    for (struct lookup *l = r->misses; l < r->misses + r->n_misses; l++) {
        if (summaries_need(r, l) == NEED_REVISION)
            im_channel_key_encode(&keys, l->item.key.type, l->item.key.id);
    }
    const struct im_revised question = { .since_ms = r->since_ms, .keys = wk_buf_slice(&keys) };
    int rc = keys.n && !keys.oom ? im_revised_read(r->is, &question, &revised) : WKIM_OK;
    rc = keys.oom || revised.oom ? WKIM_ENOMEM : rc;
    struct wk_cursor answers = wk_cursor(wk_buf_slice(&revised));
    for (struct lookup *l = r->misses; rc == WKIM_OK && l < r->misses + r->n_misses; l++) {
        if (summaries_need(r, l) != NEED_REVISION)
            continue;
        if (wk_cursor_u8(&answers))
            l->channel.changed_ms = r->since_ms;
        else
            rc = summaries_take_checked(r, l, &slot_ms);
    }
    wk_buf_fini(&keys);
    wk_buf_fini(&revised);
    return rc;
}

/* The time is that of the walk, at which the copies of the summaries were valid. */
static void summaries_read(struct im_slot *is, struct wk_call *c)
{
    struct request *r = c->mark;
    (void)is;

    r->scanned = 0;
    c->code = r->since_ms ? summaries_read_revisions(r) : WKIM_OK;
    while (c->code == WKIM_OK && r->n_read < r->n_misses && r->scanned < MESSAGES_JOB) {
        struct lookup *l = &r->misses[r->n_read];
        const enum need need = summaries_need(r, l);
        const struct lookup before = *l;
        if (need == NEED_NOTHING)
            r->n_read++;
        else if (need == NEED_ROW || need == NEED_NEWEST)
            c->code = summaries_read_channel(r, l);
        else
            c->code = summaries_read_user(r, l, need);
        if (c->code != WKIM_OK) /* a reader goes on where a small read has failed */
            *l = before;
    }
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static void summaries_adopt(struct request *r, const struct lookup *l)
{
    struct im_summary *s = im_summary_get(r->is, &l->item.key, false);
    const uint64_t answer = htobe64(l->answer);

    memcpy(r->call->out.p + l->at, &answer, sizeof(answer));
    if (!s || s->serial != l->channel.serial || s->version != l->channel.version)
        return;
    const uint64_t read_ms = MAX(s->read_ms, r->now_ms);
    *s = l->channel;
    s->read_ms = read_ms;
    if (!l->user.has_own && !l->user.has_access)
        return;
    struct im_user_summary *u =
        im_user_summary_get(r->is, l->channel.serial, r->uids[l->item.user], true);
    if (u)
        *u = l->user;
}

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
    const bool lacks = !s->has_row || (r->since_ms && !s->has_newest);
    const struct im_channel *ch = lacks ? im_channel_peek(is, key) : NULL;
    if (!ch)
        return;
    summaries_take_row(is->im, s, &ch->row, ch->last_seq);
    const struct im_newest *m = &ch->newest;
    if (m->seq == ch->last_seq && m->seq >= s->bounds.first && m->seq > s->bounds.holed_to &&
        !m->expire_s)
        summaries_take_newest(s, m->seq, m->ms);
}

static enum need summaries_look_up(struct request *r, struct lookup *l)
{
    const struct wk_channel_key *key = &l->item.key;
    const wkim_slice uid = r->uids[l->item.user];
    struct im_summary *s = im_summary_get(r->is, key, true);

    if (s) {
        summaries_refresh(r, key, s);
        l->channel = *s;
    }
    l->of_source = r->enforce && im_source_owns(r->is->im, key->type);
    if (l->of_source)
        l->source_access = im_check_cached(r->is, key, uid);
    const enum need need = summaries_need(r, l);
    const struct im_user_summary *u =
        s && need != NEED_NOTHING ? im_user_summary_get(r->is, s->serial, uid, false) : NULL;
    if (!u)
        return need;
    l->user = *u;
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

/* Answers from the summaries, and stops in front of the first miss beyond `most`. */
static int summaries_walk(struct request *r, size_t most)
{
    struct wk_buf *out = &r->call->out;

    r->now_ms = im_wall_ms(r->is->im);
    while (wk_cursor_left(&r->items)) {
        struct wk_cursor next = r->items;
        struct lookup l = { .at = out->n };
        if (r->call->op != IM_UNREAD)
            im_channel_key_decode(&next, &l.item.key);
        else
            (void)im_unread_item_take(&l.item, &next);
        if (next.bad || l.item.user >= r->n_uids)
            return WKIM_EPROTO;
        const bool miss = summaries_look_up(r, &l) != NEED_NOTHING;
        if (miss && r->n_misses >= most)
            break;
        wk_count(&r->is->count->summaries[miss], r->call->op != IM_ACCESS);
        wk_buf_u64(out, l.answer);
        if (out->oom || (miss && summaries_add_miss(r, &l) != WKIM_OK))
            return WKIM_ENOMEM;
        r->items = next;
    }
    return WKIM_OK;
}

static void summaries_job_done(struct im_slot *is, struct wk_call *c);

/* False: the call has failed. */
static bool summaries_submit(struct request *r)
{
    struct im_slot *is = r->is;
    const wkim_slice owner = r->background ? WK_LIT(WKIM_SYSTEM_UID) : r->uids[0];
    const bool slow = r->n_misses > MISSES_QUICK || im_quota_of(is->im, owner)->low_priority;

    if ((slow ? im_read_for_user(is, r->call, owner, true, summaries_read, summaries_job_done)
              : im_read_small(is, r->call, owner, summaries_read, summaries_job_done)) ==
        WK_CALL_DONE)
        return false;
    is->summaries.busy |= r->background;
    return true;
}

static int summaries_encode_access(struct wk_buf *out)
{
    struct wk_buf answers = *out;

    *out = (struct wk_buf)WK_BUF_INIT;
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&answers)); wk_cursor_left(&c);) {
        struct im_access_item item = { .first_seq = wk_cursor_u64(&c) };
        item.error = item.first_seq ? 0 : -WKIM_EDENIED;
        im_access_item_encode(out, &item);
    }
    wk_buf_fini(&answers);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

/* The badges of one message come from every slot at once.  Their jobs run one after the other, so
 * that they neither fill the readers' queue nor read the same channel many times. */
static void summaries_continue(struct request *r)
{
    struct im_summaries *all = &r->is->summaries;
    struct wk_call *c = r->call;
    const bool must_wait = r->background && all->busy;

    if (c->code == WKIM_OK && !r->n_misses)
        c->code = summaries_walk(r, must_wait ? 0 : MISSES_JOB);
    if (c->code == WKIM_OK && (r->n_misses || wk_cursor_left(&r->items))) {
        if (must_wait) {
            wk_list_push(&all->waiting, &r->link);
            return;
        }
        if (summaries_submit(r))
            return;
    }
    if (c->code == WKIM_OK && c->op == IM_ACCESS)
        c->code = summaries_encode_access(&c->out);
    wk_free(r->misses);
    wk_free(r);
    wk_call_finish(c);
}

static void summaries_job_done(struct im_slot *is, struct wk_call *c)
{
    struct im_summaries *all = &is->summaries;
    struct request *r = c->mark;

    for (size_t i = 0; c->code == WKIM_OK && i < r->n_read; i++)
        summaries_adopt(r, &r->misses[i]);
    r->n_misses -= r->n_read;
    if (r->n_misses)
        memmove(r->misses, r->misses + r->n_read, r->n_misses * sizeof(*r->misses));
    r->n_read = 0;
    if (!r->background) {
        summaries_continue(r);
        return;
    }
    all->busy = false;
    wk_list_push(&all->waiting, &r->link);
    while (!all->busy && !wk_list_empty(&all->waiting))
        summaries_continue(WK_CONTAINER(wk_list_pop(&all->waiting), struct request, link));
}

static int summaries_decode(struct request *r, const struct wk_call *c)
{
    struct im_unchanged unchanged;
    struct im_unread unread;
    struct im_access access;

    if (c->op == IM_ACCESS) {
        const int rc = im_access_decode(&access, wk_blob_slice(c->in));
        r->uids[r->n_uids++] = access.uid;
        r->items = wk_cursor(access.keys);
        return rc;
    }
    if (c->op == IM_UNCHANGED) {
        const int rc = im_unchanged_decode(&unchanged, wk_blob_slice(c->in));
        r->uids[r->n_uids++] = unchanged.uid;
        r->since_ms = unchanged.since_ms;
        r->enforce = unchanged.enforce;
        r->items = wk_cursor(unchanged.keys);
        return r->since_ms ? rc : WKIM_EPROTO;
    }
    const int rc = im_unread_decode(&unread, wk_blob_slice(c->in));
    struct wk_cursor uids = wk_cursor(unread.uids);
    while (wk_cursor_left(&uids) && !uids.bad && r->n_uids < IM_UNREAD_USERS_MAX)
        im_field_get_uid(&uids, &r->uids[r->n_uids++]);
    r->enforce = unread.enforce;
    r->background = unread.background;
    r->items = wk_cursor(unread.items);
    return uids.bad ? WKIM_EPROTO : rc;
}

enum wk_call_result im_summaries_handle(struct im_slot *is, struct wk_call *c)
{
    if (c->op == IM_ACCESS && (is->im->opt.source.members || is->im->opt.source.info))
        return im_access_handle(is, c);
    struct request *r = c->mark = wk_malloc(sizeof(*r));

    if (!r) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    *r = (struct request){ .is = is, .call = c };
    c->code = summaries_decode(r, c);
    summaries_continue(r);
    return WK_CALL_PENDING;
}
