/* The calls of wkim/profile.h for reports.  A report reads the message as its reporter, is charged
 * to them, and is then stored.  A former member can report what was sent before they left. */
#include "node/api/target.h"

#include <stdio.h>
#include <wkim/profile.h>

#include "base/base64.h"
#include "base/level.h"
#include "im/access_requests.h"
#include "im/actor.h"
#include "im/charge.h"
#include "im/files/file_links.h"
#include "im/history_requests.h"
#include "im/profile.h"
#include "im/report_requests.h"
#include "proto/content.h"

#define PAGE_DEFAULT 20
#define PAGE_MAX 1000

struct reporting {
    struct wk_call call; /* the reads, then the charge */
    struct wk_api_call *api;
    struct im_reported report; /* without the message; it borrows from the text of `api` */
    uint32_t slot;             /* of the channel */
    int refusal;               /* of the enforced read */
    struct im_left_at former;  /* after a refusal */
};

static void report_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_EDENIED && a->call.cause) {
        wk_api_fill_over_budget(a, r);
    } else if (r->code == WKIM_EDENIED) {
        r->refusal = "channel_not_accessible";
    } else if (r->code == WKIM_ENOTFOUND || (r->code == WKIM_OK && a->call.number[0])) {
        wk_reply_result(r, WKIM_ENOTFOUND, 0);
        r->refusal = "message_not_found";
        (void)snprintf(r->text, sizeof(r->text), "message_id: the channel has no such message");
    }
}

/* Stores the report unless `code` is a failure. */
static void report_end(struct reporting *x, int code)
{
    struct wk_api_call *a = x->api;

    wk_call_fini(&x->call);
    wk_free(x);
    a->call.code = code == WKIM_OK && atomic_load(&a->node->stopping) ? WKIM_ESTOPPED : code;
    if (a->call.code == WKIM_OK)
        wk_call_send(a->node->cluster, &a->call);
    else
        a->call.done(&a->call);
}

static void report_on_charged(struct wk_call *c)
{
    struct reporting *x = WK_CONTAINER(c, struct reporting, call);

    if (c->code == WKIM_EDENIED) {
        im_refuse(&x->api->call, im_charge_verdict(x->api->node->im, WK_BUDGET_REPORTS, c->code));
        x->api->call.number[0] = c->number[0];
    }
    report_end(x, c->code);
}

static void report_ask(struct reporting *x, uint16_t op, uint32_t slot, struct wk_buf *in_take,
                       void (*then)(struct wk_call *c))
{
    wk_call_fini(&x->call);
    im_ask(x->api->node->im, NULL, &x->call, op, slot, in_take, then);
}

/* events: the entry that follows a record, if any. */
static wkim_slice report_stream_field(wkim_slice events, const char *name)
{
    return events.n ? wk_content_text(wk_slice(events.p + 1, events.n - 1), name) : events;
}

static void report_stream_text(struct wk_buf *out, wkim_slice events)
{
    const wkim_slice text = report_stream_field(events, "stream_data");

    if (text.n && wk_buf_reserve(out, text.n) == WKIM_OK) {
        const wkim_ssize n = wk_base64_decode(out->p, text.p, text.n);
        out->n = n > 0 ? (size_t)n : 0;
    }
}

static wkim_slice report_cut(struct im_reported *r, wkim_slice text)
{
    r->truncated |= text.n > IM_REPORT_PAYLOAD_MAX;
    return wk_slice(text.p, text.n > IM_REPORT_PAYLOAD_MAX ? IM_REPORT_PAYLOAD_MAX : text.n);
}

static int report_complete(struct wk_api_call *a, struct im_reported r, const struct wk_record *m,
                           wkim_slice events)
{
    struct wk_buf in = WK_BUF_INIT, stream = WK_BUF_INIT, files = WK_BUF_INIT;
    struct wk_call *put = &a->call;

    if (wkim_node_level(a->node) >= WK_LEVEL_10)
        im_files_of_report(&files, &r.key, m);
    r.files = wk_buf_slice(&files);
    report_stream_text(&stream, events);
    r.seq = m->message_seq;
    r.version = m->version + (report_stream_field(events, "stream_edited").n != 0);
    r.from_uid = m->from_uid;
    r.timestamp_ms = m->timestamp_ms;
    r.payload = report_cut(&r, m->payload);
    r.stream_data = report_cut(&r, wk_buf_slice(&stream));
    im_report_put_encode(&in, &(struct im_report_put){ .notify = true });
    im_reported_encode(&in, &r);
    put->in = in.oom || stream.oom || files.oom ? NULL : wk_blob_copy(in.p, in.n);
    wk_buf_fini(&in);
    wk_buf_fini(&stream);
    wk_buf_fini(&files);
    return put->in ? WKIM_OK : WKIM_ENOMEM;
}

/* Charges the reporter unless rc is a failure.  A read that has succeeded ends on its slot's shard.
 */
static void report_charge(struct reporting *x, int rc)
{
    struct wkim_node *n = x->api->node;
    struct wk_call *c = &x->call;
    const struct im_reported r = x->report;
    const struct im_charge charge = {
        .uid = r.reporter,
        .budget = WK_BUDGET_REPORTS,
        .count = 1,
        .limit = rc == WKIM_OK ? im_quota_of(n->im, r.reporter)->budgets[WK_BUDGET_REPORTS] : 0
    };
    if (!charge.limit) {
        report_end(x, rc);
        return;
    }
    wk_call_fini(c);
    im_charge_send(n->im, wk_cluster_shard_of(n->cluster, c->slot), c, &charge, report_on_charged);
}

static void report_on_read(struct wk_call *c);

static void report_on_left(struct wk_call *c)
{
    struct reporting *x = WK_CONTAINER(c, struct reporting, call);
    const struct im_lookup lookup = { .key = x->report.key,
                                      .ids = { .n = 1, .array = &x->report.message_id } };
    struct wk_buf in = WK_BUF_INIT;
    const int rc = atomic_load(&x->api->node->stopping) ? WKIM_ESTOPPED : c->code;

    if (rc != WKIM_OK || im_left_at_decode(&x->former, wk_buf_slice(&c->out)) != WKIM_OK) {
        report_end(x, rc == WKIM_OK ? x->refusal : rc);
        return;
    }
    im_lookup_encode(&in, &lookup);
    report_ask(x, IM_MESSAGE_GET, x->slot, &in, report_on_read);
}

static void report_on_read(struct wk_call *c)
{
    struct reporting *x = WK_CONTAINER(c, struct reporting, call);
    struct wkim_node *n = x->api->node;
    const struct im_reported *r = &x->report;
    const bool paged = c->op == IM_MESSAGE_SYNC;
    struct wk_cursor found = wk_cursor(wk_buf_slice(&c->out));
    struct wk_buf in = WK_BUF_INIT;
    struct wk_record m = { 0 };
    int rc = atomic_load(&n->stopping) ? WKIM_ESTOPPED : c->code;

    if (rc == WKIM_OK && (wk_record_decode(&m, wk_cursor_str(&found)) != WKIM_OK ||
                          (x->refusal && m.timestamp_ms > x->former.left_ms)))
        rc = x->refusal ? x->refusal : WKIM_ENOTFOUND;
    if (!x->refusal && (rc == WKIM_EDENIED || rc == WKIM_ENOTFOUND)) {
        x->refusal = rc;
        im_conv_hidden_encode(&in, &(struct im_conv_hidden){ .uid = r->reporter, .key = r->key });
        report_ask(x, IM_LEFT_AT, wk_api_slot(n, r->reporter), &in, report_on_left);
    } else if (rc != WKIM_OK) {
        report_end(x, rc);
    } else if (!paged && m.setting & WKIM_SETTING_STREAM) {
        /* A page of history also has the deltas that are not stored yet. */
        im_range_encode(&in, &(struct im_range){ .key = r->key,
                                                 .start = m.message_seq,
                                                 .end = m.message_seq + 1,
                                                 .limit = 1,
                                                 .pull_up = true,
                                                 .viewer.uid = r->reporter });
        report_ask(x, IM_MESSAGE_SYNC, x->slot, &in, report_on_read);
    } else {
        const wkim_slice events = paged ? wk_cursor_str(&found) : WK_LIT("");
        report_charge(x, report_complete(x->api, *r, &m, events));
    }
}

/* Takes the target. */
static int report_start(struct wk_api_target *t, const struct im_reported *r, wkim_queue *q,
                        uint64_t tag)
{
    struct reporting *x = wk_calloc(1, sizeof(*x));
    struct wk_buf text = WK_BUF_INIT;
    struct wk_api_call *a = NULL;

    im_lookup_encode(&t->request, &(struct im_lookup){
                                      .key = t->key, .ids = { .n = 1, .array = &r->message_id } });
    im_reported_encode(&text, r);
    t->request.oom |= text.oom || !x;
    const int rc = wk_api_prepare(&a, t->node, IM_REPORT_PUT, IM_REPORT_SLOT, &t->request,
                                  wk_buf_slice(&text), q, tag);
    wk_buf_fini(&text);
    wk_buf_fini(&t->id);
    if (!a || !x) {
        wk_free(x);
        return rc;
    }
    wk_call_init(&x->call, IM_READ_AS, a->call.in, report_on_read);
    a->call.in = NULL;
    a->fill = report_fill;
    x->api = a;
    (void)im_reported_decode(&x->report, wk_buf_slice(&a->text));
    x->call.slot = x->slot = t->slot;
    wk_call_send(t->node->cluster, &x->call);
    return WKIM_OK;
}

int wkim_message_report(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                        uint8_t channel_type, int64_t message_id, wkim_slice reason, wkim_queue *q,
                        uint64_t tag)
{
    WK_REMOTE_WRITE(&login_uid, &channel_id, &channel_type, &message_id, &reason);
    struct wk_api_target t;

    if ((reason.n && !reason.p) || !im_profile_is_text(reason))
        return wk_refuse(WKIM_EINVAL, "reason must be UTF-8 of at most 2048 bytes, without NUL");
    int rc = wk_api_started(n);
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);
    if (rc == WKIM_OK)
        rc = wk_api_target_enforce(&t, login_uid, IM_ACTION_REPORT, IM_MESSAGE_GET);
    if (rc != WKIM_OK)
        return rc;
    const struct im_reported r = { .key = t.key,
                                   .reporter = login_uid,
                                   .reason = reason,
                                   .reported_ms = wk_clock_wall_ms(n->clock),
                                   .message_id = (uint64_t)message_id };
    return report_start(&t, &r, q, tag);
}

static bool report_is_id(wkim_slice id)
{
    bool valid = id.p && id.n == IM_REPORT_ID_BYTES;

    for (size_t i = 0; valid && i < id.n; i++)
        valid = memchr("0123456789abcdef", id.p[i], 16);
    return valid;
}

int wkim_reports_get(wkim_node *n, wkim_slice cursor, uint32_t limit, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&cursor, &limit);
    struct wk_buf in = WK_BUF_INIT;

    if (cursor.n && !report_is_id(cursor))
        return wk_refuse(WKIM_EINVAL, "cursor is not a next_cursor of this list");
    if (limit > PAGE_MAX)
        return wk_refuse(WKIM_EINVAL, "limit is %u; it must be 0 to %d", limit, PAGE_MAX);
    im_reports_encode(
        &in, &(struct im_reports){ .from = cursor, .limit = limit ? limit : PAGE_DEFAULT });
    return wk_api_send(n, IM_REPORTS, IM_REPORT_SLOT, &in, WK_REPLY_JSON, NULL, WK_LIT(""), q, tag);
}

int wkim_reports_dismiss(wkim_node *n, const wkim_slice *ids, size_t n_ids, wkim_queue *q,
                         uint64_t tag)
{
    WK_REMOTE_WRITE(&ids, &n_ids);
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_check_given("ids", ids, n_ids);

    if (rc == WKIM_OK)
        rc = wk_api_check_count("ids", n_ids, WKIM_PROFILES_MAX);
    for (size_t i = 0; rc == WKIM_OK && i < n_ids; i++) {
        if (!report_is_id(ids[i]))
            rc = wk_refuse(WKIM_EINVAL, "ids[%zu] is not the id of a report", i);
    }
    if (rc != WKIM_OK)
        return rc;
    im_reports_drop_encode(&in, &(struct im_reports_drop){ .ids = { .n = n_ids, .array = ids } });
    return wk_api_send(n, IM_REPORTS_DROP, IM_REPORT_SLOT, &in, WK_REPLY_NONE, NULL, WK_LIT(""), q,
                       tag);
}
