/* The stored answer of a stream, for those who were not there while it was written: as the text of
 * a notification, and in the webhook msg.stream.  Reader thread. */
#include "im/event/internal.h"
#include "base/json.h"

#define PREVIEW_BYTES 1000 /* providers take about 4 KiB for a whole notification */

/* Appends the start of the saved answer, unless it is private.  "…" marks an incomplete one. */
static int answer_preview(struct im_slot *is, const struct wk_record *r, struct wk_buf *text)
{
    struct im_stream *st = NULL;
    const int rc = im_stream_of(is, r, &st);
    const struct im_lane *lane = st ? im_stream_lane(st, WK_LIT("main")) : NULL;

    if (lane && lane->text && lane->snapshot.n && !im_lane_private(lane)) {
        const wkim_slice all = wk_buf_slice(&lane->snapshot);
        size_t n = all.n < PREVIEW_BYTES ? all.n : PREVIEW_BYTES;
        while (n && n < all.n && (all.p[n] & 0xc0) == 0x80)
            n--;
        wk_buf_bytes(text, all.p, n);
        if (n < all.n || im_life_of(st) != IM_LIFE_FINISHED)
            wk_buf_lit(text, "…");
    }
    im_stream_free(st);
    return text->oom ? WKIM_ENOMEM : rc;
}

/* Makes the answer the payload's `content`, where every sender of notifications looks for text. */
static int answer_set_content(struct wk_buf *record, struct wk_record *r, wkim_slice text)
{
    struct wk_buf bytes = WK_BUF_INIT, changed = WK_BUF_INIT;
    json_t *given = wk_json_load(r->payload, 0, NULL);
    json_t *payload = json_is_object(given) ? json_incref(given) : json_object();
    struct wk_record shown = *r;

    if (json_object_set_new(payload, "type", json_integer(1)) == 0 &&
        json_object_set_new(payload, "content", json_stringn((const char *)text.p, text.n)) == 0) {
        wk_json_dump(&bytes, payload, 0);
        shown.payload = wk_buf_slice(&bytes);
    }
    wk_record_encode(&changed, &shown);
    changed.oom |= bytes.oom;
    json_decref(given);
    json_decref(payload);
    wk_buf_fini(&bytes);
    wk_buf_fini(record);
    *record = changed;
    return changed.oom ? WKIM_ENOMEM : wk_record_decode(r, wk_buf_slice(record));
}

int im_events_show_answer(struct im_slot *is, struct wk_buf *record, struct wk_record *r)
{
    struct wk_buf text = WK_BUF_INIT;

    if (!(r->setting & WKIM_SETTING_STREAM))
        return WKIM_OK;
    int rc = answer_preview(is, r, &text);
    if (rc == WKIM_OK && text.n)
        rc = answer_set_content(record, r, wk_buf_slice(&text));
    wk_buf_fini(&text);
    return rc;
}

/* Appends nothing for a message that is gone. */
static int answer_put_item(struct im_slot *is, wkim_slice record, struct wk_buf *out)
{
    struct wk_buf payload = WK_BUF_INIT;
    struct im_stream *st = NULL;
    struct wk_record r;

    if (wk_record_decode(&r, record) != WKIM_OK || r.revoker.n)
        return WKIM_OK;
    int rc = im_stream_of(is, &r, &st);
    if (rc == WKIM_OK && st->n_lanes) {
        wk_buf_str(&payload, r.payload);
        im_view_message(&payload, st, r.client_msg_no, WK_LIT(""), true);
        r.payload = wk_buf_slice(&payload);
        wk_record_encode(out, &r);
        rc = payload.oom || out->oom ? WKIM_ENOMEM : WKIM_OK;
    }
    im_stream_free(st);
    wk_buf_fini(&payload);
    return rc;
}

int im_events_fill_webhook(struct im *im, uint32_t slot, struct wk_buf *rows)
{
    struct im_slot is = { .im = im, .slot = wk_cluster_slot(im->opt.cluster, slot) };
    struct wk_buf filled = WK_BUF_INIT, item = WK_BUF_INIT;
    int rc = WKIM_OK;

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(rows)); rc == WKIM_OK && wk_cursor_left(&c);) {
        wk_buf_u64(&filled, wk_cursor_u64(&c));
        wk_buf_clear(&item);
        rc = answer_put_item(&is, wk_cursor_str(&c), &item);
        wk_buf_str(&filled, wk_buf_slice(&item));
    }
    wk_buf_fini(&item);
    wk_buf_fini(rows);
    *rows = filled;
    return filled.oom ? WKIM_ENOMEM : rc;
}
