#include "proto/routing.h"
#include <inttypes.h>
#include <wkim/id.h>
#include "base/cursor.h"
#include "base/json.h"
#include "base/limits.h"
#include "proto/json_text.h"
#include "proto/thread_id.h"

enum { BIT_WAKE_ALL = 1, BIT_REPORTS_LOOP = 2, TURN_SHIFT = 2, HOP_OFFSET = 1 };

void wk_routing_encode(struct wk_buf *out, const struct wk_routing *r)
{
    wk_buf_u8(out, (uint8_t)((r->wake_all ? BIT_WAKE_ALL : 0) |
                             (r->reports_loop ? BIT_REPORTS_LOOP : 0) | r->turn << TURN_SHIFT));
    wk_buf_u16(out, r->hop);
    wk_buf_u64(out, r->causation_id);
    wk_buf_str(out, r->trace_id);
    wk_buf_bytes(out, r->wake_uids.p, r->wake_uids.n);
}

struct wk_routing wk_routing_of(wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);
    const uint8_t bits = wk_cursor_u8(&c);
    struct wk_routing r = { .wake_all = bits & BIT_WAKE_ALL,
                            .reports_loop = bits & BIT_REPORTS_LOOP,
                            .turn = bits >> TURN_SHIFT };

    r.hop = wk_cursor_u16(&c);
    r.causation_id = wk_cursor_u64(&c);
    r.trace_id = wk_cursor_str(&c);
    r.wake_uids = wk_slice(c.p, wk_cursor_left(&c));
    while (wk_cursor_left(&c) && !c.bad)
        (void)wk_cursor_str(&c);
    return c.bad || r.turn > WK_TURN_AGENT ? (struct wk_routing){ 0 } : r;
}

void wk_routing_patch_hop(uint8_t *bytes, uint16_t hop)
{
    bytes[HOP_OFFSET] = (uint8_t)(hop >> 8);
    bytes[HOP_OFFSET + 1] = (uint8_t)hop;
}

static bool routing_lists(wkim_slice uids, wkim_slice uid)
{
    for (struct wk_cursor c = wk_cursor(uids); wk_cursor_left(&c) && !c.bad;) {
        if (wk_slice_eq(wk_cursor_str(&c), uid))
            return true;
    }
    return false;
}

bool wk_routing_names(const struct wk_routing *r, wkim_slice uid)
{
    return r->wake_all || routing_lists(r->wake_uids, uid);
}

size_t wk_routing_join(struct wk_buf *uids, wkim_slice more)
{
    size_t n = 0;

    for (struct wk_cursor c = wk_cursor(more); wk_cursor_left(&c) && !c.bad;) {
        const wkim_slice uid = wk_cursor_str(&c);

        if (!routing_lists(wk_buf_slice(uids), uid))
            wk_buf_str(uids, uid);
    }
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(uids)); wk_cursor_left(&c) && !c.bad; n++)
        (void)wk_cursor_str(&c);
    return n;
}

bool wk_routing_fits_channel(uint8_t type, wkim_slice id, uint8_t flags)
{
    struct wk_thread_id thread;

    if (wk_thread_id_read(&thread, type, id))
        type = thread.parent_type;
    return type == WKIM_CHANNEL_AGENT_GROUP && !(flags & WKIM_FLAG_SYNC_ONCE);
}

/* ---- JSON ------------------------------------------------------------------------------------ */

/* `name` is in camelCase.  A null counts as absent. */
static const json_t *routing_member(const json_t *object, const char *name)
{
    /* Jansson's iterator takes no const object, but does not change it. */
    json_t *members = (json_t *)(uintptr_t)object, *value;
    const char *key;

    json_object_foreach(members, key, value)
    {
        if (wk_json_spelling(key, name) != WK_JSON_OTHER_NAME && !json_is_null(value))
            return value;
    }
    return NULL;
}

static wkim_slice routing_text(const json_t *v)
{
    return wk_slice(json_string_value(v), json_string_length(v));
}

static const char *routing_read_uids(struct wk_buf *uids, const json_t *array)
{
    size_t n = 0;

    if (array && !json_is_array(array))
        return "wake_uids must be a list of uids";
    for (size_t i = 0; i < json_array_size(array); i++) {
        const wkim_slice uid = routing_text(json_array_get(array, i));

        if (wk_slice_blank(uid) || uid.n > WK_UID_BYTES_MAX)
            return "wake_uids must be a list of uids";
        if (routing_lists(wk_buf_slice(uids), uid))
            continue;
        if (++n > WK_ROUTING_UIDS_MAX)
            return "wake_uids has at most 64 uids";
        wk_buf_str(uids, uid);
    }
    return NULL;
}

/* A message id is a string of digits, or a number. */
static bool routing_read_id(const json_t *v, uint64_t *out)
{
    const wkim_slice digits = routing_text(v);

    *out = (uint64_t)json_integer_value(v);
    if (!json_is_string(v))
        return !v || (json_is_integer(v) && *out <= INT64_MAX);
    for (size_t i = 0; i < digits.n; i++) {
        const unsigned digit = (unsigned)(digits.p[i] - '0');

        if (digit > 9 || *out > ((uint64_t)INT64_MAX - digit) / 10)
            return false;
        *out = *out * 10 + digit;
    }
    return true;
}

static const char *routing_read_fields(struct wk_routing *r, const json_t *object)
{
    const json_t *all = routing_member(object, "wakeAll");
    const json_t *trace = routing_member(object, "traceId");
    const json_t *hop = routing_member(object, "hopDepth");

    if (!json_is_object(object))
        return "it must be an object";
    if (all && !json_is_boolean(all))
        return "wake_all must be true or false";
    if (trace && (!json_is_string(trace) || routing_text(trace).n > WK_ROUTING_TRACE_BYTES_MAX))
        return "trace_id must be a string of at most 128 bytes";
    if (hop && (!json_is_integer(hop) || (uint64_t)json_integer_value(hop) > UINT16_MAX))
        return "hop_depth must be a whole number from 0 to 65535";
    if (!routing_read_id(routing_member(object, "causationMsgId"), &r->causation_id))
        return "causation_msg_id must be a message id";
    r->wake_all = json_is_true(all);
    r->trace_id = routing_text(trace);
    r->hop = (uint16_t)json_integer_value(hop);
    return NULL;
}

const char *wk_routing_read(struct wk_buf *out, const json_t *object)
{
    struct wk_buf uids = WK_BUF_INIT;
    struct wk_routing r = { 0 };
    const size_t start = out->n;
    const char *problem = routing_read_fields(&r, object);

    if (!problem)
        problem = routing_read_uids(&uids, routing_member(object, "wakeUids"));
    r.wake_uids = wk_buf_slice(&uids);
    if (!problem)
        wk_routing_encode(out, &r);
    if (!problem && out->n - start > WK_ROUTING_BYTES_MAX)
        problem = "wake_uids and trace_id have more than 4 KiB together";
    if (problem)
        out->n = start;
    out->oom |= uids.oom;
    wk_buf_fini(&uids);
    return problem;
}

const char *wk_routing_read_text(struct wk_buf *out, wkim_slice json)
{
    json_t *object = wk_json_load(json, 0, NULL);
    const char *problem = wk_routing_read(out, object);

    json_decref(object);
    return problem;
}

bool wk_routing_is_shown(wkim_slice bytes)
{
    if (!bytes.n)
        return false;
    const struct wk_routing r = wk_routing_of(bytes);
    const bool says_more = wk_routing_wakes(&r) || r.trace_id.n || r.causation_id || r.hop;

    return r.turn != WK_TURN_NEUTRAL || says_more;
}

void wk_routing_uids_json(struct wk_buf *out, wkim_slice uids)
{
    wk_buf_u8(out, '[');
    for (struct wk_cursor c = wk_cursor(uids); wk_cursor_left(&c) && !c.bad;) {
        wk_json_string(out, wk_cursor_str(&c));
        if (wk_cursor_left(&c))
            wk_buf_u8(out, ',');
    }
    wk_buf_u8(out, ']');
}

void wk_routing_json(struct wk_buf *out, wkim_slice bytes, bool camel_case)
{
    const struct wk_routing r = wk_routing_of(bytes);

    wk_buf_u8(out, '{');
    if (r.wake_uids.n) {
        wk_buf_lit(out, camel_case ? "\"wakeUids\":" : "\"wake_uids\":");
        wk_routing_uids_json(out, r.wake_uids);
        wk_buf_u8(out, ',');
    }
    if (r.wake_all)
        wk_buf_lit(out, camel_case ? "\"wakeAll\":true," : "\"wake_all\":true,");
    if (r.trace_id.n) {
        wk_buf_lit(out, camel_case ? "\"traceId\":" : "\"trace_id\":");
        wk_json_string(out, r.trace_id);
        wk_buf_u8(out, ',');
    }
    if (r.causation_id)
        wk_buf_printf(out, "\"%s\":\"%" PRIu64 "\",",
                      camel_case ? "causationMsgId" : "causation_msg_id", r.causation_id);
    wk_buf_lit(out, camel_case ? "\"hopDepth\":" : "\"hop_depth\":");
    wk_buf_decimal(out, r.hop);
    wk_buf_u8(out, '}');
}
