/* The calls of wkim/profile.h for reports.  A report reads the message as its reporter, is charged
 * to them, and is then stored. */
#include "node/api/target.h"

#include <stdio.h>
#include <wkim/profile.h>

#include "im/charge.h"
#include "im/history_requests.h"
#include "im/profile.h"
#include "im/report_requests.h"
#include "node/level.h"

#define PAGE_DEFAULT 20
#define PAGE_MAX 1000

struct reporting {
    struct wk_call call;     /* the read, then the charge */
    struct wk_api_call *api; /* its text is the report without the message */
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

static int report_complete(struct wk_call *put, struct im_reported r, wkim_slice records)
{
    struct wk_cursor c = wk_cursor(records);
    struct wk_buf in = WK_BUF_INIT;
    struct wk_record m;

    if (wk_record_decode(&m, wk_cursor_str(&c)) != WKIM_OK)
        return WKIM_ENOTFOUND;
    r.seq = m.message_seq;
    r.version = m.version;
    r.from_uid = m.from_uid;
    r.timestamp_ms = m.timestamp_ms;
    r.truncated = m.payload.n > IM_REPORT_PAYLOAD_MAX;
    r.payload = wk_slice(m.payload.p, r.truncated ? IM_REPORT_PAYLOAD_MAX : m.payload.n);
    im_report_put_encode(&in, &(struct im_report_put){ .notify = true });
    im_reported_encode(&in, &r);
    put->in = in.oom ? NULL : wk_blob_copy(in.p, in.n);
    wk_buf_fini(&in);
    return put->in ? WKIM_OK : WKIM_ENOMEM;
}

/* A read that has succeeded ends on the shard of its slot. */
static void report_on_read(struct wk_call *c)
{
    struct reporting *x = WK_CONTAINER(c, struct reporting, call);
    struct wkim_node *n = x->api->node;
    struct im_reported r;
    int rc = atomic_load(&n->stopping) ? WKIM_ESTOPPED : c->code;

    (void)im_reported_decode(&r, wk_buf_slice(&x->api->text));
    if (rc == WKIM_OK)
        rc = report_complete(&x->api->call, r, wk_buf_slice(&c->out));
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

/* Takes the target. */
static int report_start(struct wk_api_target *t, const struct im_reported *r, wkim_queue *q,
                        uint64_t tag)
{
    struct reporting *x = wk_malloc(sizeof(*x));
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
    x->call.slot = t->slot;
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
    int rc = wk_api_require_level(n, WK_LEVEL_4, "a report");
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);
    if (rc == WKIM_OK)
        rc = wk_api_target_enforce(&t, login_uid, WKIM_ACTION_READ, IM_MESSAGE_GET);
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
