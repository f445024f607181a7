/* Health, addresses, variables and the small fixed answers. */
#include "http/api/status.h"

#include "http/answer.h"
#include "http/api/connz.h"
#include "http/auth/auth.h"
#include "http/decode.h"
#include "http/metrics/figures.h"
#include "http/probe.h"
#include "http/render.h"
#include "http/route.h"
#include "http/text.h"
#include "node/cluster.h"
#include "node/cluster.h"
#include "node/node.h"
#include "node/health/ready.h"
#include "node/backup/restore.h"

#include <stdio.h>
#include <string.h>
#include <wkim/discovery.h>

#define FAULTS_MAX 100 /* told at once */

/* "61 of 64 slots are ready, slot 3: why not" */
static void status_say_ready(const wkim_node *n, char *out, size_t cap)
{
    wkim_slot_info s = {.size = sizeof(s)};
    uint32_t total = 0, ready = wkim_node_slots_ready(n, &total);
    int len = snprintf(out, cap, "%u of %u slots are ready", ready, total);

    if (ready == total)
        (void)snprintf(out + len, cap - (size_t)len,
                       ", but the node is starting or outside its cluster: see wkim-server status");
    for (uint32_t i = 0; i < total; i++) {
        if (wkim_node_slot(n, i, &s) != WKIM_OK || s.code == WKIM_OK)
            continue;
        (void)snprintf(out + len, cap - (size_t)len, ", slot %u: %s", i, s.reason);
        return;
    }
}

void wk_api_health(struct wk_req *r)
{
    struct wk_jsonbuf b;
    char text[300];

    if (wk_node_serves_all(wk_req_node(r))) {
        wk_answer_text(r, 200, WK_JSON_TYPE, "{\"status\":\"ok\"}");
        return;
    }
    status_say_ready(wk_req_node(r), text, sizeof(text));
    const wkim_node *n = wk_req_node(r);
    const char *why = n->cluster ? wk_survey_obstacle(n->cluster, wk_node_now_ms(n)) : NULL;
    if (why)
        (void)snprintf(text, sizeof(text), "the node %s", why);
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"message\":");
    wk_jsonbuf_cstr(&b,
                    wk_node_is_restoring(wk_req_node(r)) ? "the cluster is being restored" : text);
    wk_jsonbuf_lit(&b, ",\"status\":\"error\"}");
    wk_answer_buf(r, 500, WK_JSON_TYPE, &b);
}

void wk_api_healthz(struct wk_req *r)
{
    char identity[WK_PROBE_TEXT];

    wk_probe_identity(r->thread->http->probe, identity);
    if (*identity)
        wk_answer_field(r, WK_PROBE_FIELD, identity);
    wk_answer_text(r, 200, WK_JSON_TYPE, "{\"status\":\"ok\"}");
}

static int status_same_fault(const wkim_slot_info *a, const wkim_slot_info *b)
{
    return a->state == b->state && a->code == b->code && a->entry == b->entry &&
           strcmp(a->reason, b->reason) == 0;
}

static void status_put_fault(struct wk_jsonbuf *b, uint32_t first, uint32_t last,
                             const wkim_slot_info *s)
{
    wk_jsonbuf_lit_u64(b, "{\"first_slot\":", first);
    wk_jsonbuf_member_u64(b, "last_slot", last);
    wk_jsonbuf_member_cstr(b, "state",
                           s->state == WKIM_SLOT_READ_ONLY ? "read-only" : "waiting");
    wk_jsonbuf_member_cstr(b, "code", wkim_err_name(s->code));
    wk_jsonbuf_member_cstr(b, "reason", s->reason);
    if (s->entry) {
        wk_jsonbuf_member_u64(b, "entry", s->entry);
        wk_jsonbuf_member_u64(b, "operation", s->operation);
    }
    if (s->since_unix_ms)
        wk_jsonbuf_member_u64(b, "since", s->since_unix_ms / 1000);
    wk_jsonbuf_member_cstr(b, "path", s->path);
    wk_jsonbuf_member_u64(b, "free_bytes", s->free_bytes);
    wk_jsonbuf_lit(b, "},");
}

/* ,"faults":[...] when there are any; neighbours with the same one share a row. */
static void status_put_faults(struct wk_jsonbuf *b, const wkim_node *n, uint32_t total)
{
    wkim_slot_info open = {.size = sizeof(open)}, s = {.size = sizeof(s)};
    uint32_t first = 0, rows = 0;

    for (uint32_t i = 0; i <= total && rows < FAULTS_MAX; i++) {
        if (i == total || wkim_node_slot(n, i, &s) != WKIM_OK)
            s.code = WKIM_OK;
        if (open.code != WKIM_OK && s.code != WKIM_OK && status_same_fault(&open, &s))
            continue;
        if (open.code != WKIM_OK) {
            if (rows++ == 0)
                wk_jsonbuf_lit(b, ",\"faults\":[");
            status_put_fault(b, first, i - 1, &open);
        }
        open = s;
        first = i;
    }
    wk_jsonbuf_chop(b, ',');
    if (rows)
        wk_jsonbuf_char(b, ']');
}

/* ,"warnings":[...] when there are any. */
static void status_put_warnings(struct wk_jsonbuf *b, wkim_node *n)
{
    wkim_discovery_info p = {.size = sizeof(p)};
    int rows = 0;

    for (uint32_t i = 0; wkim_node_discovery_info(n, i, &p) == WKIM_OK; i++) {
        if (!p.stale)
            continue;
        wk_jsonbuf_lit(b, rows++ ? "," : ",\"warnings\":[");
        wk_jsonbuf_cstr(b, p.warning);
    }
    if (rows)
        wk_jsonbuf_char(b, ']');
}

/* ,"waits":[...] of a node that is in no cluster, in a second one, or without a majority: for whom,
 * and the ways out. */
static void status_put_waits(struct wk_jsonbuf *b, wkim_node *n)
{
    static const char *const keys[] = { "founding_", "joining_", "replacement_", "recovery_",
                                        "second_cluster" };
    json_t *waits = wk_node_waits(n);
    int rows = 0;

    for (size_t i = 0; i < json_array_size(waits); i++) {
        const json_t *wait = json_array_get(waits, i);
        const char *key = json_string_value(json_object_get(wait, "key"));

        for (size_t k = 0; key && k < sizeof(keys) / sizeof(keys[0]); k++) {
            if (strncmp(key, keys[k], strlen(keys[k])) != 0)
                continue;
            wk_jsonbuf_lit(b, rows++ ? "," : ",\"waits\":[");
            wk_jsonbuf_cstr(b, json_string_value(json_object_get(wait, "text")));
        }
    }
    if (rows)
        wk_jsonbuf_char(b, ']');
    json_decref(waits);
}

void wk_api_readyz(struct wk_req *r)
{
    uint32_t total = 0, ready = wkim_node_slots_ready(wk_req_node(r), &total);
    const char *why = wk_node_unready(wk_req_node(r));
    const int ok = !why;
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, ok ? "{\"ready\":true" : "{\"ready\":false");
    if (why)
        wk_jsonbuf_member_cstr(&b, "reason", why);
    wk_jsonbuf_lit_u64(&b, ",\"slots\":{\"ready\":", ready);
    wk_jsonbuf_member_u64(&b, "total", total);
    wk_jsonbuf_char(&b, '}');
    status_put_faults(&b, wk_req_node(r), total);
    status_put_warnings(&b, wk_req_node(r));
    if (why)
        status_put_waits(&b, wk_req_node(r));
    wk_jsonbuf_char(&b, '}');
    wk_answer_buf(r, ok ? 200 : 503, WK_JSON_TYPE, &b);
}

struct skip_body {
    uint64_t slot, entry, operation;
};

#define F(name, kind) WK_FIELD(struct skip_body, name, kind)
static const struct wk_field skip_fields[] = {
    F(slot, U64),
    F(entry, U64),
    F(operation, U64),
};
#undef F
WK_BODY(slot_skip, "slotSkipReq", skip_fields);

void wk_api_slot_skip(struct wk_req *r)
{
    struct skip_body b = {0};

    if (wk_decode_object(r, &wk_body_slot_skip, &b) != WKIM_OK)
        return;
    if (b.slot > UINT32_MAX || b.operation > UINT16_MAX)
        wk_answer_error(r, "slot and operation are those that /readyz tells");
    else
        wk_req_call(&r->call, wk_answer_then_ok,
                    wkim_node_slot_skip(wk_req_node(r), (uint32_t)b.slot, b.entry,
                                        (uint32_t)b.operation, wk_req_queue(r),
                                        WKIM_TAG(&r->call)));
}

void wk_api_migrate_result(struct wk_req *r)
{
    wk_answer_text(r, 200, WK_JSON_TYPE,
                   "{\"status\":\"running\",\"step\":\"\",\"last_err\":null,\"try_count\":0}");
}

/* The three address members, without the braces. */
static void status_put_addresses(struct wk_jsonbuf *b, struct wk_req *r)
{
    int intranet = wk_req_query_i64(r, "intranet") == 1;
    const char *at[WK_ADVERTISED];

    wk_advertise(r, 0, at);
    wk_jsonbuf_lit(b, "\"tcp_addr\":");
    wk_jsonbuf_cstr(b, intranet ? wk_advertise_intranet(r) : at[WK_ADVERTISED_TCP]);
    wk_jsonbuf_lit(b, ",\"ws_addr\":");
    wk_jsonbuf_cstr(b, intranet ? "" : at[WK_ADVERTISED_WS]);
    wk_jsonbuf_lit(b, ",\"wss_addr\":");
    wk_jsonbuf_cstr(b, intranet ? "" : at[WK_ADVERTISED_WSS]);
}

void wk_api_route(struct wk_req *r)
{
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_char(&b, '{');
    status_put_addresses(&b, r);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

void wk_api_route_batch(struct wk_req *r)
{
    struct wk_jsonbuf b;
    struct wk_strs uids;
    int is_null;

    if (wk_decode_strings(r, &uids, &is_null) != WKIM_OK)
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "[{");
    status_put_addresses(&b, r);
    wk_jsonbuf_lit(&b, is_null ? ",\"uids\":null" : ",\"uids\":[");
    for (size_t i = 0; i < uids.n; i++) {
        wk_jsonbuf_str(&b, uids.p[i]);
        wk_jsonbuf_char(&b, ',');
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, is_null ? "}]" : "]}]");
    wk_answer_json(r, &b);
}

void wk_api_varz_setting(struct wk_req *r)
{
    const struct wk_http_options *o = wk_req_options(r);
    char text[128];

    snprintf(text, sizeof(text),
             "{\"logger\":{\"trace_on\":%d,\"loki_on\":%d},\"prometheus_on\":%d,\"stress_on\":%d}",
             o->trace_on, o->loki_on, o->prometheus_on, o->stress_on);
    wk_answer_text(r, 200, WK_JSON_TYPE, text);
}

static void status_put_counters(struct wk_jsonbuf *b, const wkim_node_stats *s)
{
    struct wk_figures f;
    char uptime[32];

    wk_figures_read(&f, s->start_unix_ms);
    wk_text_uptime(f.uptime_s, uptime);
    wk_jsonbuf_member_u64(b, "connections", s->connections);
    wk_jsonbuf_member_u64(b, "user_handler_count", s->users_online);
    wk_jsonbuf_member_u64(b, "user_handler_conn_count", s->connections);
    wk_jsonbuf_member_cstr(b, "uptime", uptime);
    wk_jsonbuf_member_u64(b, "goroutine", f.threads);
    wk_jsonbuf_member_u64(b, "mem", f.resident);
    wk_jsonbuf_member_u64(b, "cpu", f.cpu_percent);
    wk_jsonbuf_member_u64(b, "in_msgs", s->in_msgs);
    wk_jsonbuf_member_u64(b, "out_msgs", s->out_msgs);
    wk_jsonbuf_member_u64(b, "in_bytes", s->in_bytes);
    wk_jsonbuf_member_u64(b, "out_bytes", s->out_bytes);
    wk_jsonbuf_member_u64(b, "slow_clients", s->slow_clients);
    wk_jsonbuf_member_u64(b, "retry_queue", s->retry_queue);
}

/* Without its closing brace. */
static void status_put_varz(struct wk_jsonbuf *b, struct wk_http *h, const char *at[WK_ADVERTISED])
{
    const struct wk_http_options *o = &h->opt;
    wkim_node_stats s = {.size = sizeof(s)};

    wkim_node_stats_get(h->node, &s);
    wk_jsonbuf_lit(b, "{\"server_id\":\"");
    wk_jsonbuf_u64(b, s.node_id);
    wk_jsonbuf_lit(b, "\",\"server_name\":\"WuKongIM\"");
    wk_jsonbuf_member_cstr(b, "version", wkim_version());
    status_put_counters(b, &s);
    wk_jsonbuf_member_cstr(b, "tcp_addr", at[WK_ADVERTISED_TCP]);
    wk_jsonbuf_member_cstr(b, "ws_addr", at[WK_ADVERTISED_WS]);
    wk_jsonbuf_member_cstr(b, "wss_addr", at[WK_ADVERTISED_WSS]);
    wk_jsonbuf_member_cstr(b, "manager_addr", at[WK_ADVERTISED_MANAGER]);
    wk_jsonbuf_member_u64(b, "manager_on", (uint64_t)o->manager_on);
    wk_jsonbuf_member_cstr(b, "commit", "");
    wk_jsonbuf_member_cstr(b, "commit_date", "");
    wk_jsonbuf_member_cstr(b, "tree_state", "");
    wk_jsonbuf_member_cstr(b, "api_url", at[WK_ADVERTISED_API]);
    wk_jsonbuf_member_cstr(b, "manager_uid", o->manager_uid);
    wk_jsonbuf_member_u64(b, "manager_token_on", !wk_auth_token_is_generated(o));
    wk_jsonbuf_member_u64(b, "conversation_cache_count", 0);
}

int wk_status_report(void *user, char *out, size_t cap)
{
    struct wk_http *h = user;
    char room[WK_ADVERTISED][WK_ADVERTISED_BYTES];
    const char *at[WK_ADVERTISED];
    struct wk_jsonbuf b;

    wk_advertise_own(&h->opt.advertise, room, at);
    wk_jsonbuf_init(&b);
    status_put_varz(&b, h, at);
    wk_jsonbuf_char(&b, '}');
    const int rc = b.failed ? WKIM_ENOMEM : b.n > cap ? WKIM_ETOOBIG : (int)b.n;

    if (rc > 0)
        memcpy(out, b.p, b.n);
    wk_jsonbuf_fini(&b);
    return rc;
}

/* r->state: the report of another node without its closing brace; NULL: it is about this one.
 * conns: the member for show=conn, with its comma; may be NULL. */
static void status_answer_varz(struct wk_req *r, const struct wk_jsonbuf *conns)
{
    const char *at[WK_ADVERTISED];
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    if (r->state) {
        wk_jsonbuf_lit(&b, r->state);
    } else {
        wk_advertise(r, 0, at);
        status_put_varz(&b, r->thread->http, at);
    }
    if (conns && conns->n)
        wk_jsonbuf_raw(&b, conns->p, conns->n);
    b.failed |= conns && conns->failed;
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

static void status_render_conns(struct wk_jsonbuf *b, const struct wk_http_call *c,
                                const wkim_reply *reply)
{
    (void)c;
    if (wkim_reply_code(reply) == WKIM_OK && wkim_reply_connections(reply)->total) {
        wk_jsonbuf_lit(b, ",\"conns\":");
        wk_connz_put(b, reply, 0);
    }
}

static void status_on_conns_rendered(struct wk_http_call *c, struct wk_jsonbuf *conns)
{
    status_answer_varz(c->req, conns);
    wk_jsonbuf_fini(conns);
}

static void status_on_varz_conns(struct wk_http_call *c, const wkim_reply *reply)
{
    wk_render(c, reply, status_render_conns, status_on_conns_rendered);
}

static void status_finish_varz(struct wk_req *r)
{
    const wkim_conn_page page = wk_connz_page(r, "conn_limit", wk_text_slice("inMsgDesc"));

    if (wk_text_equal(wk_req_query(r, "show"), "conn"))
        wk_req_call(&r->call, status_on_varz_conns,
                    wkim_node_connections_page(wk_req_node(r), &page, wk_req_queue(r),
                                               WKIM_TAG(&r->call)));
    else
        status_answer_varz(r, NULL);
}

/* The other node may live in any program, whose report may be any text. */
static void status_on_report(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    const wkim_slice report = wkim_reply_json(reply);
    json_t *j = report.n ? json_loadb((const char *)report.p, report.n, 0, NULL) : NULL;
    const size_t n = json_object_size(j) ? json_dumpb(j, NULL, 0, JSON_COMPACT) : 0;
    char *text = n ? wk_req_alloc(r, n) : NULL;

    if (text && json_dumpb(j, text, n, JSON_COMPACT) == n) {
        text[n - 1] = 0;
        r->state = text;
        status_finish_varz(r);
    } else if (!n && wkim_reply_code(reply) == WKIM_OK) {
        wk_answer_error(r, "the report of that node is no JSON object with members");
    } else {
        wk_connz_answer_none(r, reply);
    }
    json_decref(j);
}

void wk_api_varz(struct wk_req *r)
{
    uint64_t node = wk_req_query_u64(r, "node_id");

    if (!node || wk_connz_is_self(r, node))
        status_finish_varz(r);
    else if (!wk_connz_is_member(r, node))
        wk_answer_error(r, "node not found");
    else
        wk_req_call(&r->call, status_on_report,
                    wkim_node_report(wk_req_node(r), node, wk_req_queue(r), WKIM_TAG(&r->call)));
}
