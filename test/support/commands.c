#include "commands.h"
#include <stdio.h>
#include <string.h>
#include <wkim/channel.h>
#include "base/limits.h"
#include "im/history_requests.h"
#include "im/erasure/erasure.h"
#include "im/answer.h"
#include "im/event/internal.h"
#include "im/feed/feed.h"
#include "im/im.h"
#include "im/import/import.h"
#include "im/records/records.h"
#include "im/update/update.h"

#define WINDOW 10240 /* of numbers in which a repeat is looked for (im/channel/msgno.c) */

void commands_init(struct commands *c, uint64_t seed)
{
    *c = (struct commands){ .now_ms = 1700000000000 };
    wk_rng_seed(&c->rng, seed);
}

uint64_t commands_roll(struct commands *c, uint64_t n)
{
    uint64_t v = 0;

    if (c->choices.n == 0)
        return wk_rng_below(&c->rng, n);
    for (uint64_t left = n - 1; left && c->choices.n; left >>= 8) {
        v = v << 8 | *c->choices.p++;
        c->choices.n--;
    }
    return v % n;
}

#define roll(n) commands_roll(c, n)

static bool one_of(struct commands *c, uint64_t n)
{
    return roll(n) == 0;
}

/* ---- words ----------------------------------------------------------------------------------- */

/* Lengths where something changes: of an id with and without the suffix, of a pair, of a key. */
static const size_t limits[] = { 1,
                                 WK_UID_BYTES_MAX,
                                 WK_CHANNEL_ID_BYTES_MAX,
                                 WK_ID_BYTES_MAX,
                                 WK_ID_BYTES_MAX + 7,
                                 /* those up to here are of ids */
                                 WK_PLUGIN_NO_BYTES_MAX,
                                 2 * WK_ID_BYTES_MAX,
                                 2 * WK_ID_BYTES_MAX + 32,
                                 WK_PROTO_STRING_BYTES_MAX,
                                 65534 };
#define LIMITS (sizeof(limits) / sizeof(limits[0]))
#define ID_LIMITS 5
static const char *const ends[] = { "", "____cmd", "@u1", "|u1", "u1@u2____cmd" };
#define ENDS (sizeof(ends) / sizeof(ends[0]))

static void word(struct wk_buf *out, size_t n, char fill, const char *end)
{
    const size_t tail = strlen(end);

    for (size_t i = tail; i < n; i++)
        wk_buf_u8(out, (uint8_t)fill);
    wk_buf_bytes(out, end, tail < n ? tail : n);
}

static void long_word(struct commands *c, struct wk_buf *out)
{
    const char fill = "a@ \xff"[roll(4)];

    word(out, limits[roll(LIMITS)] + roll(3) - 1, fill, ends[roll(ENDS)]);
}

static void uid(struct commands *c, struct wk_buf *out)
{
    if (c->named.id.p && !one_of(c, 3))
        wk_buf_bytes(out, c->named.id.p, c->named.id.n);
    else if (c->edges && one_of(c, 300))
        long_word(c, out);
    else if (one_of(c, 60))
        wk_buf_printf(out, "%s", one_of(c, 2) ? WKIM_SYSTEM_UID : "u1____cmd");
    else
        wk_buf_printf(out, "u%u", (unsigned)roll(5));
}

static uint8_t channel_type(struct commands *c)
{
    if (c->named.id.p)
        return c->named.type;
    return (uint8_t)(roll(3) ? 1 + roll(2) : roll(14));
}

static void channel_id(struct commands *c, uint8_t type, struct wk_buf *out)
{
    struct wk_buf a = WK_BUF_INIT, b = WK_BUF_INIT;

    if (c->named.id.p) {
        wk_buf_bytes(out, c->named.id.p, c->named.id.n);
        return;
    }
    if (c->edges && one_of(c, 200)) {
        long_word(c, out);
        return;
    }
    if (type == WKIM_CHANNEL_PERSON || type == WKIM_CHANNEL_AGENT) {
        uid(c, &a);
        uid(c, &b);
        if (one_of(c, 4)) /* the flags and lists of a person */
            wk_buf_bytes(out, a.p, a.n);
        else
            wk_channel_id_put(out, type, wk_buf_slice(&a), wk_buf_slice(&b), false);
    } else {
        wk_buf_printf(out, "%s", (const char *[]){ "g0", "g1", "g2", "u1", "u1|g" }[roll(5)]);
    }
    if (one_of(c, 5))
        wk_buf_bytes(out, "____cmd", 7);
    wk_buf_fini(&a);
    wk_buf_fini(&b);
}

/* One channel is named more often, so that commands meet. */
static bool favoured(struct commands *c)
{
    return !c->named.id.p && (c->busy ? !one_of(c, 50) : one_of(c, 4));
}

/* ---- parts of requests ----------------------------------------------------------------------- */

static void put_uid(struct commands *c, struct wk_buf *out)
{
    struct wk_buf b = WK_BUF_INIT;

    uid(c, &b);
    wk_buf_str(out, wk_buf_slice(&b));
    wk_buf_fini(&b);
}

static void put_uids(struct commands *c, struct wk_buf *out)
{
    for (uint64_t n = roll(4); n; n--)
        put_uid(c, out);
}

static void put_key(struct commands *c, struct wk_buf *out)
{
    struct wk_buf b = WK_BUF_INIT;
    const bool known = favoured(c);
    const uint8_t type = known ? WKIM_CHANNEL_GROUP : channel_type(c);

    if (known)
        wk_buf_printf(&b, "g0");
    else
        channel_id(c, type, &b);
    im_channel_key_encode(out, type, wk_buf_slice(&b));
    wk_buf_fini(&b);
}

static void put_word(struct commands *c, struct wk_buf *out, const char *letter, unsigned of)
{
    struct wk_buf b = WK_BUF_INIT;

    if (c->edges && one_of(c, 200))
        long_word(c, &b);
    else if (!one_of(c, 10))
        wk_buf_printf(&b, "%s%u", letter, (unsigned)roll(of));
    wk_buf_str(out, wk_buf_slice(&b));
    wk_buf_fini(&b);
}

static void put_seq(struct commands *c, struct wk_buf *out)
{
    wk_buf_u64(out, one_of(c, 40) ? UINT64_MAX - roll(3) : roll(80));
}

/* ---- operations ------------------------------------------------------------------------------ */

static void number(struct commands *c, unsigned of, struct wk_buf *out)
{
    if (!c->busy) {
        wk_buf_printf(out, "n%u", (unsigned)roll(of));
        return;
    }
    /* Mostly new; a repeat lies around the end of the window. */
    uint64_t back = one_of(c, 3) ? WINDOW - 3 + roll(6) : roll(2 * WINDOW);
    uint64_t n = one_of(c, 10) && c->sent > back ? c->sent - back : ++c->sent;
    wk_buf_printf(out, "n%llu", (unsigned long long)n);
}

static void op_send(struct commands *c, struct wk_buf *out)
{
    struct wk_buf id = WK_BUF_INIT, from = WK_BUF_INIT, uids = WK_BUF_INIT, no = WK_BUF_INIT;
    const bool plain = favoured(c);
    const uint8_t type = plain ? WKIM_CHANNEL_GROUP : channel_type(c);

    if (plain) {
        wk_buf_printf(&id, "g0");
        wk_buf_printf(&from, "u0");
    } else {
        channel_id(c, type, &id);
        uid(c, &from);
    }
    if (c->edges && one_of(c, 300))
        long_word(c, &no);
    else if (plain || !one_of(c, 6))
        number(c, plain ? 8 : 60, &no);
    struct wk_record r = { .flags = (uint8_t)(one_of(c, 3) ? roll(256) : 0),
                           .setting = (uint8_t)(one_of(c, 6) ? roll(256) : 0),
                           .channel_type = type,
                           .message_id = ++c->message_id,
                           .timestamp_ms = c->now_ms,
                           .expire_s = one_of(c, 8) ? (uint32_t)roll(9) : 0,
                           .channel_id = wk_buf_slice(&id),
                           .from_uid = wk_buf_slice(&from),
                           .client_msg_no = wk_buf_slice(&no),
                           .payload = wk_str(plain || !one_of(c, 3) ? "text" : "other") };
    static const uint8_t long_payload[2100]; /* writes a row of fingerprints */
    if (r.message_id % 16 == 0)
        r.payload = wk_slice(long_payload, sizeof(long_payload));
    if (r.message_id % 16 > 12)
        r.payload = WK_LIT("{\"mention\":{\"uids\":[\"u0\",\"u1\"]}}");
    r.topic = wk_str(r.message_id % 4 == 1 ? "re:1" : "");
    if (!plain && one_of(c, 100)) /* as behind entries that a repair has left out */
        r.message_seq = roll(3000);
    if (one_of(c, 5))
        put_uids(c, &uids);
    struct im_send_head h = { .bits = plain ? IM_SEND_ONCE : (uint8_t)(roll(256) | IM_SEND_ONCE),
                              .uids = wk_buf_slice(&uids),
                              .device_id = WK_LIT("d") };
    if (one_of(c, 20))
        h.bits &= (uint8_t)~IM_SEND_ONCE;
    commands_send_encode(c, out, h, r);
    wk_buf_fini(&id);
    wk_buf_fini(&from);
    wk_buf_fini(&uids);
    wk_buf_fini(&no);
}

static void op_channel_set(struct commands *c, struct wk_buf *out)
{
    const size_t start = out->n;

    put_key(c, out);
    commands_flags(c, out, start);
}

static void op_channel_delete(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    wk_buf_u8(out, (uint8_t)roll(2));
    wk_buf_u64(out, c->now_ms);
}

static void op_list(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    wk_buf_u8(out, (uint8_t)(one_of(c, 20) ? roll(256) : 1 + roll(3)));
    wk_buf_u8(out, (uint8_t)(1 + roll(4) + (one_of(c, 4) ? 0x80 : 0) + (c->drawn % 2 ? 0x48 : 0)));
    wk_buf_u64(out, c->now_ms);
    put_uids(c, out);
}

static void op_source(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    wk_buf_u8(out, WK_LIST_SOURCE);
    wk_buf_u8(out, (uint8_t)(one_of(c, 3) ? 1 + roll(4) : WKIM_LIST_OP_SET));
    wk_buf_u64(out, c->now_ms);
    put_uids(c, out);
}

static void op_token(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    wk_buf_u8(out, (uint8_t)roll(4));
    wk_buf_u8(out, (uint8_t)roll(3));
    put_word(c, out, "token", 3);
    wk_buf_u64(out, c->now_ms);
}

static void op_token_expiring(struct commands *c, struct wk_buf *out)
{
    op_token(c, out);
    wk_buf_u64(out, c->now_ms + roll(5000));
}

static void op_device_quit(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    wk_buf_u32(out, one_of(c, 2) ? UINT32_MAX : (uint32_t)roll(300));
    wk_buf_u64(out, c->now_ms);
}

static void op_system(struct commands *c, struct wk_buf *out)
{
    wk_buf_u8(out, (uint8_t)roll(2));
    put_uids(c, out);
}

static void op_position(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    put_key(c, out);
    wk_buf_u8(out, (uint8_t)roll(7));
    put_seq(c, out);
    wk_buf_u64(out, c->now_ms);
    put_seq(c, out);
}

static void op_conv_state(struct commands *c, struct wk_buf *out)
{
    op_position(c, out); /* it starts with the same fields */
    wk_buf_u16(out, (uint16_t)roll(8));
    wk_buf_u64(out, (uint64_t)roll(3) - 1);
    wk_buf_u8(out, (uint8_t)roll(2));
    wk_buf_str(out, wk_slice("extra", roll(3)));
}

static void op_registration(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    wk_buf_str(out, wk_slice("a long device id", 1 + roll(14)));
    wk_buf_u64(out, c->now_ms);
    wk_buf_u8(out, (uint8_t)roll(3));
    wk_buf_u8(out, (uint8_t)roll(2));
    for (int text = 0; text < 6; text++)
        wk_buf_str(out, wk_slice("text", 1 + roll(2)));
}

static void op_ensure(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    put_seq(c, out);
    wk_buf_u8(out, (uint8_t)roll(4));
    wk_buf_u64(out, c->now_ms);
    put_uids(c, out);
}

static void op_remove(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    put_uids(c, out);
}

static void op_leave(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    wk_buf_u64(out, c->now_ms);
    put_uids(c, out);
}

static void op_withheld(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    wk_buf_u64(out, c->now_ms);
    for (uint64_t n = roll(4); n; n--) {
        put_key(c, out);
        wk_buf_u8(out, (uint8_t)roll(2));
    }
}

/* Positions and times around those of before: some parts are new, some are not. */
static void op_effects(struct commands *c, struct wk_buf *out)
{
    struct wk_buf request = WK_BUF_INIT;

    wk_buf_u32(out, (uint32_t)roll(2));
    for (uint64_t n = roll(4); n; n--) {
        const bool leave = one_of(c, 3);
        wk_buf_clear(&request);
        (leave ? op_leave : op_ensure)(c, &request);
        wk_buf_u64(out, c->drawn / 32 + roll(3));
        wk_buf_u32(out, (uint32_t)roll(3));
        wk_buf_u64(out, one_of(c, 4) ? c->now_ms : 0);
        wk_buf_u16(out, !leave ? IM_CONV_ENSURE : n % 2 ? IM_CONV_LEAVE : IM_CONV_ERASE);
        wk_buf_str(out, wk_buf_slice(&request));
    }
    wk_buf_fini(&request);
}

static void op_plugin(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    wk_buf_u8(out, (uint8_t)roll(5));
    put_word(c, out, "plugin", 3);
    wk_buf_u64(out, c->now_ms);
}

/* Rows of the queues have the id of the command that wrote them: one of the last ones. */
static void op_done(struct commands *c, struct wk_buf *out)
{
    for (uint64_t n = roll(4); n; n--)
        wk_buf_u64(out, (c->drawn - roll(60)) << 16 | (one_of(c, 3) ? 0x8000 : 0));
}

static void op_pending_done(struct commands *c, struct wk_buf *out)
{
    wk_buf_u8(out, (uint8_t)roll(IM_PENDINGS + 1));
    op_done(c, out);
}

static void op_status(struct commands *c, struct wk_buf *out)
{
    wk_buf_u8(out, (uint8_t)roll(2));
    wk_buf_u8(out, (uint8_t)roll(3));
    wk_buf_u64(out, c->now_ms);
    for (int i = 0; i < 4; i++)
        wk_buf_u64(out, roll(4));
    put_uid(c, out);
}

static void op_handed(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    wk_buf_u64(out, roll(9));
}

static void op_read(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    wk_buf_u8(out, (uint8_t)roll(2));
    wk_buf_u64(out, c->now_ms);
    for (uint64_t n = roll(3); n; n--) {
        put_key(c, out);
        put_seq(c, out);
    }
}

static void lane_key(struct commands *c, struct wk_buf *key)
{
    put_key(c, key);
    if (one_of(c, 2))
        put_word(c, key, "n", 60);
    else
        wk_buf_str(key, im_stream_name((uint8_t[IM_STREAM_NAME_BYTES]){ 0 }, 1 + roll(40)));
    put_word(c, key, "lane", 2);
}

static void op_event_put(struct commands *c, struct wk_buf *out)
{
    struct wk_buf key = WK_BUF_INIT;

    lane_key(c, &key);
    wk_buf_str(out, wk_buf_slice(&key));
    put_word(c, out, "row", 9);
    wk_buf_u64(out, roll(3));
    wk_buf_u64(out, roll(6));
    wk_buf_fini(&key);
}

static void op_event_chunks(struct commands *c, struct wk_buf *out)
{
    struct wk_buf key = WK_BUF_INIT;

    for (uint64_t n = roll(3); n; n--) {
        wk_buf_clear(&key);
        lane_key(c, &key);
        wk_buf_u64(&key, roll(5));
        wk_buf_str(out, wk_buf_slice(&key));
        put_word(c, out, "chunk", 9);
    }
    wk_buf_fini(&key);
}

static void op_events_purge(struct commands *c, struct wk_buf *out)
{
    for (uint64_t n = roll(3); n; n--) {
        put_key(c, out);
        put_word(c, out, "n", 60);
    }
}

static void op_limits(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    wk_buf_u8(out, (uint8_t)roll(9));
    for (int i = 0; i < 3; i++)
        put_seq(c, out);
}

/* What is said of a channel must agree with its row, or the command is left out. */
static struct wk_row_channel known_row(struct commands *c, const struct wk_buf *key)
{
    struct wk_cursor cur = wk_cursor(wk_buf_slice(key));
    struct wk_row_channel row = { 0 };
    struct wk_channel_key k;

    im_channel_key_decode(&cur, &k);
    if (!cur.bad && c->store && !one_of(c, 10))
        (void)wk_channel_get(c->store, 0, &k, &row);
    return row;
}

static void op_trim(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    const struct wk_row_channel row = known_row(c, out);
    const uint64_t from = row.sized_to > row.erased_to ? row.sized_to : row.erased_to;
    wk_buf_u64(out, c->busy ? c->sent - roll(c->sent / 8 + 1) : row.retained_from + roll(20));
    wk_buf_u64(out, from);
    wk_buf_u64(out, from + roll(9));
    wk_buf_u64(out, roll(500));
}

static void op_erase(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    const struct wk_row_channel row = known_row(c, out);
    const uint64_t most = row.retained_from > row.erased_to ? row.retained_from - row.erased_to : 1;
    wk_buf_u64(out, row.erased_to + 1);
    const uint64_t n_rows = one_of(c, 2) ? most - 1 : roll(most);
    wk_buf_u64(out, row.erased_to + (n_rows < 9999 ? n_rows : 9999) + one_of(c, 20));
    wk_buf_u64(out, roll(500));
    for (uint64_t n = roll(2); n; n--)
        put_word(c, out, "n", 60);
}

static void op_drop(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    const struct wk_row_channel row = known_row(c, out);
    for (uint64_t n = roll(4); n; n--) {
        wk_buf_u64(out, c->busy ? roll(c->sent + 1) : row.retained_from + roll(60));
        wk_buf_u32(out, (uint32_t)roll(99));
        put_word(c, out, "n", 60);
    }
}

static void op_tombstones(struct commands *c, struct wk_buf *out)
{
    put_key(c, out);
    const struct wk_row_channel row = known_row(c, out);
    for (uint64_t n = roll(4); n; n--) {
        struct im_tombstone t = { .seq = roll(row.retained_from + 3) };
        t.withdrawn = roll(2);
        t.fingerprint = t.seq < row.retained_from ? (uint32_t)roll(3) : 0;
        im_tombstone_encode(out, &t);
    }
}

static void op_over(struct commands *c, struct wk_buf *out)
{
    for (uint64_t n = roll(3); n; n--) {
        wk_buf_u64(out, c->now_ms - roll(9) * 1000);
        put_key(c, out);
        put_seq(c, out);
        wk_buf_u32(out, (uint32_t)roll(3) * 40);
        put_word(c, out, "n", 60);
    }
}

/* Mostly aims at the oldest messages of one channel, so that changes and deletions meet. */
static void op_update(struct commands *c, struct wk_buf *out)
{
    if (c->named.id.p || one_of(c, 3))
        put_key(c, out);
    else
        im_channel_key_encode(out, WKIM_CHANNEL_GROUP, WK_LIT("g0"));
    const struct wk_row_channel row = known_row(c, out);
    put_uid(c, out);
    wk_buf_u64(out, one_of(c, 20));
    wk_buf_u64(out, one_of(c, 8) ? 0 : row.retained_from + roll(8));
    wk_buf_u64(out, c->now_ms);
    wk_buf_u64(out, roll(2));
    wk_buf_u64(out, roll(2));
    wk_buf_u64(out, roll(100000));
    wk_buf_u8(out, (uint8_t)(one_of(c, 3) ? roll(256) : IM_UPDATE_ON));
    put_word(c, out, "name", 3);
    if (c->drawn % 3 == 2)
        put_word(c, out, "edited", 2);
    else
        commands_edit_payload(c->drawn, out);
}

static void op_time(struct commands *c, struct wk_buf *out)
{
    wk_buf_u64(out, c->now_ms);
}

static void op_holder(struct commands *c, struct wk_buf *out)
{
    wk_buf_u16(out, (uint16_t)roll(4));
    wk_buf_u8(out, (uint8_t)(1 + roll(3)));
}

/* Conditions often name the stored version, so that both outcomes occur. */
static void op_erasure(struct commands *c, struct wk_buf *out)
{
    struct im_erasure e = { .started_ms = roll(2) };

    e.finished_ms = roll(2);
    put_uid(c, out);
    wk_buf_u8(out, (uint8_t)roll(2));
    im_erasure_encode(out, &e);
}

static void op_user_forget(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    for (uint64_t n = roll(3); n; n--)
        wk_buf_u8(out, (uint8_t)roll(4));
}

static void op_sent_forget(struct commands *c, struct wk_buf *out)
{
    put_uid(c, out);
    put_key(c, out);
}

static void op_feed_copy(struct commands *c, struct wk_buf *out)
{
    wk_buf_u32(out, one_of(c, 16));
    if (one_of(c, 4))
        wk_buf_u64(out, roll(3));
}

static void op_feed_ack(struct commands *c, struct wk_buf *out)
{
    struct im_feed_cursor cursor = { .position = roll(1000) };

    cursor.epoch = one_of(c, 8);
    put_word(c, out, "sink", 3);
    if (!one_of(c, 4))
        im_feed_cursor_encode(out, &cursor);
}

static void op_feed_trim(struct commands *c, struct wk_buf *out)
{
    wk_buf_u8(out, !one_of(c, 8));
    wk_buf_u64(out, c->now_ms);
    wk_buf_u64(out, 1ull << roll(24));
    wk_buf_u64(out, 1ull << roll(20));
}

static void op_secrets(struct commands *c, struct wk_buf *out)
{
    wk_buf_str(out, wk_slice("abc", roll(4)));
    wk_buf_bytes(out, "abc", roll(4));
}

static void op_record(struct commands *c, struct wk_buf *out)
{
    struct wk_buf row = WK_BUF_INIT;
    wkim_record r = { .version = 0 };

    put_uid(c, out);
    put_word(c, out, "k", 2);
    struct wk_cursor cur = wk_cursor(wk_buf_slice(out));
    r.partition = wk_cursor_str(&cur);
    r.key = wk_cursor_str(&cur);
    if (c->store && im_record_fits(&r))
        (void)im_record_load(c->store, 0, &r, &row);
    wk_buf_u8(out, (uint8_t)(one_of(c, 2) ? IM_RECORD_IF_VERSION : roll(4)));
    wk_buf_u64(out, one_of(c, 4) ? roll(3) : r.version);
    put_seq(c, out);
    put_word(c, out, "value", 9);
    wk_buf_fini(&row);
}

static void import_row(struct commands *c, uint8_t what, struct wk_buf *out)
{
    if (what == IM_IMPORT_DEVICE || what == IM_IMPORT_CONVERSATION || what >= IM_IMPORT_EVENT)
        put_uid(c, out);
    if (what != IM_IMPORT_DEVICE)
        put_key(c, out);
    if (what == IM_IMPORT_SENT)
        put_uid(c, out);
    if (what == IM_IMPORT_MEMBER || what == IM_IMPORT_MEMBER_ID) {
        wk_buf_u8(out, (uint8_t)(1 + roll(3)));
        put_uid(c, out);
    }
    if (what == IM_IMPORT_DEVICE || what == IM_IMPORT_CONVERSATION || what == IM_IMPORT_STATE)
        wk_buf_u16(out, (uint16_t)(roll(3) << 8 | roll(4)));
    if (what == IM_IMPORT_DEVICE)
        put_word(c, out, "token", 3);
    for (int i = 0; i < 6; i++)
        put_seq(c, out);
}

static void op_import(struct commands *c, struct wk_buf *out)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_send_head h;

    for (uint64_t n = roll(4); n; n--) {
        const uint8_t what = (uint8_t)(roll(3) ? 1 + roll(6) : roll(IM_IMPORT_EDITED + 2));
        wk_buf_clear(&row);
        if (what == IM_IMPORT_RECORD) {
            op_record(c, &row);
        } else if (what >= IM_IMPORT_REACTION) {
            op_update(c, &row);
        } else if (what != IM_IMPORT_MESSAGE) {
            import_row(c, what, &row);
        } else {
            struct wk_buf send = WK_BUF_INIT;
            op_send(c, &send);
            if (!send.oom && im_send_decode(&h, wk_buf_slice(&send)) == WKIM_OK) {
                wk_buf_bytes(&row, h.record.p, h.record.n);
                wk_record_patch(row.p, c->busy ? c->sent + roll(3) : roll(90), c->now_ms);
            }
            wk_buf_fini(&send);
        }
        wk_buf_u8(out, what);
        wk_buf_str(out, wk_buf_slice(&row));
    }
    wk_buf_fini(&row);
}

static const struct {
    uint16_t op, share, busy_share;
    void (*write)(struct commands *c, struct wk_buf *out);
} ops[] = {
#include "commands.def"
};
#define OPS (sizeof(ops) / sizeof(ops[0]))

bool commands_has(uint16_t op)
{
    size_t i = 0;

    while (i < OPS && ops[i].op != op)
        i++;
    return i < OPS;
}

static uint64_t share(const struct commands *c, size_t i)
{
    return c->busy ? ops[i].busy_share : ops[i].share;
}

/* Not as any writer would write it. */
static void spoil(struct commands *c, struct wk_buf *b)
{
    const uint64_t how = roll(4);

    if (how == 0)
        b->n = roll(b->n + 1);
    for (uint64_t n = how == 1 ? 1 + roll(4) : 0; n && b->n; n--)
        b->p[roll(b->n < 60 ? b->n : 60)] = (uint8_t)roll(256);
    if (how == 2)
        wk_buf_clear(b);
    for (uint64_t n = how >= 2 ? roll(40) : 0; n; n--)
        wk_buf_u8(b, (uint8_t)roll(256));
}

static uint16_t write_one(struct commands *c, size_t i, struct wk_buf *body)
{
    c->drawn++;
    c->now_ms += roll(1000);
    wk_buf_clear(body);
    if (ops[i].write)
        ops[i].write(c, body);
    body->oom = false; /* a pair too long for its field was left out */
    return ops[i].op;
}

uint16_t commands_next(struct commands *c, struct wk_buf *body)
{
    uint64_t all = 0;
    size_t i = 0;

    for (size_t k = 0; k < OPS; k++)
        all += share(c, k);
    for (uint64_t at = roll(all); at >= share(c, i); i++)
        at -= share(c, i);
    const uint16_t op = write_one(c, i, body);
    if (one_of(c, c->busy ? 1000 : 30))
        spoil(c, body);
    if (op == IM_TOMBSTONES)
        commands_match_tombstones(c, body);
    return op;
}

uint16_t commands_next_edge(struct commands *c, uint64_t *at, struct wk_buf *body)
{
    static const uint8_t types[] = { 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 255 };
    struct wk_buf id = WK_BUF_INIT;
    uint64_t n = (*at)++;
    const size_t op = n % OPS;

    n /= OPS;
    const uint8_t type = types[n % sizeof(types)];
    n /= sizeof(types);
    const char *end = ends[n % ENDS];
    n /= ENDS;
    if (n == 3 * ID_LIMITS)
        return 0;
    wk_buf_u8(&id, 0); /* so that also an empty id has a place */
    id.n = 0;
    word(&id, limits[n / 3] + n % 3 - 1, 'a', end);
    c->named = (struct wk_channel_key){ type, wk_buf_slice(&id) };
    const uint16_t made = write_one(c, op, body);
    c->named = (struct wk_channel_key){ .type = 0 };
    wk_buf_fini(&id);
    return made;
}
