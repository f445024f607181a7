/* One look of a keeper at the store, on a reader thread: which commands are due. */
#include "im/history/internal.h"
#include "base/be64.h"
#include "base/clock.h"
#include "im/channel/bounds.h"
#include "im/channel/limits.h"
#include "im/channel/msgno.h"
#include "im/channel/revision.h"
#include "im/message/tombstone.h"
#include "im/event/event.h"
#include "im/parent.h"
#include "im/skipped.h"

#define CHANNELS_ERASED 128     /* in one look */
#define STREAMS_MAX 64          /* messages with events in one piece: each costs the shard reads */
#define ROOTS_MAX 256           /* in one piece of a channel with threads, which end with it */
#define READ_ROWS 65536         /* of one channel in one look */
#define READ_BYTES (16u << 20)
#define OVER_MAX 256            /* messages whose time is over in one look */
#define SIZES_WORTH 65536       /* bytes added up that are written down */
#define HOLES_KEPT_S 2592000    /* at most, in a channel without messages */

void im_look_fini(struct im_look *l)
{
    wk_buf_fini(&l->cursor);
    wk_buf_fini(&l->edits);
    wk_buf_fini(&l->out);
}

void im_look_set_cursor(struct im_look *l, wkim_slice at)
{
    wk_buf_clear(&l->cursor);
    wk_buf_bytes(&l->cursor, at.p, at.n);
    if (l->cursor.oom)
        l->rc = WKIM_ENOMEM;
}

void im_look_emit(struct im_look *l, uint16_t op, struct wk_buf *body)
{
    wk_buf_u16(&l->out, op);
    wk_buf_str(&l->out, wk_buf_slice(body));
    l->out.oom |= body->oom;
    if (l->out.oom)
        l->rc = WKIM_ENOMEM;
}

static void look_emit_tombstones(struct im_look *l, struct wk_buf *request_take)
{
    if (request_take->n || request_take->oom)
        im_look_emit(l, IM_TOMBSTONES, request_take);
    wk_buf_fini(request_take);
}

static int look_channel_get(const struct im_look *l, const struct wk_channel_key *key,
                            struct wk_row_channel *row)
{
    *row = (struct wk_row_channel){ 0 };
    int rc = wk_channel_get(l->store, l->slot, key, row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* ---- rows below floors ----------------------------------------------------------------------- */

struct piece {
    bool events; /* the channel has some */
    const struct im *im;
    const struct wk_channel_key *key;
    uint64_t to, sized_to, bytes, read, now_ms;
    uint32_t rows, streams;
    bool full;
    uint64_t last_seq; /* of the channel, at least */
    struct wk_buf tombstones;
    struct wk_buf nos; /* repeated str */
};

static int look_add_row(void *arg, uint64_t seq, wkim_slice record)
{
    struct piece *p = arg;
    struct wk_record r;

    if (p->streams == STREAMS_MAX || p->rows == READ_ROWS || p->read >= READ_BYTES) {
        p->full = true;
        p->to = seq - 1;
        return 1;
    }
    p->rows++;
    p->read += record.n;
    if (seq <= p->sized_to)
        p->bytes += record.n;
    if (wk_record_decode(&r, record) != WKIM_OK)
        return 0;
    if (r.version || seq + IM_MSGNO_WINDOW > p->last_seq)
        im_tombstone_add(p->im, &p->tombstones, &r, false, p->now_ms);
    if ((p->events || r.setting & WKIM_SETTING_STREAM) && im_events_shared_name(p->im, &r).n) {
        p->streams++;
        wk_buf_str(&p->nos, r.client_msg_no);
    }
    return 0;
}

static int look_any_row(void *arg, wkim_slice key, wkim_slice value)
{
    (void)key;
    (void)value;
    *(bool *)arg = true;
    return 1;
}

static int look_has_events(const struct im_look *l, const struct wk_channel_key *key, bool *out)
{
    struct wk_buf b = WK_BUF_INIT;
    int rc = WKIM_OK;

    *out = false;
    im_channel_key_encode(&b, key->type, key->id);
    if (b.oom)
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK)
        rc = wk_row_scan(l->store, l->slot, IM_TABLE_LANE, wk_buf_slice(&b), wk_slice(NULL, 0),
                         look_any_row, out);
    if (rc == WKIM_OK)
        rc = wk_row_scan(l->store, l->slot, IM_TABLE_CHUNK, wk_buf_slice(&b), wk_slice(NULL, 0),
                         look_any_row, out);
    wk_buf_fini(&b);
    return rc < 0 ? rc : WKIM_OK;
}

static void look_emit_piece(struct im_look *l, struct piece *p, uint64_t from)
{
    struct wk_buf b = WK_BUF_INIT;
    struct wk_cursor c = wk_cursor(wk_buf_slice(&p->nos));

    im_channel_key_encode(&b, p->key->type, p->key->id);
    wk_buf_u64(&b, from);
    wk_buf_u64(&b, p->to);
    wk_buf_u64(&b, p->bytes);
    wk_buf_bytes(&b, p->nos.p, p->nos.n);
    look_emit_tombstones(l, &p->tombstones);
    im_look_emit(l, IM_ERASE, &b);
    if (p->nos.n) {
        wk_buf_clear(&b);
        while (wk_cursor_left(&c)) {
            im_channel_key_encode(&b, p->key->type, p->key->id);
            wk_buf_str(&b, wk_cursor_str(&c));
        }
        im_look_emit(l, IM_EVENTS_PURGE, &b);
    }
    wk_buf_fini(&b);
}

static int look_skips(const struct im_look *l, const struct wk_channel_key *key,
                      struct im_skips *out)
{
    return im_skips_get(wk_cluster_slot(l->im->opt.cluster, l->slot), key, out);
}

/* Takes at most *left numbers; what is not done is told in more. */
static void look_erase_channel(struct im_look *l, const struct wk_channel_key *key, uint64_t *left)
{
    struct wk_row_channel row;
    struct piece p = { .im = l->im, .key = key, .now_ms = l->now_ms };
    struct im_skips skips;

    int rc = look_channel_get(l, key, &row);
    if (rc == WKIM_OK)
        rc = look_skips(l, key, &skips);
    if (rc != WKIM_OK || row.erased_to + 1 >= row.retained_from) {
        l->rc = rc;
        return;
    }
    uint64_t from = row.erased_to + 1, all = row.retained_from - from;
    p.to = all > *left ? from + *left - 1 : row.retained_from - 1;
    if (row.has_threads && p.to - from >= ROOTS_MAX)
        p.to = from + ROOTS_MAX - 1;
    const struct im_skip *skip = im_skips_from(&skips, from);
    const bool skipped = skip && skip->first <= from;
    if (skipped) /* a piece of its own, however long */
        p.to = skip->last < row.retained_from ? skip->last : row.retained_from - 1;
    else if (skip && skip->first <= p.to)
        p.to = skip->first - 1;
    p.sized_to = row.sized_to;
    p.last_seq = row.last_seq_floor;
    rc = look_has_events(l, key, &p.events);
    /* Without events, sizes and tombstones nobody needs to know what is erased. */
    if (rc == WKIM_OK &&
        (p.events || row.sized_to >= from || im_tombstones_wanted(l->im, &row, p.to)))
        rc = wk_message_scan(l->store, l->slot, key, from, p.to, false, look_add_row, &p);
    if (rc >= 0 && p.nos.oom)
        rc = WKIM_ENOMEM;
    if (rc < 0) {
        l->rc = rc;
    } else if (p.to >= from) {
        look_emit_piece(l, &p, from);
        l->erase += skipped ? 0 : p.to - from + 1;
        *left -= skipped ? 1 : p.to - from + 1;
    }
    if (p.to + 1 < row.retained_from)
        l->more = true;
    wk_buf_fini(&p.nos);
    wk_buf_fini(&p.tombstones);
}

struct channels {
    struct wk_buf keys; /* repeated key */
    uint32_t n;
};

static int look_add_channel(void *arg, wkim_slice key, wkim_slice value)
{
    struct channels *c = arg;
    (void)value;

    c->n++;
    wk_buf_bytes(&c->keys, key.p, key.n);
    return c->keys.oom ? WKIM_ENOMEM : c->n == CHANNELS_ERASED;
}

void im_look_erase(struct im_look *l)
{
    struct channels ch = { .n = 0 };
    uint32_t trim = l->im->opt.retention.trim;
    uint64_t left = trim && trim < IM_ERASE_MAX ? trim : IM_ERASE_MAX;
    int rc = wk_row_scan(l->store, l->slot, IM_TABLE_ERASE, wk_slice(NULL, 0), wk_slice(NULL, 0),
                         look_add_channel, &ch);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&ch.keys));

    l->rc = rc < 0 ? rc : WKIM_OK;
    l->more = rc == 1;
    while (l->rc == WKIM_OK && wk_cursor_left(&c) && !c.bad) {
        struct wk_channel_key key;
        if (left == 0) {
            l->more = true;
            break;
        }
        im_channel_key_decode(&c, &key);
        if (!c.bad)
            look_erase_channel(l, &key, &left);
    }
    wk_buf_fini(&ch.keys);
}

/* ---- messages whose time is over ------------------------------------------------------------- */

struct over {
    struct im_look *look;
    uint32_t n;
    struct wk_buf keys; /* repeated key of IM_TABLE_EXPIRY */
};

static int look_add_over(void *arg, wkim_slice key, wkim_slice value)
{
    struct over *o = arg;
    struct wk_cursor c = wk_cursor(key);
    const uint64_t expires_ms = wk_cursor_u64(&c);
    (void)value;

    if (expires_ms > o->look->age_ms)
        return 2;
    if (expires_ms < o->look->vacant_to_ms)
        o->look->vacant_to_ms = expires_ms;
    if (o->n == OVER_MAX) {
        im_look_set_cursor(o->look, key);
        return o->look->rc < 0 ? o->look->rc : 1;
    }
    o->n++;
    wk_buf_bytes(&o->keys, key.p, key.n);
    return o->keys.oom ? WKIM_ENOMEM : 0;
}

static void look_over_one(struct im_look *l, struct wk_cursor *c, struct wk_buf *b)
{
    struct wk_buf row = WK_BUF_INIT, tombstones = WK_BUF_INIT;
    struct wk_channel_key key;
    struct wk_record r;

    uint64_t time = wk_cursor_u64(c);
    im_channel_key_decode(c, &key);
    uint64_t seq = wk_cursor_u64(c);
    int rc = c->bad ? WKIM_ECORRUPT : wk_message_get(l->store, l->slot, &key, seq, &row);
    const bool expires = rc == WKIM_OK && wk_record_decode(&r, wk_buf_slice(&row)) == WKIM_OK &&
                         im_hidden(l->im, &r, UINT64_MAX);
    const bool stamped_early = expires && !im_hidden(l->im, &r, l->age_ms);
    if ((rc == WKIM_OK && !stamped_early) || rc == WKIM_ENOTFOUND) {
        struct im_over_item item = { .over_ms = time, .key = key, .seq = seq };

        if (expires) { /* otherwise it was deleted before, or it stays: only the row goes */
            item.bytes = (uint32_t)row.n;
            item.event_no = im_events_shared_name(l->im, &r);
            im_tombstone_add(l->im, &tombstones, &r, false, l->now_ms);
            look_emit_tombstones(l, &tombstones);
            l->over++;
        }
        im_over_item_encode(b, &item);
        rc = WKIM_OK;
    }
    if (rc != WKIM_OK)
        l->rc = rc;
    wk_buf_fini(&row);
}

void im_look_over(struct im_look *l)
{
    struct over o = { .look = l };
    struct wk_buf b = WK_BUF_INIT;
    uint8_t first[sizeof(uint64_t)];
    const wkim_slice from =
        l->cursor.n ? wk_buf_slice(&l->cursor) : wk_put_be64(first, l->expired_from_ms);

    if (!l->cursor.n)
        l->vacant_to_ms = l->age_ms;
    int rc = wk_row_scan(l->store, l->slot, IM_TABLE_EXPIRY, WK_LIT(""), from, look_add_over, &o);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&o.keys));

    l->rc = rc < 0 ? rc : WKIM_OK;
    l->more = rc == 1;
    while (l->rc == WKIM_OK && wk_cursor_left(&c))
        look_over_one(l, &c, &b);
    if (l->rc == WKIM_OK && b.n)
        im_look_emit(l, IM_OVER, &b);
    wk_buf_fini(&b);
    wk_buf_fini(&o.keys);
}

/* ---- limits ---------------------------------------------------------------------------------- */

struct history {
    const struct wk_channel_key *key;
    struct wk_row_channel row;
    struct wk_keep keep;
    uint64_t first, last;
    uint64_t target;            /* the floor is to be raised to here */
    uint64_t after, to, bytes;  /* sizes that were added up */
    uint64_t due_ms;
};

static void look_lift(struct history *h, uint64_t target)
{
    if (target > h->target)
        h->target = target;
}

static uint64_t look_after(uint64_t ms, uint64_t seconds)
{
    return seconds < (IM_NEVER - ms) / 1000 ? ms + seconds * 1000 + 1 : IM_NEVER;
}

struct ageing {
    struct im_look *look;
    struct history *history;
    uint64_t rows, bytes;
};

/* Stops at the first message that stays.  Times need not grow with the numbers, so a later one that
 * is old says nothing about it. */
static int look_take_oldest(void *arg, uint64_t seq, wkim_slice record)
{
    struct ageing *a = arg;
    struct history *h = a->history;
    struct wk_record r;
    const uint64_t stamp_ms = wk_record_decode(&r, record) == WKIM_OK ? r.timestamp_ms : 0;
    const uint64_t stored_ms = wk_clock_stamped_ms(a->look->im->opt.clock, stamp_ms);
    const uint64_t due_ms = h->keep.age_s ? look_after(stored_ms, h->keep.age_s) : IM_NEVER;

    if (due_ms > a->look->age_ms) {
        h->due_ms = due_ms;
        /* Holes at the beginning become part of what is cut off. */
        if (h->row.holed_to >= h->first && h->row.holed_to > h->target)
            look_lift(h, seq - 1);
        return 1;
    }
    look_lift(h, seq);
    a->bytes += record.n;
    a->look->more = ++a->rows == READ_ROWS || a->bytes >= READ_BYTES;
    return a->look->more;
}

static int look_by_age(struct im_look *l, struct history *h)
{
    const int rc = wk_message_scan(l->store, l->slot, h->key,
                                   h->target < h->first ? h->first : h->target + 1, h->last, false,
                                   look_take_oldest, &(struct ageing){ .look = l, .history = h });

    return rc < 0 ? rc : WKIM_OK;
}

struct sum {
    uint64_t bytes, rows, last, enough;
};

static int look_add_size(void *arg, uint64_t seq, wkim_slice record)
{
    struct sum *s = arg;

    s->bytes += record.n;
    s->last = seq;
    return s->bytes >= s->enough || ++s->rows == READ_ROWS;
}

/* What was stored since the last time is added up, then the oldest are counted off. */
static int look_by_size(struct im_look *l, struct history *h)
{
    uint64_t at = h->row.sized_to > h->row.erased_to ? h->row.sized_to : h->row.erased_to;
    uint64_t total = h->row.sized_to > h->row.erased_to ? h->row.sized_bytes : 0;
    struct sum s = { .enough = READ_BYTES, .last = at };

    int rc = wk_message_scan(l->store, l->slot, h->key, at + 1, h->last, false, look_add_size, &s);
    if (rc < 0)
        return rc;
    h->after = at;
    h->to = rc == 1 ? s.last : h->last;
    h->bytes = s.bytes;
    total += s.bytes;
    if (h->to < h->last) {
        l->more = true; /* the rest of this channel comes in the next look */
        return WKIM_OK;
    }
    bool erasing = h->row.erased_to + 1 < h->row.retained_from;
    if (erasing || total <= h->keep.bytes)
        return WKIM_OK;
    s = (struct sum){ .enough = total - h->keep.bytes };
    rc = wk_message_scan(l->store, l->slot, h->key, h->first, h->last, false, look_add_size, &s);
    if (rc >= 0)
        look_lift(h, s.last);
    return rc < 0 ? rc : WKIM_OK;
}

static void look_emit_trim(struct im_look *l, const struct history *h)
{
    bool trim = h->target >= h->first;
    bool sizes = h->to > h->after && (trim || h->to < h->last || h->bytes >= SIZES_WORTH);
    struct wk_buf b = WK_BUF_INIT;

    if (!trim && !sizes)
        return;
    im_trim_encode(&b, &(struct im_trim){ .key = *h->key, .through = trim ? h->target : 0,
                                          .sized_after = sizes ? h->after : 0,
                                          .sized_to = sizes ? h->to : 0,
                                          .sized_bytes = sizes ? h->bytes : 0 });
    im_look_emit(l, IM_TRIM, &b);
    wk_buf_fini(&b);
}

/* Commands and threads obey the limits of the channel they belong to. */
static int look_limits_of(const struct im_look *l, struct history *h)
{
    const wkim_channel_id id = im_key_id(h->key);
    struct wk_channel_key base = { h->key->type, id.base };
    struct wk_row_channel row = h->row;
    struct wk_thread_id room;
    int rc = WKIM_OK;

    if (row.root_seq)
        base = im_parent_key(h->key, &room);
    if (id.command || row.root_seq)
        rc = look_channel_get(l, &base, &row);
    if (l->old_limits_sleep && im_limits_may_sleep(&row.keep))
        row.keep.set = 0;
    h->keep = im_limits_of(&l->limits, &row.keep);
    return rc;
}

static int look_messages(struct im_look *l, struct history *h)
{
    int rc = WKIM_OK;

    if (h->keep.messages && h->last - h->first >= h->keep.messages) {
        struct im_skips skips;
        rc = look_skips(l, h->key, &skips);
        look_lift(h, im_skips_back(&skips, h->last, h->keep.messages));
    }
    if (rc == WKIM_OK && (h->keep.age_s || h->row.holed_to >= h->first))
        rc = look_by_age(l, h);
    return rc == WKIM_OK && h->keep.bytes ? look_by_size(l, h) : rc;
}

/* Holes tell clients what became of their messages, so they stay for a while after the last
 * change.  A revision is the time of that in microseconds. */
static int look_only_holes(const struct im_look *l, struct history *h)
{
    const bool sooner = h->keep.age_s && h->keep.age_s < HOLES_KEPT_S;
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    const int rc = wk_row_get(l->store, l->slot, IM_TABLE_REVISION,
                              im_key_with_name(&k, h->key, WK_LIT("")), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));

    h->due_ms = look_after(wk_cursor_u64(&c) / 1000, sooner ? h->keep.age_s : HOLES_KEPT_S);
    if (h->due_ms <= l->age_ms)
        look_lift(h, h->row.holed_to);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

uint64_t im_look_channel(struct im_look *l, const struct wk_channel_key *key)
{
    struct history h = { .key = key, .due_ms = IM_NEVER };
    int rc = look_channel_get(l, key, &h.row);

    if (rc == WKIM_OK)
        rc = look_limits_of(l, &h);
    h.first = h.row.retained_from ? h.row.retained_from : 1;
    if (rc == WKIM_OK)
        rc = wk_message_last_seq(l->store, l->slot, key, h.first, &h.last);
    if (rc == WKIM_OK)
        rc = look_messages(l, &h);
    else if (rc == WKIM_ENOTFOUND)
        rc = h.row.holed_to >= h.first ? look_only_holes(l, &h) : WKIM_OK;
    if (rc == WKIM_OK)
        look_emit_trim(l, &h);
    else
        l->rc = rc;
    return h.due_ms;
}
