#include "im/channel/mention.h"
#include "crypto/crypto.h"
#include "im/channel/revision.h"
#include "im/level.h"
#include "proto/content.h"
#include "store/uncommitted.h"

#define SWITCH_KEY WK_LIT("i") /* the key of any channel is longer */
#define EVERYBODY WK_LIT("")

/* The versions of the index.  The switch and its command are empty for the first. */
enum { OF_STRINGS = 1, OF_NUMBERS_TOO };
#define NUMBERS_ON WK_LIT("\0\0\0\0\0\0\0\1")

enum { DIGEST_BYTES = 15, PREFIX_BYTES = DIGEST_BYTES + 1, ENTRY_BYTES = PREFIX_BYTES + 8 };

static wkim_slice mention_entry(uint8_t out[32], const struct wk_channel_key *key, wkim_slice uid,
                                bool red_dot, uint64_t seq)
{
    const uint64_t number = htobe64(seq);
    struct wk_key k;
    const wkim_slice name = im_key_with_name(&k, key, uid);

    wk_hmac_sha256(out, WK_LIT("mention"), &name, 1);
    out[DIGEST_BYTES] = red_dot;
    memcpy(out + PREFIX_BYTES, &number, sizeof(number));
    return wk_slice(out, ENTRY_BYTES);
}

static uint64_t mention_sender(wkim_slice uid)
{
    return wk_hash64(uid.p, uid.n, 0);
}

/* The number in a row of IM_TABLE_MENTIONS; 0 with WKIM_ENOTFOUND. */
static int mention_get(struct im_slot *is, wkim_slice key, uint64_t *number)
{
    struct wk_buf row = WK_BUF_INIT;
    const int rc =
        wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_MENTIONS, key, &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));

    *number = wk_cursor_u64(&c);
    wk_buf_fini(&row);
    return rc;
}

/* ---- reading --------------------------------------------------------------------------------- */

struct search {
    uint64_t reader, now_ms, first;
};

static int mention_take(void *arg, wkim_slice key, wkim_slice value)
{
    struct search *s = arg;
    struct wk_cursor k = wk_cursor(key), v = wk_cursor(value);

    (void)wk_cursor_bytes(&k, PREFIX_BYTES);
    const uint64_t seq = wk_cursor_u64(&k), expires_ms = wk_cursor_u64(&v);
    const uint64_t sender = wk_cursor_u64(&v);
    if (k.bad || v.bad)
        return WKIM_ECORRUPT;
    if (seq < s->first && sender != s->reader && (!expires_ms || expires_ms > s->now_ms))
        s->first = seq;
    return seq >= s->first;
}

int im_mention_newest(struct im_slot *is, const struct wk_channel_key *key, uint64_t *seq)
{
    struct wk_key k;
    const int rc = mention_get(is, im_key_with_number(&k, key, 0), seq);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_mention_first(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                     uint64_t seen, uint64_t *seq)
{
    uint64_t newest;
    int rc = im_mention_newest(is, key, &newest);

    *seq = 0;
    if (newest <= seen)
        return rc;
    struct search s = { mention_sender(uid), im_wall_ms(is->im), UINT64_MAX };
    const wkim_slice names[] = { uid, EVERYBODY };
    for (int red_dot = is->im->opt.quiet_uncounted; red_dot < 2; red_dot++) {
        for (size_t i = 0; rc >= 0 && i < 2; i++) {
            uint8_t entry[32];
            const wkim_slice from = mention_entry(entry, key, names[i], red_dot, seen + 1);
            rc = wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_MENTION,
                             wk_slice(entry, PREFIX_BYTES), from, mention_take, &s);
        }
    }
    *seq = s.first == UINT64_MAX ? 0 : s.first;
    return rc < 0 ? rc : WKIM_OK;
}

/* ---- the switch ------------------------------------------------------------------------------ */

void im_mentions_expect(struct im_slot *is, wkim_slice bytes)
{
    const uint32_t level = im_level(is->im);
    const int wanted = (level >= WK_LEVEL_4) + (level >= WK_LEVEL_5);

    if (is->mentions < wanted && wk_content_may_mention(bytes))
        im_propose_ahead(is, IM_MENTIONS_ON, wanted == OF_STRINGS ? WK_LIT("") : NUMBERS_ON);
}

void im_mentions_prefetch(struct im_slot *is, wkim_slice payload)
{
    if (!is->mentions && wk_content_may_mention(payload))
        (void)mention_get(is, SWITCH_KEY, &(uint64_t){ 0 });
}

int im_mentions_on_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    if (cmd->in.n && !wk_slice_eq(cmd->in, NUMBERS_ON))
        return WKIM_EPROTO;
    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_MENTIONS, SWITCH_KEY, cmd->in);
    is->mentions = cmd->in.n ? OF_NUMBERS_TOO : OF_STRINGS;
    return WKIM_OK;
}

/* ---- writing --------------------------------------------------------------------------------- */

static int mention_write(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                         const struct wk_record *r, const struct wk_mentions *m)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const uint64_t expires_ms = r->expire_s ? r->timestamp_ms + (uint64_t)r->expire_s * 1000 : 0;
    const uint64_t value[] = { htobe64(expires_ms), htobe64(mention_sender(r->from_uid)) };
    const uint64_t newest = htobe64(r->message_seq > ch->last_seq ? r->message_seq : ch->last_seq);
    const uint32_t slot = wk_slot_id(is->slot);
    const size_t n = m->all ? 1 : m->n;
    uint8_t entries[WK_MENTIONS_MAX][ENTRY_BYTES], entry[32];
    struct wk_key k;

    for (size_t i = 0; i < n; i++) {
        wk_row_put(txn, slot, IM_TABLE_MENTION,
                   mention_entry(entry, &key, m->all ? EVERYBODY : m->uids[i],
                                 r->flags & WKIM_FLAG_RED_DOT, r->message_seq),
                   wk_slice(value, sizeof(value)));
        memcpy(entries[i], entry, ENTRY_BYTES);
    }
    wk_row_put(txn, slot, IM_TABLE_MENTIONS, im_key_with_number(&k, &key, r->message_seq),
               wk_slice(entries, n * ENTRY_BYTES));
    const wkim_slice mark = im_key_with_number(&k, &key, 0);
    wk_row_put(txn, slot, IM_TABLE_MENTIONS, mark, wk_slice(&newest, sizeof(newest)));
    return im_round_put(is, (enum im_round_kind)IM_TABLE_MENTIONS, mark, WK_LIT(""));
}

int im_mentions_put(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                    const struct wk_record *r)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_mentions m;

    if (!wk_content_may_mention(r->payload) || r->revoker.n || im_key_id(&key).command)
        return WKIM_OK;
    uint64_t numbers = is->mentions == OF_NUMBERS_TOO;
    int rc = is->mentions ? WKIM_OK : mention_get(is, SWITCH_KEY, &numbers);
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    is->mentions = numbers ? OF_NUMBERS_TOO : OF_STRINGS;
    rc = wk_content_mentions(&m, r->payload, numbers);
    if (rc == WKIM_OK && (m.all || m.n))
        rc = mention_write(is, txn, ch, r, &m);
    wk_mentions_fini(&m);
    return rc;
}

int im_mentions_forget(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                       uint64_t first, uint64_t last)
{
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf rows = WK_BUF_INIT;
    struct wk_key from, end;
    uint64_t newest = UINT64_MAX;
    const wkim_slice mark = im_key_with_number(&from, key, 0);
    int rc = im_round_get(is, (enum im_round_kind)IM_TABLE_MENTIONS, mark, &(wkim_slice){ NULL, 0 });

    if (rc == WKIM_ENOTFOUND)
        rc = mention_get(is, mark, &newest);
    if (rc != WKIM_OK || newest < first)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    rc = wk_uncommitted_row_versions(txn, slot, IM_TABLE_MENTIONS,
                                     im_key_with_number(&from, key, first),
                                     im_key_with_number(&end, key, last + 1), &rows);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&rows));
    while (rc == WKIM_OK && wk_cursor_left(&c)) {
        wk_row_delete(txn, slot, IM_TABLE_MENTIONS, wk_cursor_str(&c));
        struct wk_cursor entries = wk_cursor(wk_cursor_str(&c));
        while (wk_cursor_left(&entries) >= ENTRY_BYTES)
            wk_row_delete(txn, slot, IM_TABLE_MENTION, wk_cursor_bytes(&entries, ENTRY_BYTES));
    }
    wk_buf_fini(&rows);
    return rc;
}
