/* /feed/read and /feed/ack.  A waiting read polls its slots, so a send never has to wake it. */
#include "http/answer.h"
#include "base/clock.h"
#include "http/api/coded.h"
#include "http/api/many.h"
#include "http/decode.h"
#include "http/route.h"
#include "node/service/feed.h"

#include <event2/event.h>
#include <string.h>
#include <wkim/feed.h>

#define WINDOW 64u
#define WAIT_MS_MAX 30000u
#define POLL_US_MIN 20000u
#define POLL_US_MAX 200000u
/* Large messages exceed their slot's share.  Beyond this total, slots wait for the next request. */
#define ANSWER_BYTES_MAX ((size_t)32 << 20)
#define NO_NEWS "\"expired\":false,\"epoch_changed\":false,\"changes\":[]}"

struct item {
    wkim_slice consumer, cursor;
    uint32_t slot;
};

struct reading {
    struct wk_objects cursors; /* struct item */
    wkim_slice consumer;
    uint32_t limit, wait_ms;
    /* What follows is not decoded. */
    struct wk_many many;
    struct wk_jsonbuf *pages; /* one per cursor */
    uint64_t deadline_us, pause_us;
    size_t bytes;
    uint32_t slot_count;
    int has_news;
};

static const struct wk_field cursor_fields[] = {
    WK_FIELD(struct item, slot, U32),
    WK_FIELD(struct item, cursor, STR),
};
static const struct wk_field read_fields[] = {
    { "cursors", WK_FIELD_OBJECTS, offsetof(struct reading, cursors), cursor_fields,
      WK_COUNT(cursor_fields), sizeof(struct item), 0 },
    WK_FIELD(struct reading, consumer, STR),
    WK_FIELD(struct reading, limit, U32),
    WK_FIELD(struct reading, wait_ms, U32),
};
WK_BODY(feed_read, "feedReadReq", read_fields);

static const struct wk_field ack_fields[] = {
    WK_FIELD(struct item, consumer, STR),
    WK_FIELD(struct item, slot, U32),
    WK_FIELD(struct item, cursor, STR),
};
WK_BODY(feed_ack, "feedAckReq", ack_fields);

static const struct wk_error_row errors[] = {
    { WKIM_EUNSUPPORTED, 503, NULL },
    { WKIM_ECONFLICT, 409, NULL },
    { WKIM_OK, 0, NULL },
};

static struct item *feed_item(const struct reading *s, size_t i)
{
    return (struct item *)s->cursors.p + i;
}

static void feed_clear(void *state)
{
    struct reading *s = state;

    for (size_t i = 0; s->pages && i < s->cursors.n; i++) {
        wk_jsonbuf_fini(&s->pages[i]);
        wk_jsonbuf_init(&s->pages[i]);
    }
    s->bytes = 0;
}

static void feed_put_error(struct reading *s, size_t i, const char *text)
{
    struct wk_jsonbuf *b = &s->pages[i];

    wk_jsonbuf_lit_u64(b, "{\"slot\":", feed_item(s, i)->slot);
    wk_jsonbuf_lit(b, ",\"cursor\":");
    wk_jsonbuf_str(b, feed_item(s, i)->cursor);
    wk_jsonbuf_lit(b, ",\"error\":");
    wk_jsonbuf_cstr(b, text);
    wk_jsonbuf_lit(b, ",\"more\":false," NO_NEWS);
}

static void feed_on_page(struct wk_http_call *c, const wkim_reply *reply)
{
    struct reading *s = c->req->state;
    const wkim_slice json = wkim_reply_json(reply);
    const size_t tail = sizeof(NO_NEWS) - 1;

    if (wkim_reply_code(reply) != WKIM_OK) {
        feed_put_error(s, c->index, wkim_reply_error(reply));
    } else if (s->bytes >= ANSWER_BYTES_MAX) {
        feed_put_error(s, c->index, "the answer is full: read this slot again");
    } else {
        wk_jsonbuf_raw(&s->pages[c->index], (const char *)json.p, json.n);
        s->bytes += json.n;
        s->has_news |= wkim_reply_page(reply)->more || json.n < tail ||
                       memcmp(json.p + json.n - tail, NO_NEWS, tail) != 0;
    }
    wk_many_next(&s->many, c);
}

static int feed_start_slot(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    const struct reading *s = r->state;
    const struct item *it = feed_item(s, i);
    const uint32_t share = (uint32_t)(WKIM_FEED_BYTES_MAX / s->cursors.n);

    return wk_req_try(c, feed_on_page,
                      wkim_feed_read(wk_req_node(r), it->slot, s->consumer, it->cursor, s->limit,
                                     share, wk_req_queue(r), WKIM_TAG(c)));
}

static void feed_not_started(struct wk_req *r, size_t i, int code)
{
    (void)i;
    wk_refuse_by(r, errors, code, NULL, wkim_last_error()->text);
}

static void feed_read_again(struct wk_req *r)
{
    struct reading *s = r->state;

    feed_clear(s);
    wk_many_start(r, &s->many, s->cursors.n, WINDOW);
}

/* Whether the slots will be read again. */
static int feed_wait(struct wk_req *r)
{
    struct reading *s = r->state;
    const uint64_t now_us = wk_now_us();

    if (s->has_news || !s->cursors.n || now_us >= s->deadline_us)
        return 0;
    const uint64_t left_us = s->deadline_us - now_us;
    const uint64_t pause_us = left_us < s->pause_us ? left_us : s->pause_us;
    s->pause_us = 2 * s->pause_us < POLL_US_MAX ? 2 * s->pause_us : POLL_US_MAX;
    return wk_req_after(r, pause_us, feed_read_again);
}

static void feed_end(struct wk_req *r)
{
    const struct reading *s = r->state;
    struct wk_jsonbuf b;

    if (feed_wait(r))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(&b, "{\"slot_count\":", s->slot_count);
    wk_jsonbuf_lit(&b, ",\"slots\":[");
    for (size_t i = 0; i < s->cursors.n; i++) {
        b.failed |= s->pages[i].failed;
        wk_jsonbuf_raw(&b, s->pages[i].p, s->pages[i].n);
        wk_jsonbuf_char(&b, ',');
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "]}");
    wk_answer_json(r, &b);
}

static void feed_all_slots(struct wk_req *r, struct reading *s)
{
    s->cursors.n = s->slot_count;
    s->cursors.p = wk_req_alloc(r, s->slot_count * sizeof(struct item));
    for (uint32_t i = 0; s->cursors.p && i < s->slot_count; i++)
        feed_item(s, i)->slot = i;
}

void wk_api_feed_read(struct wk_req *r)
{
    struct reading *s = wk_req_alloc(r, sizeof(*s));

    if (!s) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    s->cursors.n = SIZE_MAX; /* tells a missing list from an empty one */
    if (wk_decode_object(r, &wk_body_feed_read, s) != WKIM_OK)
        return;
    /* Checked here too, because an empty list of cursors asks no slot. */
    const int rc = wk_node_feed_ready(wk_req_node(r));
    if (rc != WKIM_OK) {
        wk_refuse_by(r, errors, rc, NULL, wkim_last_error()->text);
        return;
    }
    (void)wkim_node_slots_ready(wk_req_node(r), &s->slot_count);
    if (s->cursors.n == SIZE_MAX)
        feed_all_slots(r, s);
    if (!wk_decode_at_most(r, "cursors", s->cursors.n, s->slot_count))
        return;
    r->state = s;
    r->state_free = feed_clear;
    s->pages = wk_req_alloc(r, (s->cursors.n + 1) * sizeof(*s->pages));
    if (!s->pages || (s->cursors.n && !s->cursors.p)) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    s->deadline_us =
        wk_now_us() + (uint64_t)(s->wait_ms < WAIT_MS_MAX ? s->wait_ms : WAIT_MS_MAX) * 1000;
    s->pause_us = POLL_US_MIN;
    s->many =
        (struct wk_many){ .start = feed_start_slot, .failed = feed_not_started, .end = feed_end };
    wk_many_start(r, &s->many, s->cursors.n, WINDOW);
}

static void feed_on_ack(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) == WKIM_OK)
        wk_answer_ok(c->req);
    else
        wk_refuse_by(c->req, errors, wkim_reply_code(reply), NULL, wkim_reply_error(reply));
}

void wk_api_feed_ack(struct wk_req *r)
{
    struct item it = { 0 };

    if (wk_decode_object(r, &wk_body_feed_ack, &it) != WKIM_OK)
        return;
    const int rc = wk_req_try(&r->call, feed_on_ack,
                              wkim_feed_ack(wk_req_node(r), it.slot, it.consumer, it.cursor,
                                            wk_req_queue(r), WKIM_TAG(&r->call)));
    if (rc != WKIM_OK)
        wk_refuse_by(r, errors, rc, NULL, wkim_last_error()->text);
}
