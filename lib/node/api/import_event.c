/* What WuKongIM keeps of the events on a message: a document for each lane with its last state. */
#include "node/api/import.h"
#include "base/json.h"
#include <jansson.h>
#include "crypto/crypto.h"
#include "im/event/lane.h"
#include "proto/event_payload.h"
#include "proto/routing.h"

static uint64_t event_number(const json_t *doc, const char *name)
{
    const json_int_t v = json_integer_value(json_object_get(doc, name));
    return v > 0 ? (uint64_t)v : 0;
}

static uint8_t event_status(wkim_slice name)
{
    uint8_t s = IM_LANE_CANCELLED;

    while (s > IM_LANE_OPEN && !wk_slice_eq(name, wk_str(im_lane_status_name(s))))
        s--;
    return s;
}

/* WuKongIM 3 has whom a stream's end has woken in the payload of that end. */
static void event_keep_woken(struct im_lane *l, const json_t *payload)
{
    struct wk_buf bytes = WK_BUF_INIT;

    (void)wk_routing_read(&bytes, payload);
    const struct wk_routing routing = wk_routing_of(wk_buf_slice(&bytes));
    if (wk_routing_wakes(&routing))
        wk_routing_json(&l->routing, wk_buf_slice(&bytes), false);
    l->routing.oom |= bytes.oom;
    wk_buf_fini(&bytes);
}

/* {"kind":"text","text":...} is kept as its text, all else as it is. */
static int event_snapshot(struct im_lane *l, wkim_slice base64, enum im_event_kind last)
{
    json_error_t why;

    if (base64.n == 0)
        return WKIM_OK;
    if (wk_buf_reserve(&l->snapshot, base64.n / 4 * 3 + 1) != WKIM_OK)
        return WKIM_ENOMEM;
    const wkim_ssize n = wk_base64_decode_lines(l->snapshot.p, base64);
    if (n < 0 || n > IM_SNAPSHOT_BYTES_MAX)
        return WKIM_EPROTO;
    l->snapshot.n = (size_t)n;
    l->has_snapshot = true;
    json_t *doc = json_loadb((const char *)l->snapshot.p, l->snapshot.n, JSON_ALLOW_NUL, &why);
    if (wk_slice_eq(wk_json_member(doc, "kind"), WK_LIT("text"))) {
        const wkim_slice text = wk_json_member(doc, "text");
        l->text = true;
        /* After an event of an unknown type, `kept` would stand for that event's payload. */
        if (last != IM_EVENT_CUSTOM && wk_event_payload_has_more(wk_buf_slice(&l->snapshot)))
            wk_buf_bytes(&l->kept, l->snapshot.p, l->snapshot.n);
        wk_buf_clear(&l->snapshot); /* the text lies in the document */
        wk_buf_bytes(&l->snapshot, text.p, text.n);
    }
    if (last == IM_EVENT_FINISH)
        event_keep_woken(l, doc);
    json_decref(doc);
    return l->snapshot.oom || l->kept.oom || l->routing.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void event_put(struct wk_buf *out, wkim_slice s)
{
    wk_buf_bytes(out, s.p, s.n);
}

static void event_put_key(struct wk_buf *out, const struct wk_item *item, const json_t *doc)
{
    im_channel_key_encode(out, item->channel_type, item->channel_id);
    wk_buf_str(out, wk_json_member(doc, "client_msg_no"));
    wk_buf_str(out, wk_json_member(doc, "event_key"));
}

int import_event_encode(struct wk_buf *out, const struct wk_item *item)
{
    struct wk_buf key = WK_BUF_INIT, row = WK_BUF_INIT;
    json_error_t why;
    json_t *doc = json_loadb((const char *)item->document.p, item->document.n, JSON_ALLOW_NUL,
                             &why);
    struct im_lane l = { .status = event_status(wk_json_member(doc, "status")),
                         .end_reason = (uint8_t)event_number(doc, "end_reason"),
                         .seq = event_number(doc, "last_msg_event_seq"),
                         .occurred_ms = event_number(doc, "last_occurred_at") };
    const enum im_event_kind last = im_event_kind_of(wk_json_member(doc, "last_event_type"));
    int rc = wk_json_member(doc, "client_msg_no").n && wk_json_member(doc, "event_key").n
                 ? event_snapshot(&l, wk_json_member(doc, "snapshot_payload"), last)
                 : WKIM_EPROTO;

    event_put(&l.event_id, wk_json_member(doc, "last_event_id"));
    event_put(&l.type, wk_json_member(doc, "last_event_type"));
    event_put(&l.visibility, wk_json_member(doc, "last_visibility"));
    event_put(&l.error, wk_json_member(doc, "error"));
    event_put_key(&key, item, doc);
    im_lane_row_encode(&row, &l);
    wk_buf_str(out, wk_buf_slice(&key));
    wk_buf_str(out, wk_buf_slice(&row));
    wk_buf_u64(out, 0); /* there are no pieces to be deleted, and none to be stored */
    wk_buf_u64(out, 0);
    if (rc == WKIM_OK && (key.oom || row.oom || out->oom || l.event_id.oom || l.type.oom ||
                          l.visibility.oom || l.error.oom))
        rc = WKIM_ENOMEM;
    im_lane_fini(&l);
    wk_buf_fini(&key);
    wk_buf_fini(&row);
    json_decref(doc);
    return rc;
}
