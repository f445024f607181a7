/* /manager/v1/webhooks: where requests go and how it went last, and the dead letters: list, one
 * with its body, send again, drop. */
#include "http/answer.h"
#include "base/mem.h"
#include "http/auth/auth.h"
#include "http/decode.h"
#include "http/manager/audit.h"
#include "http/manager/steps.h"
#include "http/metrics/history.h"
#include "node/settings/compare.h"
#include "outbound/dead_body.h"
#include "outbound/out.h"
#include "http/route.h"
#include "http/text.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define LIST_DEFAULT 50
#define LIST_MAX 500
#define IDS_MAX 1000

/* NULL: the request has been answered. */
static struct wk_out *webhook_enter(struct wk_req *r)
{
    struct wk_out *out = r->thread->http->host.webhooks;

    if (!out)
        wk_respond_error(r, 409, "webhook_off", "webhook.httpAddr and webhook.grpcAddr are empty");
    return out;
}

static void webhook_put_generated(struct wk_jsonbuf *b)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    wk_jsonbuf_init(b);
    wk_jsonbuf_time(b, "{\"generated_at\":", (uint64_t)now.tv_sec * 1000);
}

/* ---- what there is --------------------------------------------------------------------------- */

static void webhook_put_dead(struct wk_jsonbuf *b, const struct wk_dead_stats *s)
{
    wk_jsonbuf_lit(b, ",\"dead\":{\"letters\":");
    wk_jsonbuf_u64(b, s->letters);
    wk_jsonbuf_member_u64(b, "replaying", s->marked);
    wk_jsonbuf_member_u64(b, "bytes", s->bytes);
    wk_jsonbuf_member_u64(b, "dropped", s->dropped);
    wk_jsonbuf_member_u64(b, "lost", s->lost);
    wk_jsonbuf_char(b, '}');
}

static void webhook_put_replay(struct wk_jsonbuf *b, const struct wk_out_view *v)
{
    if (!v->replay_id)
        return;
    wk_jsonbuf_lit(b, ",\"last_replay\":{\"id\":");
    wk_jsonbuf_u64(b, v->replay_id);
    wk_jsonbuf_member_u64(b, "at", v->replay_s);
    wk_jsonbuf_member_u64(b, "ok", v->replay_ok);
    if (!v->replay_ok)
        wk_jsonbuf_member_cstr(b, "error", v->replay_error);
    wk_jsonbuf_char(b, '}');
}

void wk_api_webhooks(struct wk_req *r)
{
    struct wk_out *out = webhook_enter(r);
    double values[WK_VALUES];
    struct wk_out_view v;
    struct wk_dead_stats s;
    struct wk_jsonbuf b;

    if (!out)
        return;
    wk_out_view_get(out, &v);
    wk_dead_stats_get(wk_out_dead(out), &s);
    webhook_put_generated(&b);
    wk_jsonbuf_member_cstr(&b, "transport", *v.grpc_addr ? "grpc" : "http");
    wk_jsonbuf_member_cstr(&b, "endpoint", *v.grpc_addr ? v.grpc_addr : v.http_addr);
    wk_history_now(r->thread->http->history, 0, values);
    wk_jsonbuf_member_u64(&b, "lag_ms", (uint64_t)values[WK_VALUE_webhook_lag_ms]);
    wk_jsonbuf_member_u64(&b, "pending", (uint64_t)values[WK_VALUE_webhook_pending]);
    if (wk_compare_webhooks_are_paused(wk_req_node(r)))
        wk_jsonbuf_lit(&b, ",\"paused\":true");
    if (*v.last_error) {
        wk_jsonbuf_member_cstr(&b, "last_error", v.last_error);
        wk_jsonbuf_member_u64(&b, "last_error_at", v.last_error_s);
    }
    webhook_put_dead(&b, &s);
    webhook_put_replay(&b, &v);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

/* ---- dead letters ---------------------------------------------------------------------------- */

static void webhook_put_item(struct wk_jsonbuf *b, const struct wk_dead_item *item)
{
    wk_jsonbuf_lit(b, "{\"id\":");
    wk_jsonbuf_u64(b, item->id);
    wk_jsonbuf_member_cstr(b, "event", item->event);
    wk_jsonbuf_member_cstr(b, "target", item->target == WKIM_HOOK_AGENT  ? "agent"
                                        : item->target == WKIM_HOOK_PUSH ? "push"
                                                                         : "main");
    wk_jsonbuf_member_cstr(b, "delivery", item->delivery);
    wk_jsonbuf_member_u64(b, "given_up_at", item->time_s);
    wk_jsonbuf_member_u64(b, "attempts", item->attempts);
    wk_jsonbuf_member_u64(b, "items", item->items);
    wk_jsonbuf_member_u64(b, "bytes", item->bytes);
    wk_jsonbuf_member_cstr(b, "state", item->marked ? "replaying" : "kept");
}

/* An event of the query or the body; 0: the request has been answered. */
static int webhook_read_event(struct wk_req *r, wkim_slice text, char out[32])
{
#define WEBHOOK_ITEM(event, text) text,
    static const char *const known[] = { "", WKIM_HOOK_EVENTS(WEBHOOK_ITEM) };

    for (size_t i = 0; i < WK_COUNT(known); i++) {
        if (!wk_text_equal(text, known[i]))
            continue;
        memcpy(out, known[i], strlen(known[i]) + 1);
        return 1;
    }
    wk_respond_error(r, 400, "bad_event", "event is one of" WKIM_HOOK_EVENT_NAMES);
    return 0;
}

void wk_api_webhook_dead(struct wk_req *r)
{
    struct wk_out *out = webhook_enter(r);
    int64_t limit = wk_req_query_i64(r, "limit"), cursor = wk_req_query_i64(r, "cursor");
    struct wk_dead_item *items;
    struct wk_dead_stats s;
    struct wk_jsonbuf b;
    char event[32];
    bool more;
    wkim_ssize n;

    if (!out || !webhook_read_event(r, wk_req_query(r, "event"), event))
        return;
    limit = limit <= 0 ? LIST_DEFAULT : limit > LIST_MAX ? LIST_MAX : limit;
    items = wk_calloc((size_t)limit, sizeof(*items));
    if (!items) {
        wk_respond_error(r, 503, "no_memory", "out of memory");
        return;
    }
    n = wk_dead_list(wk_out_dead(out), cursor > 0 ? (uint64_t)cursor : 0, event, items,
                     (size_t)limit, &more);
    if (n < 0) {
        wk_free(items);
        wk_respond_error(r, 503, "unreadable", "a file in webhook-dead cannot be read");
        return;
    }
    wk_dead_stats_get(wk_out_dead(out), &s);
    webhook_put_generated(&b);
    wk_jsonbuf_member_u64(&b, "total", s.letters);
    wk_jsonbuf_lit(&b, ",\"items\":[");
    for (wkim_ssize i = 0; i < n; i++) {
        webhook_put_item(&b, &items[i]);
        wk_jsonbuf_lit(&b, i + 1 < n ? "}," : "}");
    }
    wk_jsonbuf_char(&b, ']');
    if (more && n)
        wk_jsonbuf_member_u64(&b, "next_cursor", items[n - 1].id);
    wk_jsonbuf_char(&b, '}');
    wk_free(items);
    wk_answer_json(r, &b);
}

/* A letter is read on a worker, because that waits for the leaders of its messages. */
struct reading {
    struct wk_work work;
    struct wk_req *req;
    uint64_t id;
    struct wk_dead_item item;
    char *body;
    int rc;
};

static void webhook_read_letter(struct wk_work *w)
{
    struct reading *l = (struct reading *)w;
    const struct wk_http *h = w->thread->http;

    l->rc = wk_dead_get_current(wk_out_dead(h->host.webhooks), h->node, l->id, &l->item, &l->body);
}

static void webhook_drop_letter(struct wk_work *w)
{
    wk_free(((struct reading *)w)->body);
}

static void webhook_answer_letter(struct wk_work *w)
{
    const struct reading *l = (struct reading *)w;
    struct wk_req *r = l->req;
    struct wk_jsonbuf b;

    if (l->rc == WKIM_ENOTFOUND) {
        wk_respond_error(r, 404, "not_found", "there is no such letter");
    } else if (l->rc != WKIM_OK) {
        wk_respond_error(r, 503, "unreadable", wkim_strerror(l->rc));
    } else {
        wk_audit_mark(r);
        wk_jsonbuf_init(&b);
        webhook_put_item(&b, &l->item);
        wk_jsonbuf_lit(&b, ",\"body\":");
        wk_jsonbuf_raw(&b, l->body, l->item.bytes);
        wk_jsonbuf_char(&b, '}');
        wk_answer_json(r, &b);
    }
    webhook_drop_letter(w);
    r->calls--;
    wk_req_settle(r);
}

void wk_api_webhook_dead_one(struct wk_req *r)
{
    if (!webhook_enter(r) || !wk_auth_require(r, WK_GRANT_PAYLOAD))
        return;
    struct reading *l = wk_req_alloc(r, sizeof(*l));
    uint64_t id;

    if (l)
        *l = (struct reading){ .work = { .thread = r->thread,
                                         .run = webhook_read_letter,
                                         .done = webhook_answer_letter,
                                         .drop = webhook_drop_letter },
                               .req = r,
                               .id = wk_text_u64(r->params[0], &id) ? id : 0 };
    if (l && wk_work_add(&r->thread->http->workers, WK_WORK_FILES, &l->work))
        r->calls++;
    else
        wk_answer_code(r, l ? WKIM_EBUSY : WKIM_ENOMEM, NULL);
}

/* ---- replay and drop ------------------------------------------------------------------------- */

struct choice {
    struct wk_numbers ids;
    wkim_slice event;
    uint8_t all;
};

static const struct wk_field choice_fields[] = {
    WK_FIELD(struct choice, ids, I64S),
    WK_FIELD(struct choice, event, STR),
    WK_FIELD(struct choice, all, U8),
};
WK_BODY(dead_choice, "deadReq", choice_fields);

/* Exactly one of ids, event and all; 0: the request has been answered. */
static int webhook_read_choice(struct wk_req *r, struct choice *c, char event[32])
{
    int ways;

    if (wk_decode_object(r, &wk_body_dead_choice, c) != WKIM_OK)
        return 0;
    ways = (c->ids.n != 0) + (c->event.n != 0) + (c->all != 0);
    if (ways != 1) {
        wk_respond_error(r, 400, "bad_choice", "give one of ids, event and all:1");
        return 0;
    }
    if (c->ids.n > IDS_MAX) {
        wk_respond_error(r, 400, "too_many", "at most 1000 ids");
        return 0;
    }
    return webhook_read_event(r, c->event, event);
}

static void webhook_answer_count(struct wk_req *r, int status, const char *name, uint64_t n,
                                 uint64_t unknown)
{
    struct wk_jsonbuf b;

    webhook_put_generated(&b);
    wk_jsonbuf_member_u64(&b, name, n);
    wk_jsonbuf_member_u64(&b, "unknown", unknown);
    wk_jsonbuf_char(&b, '}');
    wk_answer_buf(r, b.failed ? 503 : status, WK_JSON_TYPE, &b);
}

void wk_api_webhook_dead_replay(struct wk_req *r)
{
    struct wk_out *out = webhook_enter(r);
    struct choice c = { 0 };
    char event[32];
    uint64_t n = 0;

    if (!out || !webhook_read_choice(r, &c, event))
        return;
    for (size_t i = 0; i < c.ids.n; i++)
        n += wk_dead_mark(wk_out_dead(out), (uint64_t)c.ids.u.i64[i], true) == WKIM_OK;
    if (!c.ids.n)
        n = wk_dead_mark_all(wk_out_dead(out), event, true);
    wk_out_replay(out);
    webhook_answer_count(r, 202, "replaying", n, c.ids.n ? c.ids.n - n : 0);
}

void wk_api_webhook_dead_drop(struct wk_req *r)
{
    struct wk_out *out = webhook_enter(r);
    struct choice c = { 0 };
    char event[32];
    wkim_ssize n = 0;

    if (!out || !webhook_read_choice(r, &c, event))
        return;
    for (size_t i = 0; n >= 0 && i < c.ids.n; i++) {
        const int rc = wk_dead_remove(wk_out_dead(out), (uint64_t)c.ids.u.i64[i]);
        n = rc == WKIM_EIO ? rc : n + (rc == WKIM_OK);
    }
    if (!c.ids.n)
        n = wk_dead_remove_all(wk_out_dead(out), event);
    if (n < 0)
        wk_respond_error(r, 503, "unwritable",
                         "webhook-dead cannot be written and letters stay: is the disk full?");
    else
        webhook_answer_count(r, 200, "dropped", (uint64_t)n, c.ids.n ? c.ids.n - (size_t)n : 0);
}
