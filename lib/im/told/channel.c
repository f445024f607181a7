/* IM_TOLD: which of these users are told of these messages now.  It asks the users' slots, and
 * completes each answer with what the channel knows.  The answer keeps the order of the request. */
#include "im/told/told.h"
#include "cluster/scatter.h"
#include "im/channel/sent.h"
#include "im/told_requests.h"

#define QUICK_BYTES 1024 /* More uids are gone through as a slow job. */

struct question {
    struct im_slot *is;
    struct wk_call *call;
    struct im_told request;
    enum im_outlet outlet;
    struct im_audience *audience; /* It is NULL for request.account_only. */
    struct wk_row_channel channel;
    struct im_gaps history;
    struct wk_scatter *users;
};

int im_told_recipient(const struct im_audience *a, const struct wk_row_channel *row,
                      enum im_outlet outlet, const struct im_remind_reader *reader,
                      struct im_recipient *out)
{
    *out = (struct im_recipient){ .read = reader->read,
                                  .forced = reader->forced,
                                  .cleared = reader->hidden };
    const bool with_own = im_outlet_heeds(outlet, IM_UNTOLD_READ);

    return a ? im_audience_recipient(a, row, reader->uid, with_own, out) : WKIM_OK;
}

int im_told_count(const struct im_gaps *history, wkim_slice uid, const struct im_recipient *r,
                  uint64_t *unread)
{
    struct im_unread_terms terms = { .read = r->read,
                                     .forced = r->forced,
                                     .hidden = r->cleared,
                                     .floor = history->bounds.first - 1,
                                     .last = history->bounds.last };
    struct im_red_dots red_dots = { 0 };
    struct im_gap_count gaps = { 0 };
    struct im_own_count own = { 0 };
    uint64_t sent = 0;

    im_unread_restrict(&terms, r->denied, r->first_seq);
    int rc = im_sent_get(history->is, &history->key, uid, &terms.own, &sent);
    if (rc == WKIM_OK)
        rc = im_gaps_count(history, im_unread_after(&terms), &red_dots, &gaps);
    if (rc == WKIM_OK)
        rc = im_sent_count(history, uid, sent, &terms, &gaps, &own);
    terms.gaps = gaps.gaps + own.count;
    *unread = im_unread_count(&terms);
    return rc;
}

/* ---- on a reader thread, or as a small read -------------------------------------------------- */

/* The previous release knows only the question of a reminder.  Without a chat, that leaves the bans
 * and blocks, which stop the other outlets too. */
static void channel_encode_head(const struct question *q, struct wk_buf *out)
{
    const bool is_spoken = im_told_is_spoken(q->is->im);
    struct im_remind_readers head = { .outlet = is_spoken ? q->outlet : IM_OUTLET_REMINDER };
    struct wk_cursor messages = wk_cursor(q->request.messages);
    struct wk_buf senders = WK_BUF_INIT;
    struct im_told_item m;

    while (im_told_item_next(&m, &messages)) {
        head.seq = im_later_seq(head.seq, m.seq);
        wk_buf_str(&senders, m.sender);
    }
    if (q->audience && head.seq != IM_SEQ_UNNUMBERED && head.outlet == q->outlet) {
        head.key = q->request.key;
        /* Agents have no conversation, and msg.offline is how a stopped one gets started. */
        const bool names_agents = q->outlet == IM_OUTLET_OFFLINE && q->channel.agent_group;
        head.listed = !names_agents && im_audience_is_listed(q->audience, &q->channel);
    }
    head.senders = wk_buf_slice(&senders);
    im_remind_readers_encode(out, &head);
    out->oom |= senders.oom;
    wk_buf_fini(&senders);
}

static int channel_read_row(struct question *q)
{
    const struct wk_channel_key *key = &q->request.key;
    int rc = wk_channel_get(wk_slot_store(q->is->slot), q->call->slot, key, &q->channel);

    if (rc == WKIM_ENOTFOUND)
        rc = WKIM_OK;
    q->history = (struct im_gaps){ .is = q->is, .key = *key, .now_ms = im_wall_ms(q->is->im) };
    if (rc == WKIM_OK && q->outlet == IM_OUTLET_REMINDER)
        rc = im_bounds_get(q->is, key, &q->history.bounds);
    return rc;
}

/* Only reads can make a small read fail, and they come first. */
static void channel_read_question(struct im_slot *is, struct wk_call *c)
{
    struct question *q = c->mark;
    struct wk_buf head = WK_BUF_INIT;

    c->code = q->audience ? channel_read_row(q) : WKIM_OK;
    if (c->code != WKIM_OK)
        return;
    channel_encode_head(q, &head);
    for (struct wk_cursor uids = wk_cursor(q->request.uids); wk_cursor_left(&uids) && !uids.bad;) {
        const wkim_slice uid = wk_cursor_str(&uids);
        const uint32_t slot = wk_cluster_slot_of(wk_slot_cluster(is->slot), uid);
        if (!wk_uid_fits(uid) ||
            (!wk_scatter_answer(q->users, slot) && !im_told_reaches(is->im, slot)))
            continue;
        struct wk_buf *request = wk_scatter_request(q->users, slot);
        if (!request->n)
            wk_buf_bytes(request, head.p, head.n);
        wk_buf_str(request, uid);
    }
    c->code = head.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&head);
}

static int channel_put_user(const struct question *q, const struct im_remind_reader *reader)
{
    struct wk_cursor messages = wk_cursor(q->request.messages);
    struct im_told_user told = { .uid = reader->uid };
    struct im_recipient r;
    struct im_told_item m;
    int rc = im_told_recipient(q->audience, &q->channel, q->outlet, reader, &r);

    for (uint64_t bit = 1; rc == WKIM_OK && bit && im_told_item_next(&m, &messages); bit <<= 1) {
        const struct im_told_message message = { .seq = m.seq,
                                                 .is_own = wk_slice_eq(m.sender, reader->uid),
                                                 .is_blocked = reader->blocked & bit };
        if (im_is_told(q->outlet, &r, &message))
            told.messages |= bit;
    }
    if (told.messages && q->audience && q->outlet == IM_OUTLET_REMINDER)
        rc = im_told_count(&q->history, reader->uid, &r, &told.unread);
    if (told.messages)
        im_told_user_encode(&q->call->out, &told);
    return rc;
}

/* A slot answers in the order of its request, and leaves out the users who are not told. */
static bool channel_take_reader(struct wk_cursor *answer, wkim_slice uid,
                                struct im_remind_reader *out)
{
    struct wk_cursor next = *answer;

    if (!im_remind_reader_next(out, &next) || !wk_slice_eq(out->uid, uid))
        return false;
    *answer = next;
    return true;
}

static int channel_put_users(const struct question *q, struct wk_cursor *answers)
{
    struct wk_cursor uids = wk_cursor(q->request.uids);
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&uids) && !uids.bad) {
        struct im_remind_reader reader = { .uid = wk_cursor_str(&uids) };
        const uint32_t slot = wk_cluster_slot_of(wk_slot_cluster(q->is->slot), reader.uid);
        const bool has_answered = !answers[slot].bad;
        q->call->number[0] += !has_answered;
        if (!has_answered || channel_take_reader(&answers[slot], reader.uid, &reader))
            rc = channel_put_user(q, &reader);
    }
    return rc;
}

/* A small read may be repeated, so this moves copies of the slots' cursors. */
static void channel_read_answer(struct im_slot *is, struct wk_call *c)
{
    const struct question *q = c->mark;
    const uint32_t n_slots = wk_cluster_slot_count(wk_slot_cluster(is->slot));
    struct wk_cursor *answers = wk_malloc(n_slots * sizeof(*answers));

    for (uint32_t slot = 0; answers && slot < n_slots; slot++) {
        const struct wk_cursor *answer = wk_scatter_answer(q->users, slot);
        if (answer && wk_scatter_code_of(q->users, slot) == WKIM_OK)
            answers[slot] = *answer;
        else
            answers[slot] = (struct wk_cursor){ .bad = true };
    }
    c->code = answers ? channel_put_users(q, answers) : WKIM_ENOMEM;
    wk_free(answers);
}

/* ---- on the shard ---------------------------------------------------------------------------- */

/* A reminder that is not sent must not count as the user's one for this chat.  It asks about one
 * user, and its newest message comes first. */
static void channel_encode_withdrawal(const struct question *q, struct wk_buf *out)
{
    struct wk_cursor messages = wk_cursor(q->request.messages), uids = wk_cursor(q->request.uids);
    const struct im_reminder none = { .key = q->request.key, .uid = wk_cursor_str(&uids) };
    struct im_told_item newest;

    if (!im_told_item_next(&newest, &messages) || !wk_uid_fits(none.uid))
        return;
    im_remind_put_encode(out, &(struct im_remind_put){ .previous_seq = newest.seq });
    im_reminder_encode(out, &none);
}

static void channel_end(struct im_slot *is, struct wk_call *c)
{
    struct question *q = c->mark;
    struct wk_buf withdrawal = WK_BUF_INIT;
    const bool tells_nobody = c->code == WKIM_OK && !c->out.n && !c->out.oom && !c->number[0];

    if (tells_nobody && q->outlet == IM_OUTLET_REMINDER && im_level(is->im) >= IM_TOLD_LEVEL)
        channel_encode_withdrawal(q, &withdrawal);
    im_audience_free(q->audience);
    wk_scatter_free(q->users);
    wk_free(q);
    if (withdrawal.n || withdrawal.oom)
        im_propose_next(is, c, IM_REMIND_PUT, &withdrawal);
    else
        wk_call_finish(c);
}

static void channel_read(struct question *q, im_read_fn run, im_read_fn after)
{
    const enum wk_call_result result = q->request.uids.n > QUICK_BYTES
                                           ? im_read_slowly(q->is, q->call, run, after)
                                           : im_read_small(q->is, q->call, WK_LIT(""), run, after);

    if (result == WK_CALL_DONE)
        channel_end(q->is, q->call);
}

static void channel_on_users(struct wk_scatter *users)
{
    channel_read(wk_scatter_user(users), channel_read_answer, channel_end);
}

static void channel_ask_users(struct im_slot *is, struct wk_call *c)
{
    struct question *q = c->mark;

    if (c->code == WKIM_OK)
        wk_scatter_send(q->users, IM_REMIND_READERS, channel_on_users, q);
    else
        channel_end(is, c);
}

static void channel_begin(struct im_slot *is, struct wk_call *c)
{
    if (c->code == WKIM_OK)
        channel_read(c->mark, channel_read_question, channel_ask_users);
    else
        channel_end(is, c);
}

enum wk_call_result im_told_handle(struct im_slot *is, struct wk_call *c)
{
    struct question *q = c->mark = wk_calloc(1, sizeof(*q));

    c->number[0] = 0;
    c->code = q ? im_told_decode(&q->request, wk_blob_slice(c->in)) : WKIM_ENOMEM;
    if (c->code == WKIM_OK && q->request.outlet >= IM_OUTLETS)
        c->code = WKIM_EPROTO;
    if (c->code == WKIM_OK)
        c->code = wk_scatter_new(&q->users, wk_slot_cluster(is->slot), wk_slot_shard(is->slot));
    if (c->code != WKIM_OK) {
        wk_free(q);
        return WK_CALL_DONE;
    }
    q->is = is;
    q->call = c;
    q->outlet = (enum im_outlet)q->request.outlet;
    if (q->request.account_only) {
        c->confirmed = true; /* The answer has nothing of this slot. */
        channel_begin(is, c);
        return WK_CALL_PENDING;
    }
    const int rc = im_audience_start(&q->audience, is, c, &q->request.key, channel_begin);
    if (rc != WKIM_OK) {
        c->code = rc;
        channel_end(is, c);
    }
    return WK_CALL_PENDING;
}
