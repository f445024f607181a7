/* Streams as plain text.  The wire and the store hold a stream's text inside JSON, which a C
 * program should neither have to write nor to parse. */
#include "node/service/user_event.h"

#include "base/base64.h"
#include "base/json_write.h"
#include "im/event/lane.h"
#include "node/api/target.h"
#include "node/node.h"
#include "proto/content.h"

static int event_text_payload(struct wk_buf *out, const wkim_event *e, enum im_event_kind kind)
{
    const bool ends = kind >= IM_EVENT_CLOSE;

    if (!e->text.p || !wk_slice_is_utf8(e->text))
        return wk_refuse(WKIM_EINVAL, "text is not UTF-8: do not split a character");
    if (e->payload.n)
        return wk_refuse(WKIM_EINVAL, "an event has either a text or a payload");
    if (kind == IM_EVENT_CUSTOM)
        return wk_refuse(WKIM_EINVAL, "text is for stream.delta, stream.snapshot and the ends");
    wk_buf_printf(out, "%s{\"kind\":\"text\",\"%s\":", ends ? "{\"snapshot\":" : "",
                  kind == IM_EVENT_DELTA ? "delta" : "text");
    wk_json_quote(out, e->text, WK_JSON_PLAIN);
    wk_buf_bytes(out, "}}", ends ? 2 : 1);
    return out->oom ? wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM)) : WKIM_OK;
}

static int event_check_options(const wkim_event *e, enum im_event_kind kind)
{
    if (e->text_offset > INT64_MAX)
        return wk_refuse(WKIM_EINVAL, "text_offset is too large");
    if (e->text_offset && (!e->append_only || kind != IM_EVENT_DELTA))
        return wk_refuse(WKIM_EINVAL, "text_offset is only for a stream.delta with append_only");
    if (e->allow_longer && (!e->append_only || kind == IM_EVENT_SNAPSHOT))
        return wk_refuse(WKIM_EINVAL, "allow_longer is only for a delta or end with append_only");
    if ((e->login_uid.n && !e->login_uid.p) ||
        (wk_api_enforces(e->enforce, e->login_uid) && wk_slice_blank(e->login_uid)))
        return wk_refuse(WKIM_EINVAL, "login_uid must name the acting user");
    return WKIM_OK;
}

int wkim_event_put(wkim_node *n, const wkim_event *given, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&given);
    struct wk_buf payload = WK_BUF_INIT;
    wkim_event e;
    int rc = WK_SIZED_IN(&e, given, "wkim_event");

    if (rc == WKIM_OK)
        rc = wk_api_check_given("event_type", e.event_type.p, e.event_type.n);
    if (rc != WKIM_OK)
        return rc;
    const enum im_event_kind kind = im_event_kind_of(e.event_type);
    rc = event_check_options(&e, kind);
    if (!e.text.n && !e.payload.n && e.append_only && kind == IM_EVENT_DELTA) {
        e.payload = WK_LIT("{\"kind\":\"text\",\"delta\":\"\"}");
    } else if (rc == WKIM_OK && e.text.n) {
        rc = event_text_payload(&payload, &e, kind);
        e.payload = wk_buf_slice(&payload);
    }
    if (!e.from_uid.n)
        e.from_uid = e.login_uid;
    if (e.enforce == WKIM_ENFORCE_OFF)
        e.login_uid = WK_LIT("");
    const struct wk_event_options options = { .actor = e.login_uid,
                                              .text_offset =
                                                  e.append_only ? (int64_t)e.text_offset : -1 };
    if (rc == WKIM_OK)
        rc = wk_event_put_as(n, &e, options, q, tag);
    wk_buf_fini(&payload);
    return rc;
}

wkim_ssize wkim_stream_text(wkim_slice json, char *out, size_t size)
{
    if (wk_api_check_given("json", json.p, json.n) != WKIM_OK ||
        wk_api_check_given("out", out, size) != WKIM_OK)
        return WKIM_EINVAL;
    if (!json.n)
        return 0;
    if (json.p[0] == '{')
        json = wk_slice(json.p + 1, json.n - 1);
    const wkim_slice data = wk_content_text(json, "stream_data");
    struct wk_buf text = WK_BUF_INIT;

    if (!data.n)
        return 0;
    if (wk_buf_reserve(&text, data.n) != WKIM_OK)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    const wkim_ssize length = wk_base64_decode(text.p, data.p, data.n);
    if (length > 0 && (size_t)length <= size)
        memcpy(out, text.p, (size_t)length);
    wk_buf_fini(&text);
    return length < 0 ? wk_refuse(WKIM_EPROTO, "stream_data is not base64") : length;
}
