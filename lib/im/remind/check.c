/* IM_REMIND_CHECK: who of one page of a channel's members gets a reminder for a period.
 *
 * It asks the members' slots who has not read up to the period's last message.  Usually everybody
 * has, or has been reminded already, and that is all.  Only for the others does it read a sample of
 * the messages: the last ones of the period, which decide, and the newest ones, which the reminder
 * names.  A second question then asks whom among the sample's senders they have blocked.  The check
 * only reads, so it can be repeated at any time. */
#include "im/remind/remind.h"
#include <sys/param.h>
#include "cluster/scatter.h"
#include "im/told/told.h"
#include "im/told_requests.h"
#include "proto/content.h"

#define PAGE_MEMBERS 500
#define SAMPLE_NEWEST 8
#define SAMPLE_MAX IM_TOLD_MESSAGES_MAX
#define NAMED_MAX 5
#define SCANNED_MAX 10000 /* messages that one scan passes over */

struct sampled {
    uint64_t seq;
    struct wk_buf visibles; /* (str uid)* */
    bool for_all;
};

struct check {
    struct im_slot *is;
    struct wk_call *call;
    struct im_remind_check request;
    struct im_remind_period period;
    wkim_channel_id id;
    struct im_audience *audience;
    struct wk_row_channel channel;
    struct im_gaps history;
    uint64_t due_seq;                  /* the period's last message */
    struct sampled sample[SAMPLE_MAX]; /* newest first */
    struct wk_buf senders;             /* (str uid)*, one for each of them */
    uint32_t n_sampled, n_scanned, n_members;
    struct wk_buf last_uid;        /* of a page that is followed by another */
    struct wk_scatter *readers;    /* They answer the first question. */
    struct wk_scatter *candidates; /* They answer the second; NULL until somebody needs it. */
    bool is_partial;
};

static void check_end(struct im_slot *is, struct wk_call *c)
{
    struct check *k = c->mark;
    (void)is;

    for (uint32_t i = 0; i < k->n_sampled; i++)
        wk_buf_fini(&k->sample[i].visibles);
    im_audience_free(k->audience);
    wk_scatter_free(k->readers);
    wk_scatter_free(k->candidates);
    wk_buf_fini(&k->senders);
    wk_buf_fini(&k->last_uid);
    wk_free(k);
    wk_call_finish(c);
}

/* ---- messages; reader thread ----------------------------------------------------------------- */

static int check_scan(struct check *k, uint64_t from, uint64_t to, bool descending,
                      wk_message_each each, void *arg)
{
    k->n_scanned = 0;
    const int rc = from > to ? WKIM_OK : im_gaps_scan(&k->history, from, to, descending, each, arg);
    return MIN(rc, WKIM_OK);
}

static bool check_is_worth_a_reminder(const struct check *k, const struct wk_record *r)
{
    return r->flags & WKIM_FLAG_RED_DOT && !r->revoker.n &&
           !im_hidden(k->is->im, r, k->history.now_ms);
}

static int check_pass_period(void *arg, uint64_t seq, wkim_slice bytes)
{
    struct check *k = arg;
    struct wk_record r;

    if (wk_record_decode(&r, bytes) == WKIM_OK && r.timestamp_ms >= k->period.until_ms)
        return 1;
    k->due_seq = seq;
    return ++k->n_scanned == SCANNED_MAX;
}

static int check_sample(struct check *k, const struct wk_record *r)
{
    struct sampled *s = &k->sample[k->n_sampled++];
    const wkim_slice visibles = wk_content_addressing(r->payload, true).visibles;

    s->seq = r->message_seq;
    s->for_all = !visibles.n;
    (void)wk_content_uids(&s->visibles, visibles, SIZE_MAX, false);
    wk_buf_str(&k->senders, r->from_uid);
    return s->visibles.oom || k->senders.oom ? WKIM_ENOMEM : WKIM_OK;
}

static int check_sample_newest(void *arg, uint64_t seq, wkim_slice bytes)
{
    struct check *k = arg;
    struct wk_record r;
    int rc = WKIM_OK;
    (void)seq;

    if (wk_record_decode(&r, bytes) == WKIM_OK && check_is_worth_a_reminder(k, &r))
        rc = check_sample(k, &r);
    return rc ? rc : k->n_sampled == SAMPLE_NEWEST || ++k->n_scanned == SCANNED_MAX;
}

/* Messages from before the period only fill up the newest ones. */
static int check_sample_due(void *arg, uint64_t seq, wkim_slice bytes)
{
    struct check *k = arg;
    struct wk_record r;
    int rc = WKIM_OK;
    (void)seq;

    if (wk_record_decode(&r, bytes) != WKIM_OK)
        return WKIM_OK;
    if (r.timestamp_ms < k->period.since_ms && k->n_sampled >= SAMPLE_NEWEST)
        return 1;
    if (check_is_worth_a_reminder(k, &r))
        rc = check_sample(k, &r);
    return rc ? rc : k->n_sampled == SAMPLE_MAX || ++k->n_scanned == SCANNED_MAX;
}

static int check_read_period(struct check *k)
{
    const struct im_bounds *b = &k->history.bounds;
    int rc = wk_channel_get(wk_slot_store(k->is->slot), k->call->slot, &k->period.key, &k->channel);

    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = im_bounds_get(k->is, &k->period.key, &k->history.bounds);
    k->due_seq = MIN(MAX(k->period.least_seq, 1) - 1, b->last);
    if (rc == WKIM_OK)
        rc = check_scan(k, k->due_seq + 1, b->last, false, check_pass_period, k);
    return rc;
}

static int check_read_sample(struct check *k)
{
    const struct im_bounds *b = &k->history.bounds;
    const int rc = check_scan(k, k->due_seq + 1, b->last, true, check_sample_newest, k);

    return rc == WKIM_OK ? check_scan(k, b->first, k->due_seq, true, check_sample_due, k) : rc;
}

/* ---- the page of members; reader thread ------------------------------------------------------ */

static void check_ask_about(struct check *k, struct wk_scatter *question, wkim_slice uid)
{
    if (!uid.n || !wk_uid_fits(uid) || wk_slice_eq(uid, WK_LIT(WKIM_SYSTEM_UID)))
        return;
    const uint32_t slot = wk_cluster_slot_of(wk_slot_cluster(k->is->slot), uid);
    struct wk_buf *request = wk_scatter_request(question, slot);
    if (!request->n) {
        const bool listed = im_audience_is_listed(k->audience, &k->channel);
        const struct im_remind_readers head = { .key = k->period.key,
                                                .seq = k->due_seq,
                                                .outlet = IM_OUTLET_REMINDER,
                                                .listed = listed,
                                                .senders = wk_buf_slice(&k->senders) };
        im_remind_readers_encode(request, &head);
    }
    wk_buf_str(request, uid);
}

static int check_add_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct check *k = arg;
    const struct im_recipient member = { .join_seq = row->join_seq };

    if (im_told_after(IM_OUTLET_REMINDER, &member) < k->due_seq)
        check_ask_about(k, k->readers, uid);
    if (++k->n_members < PAGE_MEMBERS)
        return WKIM_OK;
    wk_buf_bytes(&k->last_uid, uid.p, uid.n);
    return k->last_uid.oom ? WKIM_ENOMEM : 1;
}

static int check_read_members(struct check *k)
{
    const wkim_slice after = k->request.after;
    const struct im_members *of_source;
    wkim_slice uid;
    int rc = im_audience_subscribers(k->audience, &of_source);

    for (uint8_t i = 0; !after.n && i < k->id.n_uids; i++)
        check_ask_about(k, k->readers, k->id.uids[i]);
    if (rc != WKIM_OK || k->period.key.type == WKIM_CHANNEL_PERSON)
        return rc;
    if (!of_source)
        return wk_member_scan(wk_slot_store(k->is->slot), k->call->slot, &k->period.key,
                              WK_LIST_SUBSCRIBER, after, check_add_member, k);
    struct im_members_at at = im_members_after(of_source, after);
    while (rc == WKIM_OK && im_members_next(of_source, &at, &uid))
        rc = check_add_member(k, uid, &(struct wk_row_member){ 0 });
    return rc;
}

static void check_read_question(struct im_slot *is, struct wk_call *c)
{
    struct check *k = c->mark;
    int rc;

    k->history = (struct im_gaps){ .is = is, .key = k->period.key, .now_ms = im_wall_ms(is->im) };
    rc = check_read_period(k);
    if (rc == WKIM_OK && k->due_seq >= k->history.bounds.first)
        rc = check_read_members(k);
    c->code = MIN(rc, WKIM_OK);
}

/* ---- one user who has not read; reader thread ------------------------------------------------ */

struct user {
    struct check *check;
    struct im_remind_reader reader;
    struct im_recipient recipient;
    uint64_t reminded_seq;
    uint64_t named[NAMED_MAX]; /* newest first */
    uint64_t n_named;
    bool is_due;      /* a message of the period is unread */
    bool is_reminded; /* and so is one that they were reminded of */
};

static bool check_is_shown_to(const struct sampled *s, wkim_slice uid)
{
    struct wk_cursor uids = wk_cursor(wk_buf_slice(&s->visibles));
    bool shown = s->for_all;

    while (!shown && wk_cursor_left(&uids))
        shown = wk_slice_eq(wk_cursor_str(&uids), uid);
    return shown;
}

static void check_find_unread(struct user *u)
{
    const struct check *k = u->check;
    struct wk_cursor senders = wk_cursor(wk_buf_slice(&k->senders));

    for (uint32_t i = 0; i < k->n_sampled; i++) {
        const struct im_told_message m = {
            .seq = k->sample[i].seq,
            .is_own = wk_slice_eq(wk_cursor_str(&senders), u->reader.uid),
            .is_blocked = u->reader.blocked >> i & 1,
            .is_for_others = !check_is_shown_to(&k->sample[i], u->reader.uid),
        };
        if (!im_is_told(IM_OUTLET_REMINDER, &u->recipient, &m))
            continue;
        if (u->n_named < NAMED_MAX)
            u->named[u->n_named++] = k->sample[i].seq;
        u->is_due |= k->sample[i].seq <= k->due_seq;
    }
}

static int check_find_reminded(void *arg, uint64_t seq, wkim_slice bytes)
{
    struct user *u = arg;
    struct wk_record r;
    (void)seq;

    u->is_reminded = wk_record_decode(&r, bytes) == WKIM_OK &&
                     check_is_worth_a_reminder(u->check, &r) &&
                     !wk_slice_eq(r.from_uid, u->reader.uid);
    return u->is_reminded || ++u->check->n_scanned == SCANNED_MAX;
}

/* 1 if a message of the period may be unread, and none that the user was reminded of; 0; or an
 * error. */
static int check_may_be_due(struct user *u)
{
    struct check *k = u->check;
    int rc =
        im_told_recipient(k->audience, &k->channel, IM_OUTLET_REMINDER, &u->reader, &u->recipient);
    const uint64_t after = im_told_after(IM_OUTLET_REMINDER, &u->recipient);

    if (rc != WKIM_OK || after >= k->due_seq)
        return rc;
    rc = im_reminded_get(k->is, &k->period.key, u->reader.uid, &u->reminded_seq);
    if (rc == WKIM_OK)
        rc = check_scan(k, after + 1, u->reminded_seq, false, check_find_reminded, u);
    return rc == WKIM_OK ? !u->is_reminded : rc;
}

static int check_put_reminder(struct user *u, struct wk_buf *out)
{
    const struct check *k = u->check;
    struct wk_buf reminder = WK_BUF_INIT, put = WK_BUF_INIT;
    uint64_t unread = 0;
    int rc = im_told_count(&k->history, u->reader.uid, &u->recipient, &unread);

    if (rc != WKIM_OK)
        return rc;
    im_reminder_encode(&reminder,
                       &(struct im_reminder){ .key = k->period.key,
                                              .uid = u->reader.uid,
                                              .made_ms = k->history.now_ms,
                                              .unread = MAX(unread, u->n_named),
                                              .seqs = { .n = u->n_named, .array = u->named } });
    im_remind_put_encode(&put, &(struct im_remind_put){ .previous_seq = u->reminded_seq,
                                                        .reminder = wk_buf_slice(&reminder) });
    wk_buf_str(out, wk_buf_slice(&put));
    rc = reminder.oom || put.oom || out->oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&reminder);
    wk_buf_fini(&put);
    return rc;
}

/* The first candidate makes the sample worth reading. */
static int check_add_candidate(struct user *u)
{
    struct check *k = u->check;
    int rc = WKIM_OK;

    if (!k->candidates) {
        rc = wk_scatter_new(&k->candidates, wk_slot_cluster(k->is->slot),
                            wk_slot_shard(k->is->slot));
        if (rc == WKIM_OK)
            rc = check_read_sample(k);
    }
    if (rc == WKIM_OK)
        check_find_unread(u);
    if (u->is_due)
        check_ask_about(k, k->candidates, u->reader.uid);
    return rc;
}

static int check_remind(struct user *u)
{
    check_find_unread(u);
    return u->is_due ? check_put_reminder(u, &u->check->call->out) : WKIM_OK;
}

/* Calls each() for those in the answers who may be due. */
static int check_each_user(struct check *k, struct wk_scatter *answers, int (*each)(struct user *u))
{
    struct im_remind_reader reader;
    int rc = WKIM_OK;

    for (uint32_t slot = 0; slot < wk_cluster_slot_count(wk_slot_cluster(k->is->slot)); slot++) {
        struct wk_cursor *readers = wk_scatter_answer(answers, slot);
        if (!readers || wk_scatter_code_of(answers, slot) != WKIM_OK)
            continue;
        while (rc == WKIM_OK && im_remind_reader_next(&reader, readers)) {
            struct user u = { .check = k, .reader = reader };
            rc = check_may_be_due(&u);
            if (rc == 1)
                rc = each(&u);
        }
    }
    return rc;
}

static void check_read_candidates(struct im_slot *is, struct wk_call *c)
{
    struct check *k = c->mark;
    (void)is;

    c->code = check_each_user(k, k->readers, check_add_candidate);
}

static void check_read_reminders(struct im_slot *is, struct wk_call *c)
{
    struct check *k = c->mark;
    (void)is;

    c->code = check_each_user(k, k->candidates, check_remind);
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static void check_read(struct check *k, im_read_fn run, im_read_fn after)
{
    if (im_read_slowly(k->is, k->call, run, after) == WK_CALL_DONE)
        check_end(k->is, k->call);
}

static void check_answer(struct check *k, bool has_candidates)
{
    const struct im_remind_check_answer head = { .after = wk_buf_slice(&k->last_uid),
                                                 .partial = k->is_partial };

    im_remind_check_answer_encode(&k->call->out, &head);
    if (k->call->out.oom)
        k->call->code = WKIM_ENOMEM;
    if (k->call->code == WKIM_OK && has_candidates)
        check_read(k, check_read_reminders, check_end);
    else
        check_end(k->is, k->call);
}

static void check_on_candidates(struct wk_scatter *candidates)
{
    struct check *k = wk_scatter_user(candidates);

    k->is_partial |= wk_scatter_code(candidates) != WKIM_OK;
    check_answer(k, k->is_partial || wk_scatter_sum(candidates));
}

static void check_ask_candidates(struct im_slot *is, struct wk_call *c)
{
    struct check *k = c->mark;
    (void)is;

    if (c->code == WKIM_OK && k->candidates)
        wk_scatter_send(k->candidates, IM_REMIND_READERS, check_on_candidates, k);
    else
        check_answer(k, false);
}

static void check_on_readers(struct wk_scatter *readers)
{
    struct check *k = wk_scatter_user(readers);

    k->is_partial = wk_scatter_code(readers) != WKIM_OK;
    if (k->is_partial || wk_scatter_sum(readers))
        check_read(k, check_read_candidates, check_ask_candidates);
    else
        check_answer(k, false);
}

static void check_ask_readers(struct im_slot *is, struct wk_call *c)
{
    struct check *k = c->mark;

    if (c->code == WKIM_OK)
        wk_scatter_send(k->readers, IM_REMIND_READERS, check_on_readers, k);
    else
        check_end(is, c);
}

static void check_begin(struct im_slot *is, struct wk_call *c)
{
    if (c->code == WKIM_OK)
        check_read(c->mark, check_read_question, check_ask_readers);
    else
        check_end(is, c);
}

enum wk_call_result im_remind_check_handle(struct im_slot *is, struct wk_call *c)
{
    struct check *k = c->mark = wk_calloc(1, sizeof(*k));

    c->code = k ? im_remind_check_decode(&k->request, wk_blob_slice(c->in)) : WKIM_ENOMEM;
    if (c->code == WKIM_OK)
        c->code = im_remind_period_decode(&k->period, k->request.period);
    if (c->code == WKIM_OK)
        c->code = wk_scatter_new(&k->readers, wk_slot_cluster(is->slot), wk_slot_shard(is->slot));
    if (c->code != WKIM_OK) {
        wk_free(k);
        return WK_CALL_DONE;
    }
    k->is = is;
    k->call = c;
    k->id = im_key_id(&k->period.key);
    c->confirmed = true; /* Only commands follow from the answer. */
    const int rc = im_audience_start(&k->audience, is, c, &k->period.key, check_begin);
    if (rc != WKIM_OK) {
        c->code = rc;
        check_end(is, c);
    }
    return WK_CALL_PENDING;
}
