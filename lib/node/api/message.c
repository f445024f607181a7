#include "node/api/enforced_send.h"
#include "node/api/target.h"
#include "base/limits.h"
#include "im/answer.h"
#include "im/history_requests.h"
#include "im/refusal.h"
#include "im/repeat.h"
#include "node/admit.h"
#include "node/api/view.h"
#include "node/service/client.h"
#include "node/send/message_call.h"
#include "node/removal/retention.h"

#include <stdio.h>

/* ---- send ------------------------------------------------------------------------------------ */

/* Several causes share a reason, so the text names the cause. */
static void message_name_cause(const struct wk_api_call *a, struct wkim_reply *r)
{
    if (a->call.code != WKIM_EDENIED || !a->call.cause || a->call.cause >= IM_REFUSALS)
        return;
    (void)snprintf(r->text, sizeof(r->text), "%s (reason %d)",
                   im_refused_cause(&(struct im_refused){ .why = a->call.cause }), r->reason);
}

static void message_fill_send(struct wk_api_call *a, struct wkim_reply *r)
{
    /* The text of the answer is the id of the message and its client_msg_no, so that even a send
     * that never reached its slot returns them. */
    if (a->call.code != WKIM_OK)
        im_send_call_refused(a->node->im, &a->call);
    r->cause = a->call.code == WKIM_EDENIED ? a->refusal : NULL;
    r->refusal = r->code == WKIM_EDENIED ? r->cause : NULL;
    if (r->unchecked)
        message_name_cause(a, r);
    wk_buf_fini(&r->bytes);
    r->bytes = a->text;
    a->text = (struct wk_buf)WK_BUF_INIT;
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->bytes));
    const uint64_t made = wk_cursor_u64(&c);
    WK_REPLY_ANSWER(
        r, SENT, sent, .message_id = (int64_t)(a->call.number[0] ? a->call.number[0] : made),
        .message_seq = a->call.number[1], .client_msg_no = wk_slice(c.p, wk_cursor_left(&c)));
}

static void message_fill_enforced(struct wk_api_call *a, struct wkim_reply *r)
{
    if (a->call.code == WKIM_EDENIED && a->call.cause && a->call.cause < IM_REFUSALS)
        a->refusal = im_refused_cause(&(struct im_refused){ .why = a->call.cause });
    message_fill_send(a, r);
    message_name_cause(a, r);
}

/* The end of a send whose client_msg_no the caller chose, so that it may be a repeat. */
static void message_on_sent(struct wk_call *c)
{
    struct wkim_node *n = WK_CONTAINER(c, struct wk_api_call, call)->node;

    if (!im_repeat_is_in_doubt(n->im, c)) {
        wk_api_done(c);
    } else if (atomic_load(&n->stopping)) {
        im_refuse(c, IM_REFUSED_STOPPING);
        wk_api_done(c);
    } else {
        im_repeat_resolve(n->im, c, wk_api_done);
    }
}

int64_t wkim_message_id_make(wkim_node *n)
{
    if (n && n->remote)
        return WK_REMOTE_QUERY(NULL);
    return n ? wk_message_next_id(n) : 0;
}

/* Before all else: the record of a refusal reads them, too. */
static int message_check_given(const wkim_send *s)
{
    const struct {
        const char *name;
        wkim_slice text;
    } texts[] = { { "channel_id", s->channel_id },       { "from_uid", s->from_uid },
                  { "client_msg_no", s->client_msg_no }, { "topic", s->topic },
                  { "device_id", s->device_id },         { "payload", s->payload },
                  { "routing", s->routing } };
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < sizeof(texts) / sizeof(texts[0]); i++)
        rc = wk_api_check_given(texts[i].name, texts[i].text.p, texts[i].text.n);
    return rc;
}

static void message_send_to_slot(struct wk_api_call *a)
{
    wk_call_send(a->node->cluster, &a->call);
}

static int message_send(wkim_node *n, const wkim_send *given, bool http, wkim_queue *q,
                        uint64_t tag)
{
    struct wk_api_call *a = NULL;
    wkim_send s;
    int rc = wk_api_started(n);

    if (rc == WKIM_OK)
        rc = WK_SIZED_IN(&s, given, "wkim_send");
    if (rc == WKIM_OK)
        rc = message_check_given(&s);
    if (rc != WKIM_OK)
        return rc;
    if (s.enforce == WKIM_ENFORCE_OFF)
        s.enforce = 0;
    if (s.channel_type == 0 && !s.keep_type_zero)
        s.channel_type = WKIM_CHANNEL_PERSON;
    rc = wk_message_call(&a, n, s, q, tag);
    if (!a) {
        im_send_refused(n->im, &(struct im_refused){ .code = rc,
                                                     .uid = s.from_uid,
                                                     .channel_id = s.channel_id,
                                                     .channel_type = s.channel_type,
                                                     .client_msg_no = s.client_msg_no,
                                                     .message_id = s.message_id });
        return rc;
    }
    a->fill = s.enforce ? message_fill_enforced : message_fill_send;
    if (s.client_msg_no.n)
        a->call.done = message_on_sent;
    a->began_us = wk_clock_now_us(n->clock);
    void (*const go)(struct wk_api_call *) =
        http && wk_stages_enabled(n) & WK_STAGES_HTTP ? wk_api_send_staged : message_send_to_slot;

    if (s.enforce)
        wk_api_send_enforced(a, s.channel_id);
    else if (n->set.version3 && !wk_slice_blank(s.from_uid) &&
             !wk_slice_eq(s.from_uid, WK_LIT(WKIM_SYSTEM_UID)))
        wk_api_send_unless_silenced(a, s.from_uid, go);
    else
        go(a);
    return WKIM_OK;
}

int wkim_message_send(wkim_node *n, const wkim_send *s, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&s);
    return message_send(n, s, false, q, tag);
}

int wk_stages_send(wkim_node *n, const wkim_send *s, wkim_queue *q, uint64_t tag)
{
    return message_send(n, s, true, q, tag);
}

wkim_ssize wkim_message_send_many(wkim_node *n, const wkim_send *sends, size_t n_sends,
                                  wkim_queue *q, uint64_t tag)
{
    const char *at = (const char *)sends;
    size_t done = 0;
    int rc = WKIM_OK;

    wkim_calls_hold();
    for (; rc == WKIM_OK && done < n_sends; done += rc == WKIM_OK) {
        rc = wkim_message_send(n, (const wkim_send *)at, q, tag + done);
        if (rc == WKIM_OK)
            at += sends->size; /* the caller's elements may be shorter or longer than ours */
    }
    wkim_calls_release();
    return done || rc == WKIM_OK ? (wkim_ssize)done : rc;
}

/* ---- read ------------------------------------------------------------------------------------ */

static void message_fill_more(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        WK_REPLY_PAGE(r, .more = a->call.number[1] != 0);
}

int wkim_message_sync(wkim_node *n, const wkim_message_range *given, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&given);
    struct wk_api_target t;
    wkim_message_range r;
    int rc = WK_SIZED_IN(&r, given, "wkim_message_range");

    if (rc == WKIM_OK && wk_api_is_view(&r))
        return wk_api_view(n, &r, q, tag);
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, r.channel_type, r.channel_id, r.login_uid);
    if (rc == WKIM_OK && wk_api_enforces(r.enforce, r.login_uid))
        rc = wk_api_target_enforce(&t, r.login_uid, WKIM_ACTION_READ, IM_MESSAGE_SYNC);
    if (rc != WKIM_OK)
        return rc;
    const uint32_t limit = r.limit > 0 ? (uint32_t)r.limit : WKIM_SYNC_LIMIT_DEFAULT;
    const struct im_range range = { .key = t.key, .start = r.start_seq, .end = r.end_seq,
                                    .limit = limit, .pull_up = r.pull_up == 1,
                                    .events_basic = r.events_basic == 1, .max_bytes = r.max_bytes };
    im_range_encode(&t.request, &range);
    return wk_api_target_send(&t, IM_MESSAGE_SYNC, WK_REPLY_RECORDS, message_fill_more, q, tag);
}

static void message_put_names(const wkim_message_find *f, uint64_t payload_max,
                              struct wk_api_target *t)
{
    const struct im_lookup lookup = {
        .key = t->key, .payload_max = payload_max, .oldest = f->oldest,
        .seqs = { .n = f->n_seqs, .array = f->seqs },
        .ids = { .n = f->n_ids, .array = f->ids },
        .client_msg_nos = { .n = f->n_client_msg_nos, .array = f->client_msg_nos }
    };

    im_lookup_encode(&t->request, &lookup);
}

static int message_check_lists(const wkim_message_find *f)
{
    int rc = wk_api_check_given("seqs", f->seqs, f->n_seqs);

    if (rc == WKIM_OK)
        rc = wk_api_check_given("ids", f->ids, f->n_ids);
    if (rc == WKIM_OK)
        rc = wk_api_check_given("client_msg_nos", f->client_msg_nos, f->n_client_msg_nos);
    for (size_t i = 0; rc == WKIM_OK && i < f->n_client_msg_nos; i++)
        rc = wk_api_check_given("client_msg_no", f->client_msg_nos[i].p, f->client_msg_nos[i].n);
    return rc;
}

/* The request of IM_MESSAGE_GET and IM_DELETE; WKIM_OK or why not. */
static int message_put_find(struct wkim_node *n, const wkim_message_find *f, size_t max,
                            uint64_t payload_max, struct wk_api_target *t)
{
    int rc = wk_api_ready(n, f->channel_id);

    if (rc == WKIM_OK)
        rc = wk_api_check_count("seqs", f->n_seqs, max);
    if (rc == WKIM_OK)
        rc = wk_api_check_count("ids", f->n_ids, max - f->n_seqs);
    if (rc == WKIM_OK)
        rc = wk_api_check_count("client_msg_nos", f->n_client_msg_nos, max - f->n_seqs - f->n_ids);
    if (rc == WKIM_OK)
        rc = message_check_lists(f);
    if (rc == WKIM_OK)
        rc = wk_api_target(t, n, f->channel_type, f->channel_id, f->login_uid);
    if (rc == WKIM_OK && wk_api_enforces(f->enforce, f->login_uid))
        rc = wk_api_target_enforce(t, f->login_uid, WKIM_ACTION_READ, IM_MESSAGE_GET);
    if (rc == WKIM_OK)
        message_put_names(f, payload_max, t);
    return rc;
}

/* Also when nothing is known. */
static void message_fill_trace(struct wk_api_call *a, struct wkim_reply *r)
{
    const wkim_slice unreachable = wk_buf_slice(&a->call.out);

    if (a->call.code == WKIM_ENOTFOUND && unreachable.n)
        (void)snprintf(r->text, sizeof(r->text),
                       "node %.*s did not answer, and the others know nothing of this message",
                       (int)unreachable.n, unreachable.p);
    else if (a->call.code == WKIM_ENOTFOUND)
        (void)snprintf(r->text, sizeof(r->text), "nothing is known of this message");
    WK_REPLY_ANSWER(r, TRACE, trace, .json = wkim_reply_json(r),
                    .since_unix_ms = a->call.number[0]);
}

/* Whether f names a channel.  For a person channel both sides must be named. */
static bool message_names_channel(const wkim_message_find *f)
{
    const bool pair =
        f->channel_type == WKIM_CHANNEL_PERSON || f->channel_type == WKIM_CHANNEL_AGENT;
    wkim_channel_id id;

    wkim_channel_id_read(&id, f->channel_type, f->channel_id);
    return f->channel_id.n && (!pair || f->login_uid.n || id.n_uids);
}

int wkim_message_trace(wkim_node *n, const wkim_message_find *given, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&given);
    wkim_message_find find;
    const wkim_message_find *f = &find;
    struct wk_api_target t = { .node = n };
    int rc = wk_api_started(n);

    if (rc == WKIM_OK)
        rc = WK_SIZED_IN(&find, given, "wkim_message_find");
    if (rc == WKIM_OK && (f->n_seqs || f->n_ids + f->n_client_msg_nos != 1))
        rc = wk_refuse(WKIM_EINVAL, "one message is traced, by one of ids or client_msg_nos");
    if (rc == WKIM_OK)
        rc = message_check_lists(f);
    if (rc != WKIM_OK)
        return rc;
    const bool for_user = wk_api_enforces(f->enforce, f->login_uid);
    if (for_user && (!f->login_uid.n || !f->channel_id.n))
        return wk_refuse(WKIM_EINVAL, "a trace for a user needs login_uid and channel_id");
    find.enforce = WKIM_ENFORCE_OFF; /* the request is a plain one; the check goes before it */
    if (message_names_channel(f))
        rc = message_put_find(n, f, 1, 0, &t);
    else
        message_put_names(f, 0, &t);
    if (rc != WKIM_OK)
        return rc;
    return wk_api_target_send_for(&t, for_user ? f->login_uid : WK_LIT(""), IM_TRACE, t.slot,
                                  WK_REPLY_JSON, message_fill_trace, q, tag);
}

int wkim_message_get(wkim_node *n, const wkim_message_find *given, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&given);
    return wk_message_get_within(n, given, 0, q, tag);
}

int wk_message_get_within(wkim_node *n, const wkim_message_find *given, uint64_t payload_max,
                          wkim_queue *q, uint64_t tag)
{
    struct wk_api_target t;
    wkim_message_find f;
    int rc = WK_SIZED_IN(&f, given, "wkim_message_find");

    if (rc == WKIM_OK)
        rc = message_put_find(n, &f, WK_LIST_UIDS_MAX, payload_max, &t);
    return rc ? rc : wk_api_target_send(&t, IM_MESSAGE_GET, WK_REPLY_RECORDS, NULL, q, tag);
}

static void message_fill_last(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        WK_REPLY_ANSWER(r, NEWEST, newest, .message_seq = a->call.number[0]);
}

static void message_fill_last_seen(struct wk_api_call *a, struct wkim_reply *r)
{
    const wkim_message *m = wkim_reply_message(r, 0);

    (void)a;
    if (r->code == WKIM_OK)
        WK_REPLY_ANSWER(r, NEWEST, newest, .message_seq = m ? m->message_seq : 0);
}

int wkim_message_last(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                      uint8_t channel_type, int with_message, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &with_message);
    struct wk_api_target t;
    /* Only a page of history leaves out what is hidden from a user. */
    const uint16_t op = login_uid.n && with_message ? IM_MESSAGE_SYNC : IM_MESSAGE_LAST;
    int rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);

    if (rc == WKIM_OK && login_uid.n)
        rc = wk_api_target_enforce(&t, login_uid, WKIM_ACTION_READ, op);
    if (rc != WKIM_OK)
        return rc;
    if (op == IM_MESSAGE_SYNC) {
        im_range_encode(&t.request, &(struct im_range){ .key = t.key, .limit = 1 });
        return wk_api_target_send(&t, op, WK_REPLY_RECORDS, message_fill_last_seen, q, tag);
    }
    im_last_encode(&t.request, &(struct im_last){ .key = t.key, .with_message = with_message });
    return wk_api_target_send(&t, IM_MESSAGE_LAST, WK_REPLY_RECORDS, message_fill_last, q, tag);
}

static void message_fill_own(struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->bytes));

    (void)a;
    if (r->code != WKIM_OK)
        return;
    const uint64_t newest = wk_cursor_u64(&c);
    WK_REPLY_ANSWER(r, NEWEST, newest, .message_seq = newest, .own_seq = wk_cursor_u64(&c));
    if (c.bad)
        wk_reply_result(r, WKIM_ECORRUPT, 0);
}

int wkim_message_own(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                     uint8_t channel_type, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type);
    return wk_message_own(n, login_uid, channel_id, channel_type, true, q, tag);
}

int wk_message_own(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, uint8_t channel_type,
                   bool enforce, wkim_queue *q, uint64_t tag)
{
    struct wk_api_target t;
    int rc = wk_api_ready(n, channel_id);

    if (rc == WKIM_OK)
        rc = wk_api_check_id("login_uid", login_uid);
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);
    if (rc != WKIM_OK)
        return rc;
    /* The caller did not ask for messages or unread counts. */
    const struct im_heads_item item = { .key = t.key, .read = UINT64_MAX, .forced = UINT64_MAX,
                                        .hidden = UINT64_MAX };
    im_heads_encode(&t.request, &(struct im_heads){ .uid = login_uid });
    im_heads_item_encode(&t.request, &item);
    return wk_api_target_send_for(&t, enforce ? login_uid : WK_LIT(""), IM_HEADS, t.slot,
                                  WK_REPLY_NONE, message_fill_own, q, tag);
}

/* ---- delete ---------------------------------------------------------------------------------- */

static int message_check_backend(uint64_t enforce, wkim_slice login_uid)
{
    if (!wk_api_enforces(enforce, login_uid))
        return WKIM_OK;
    const int rc = wk_api_check_uid("login_uid", login_uid);
    return rc != WKIM_OK ? rc : wk_refuse(WKIM_EDENIED, WK_BACKEND_ONLY);
}

static void message_fill_deleted(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        WK_REPLY_ANSWER(r, DELETED, deleted, .count = a->call.number[0]);
}

int wkim_message_delete(wkim_node *n, const wkim_message_find *given, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&given);
    struct wk_api_target t;
    wkim_message_find f;
    int rc = WK_SIZED_IN(&f, given, "wkim_message_find");

    if (rc == WKIM_OK)
        rc = message_check_backend(f.enforce, f.login_uid);
    if (rc == WKIM_OK)
        rc = message_put_find(n, &f, IM_DELETE_MAX, 0, &t);
    return rc ? rc : wk_api_target_send(&t, IM_DELETE, WK_REPLY_NONE, message_fill_deleted, q, tag);
}

static void message_fill_floor(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        WK_REPLY_ANSWER(r, DELETED, deleted, .through_seq = a->call.number[0],
                        .newest_seq = a->call.number[1]);
}

int wkim_history_delete(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                        uint8_t channel_type, uint64_t through_seq, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&login_uid, &channel_id, &channel_type, &through_seq);
    struct wk_api_target t;
    int rc = message_check_backend(0, login_uid);

    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);
    if (rc != WKIM_OK)
        return rc;
    im_trim_encode(&t.request, &(struct im_trim){ .key = t.key, .through = through_seq });
    return wk_api_target_send(&t, IM_TRIM, WK_REPLY_NONE, message_fill_floor, q, tag);
}

/* ---- limits ---------------------------------------------------------------------------------- */

static uint8_t message_is_set(int64_t limit, uint8_t bit)
{
    return limit ? bit : 0;
}

static int message_check_limit(const char *name, int64_t limit)
{
    return limit >= WKIM_UNLIMITED
               ? WKIM_OK
               : wk_refuse(WKIM_EINVAL,
                           "%s is %lld; it is 0 (as the node), -1 (no limit) or a limit", name,
                           (long long)limit);
}

int wkim_limits_set(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, uint8_t channel_type,
                    const wkim_limits *given, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&login_uid, &channel_id, &channel_type, &given);
    struct wk_api_target t;
    wkim_limits l;
    int rc = wk_api_ready(n, channel_id);

    if (rc == WKIM_OK)
        rc = message_check_backend(0, login_uid);
    if (rc == WKIM_OK)
        rc = WK_SIZED_IN(&l, given, "wkim_limits");
    if (rc == WKIM_OK)
        rc = message_check_limit("max_age_s", l.max_age_s);
    if (rc == WKIM_OK)
        rc = message_check_limit("max_messages", l.max_messages);
    if (rc == WKIM_OK)
        rc = message_check_limit("max_bytes", l.max_bytes);
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);
    if (rc != WKIM_OK)
        return rc;
    struct im_limits limits = { .key = t.key,
                                .set = message_is_set(l.max_age_s, WK_KEEP_AGE) |
                                       message_is_set(l.max_messages, WK_KEEP_MESSAGES) |
                                       message_is_set(l.max_bytes, WK_KEEP_BYTES),
                                .age_s = l.max_age_s > 0 ? (uint64_t)l.max_age_s : 0,
                                .messages = l.max_messages > 0 ? (uint64_t)l.max_messages : 0,
                                .bytes = l.max_bytes > 0 ? (uint64_t)l.max_bytes : 0 };
    if (limits.set && wk_retention_is_on(n))
        limits.set |= WK_KEEP_AWAKE;
    im_limits_encode(&t.request, &limits);
    return wk_api_target_send(&t, IM_LIMITS_SET, WK_REPLY_NONE, NULL, q, tag);
}

/* The slot says -1 for what the channel leaves to the node, and 0 for no limit. */
static int64_t message_own_limit(int64_t v)
{
    return v < 0 ? 0 : v == 0 ? WKIM_UNLIMITED : v;
}

static void message_fill_limits(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code != WKIM_OK)
        return;
    if (r->n_rows != 3) {
        wk_reply_result(r, WKIM_ECORRUPT, 0);
        return;
    }
    const int64_t *own = r->rows[0].number, *used = r->rows[1].number, *is = r->rows[2].number;
    WK_REPLY_ANSWER(r, HISTORY, history, .own_age_s = message_own_limit(own[0]),
                    .own_messages = message_own_limit(own[1]),
                    .own_bytes = message_own_limit(own[2]),
                    .used_age_s = used[0] ? used[0] : WKIM_UNLIMITED,
                    .used_messages = used[1] ? used[1] : WKIM_UNLIMITED,
                    .used_bytes = used[2] ? used[2] : WKIM_UNLIMITED, .first_seq = (uint64_t)is[0],
                    .newest_seq = (uint64_t)is[1], .removing = (uint64_t)is[2],
                    .enforced = a->call.number[0] != 0);
}

int wkim_limits_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, uint8_t channel_type,
                    wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type);
    struct wk_api_target t;
    const int rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);

    if (rc != WKIM_OK)
        return rc;
    im_channel_key_encode(&t.request, t.key.type, t.key.id);
    return wk_api_target_send_for(&t, login_uid, IM_LIMITS_GET, t.slot, WK_REPLY_NUMBERS,
                                  message_fill_limits, q, tag);
}
