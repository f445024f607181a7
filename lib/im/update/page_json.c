/* The fields are those of /channel/messageupdates, so that a client needs one decoder.  Every
 * viewer gets the same bytes, which is why reactions have no `mine` and streams no lanes.  A like
 * must not send a long message to everybody again, so only a short or a new payload is included.
 * In a chat, a reaction lists its users, from which each of them can tell `mine`. */
#include "im/update/page_json.h"
#include <inttypes.h>
#include "base/json_write.h"
#include "im/update/update.h"

#define SHORT_PAYLOAD_BYTES 1024
#define NEW_PAYLOAD_BYTES (32u << 10)
#define NEW_FOR_MS 5000 /* revisions follow the clock only roughly */

#define ITEM_FIELDS(X) X(str, text) X(u64, kind) X(u64, seq) X(u64, bits)
IM_REQUEST(page_item, ITEM_FIELDS)

int im_page_decode(struct im_page *out, const struct wk_call *answered)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&answered->out));
    const wkim_slice records = wk_cursor_bytes(&c, answered->number[0]);
    uint64_t cursor[2] = { 0, 0 };
    struct page_item head;

    if (!page_item_next(&head, &c) || head.kind != IM_ITEM_PAGE ||
        !im_update_cursor_parse(head.text, cursor))
        return WKIM_EPROTO;
    *out = (struct im_page){ .records = records,
                             .items = wk_cursor_rest(&c),
                             .revision = cursor[0],
                             .more = head.bits & 1,
                             .reset = head.bits & 2,
                             .pins_changed = head.bits & 4 };
    return WKIM_OK;
}

static bool page_next_message(struct wk_record *m, struct wk_cursor *records)
{
    return wk_cursor_left(records) && wk_record_decode(m, wk_cursor_str(records)) == WKIM_OK;
}

static void page_note_seq(struct im_page_contents *in, uint64_t seq)
{
    if (!in->first_seq || seq < in->first_seq)
        in->first_seq = seq;
    if (seq > in->last_seq)
        in->last_seq = seq;
}

struct im_page_contents im_page_contents(const struct im_page *page)
{
    struct wk_cursor items = wk_cursor(page->items), records = wk_cursor(page->records);
    struct im_page_contents in = { .general = page->pins_changed };

    for (struct wk_record m; page_next_message(&m, &records);)
        page_note_seq(&in, m.message_seq);
    for (struct page_item item; page_item_next(&item, &items);) {
        if (item.kind == IM_ITEM_DELETED)
            page_note_seq(&in, item.seq);
        in.receipts |= item.kind == IM_ITEM_RECEIPT;
        in.general |= item.kind == IM_ITEM_TRIMMED;
    }
    return in;
}

bool im_page_has_message_before(const struct im_page *page, uint64_t seq)
{
    struct wk_cursor records = wk_cursor(page->records);

    for (struct wk_record m; page_next_message(&m, &records);) {
        if (m.message_seq < seq)
            return true;
    }
    return false;
}

static void page_put_text(struct wk_buf *out, const char *name, wkim_slice text)
{
    wk_buf_printf(out, ",\"%s\":", name);
    wk_json_quote(out, text, WK_JSON_PLAIN);
}

static bool page_is_new(const struct im_page *page, const struct wk_record *m)
{
    return m->version && m->updated_ms + NEW_FOR_MS > page->from / 1000;
}

static bool page_shows_payload(const struct im_page *page, const struct wk_record *m)
{
    return !(m->setting & WKIM_SETTING_STREAM) &&
           m->payload.n <= (page_is_new(page, m) ? NEW_PAYLOAD_BYTES : SHORT_PAYLOAD_BYTES);
}

static void page_put_content(struct wk_buf *out, const struct wk_record *m)
{
    wk_buf_printf(out, ",\"setting\":%u,\"timestamp\":%" PRIu64, m->setting,
                  m->timestamp_ms / 1000);
    page_put_text(out, "client_msg_no", m->client_msg_no);
    page_put_text(out, "from_uid",
                  wk_slice_eq(m->from_uid, WK_LIT(WKIM_SYSTEM_UID)) ? WK_LIT("") : m->from_uid);
    if (m->topic.n)
        page_put_text(out, "topic", m->topic);
    if (m->expire_s)
        wk_buf_printf(out, ",\"expire\":%" PRIu32, m->expire_s);
    wk_buf_printf(out, ",\"payload\":\"");
    wk_json_base64(out, m->payload);
    wk_buf_u8(out, '"');
}

/* `items` begins after a reaction. */
static void page_put_reactors(struct wk_buf *out, struct wk_cursor items)
{
    bool any = false;

    for (struct page_item item; page_item_next(&item, &items) && item.kind == IM_ITEM_USER;) {
        wk_buf_printf(out, "%s", any ? "," : ",\"uids\":[");
        wk_json_quote(out, item.text, WK_JSON_PLAIN);
        any = true;
    }
    if (any)
        wk_buf_u8(out, ']');
}

static void page_put_reactions(struct wk_buf *out, wkim_slice items, uint64_t seq)
{
    struct wk_cursor c = wk_cursor(items);
    const char *comma = "";

    wk_buf_printf(out, ",\"reactions\":[");
    for (struct page_item item; page_item_next(&item, &c);) {
        /* A reaction whose last user left during the read has the count 0. */
        if (item.kind != IM_ITEM_REACTION || item.seq != seq || !(item.bits >> 1))
            continue;
        wk_buf_printf(out, "%s{\"count\":%" PRIu64, comma, item.bits >> 1);
        page_put_text(out, "emoji", item.text);
        page_put_reactors(out, c);
        wk_buf_u8(out, '}');
        comma = ",";
    }
    wk_buf_u8(out, ']');
}

static void page_put_message(struct wk_buf *out, const struct im_page *page,
                             const struct wk_record *m)
{
    wk_buf_printf(out, "{\"message_idstr\":\"%" PRId64 "\",\"message_seq\":\"%" PRIu64 "\"",
                  m->message_id, m->message_seq);
    if (m->version)
        wk_buf_printf(out, ",\"version\":\"%" PRIu64 "\",\"updated_at_ms\":%" PRIu64, m->version,
                      m->updated_ms);
    if (m->revoker.n) {
        wk_buf_printf(out, ",\"revoke\":1");
        page_put_text(out, "revoker", m->revoker);
    }
    if (page->of_chat && m->flags & WKIM_FLAG_RED_DOT)
        wk_buf_printf(out, ",\"header\":{\"red_dot\":1}");
    if (page_shows_payload(page, m))
        page_put_content(out, m);
    page_put_reactions(out, page->items, m->message_seq);
    wk_buf_u8(out, '}');
}

static void page_put_deleted(struct wk_buf *out, uint64_t seq, bool *any)
{
    wk_buf_printf(out, "%s\"%" PRIu64 "\"", *any ? "," : ",\"deleted\":[", seq);
    *any = true;
}

/* Readers may still show a message that has left their history.  They cannot be given its new text,
 * so they must drop the old one. */
static void page_put_removals(struct wk_buf *out, const struct im_page *page)
{
    struct wk_cursor items = wk_cursor(page->items), records = wk_cursor(page->records);
    uint64_t through = 0;
    bool any = false;

    for (struct page_item item; page_item_next(&item, &items);) {
        if (item.kind == IM_ITEM_TRIMMED && item.seq > through)
            through = item.seq;
        if (item.kind == IM_ITEM_DELETED)
            page_put_deleted(out, item.seq, &any);
    }
    for (struct wk_record m; page->first_seq && page_next_message(&m, &records);) {
        if (m.message_seq < page->first_seq && (m.revoker.n || page_is_new(page, &m)))
            page_put_deleted(out, m.message_seq, &any);
    }
    if (any)
        wk_buf_u8(out, ']');
    if (through)
        wk_buf_printf(out, ",\"deleted_to_seq\":\"%" PRIu64 "\"", through);
}

static void page_put_receipts(struct wk_buf *out, const struct im_page *page)
{
    struct wk_cursor items = wk_cursor(page->items);
    const char *comma = "";

    wk_buf_printf(out, ",\"reads\":[");
    for (struct page_item item; page_item_next(&item, &items);) {
        if (item.kind != IM_ITEM_RECEIPT)
            continue;
        wk_buf_printf(out, "%s{\"message_seq\":\"%" PRIu64 "\"", comma, item.seq);
        if (item.bits)
            wk_buf_printf(out, ",\"first_seq\":\"%" PRIu64 "\"", item.bits + 1);
        page_put_text(out, "uid", item.text);
        wk_buf_u8(out, '}');
        comma = ",";
    }
    wk_buf_u8(out, ']');
}

void im_page_put_range(struct wk_buf *out, uint64_t from, uint64_t to)
{
    wk_buf_printf(out, ",\"from\":\"%016" PRIx64 "\",\"to\":\"%016" PRIx64 "\"", from, to);
}

bool im_page_put_json(struct wk_buf *out, const struct im_page *page, size_t max)
{
    struct wk_cursor records = wk_cursor(page->records);
    bool any = false;

    im_page_put_range(out, page->from, page->revision);
    wk_buf_printf(out, ",\"updates\":[");
    for (struct wk_record m; out->n <= max && page_next_message(&m, &records);) {
        if (m.message_seq < page->first_seq)
            continue;
        if (any)
            wk_buf_u8(out, ',');
        page_put_message(out, page, &m);
        any = true;
    }
    wk_buf_u8(out, ']');
    page_put_removals(out, page);
    if (page->with_receipts)
        page_put_receipts(out, page);
    if (page->pins_changed)
        wk_buf_printf(out, ",\"pins_changed\":true");
    return out->n <= max;
}
