#include "im/event/lane.h"
#include "base/json_write.h"
#include "base/mem.h"
#include "proto/event_payload.h"

#define ROW_FORMAT 2 /* 1: nothing behind the snapshot */
#define CHUNK_FORMAT 1
#define ROW_FORMAT_SEEN 3 /* these two also have `seen` */
#define CHUNK_FORMAT_SEEN 2
#define BIT_REUSES_IDS 4
#define BIT_EDITED 8
#define BIT_SEALS 16
#define BIT_HALF 32 /* the row or chunk ends with the two bytes of first_half */
/* No text has been erased from the lane.  Releases up to 0.7.0 neither set nor read this bit, so
 * the text in their rows counts as the rest of an erasure. */
#define BIT_INTACT 64
#define BIT_GAP 128
#define CHUNK_BIT_AHEAD 16
#define FORMAT_WITH_ATTEMPT 0x10 /* in the format of a row or chunk that ends with a u64 attempt */
#define FORMAT_WITH_ROUTING 0x20 /* in that of a row that has `routing` behind its other texts */

/* Older leaders refuse a request with further fields, and these options must work at every feature
 * level.  So they take the place of a text that the event does not use: the delta of an end, or the
 * error of any other event.  Their first byte never occurs in UTF-8. */
#define OPTIONS_MARK 0xff
#define OPTIONS_BYTES 6
enum { OPTION_ALLOWS_LONGER = 1, OPTION_MUST_WITHDRAW = 2, OPTION_SHOWS_ADDITION = 4 };

/* ---- the event ------------------------------------------------------------------------------- */

/* The length of a delta leaves room for blanks, but not for another member. */
bool im_event_is_empty(const struct im_event *e)
{
    return !e->payload.n || (e->bits & IM_EVENT_TEXT && !e->delta.n &&
                             e->payload.n <= strlen("{\"kind\": \"text\", \"delta\": \"\"}"));
}

wkim_slice im_event_whole_snapshot(const struct im_event *e)
{
    const enum im_event_kind kind = im_event_kind_of(e->type);
    wkim_slice json = WK_LIT("");

    if (kind == IM_EVENT_SNAPSHOT && e->bits & IM_EVENT_TEXT_WHOLE)
        json = e->payload;
    else if (kind >= IM_EVENT_CLOSE && e->bits & IM_EVENT_SNAPSHOT_TEXT)
        json = wk_event_payload_source(e->payload, "snapshot");
    return wk_event_payload_has_more(json) ? json : WK_LIT("");
}

static void lane_take_options(struct im_event *e, wkim_slice *text)
{
    if (text->n != OPTIONS_BYTES || text->p[0] != OPTIONS_MARK)
        return;
    e->allows_longer = text->p[1] & OPTION_ALLOWS_LONGER;
    e->must_withdraw = text->p[1] & OPTION_MUST_WITHDRAW;
    e->shows_addition = text->p[1] & OPTION_SHOWS_ADDITION;
    e->second_half = (uint16_t)(text->p[2] << 8 | text->p[3]);
    e->first_half = (uint16_t)(text->p[4] << 8 | text->p[5]);
    text->n = 0;
}

void im_event_encode(struct wk_buf *out, const struct im_event *e)
{
    const int flags = (e->allows_longer ? OPTION_ALLOWS_LONGER : 0) |
                      (e->shows_addition ? OPTION_SHOWS_ADDITION : 0) |
                      (e->must_withdraw ? OPTION_MUST_WITHDRAW : 0);
    const uint8_t options[OPTIONS_BYTES] = {
        OPTIONS_MARK, (uint8_t)flags, (uint8_t)(e->second_half >> 8), (uint8_t)e->second_half,
        (uint8_t)(e->first_half >> 8), (uint8_t)e->first_half
    };
    wkim_slice delta = e->delta, error = e->error;

    if (flags || e->second_half || e->first_half) {
        wkim_slice *unused = im_event_kind_of(e->type) >= IM_EVENT_CLOSE ? &delta : &error;
        *unused = wk_slice(options, sizeof(options));
    }
    const wkim_slice texts[] = { e->stored_id, e->channel_id, e->from_uid, e->client_msg_no,
                                 e->event_id,  e->type,       e->key,      e->visibility,
                                 e->payload,   delta,         e->snapshot, error,
                                 e->given_type };

    wk_buf_u8(out, e->channel_type);
    wk_buf_u8(out, e->bits);
    wk_buf_u8(out, e->end_reason);
    wk_buf_u64(out, (uint64_t)e->message_id);
    wk_buf_u64(out, e->occurred_ms);
    wk_buf_u64(out, e->now_ms);
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        wk_buf_str(out, texts[i]);
    if (e->bits & IM_EVENT_SEARCHED)
        wk_buf_u64(out, e->old_seq);
    if (e->bits & IM_EVENT_OFFSET)
        wk_buf_u64(out, e->text_offset);
    if (e->bits & IM_EVENT_ACTOR)
        wk_buf_str(out, e->actor);
    if (e->routing.n || e->attempt) {
        wk_buf_str(out, e->routing);
        wk_buf_u64(out, e->attempt);
    }
}

int im_event_decode(struct im_event *e, wkim_slice in)
{
    wkim_slice *const texts[] = { &e->stored_id, &e->channel_id, &e->from_uid, &e->client_msg_no,
                                  &e->event_id,  &e->type,       &e->key,      &e->visibility,
                                  &e->payload,   &e->delta,      &e->snapshot, &e->error,
                                  &e->given_type };
    struct wk_cursor c = wk_cursor(in);

    *e = (struct im_event){ .channel_type = wk_cursor_u8(&c) };
    e->bits = wk_cursor_u8(&c);
    e->end_reason = wk_cursor_u8(&c);
    e->message_id = (int64_t)wk_cursor_u64(&c);
    e->occurred_ms = wk_cursor_u64(&c);
    e->now_ms = wk_cursor_u64(&c);
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        *texts[i] = wk_cursor_str(&c);
    e->old_seq = e->bits & IM_EVENT_SEARCHED ? wk_cursor_u64(&c) : 0;
    e->text_offset = e->bits & IM_EVENT_OFFSET ? wk_cursor_u64(&c) : 0;
    e->actor = e->bits & IM_EVENT_ACTOR ? wk_cursor_str(&c) : wk_slice(NULL, 0);
    if (wk_cursor_left(&c)) {
        e->routing = wk_cursor_str(&c);
        e->attempt = wk_cursor_u64(&c);
    }
    lane_take_options(e, &e->delta);
    lane_take_options(e, &e->error);
    return c.bad || wk_cursor_left(&c) ? WKIM_EPROTO : WKIM_OK;
}

enum im_event_kind im_event_kind_of(wkim_slice type)
{
    static const struct {
        const char *name;
        enum im_event_kind kind;
    } kinds[] = { { "stream.delta", IM_EVENT_DELTA },   { "stream.snapshot", IM_EVENT_SNAPSHOT },
                  { "stream.close", IM_EVENT_CLOSE },   { "stream.error", IM_EVENT_ERROR },
                  { "stream.cancel", IM_EVENT_CANCEL }, { "stream.finish", IM_EVENT_FINISH } };

    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (wk_slice_eq(type, wk_str(kinds[i].name)))
            return kinds[i].kind;
    }
    return IM_EVENT_CUSTOM;
}

/* ---- the lane -------------------------------------------------------------------------------- */

void im_lane_fini(struct im_lane *l)
{
    struct wk_buf *const all[] = { &l->key,      &l->event_id, &l->type, &l->visibility, &l->error,
                                   &l->from_uid, &l->snapshot, &l->kept, &l->seen,
                                   &l->routing };

    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        wk_buf_fini(all[i]);
}

bool im_lane_terminal(const struct im_lane *l)
{
    return l->status >= IM_LANE_CLOSED;
}

bool im_lane_private(const struct im_lane *l)
{
    wkim_slice v = wk_buf_slice(&l->visibility);
    return wk_slice_eq(v, WK_LIT("private")) || wk_slice_eq(v, WK_LIT("restricted"));
}

const char *im_lane_status_name(uint8_t status)
{
    static const char *const names[] = { "", "open", "closed", "error", "cancelled" };
    return status < sizeof(names) / sizeof(names[0]) ? names[status] : "";
}

static int lane_set(struct wk_buf *b, wkim_slice s)
{
    wk_buf_clear(b);
    wk_buf_bytes(b, s.p, s.n);
    return b->oom ? WKIM_ENOMEM : WKIM_OK;
}

static bool lane_has_text(const struct im_lane *l)
{
    return l->text && l->snapshot.n;
}

bool im_lane_has_whole_snapshot(const struct im_lane *l)
{
    return l->kept.n && im_event_kind_of(wk_buf_slice(&l->type)) != IM_EVENT_CUSTOM;
}

static void lane_drop_whole_snapshot(struct im_lane *l)
{
    if (im_lane_has_whole_snapshot(l))
        wk_buf_clear(&l->kept);
}

/* Only a row has `kept`, and the pieces of a lane do not. */
int im_lane_keep_snapshot(struct im_lane *l, wkim_slice whole)
{
    l->needs_row = true;
    const int rc = lane_set(&l->type, WK_LIT("stream.snapshot"));
    return rc == WKIM_OK ? lane_set(&l->kept, whole) : rc;
}

static bool lane_is_extended_by(const struct im_lane *l, wkim_slice s)
{
    const size_t had = l->snapshot.n;

    return !had || (s.n >= had && memcmp(s.p, l->snapshot.p, had) == 0);
}

/* Whether the lane loses text if it gets the content s, which is text or JSON. */
static bool lane_is_cut_by(const struct im_lane *l, wkim_slice s, bool text)
{
    return lane_has_text(l) && !(text && lane_is_extended_by(l, s));
}

/* Everything before this replacement has no meaning any more. */
static int lane_replace(struct im_lane *l, const struct im_event *e, wkim_slice s, bool text)
{
    const bool extends = lane_is_extended_by(l, s), cuts = lane_is_cut_by(l, s, text);
    int rc = lane_set(&l->snapshot, s);

    if (rc != WKIM_OK)
        return rc;
    l->edited |= e->actor.n && !extends;
    /* A later attempt starts the answer again, and may restore its own text after a crash. */
    l->rewritten |= cuts && !(l->attempt && e->attempt > l->attempt);
    l->has_gap = false;
    l->needs_row |= cuts || im_lane_has_whole_snapshot(l);
    lane_drop_whole_snapshot(l);
    l->text = text;
    l->has_snapshot = true;
    l->unsaved = l->unsaved_whole = true;
    l->unsaved_from = 0;
    l->first_half = e->first_half;
    return WKIM_OK;
}

static int lane_append(struct im_lane *l, wkim_slice text)
{
    if (!l->unsaved)
        l->unsaved_from = l->snapshot.n;
    wk_buf_bytes(&l->snapshot, text.p, text.n);
    const int rc = l->snapshot.oom ? WKIM_ENOMEM : WKIM_OK;
    l->snapshot.oom = false;
    if (rc == WKIM_OK && text.n)
        lane_drop_whole_snapshot(l);
    l->unsaved = l->unsaved || rc == WKIM_OK;
    return rc;
}

/* No further text will come, so a half that still waits stays alone. */
static int lane_release_half(struct im_lane *l)
{
    const bool waits = l->first_half && l->text;

    l->first_half = 0;
    return waits ? lane_append(l, WK_LIT(WK_UNICODE_REPLACEMENT)) : WKIM_OK;
}

static bool lane_payload_is_blank(const struct im_event *e)
{
    return !e->payload.n || wk_slice_eq(e->payload, WK_LIT("null")) ||
           wk_slice_eq(e->payload, WK_LIT("{}"));
}

/* Whether a delta that is no piece of text leaves the lane's text instead of replacing it. */
static bool lane_keeps_text(const struct im_lane *l, const struct im_event *e)
{
    return lane_has_text(l) && !e->delta.n &&
           (e->spares_text || e->bits & IM_EVENT_TEXT_WHOLE || lane_payload_is_blank(e));
}

int im_lane_delta(struct im_lane *l, const struct im_event *e)
{
    bool append = e->bits & IM_EVENT_TEXT || lane_keeps_text(l, e);
    bool fresh = !l->has_snapshot || (!l->text && e->delta.n);
    size_t add = append ? e->delta.n : e->bits & IM_EVENT_TEXT_WHOLE ? e->delta.n : e->payload.n;
    int rc;

    if (add + (append && !fresh ? l->snapshot.n : 0) > IM_SNAPSHOT_BYTES_MAX)
        return WKIM_ETOOBIG;
    if (e->visibility.n && lane_set(&l->visibility, e->visibility) != WKIM_OK)
        return WKIM_ENOMEM;
    if (!append) {
        bool whole = e->bits & IM_EVENT_TEXT_WHOLE;
        rc = lane_replace(l, e, whole ? e->delta : e->payload, whole);
    } else if (fresh) {
        rc = lane_replace(l, e, e->delta, true);
    } else {
        rc = lane_append(l, e->delta);
        if (rc == WKIM_OK && (e->delta.n || e->first_half))
            l->first_half = e->first_half;
    }
    if (rc == WKIM_OK)
        l->status = IM_LANE_OPEN;
    if (rc == WKIM_OK && e->attempt)
        l->attempt = e->attempt;
    return rc;
}

bool im_lane_takes(const struct im_lane *l, const struct im_event *e)
{
    const bool text = e->bits & IM_EVENT_SNAPSHOT_TEXT;

    if (e->snapshot.n)
        return text || !l->text;
    /* The node that took the event has removed an empty text, unless it withdraws the answer. */
    return text && im_event_kind_withdraws(im_event_kind_of(e->type));
}

bool im_lane_is_extended(const struct im_lane *l, const struct im_event *e)
{
    return e->bits & IM_EVENT_TEXT_WHOLE &&
           (!l || !l->snapshot.n || (l->text && lane_is_extended_by(l, e->delta)));
}

bool im_lane_would_lose(const struct im_lane *l, const struct im_event *e)
{
    return lane_has_text(l) && (lane_payload_is_blank(e) || e->bits & IM_EVENT_TEXT);
}

bool im_lane_keeps_text(const struct im_lane *l, wkim_slice text)
{
    if (im_lane_terminal(l))
        return true;
    if (l->rewritten && text.n != l->snapshot.n)
        return false;
    return !l->snapshot.n || (l->text && lane_is_extended_by(l, text));
}

/* A back-end's snapshot that adds nothing may be meant to erase deltas that a crash has lost. */
static bool lane_may_erase(const struct im_lane *l, const struct im_event *e)
{
    const bool adds = e->delta.n > (l->text ? l->snapshot.n : 0);

    return e->bits & IM_EVENT_TEXT_WHOLE && !e->actor.n && !e->append_only && !adds;
}

void im_lane_note_row(struct im_lane *l)
{
    l->chunk_first = l->chunk_next;
    l->seen_saved = l->saves_seen ? l->seen.n : 0;
    l->unsaved = l->unsaved_whole = l->needs_row = l->ahead = false;
}

static int lane_end(struct im_lane *l, const struct im_event *e, enum im_event_kind kind)
{
    int rc = WKIM_OK;

    wk_buf_fini(&l->seen);
    l->seals = e->seals;
    if (im_lane_takes(l, e) && !e->private_key.n) /* anybody reads the end of the message */
        rc = lane_replace(l, e, e->snapshot, e->bits & IM_EVENT_SNAPSHOT_TEXT);
    else
        rc = lane_release_half(l);
    if (rc == WKIM_OK && kind == IM_EVENT_ERROR)
        rc = lane_set(&l->error, e->error);
    if (kind == IM_EVENT_CLOSE || kind == IM_EVENT_FINISH)
        l->end_reason = e->end_reason;
    l->status = kind == IM_EVENT_ERROR ? IM_LANE_ERROR : kind == IM_EVENT_CANCEL ? IM_LANE_CANCELLED
                                                                                 : IM_LANE_CLOSED;
    return rc;
}

int im_lane_store(struct im_lane *l, const struct im_event *e, enum im_event_kind kind,
                  uint64_t seq)
{
    const bool replaces = kind == IM_EVENT_SNAPSHOT ||
                          (kind >= IM_EVENT_CLOSE && im_lane_takes(l, e) && !e->private_key.n);
    const bool keeps = kind >= IM_EVENT_CLOSE && !replaces && im_lane_has_whole_snapshot(l);
    const wkim_slice whole = replaces ? im_event_whole_snapshot(e) : WK_LIT("");
    int rc = WKIM_OK;

    if (kind == IM_EVENT_SNAPSHOT) {
        bool text = e->bits & IM_EVENT_TEXT_WHOLE;
        l->rewritten |= lane_may_erase(l, e);
        rc = lane_replace(l, e, text ? e->delta : e->payload, text);
        if (e->opens)
            l->status = IM_LANE_OPEN;
    } else if (kind >= IM_EVENT_CLOSE) {
        rc = lane_end(l, e, kind);
    }
    if (rc == WKIM_OK)
        rc = lane_set(&l->event_id, e->event_id);
    if (rc == WKIM_OK)
        rc = lane_set(&l->type, e->type);
    /* Ending a private lane neither publishes it nor gives it to somebody else. */
    const bool kept = im_lane_private(l);
    if (rc == WKIM_OK && (!kept || e->visibility.n))
        rc = lane_set(&l->visibility, e->visibility);
    if (rc == WKIM_OK && (!l->from_uid.n || (!kept && kind < IM_EVENT_CLOSE)))
        rc = lane_set(&l->from_uid, e->from_uid);
    if (rc == WKIM_OK && !keeps)
        rc = lane_set(&l->kept, kind == IM_EVENT_CUSTOM ? e->payload : whole);
    if (rc == WKIM_OK && kind == IM_EVENT_FINISH)
        rc = lane_set(&l->routing, e->routing_json);
    if (e->attempt)
        l->attempt = e->attempt;
    l->message_id = e->message_id;
    l->occurred_ms = e->occurred_ms ? e->occurred_ms : e->now_ms;
    l->seq = seq;
    im_lane_note_row(l);
    return rc;
}

int im_lane_settle(struct im_lane *l, const struct im_lane *finish)
{
    if (lane_release_half(l) != WKIM_OK)
        return WKIM_ENOMEM;
    if (l->status != IM_LANE_OPEN)
        return WKIM_OK;
    l->status = IM_LANE_CLOSED;
    l->settled = true;
    l->end_reason = finish->end_reason;
    l->seq = finish->seq;
    l->occurred_ms = finish->occurred_ms;
    if (!im_lane_has_whole_snapshot(l))
        wk_buf_clear(&l->kept);
    int rc = lane_set(&l->event_id, wk_buf_slice(&finish->event_id));
    return rc == WKIM_OK ? lane_set(&l->type, wk_buf_slice(&finish->type)) : rc;
}

/* ---- rows ------------------------------------------------------------------------------------ */

static int lane_half_bit(const struct im_lane *l)
{
    return l->saves_half && l->first_half ? BIT_HALF : 0;
}

/* Takes the half from the end of what c has left. */
static uint16_t lane_cut_half(struct wk_cursor *c, uint8_t bits)
{
    if (!(bits & BIT_HALF))
        return 0;
    if (wk_cursor_left(c) < sizeof(uint16_t)) {
        c->bad = true;
        return 0;
    }
    c->end -= sizeof(uint16_t);
    struct wk_cursor tail = wk_cursor(wk_slice(c->end, sizeof(uint16_t)));
    return wk_cursor_u16(&tail);
}

/* Takes the format from the start of c, and the attempt from its end. */
static uint8_t lane_cut_format(struct wk_cursor *c, uint64_t *attempt)
{
    const uint8_t format = wk_cursor_u8(c);

    *attempt = 0;
    if (!(format & FORMAT_WITH_ATTEMPT) || wk_cursor_left(c) < sizeof(*attempt))
        return format;
    c->end -= sizeof(*attempt);
    struct wk_cursor tail = wk_cursor(wk_slice(c->end, sizeof(*attempt)));
    *attempt = wk_cursor_u64(&tail);
    return format & (uint8_t)~FORMAT_WITH_ATTEMPT;
}

static void lane_put_format(struct wk_buf *out, const struct im_lane *l, int format)
{
    wk_buf_u8(out, (uint8_t)(format | (l->attempt ? FORMAT_WITH_ATTEMPT : 0)));
}

static void lane_put_end(struct wk_buf *out, const struct im_lane *l)
{
    if (lane_half_bit(l))
        wk_buf_u16(out, l->first_half);
    if (l->attempt)
        wk_buf_u64(out, l->attempt);
}

void im_lane_row_encode(struct wk_buf *out, const struct im_lane *l)
{
    const bool seen = l->saves_seen && l->seen.n;
    const bool intact = l->saves_intact && !l->rewritten && !im_lane_terminal(l);

    lane_put_format(
        out, l, (seen ? ROW_FORMAT_SEEN : ROW_FORMAT) | (l->routing.n ? FORMAT_WITH_ROUTING : 0));
    wk_buf_u8(out, l->status);
    wk_buf_u8(out, (uint8_t)((l->text ? 1 : 0) | (l->has_snapshot ? 2 : 0) |
                             (l->edited ? BIT_EDITED : 0) | (intact ? BIT_INTACT : 0) |
                             (l->has_gap ? BIT_GAP : 0) |
                             (l->seals && l->saves_seal ? BIT_SEALS : 0) | lane_half_bit(l) |
                             (seen && l->reuses_ids ? BIT_REUSES_IDS : 0)));
    wk_buf_u8(out, l->end_reason);
    wk_buf_u64(out, l->seq);
    wk_buf_u64(out, l->occurred_ms);
    wk_buf_u64(out, (uint64_t)l->message_id);
    wk_buf_u64(out, l->chunk_next);
    wk_buf_str(out, wk_buf_slice(&l->event_id));
    wk_buf_str(out, wk_buf_slice(&l->type));
    wk_buf_str(out, wk_buf_slice(&l->visibility));
    wk_buf_str(out, wk_buf_slice(&l->error));
    wk_buf_str(out, wk_buf_slice(&l->from_uid));
    wk_buf_str(out, wk_buf_slice(&l->snapshot));
    wk_buf_str(out, wk_buf_slice(&l->kept));
    if (seen)
        wk_buf_str(out, wk_buf_slice(&l->seen));
    if (l->routing.n)
        wk_buf_str(out, wk_buf_slice(&l->routing));
    lane_put_end(out, l);
}

static int lane_row_read(struct im_lane *l, wkim_slice in, bool keeps_texts)
{
    struct wk_buf *const texts[] = { &l->event_id, &l->type,     &l->visibility, &l->error,
                                     &l->from_uid, &l->snapshot, &l->kept,       &l->seen };
    struct wk_cursor c = wk_cursor(in);
    const uint8_t first = lane_cut_format(&c, &l->attempt);
    const uint8_t format = first & (uint8_t)~FORMAT_WITH_ROUTING;
    size_t n_texts = sizeof(texts) / sizeof(texts[0]) - (format == 1) - (format <= ROW_FORMAT);

    if (format == 0 || format > ROW_FORMAT_SEEN)
        return WKIM_ECORRUPT;
    l->status = wk_cursor_u8(&c);
    uint8_t bits = wk_cursor_u8(&c);
    l->first_half = lane_cut_half(&c, bits);
    l->saves_half = l->first_half != 0;
    l->text = bits & 1;
    l->has_snapshot = bits & 2;
    l->end_reason = wk_cursor_u8(&c);
    l->seq = wk_cursor_u64(&c);
    l->occurred_ms = wk_cursor_u64(&c);
    l->message_id = (int64_t)wk_cursor_u64(&c);
    l->chunk_first = l->chunk_next = wk_cursor_u64(&c);
    for (size_t i = 0; i < n_texts; i++) {
        const wkim_slice text = wk_cursor_str(&c);
        if (keeps_texts && lane_set(texts[i], text) != WKIM_OK)
            return WKIM_ENOMEM;
    }
    const wkim_slice routing = first & FORMAT_WITH_ROUTING ? wk_cursor_str(&c) : WK_LIT("");
    if (keeps_texts && lane_set(&l->routing, routing) != WKIM_OK)
        return WKIM_ENOMEM;
    l->edited = bits & BIT_EDITED;
    l->has_gap = bits & BIT_GAP;
    l->rewritten = l->has_snapshot && !(bits & BIT_INTACT);
    l->seals = l->saves_seal = bits & BIT_SEALS;
    l->reuses_ids = bits & BIT_REUSES_IDS;
    l->saves_seen = l->seen.n != 0;
    l->seen_saved = l->seen.n;
    return c.bad || wk_cursor_left(&c) || l->status > IM_LANE_CANCELLED ? WKIM_ECORRUPT : WKIM_OK;
}

int im_lane_row_decode(struct im_lane *l, wkim_slice in)
{
    return lane_row_read(l, in, true);
}

bool im_lane_row_is_valid(wkim_slice in)
{
    return lane_row_read(&(struct im_lane){ .status = IM_LANE_NONE }, in, false) == WKIM_OK;
}

/* A lane that has ended reads a chunk, but keeps nothing of it. */
bool im_lane_chunk_is_valid(wkim_slice in)
{
    return im_lane_chunk_apply(&(struct im_lane){ .status = IM_LANE_CANCELLED }, 0, in) == WKIM_OK;
}

void im_lane_chunk_encode(struct wk_buf *out, const struct im_lane *l)
{
    size_t from = l->unsaved_whole ? 0 : l->unsaved_from;
    const bool seen = l->saves_seen && l->seen_saved < l->seen.n;

    lane_put_format(out, l, seen ? CHUNK_FORMAT_SEEN : CHUNK_FORMAT);
    wk_buf_u8(out, (uint8_t)((l->text ? 1 : 0) | (l->unsaved_whole ? 2 : 0) |
                             (l->edited ? BIT_EDITED : 0) | lane_half_bit(l) |
                             (l->has_gap ? BIT_GAP : 0) | (l->ahead ? CHUNK_BIT_AHEAD : 0) |
                             (seen && l->reuses_ids ? BIT_REUSES_IDS : 0)));
    wk_buf_str(out, wk_buf_slice(&l->visibility));
    wk_buf_str(out, wk_buf_slice(&l->from_uid));
    if (seen)
        wk_buf_str(out, wk_slice(l->seen.p + l->seen_saved, l->seen.n - l->seen_saved));
    wk_buf_bytes(out, l->snapshot.p ? l->snapshot.p + from : NULL, l->snapshot.n - from);
    lane_put_end(out, l);
}

int im_lane_chunk_apply(struct im_lane *l, uint64_t number, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);
    uint64_t attempt;
    const uint8_t format = lane_cut_format(&c, &attempt);

    if (format != CHUNK_FORMAT && format != CHUNK_FORMAT_SEEN)
        return WKIM_ECORRUPT;
    uint8_t bits = wk_cursor_u8(&c);
    const uint16_t first_half = lane_cut_half(&c, bits);
    wkim_slice visibility = wk_cursor_str(&c), from = wk_cursor_str(&c);
    wkim_slice seen = format == CHUNK_FORMAT_SEEN ? wk_cursor_str(&c) : wk_slice(NULL, 0);
    wkim_slice text = wk_cursor_rest(&c);
    if (c.bad)
        return WKIM_ECORRUPT;
    if (number < l->chunk_first || im_lane_terminal(l))
        return WKIM_OK;
    if (seen.n && im_lane_repeat_make_room(l) != WKIM_OK)
        return WKIM_ENOMEM;
    wk_buf_bytes(&l->seen, seen.p, seen.n);
    l->edited |= (bits & BIT_EDITED) != 0;
    l->reuses_ids |= (bits & BIT_REUSES_IDS) != 0;
    l->saves_seen = l->seen.n != 0;
    l->seen_saved = l->seen.n;
    if (bits & 2 || text.n)
        lane_drop_whole_snapshot(l);
    if (bits & 2) {
        l->rewritten |= lane_is_cut_by(l, text, bits & 1);
        wk_buf_clear(&l->snapshot);
    }
    wk_buf_bytes(&l->snapshot, text.p, text.n);
    l->text = bits & 1;
    l->has_snapshot = true;
    l->status = IM_LANE_OPEN;
    l->first_half = first_half;
    l->saves_half = first_half != 0;
    l->ahead = bits & CHUNK_BIT_AHEAD;
    l->has_gap = bits & BIT_GAP;
    l->attempt = attempt;
    l->chunk_next = number + 1;
    int rc = lane_set(&l->visibility, visibility);
    if (rc == WKIM_OK && from.n)
        rc = lane_set(&l->from_uid, from);
    return l->snapshot.oom || l->seen.oom ? WKIM_ENOMEM : rc;
}

void im_lane_strip_ids(struct wk_buf *row, bool chunk)
{
    const size_t bits_at = chunk ? 1 : 2;

    if (row->n > sizeof(uint64_t) && row->p[0] & FORMAT_WITH_ATTEMPT) {
        row->p[0] &= (uint8_t)~FORMAT_WITH_ATTEMPT;
        row->n -= sizeof(uint64_t);
    }
    if (row->n > bits_at)
        row->p[bits_at] &= (uint8_t)~BIT_INTACT;
    if (row->n > bits_at + sizeof(uint16_t) && row->p[bits_at] & BIT_HALF) {
        row->p[bits_at] &= (uint8_t)~BIT_HALF;
        row->n -= sizeof(uint16_t);
    }
    struct wk_cursor c = wk_cursor(wk_buf_slice(row));

    (void)wk_cursor_bytes(&c, chunk ? 2 : 4 + 4 * sizeof(uint64_t));
    for (int texts = chunk ? 2 : 7; texts; texts--)
        (void)wk_cursor_str(&c);
    const size_t at = row->n - wk_cursor_left(&c);
    (void)wk_cursor_str(&c);
    if (c.bad || row->p[0] != (chunk ? CHUNK_FORMAT_SEEN : ROW_FORMAT_SEEN))
        return;
    row->p[0] = chunk ? CHUNK_FORMAT : ROW_FORMAT;
    memmove(row->p + at, row->p + row->n - wk_cursor_left(&c), wk_cursor_left(&c));
    row->n = at + wk_cursor_left(&c);
}

wkim_slice im_lane_writer(wkim_slice row, bool chunk)
{
    struct wk_cursor c = wk_cursor(row);

    (void)wk_cursor_bytes(&c, chunk ? 2 : 4 + 4 * sizeof(uint64_t));
    for (int texts = chunk ? 1 : 4; texts; texts--)
        (void)wk_cursor_str(&c);
    return wk_cursor_str(&c);
}
