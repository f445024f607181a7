#include "im/channel/mention.h"
#include <stdlib.h>
#include "crypto/crypto.h"
#include "im/channel/index_scan.h"
#include "im/channel/revision.h"
#include "im/told.h"
#include "im/told_requests.h"
#include "proto/content.h"

#define EVERYBODY WK_LIT("")

/* The versions of the index.  The switch and its command are empty for the first. */
enum { OF_STRINGS = 1, OF_NUMBERS_TOO };
#define NUMBERS_ON WK_LIT("\0\0\0\0\0\0\0\1")

enum { DIGEST_BYTES = 15, PREFIX_BYTES = DIGEST_BYTES + 1, ENTRY_BYTES = PREFIX_BYTES + 8 };

const struct im_seq_index im_mentions = { IM_TABLE_MENTION, IM_TABLE_MENTIONS, ENTRY_BYTES,
                                          .after_channel = false };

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

uint64_t im_mention_sender(wkim_slice uid)
{
    return wk_hash64(uid.p, uid.n, 0);
}

int im_mention_sender_order(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

/* ---- reading --------------------------------------------------------------------------------- */

struct search {
    uint64_t reader, first;
    wkim_slice blocked;
};

static int mention_expiry(const struct im *im, wkim_slice value, uint64_t *ms)
{
    struct wk_cursor v = wk_cursor(value);
    struct im_mention_row row;
    (void)im;

    if (!im_mention_row_take(&row, &v))
        return WKIM_ECORRUPT;
    *ms = row.expires_ms ? row.expires_ms : UINT64_MAX;
    return WKIM_OK;
}

static int mention_take(void *arg, uint64_t seq, wkim_slice value)
{
    struct search *s = arg;
    struct wk_cursor v = wk_cursor(value);
    struct im_mention_row row;

    if (!im_mention_row_take(&row, &v))
        return WKIM_ECORRUPT;
    const uint64_t sender = htobe64(row.sender);
    const struct im_told_message m = {
        .seq = seq,
        .is_own = row.sender == s->reader,
        .is_blocked = s->blocked.n && bsearch(&sender, s->blocked.p, s->blocked.n / sizeof(sender),
                                              sizeof(sender), im_mention_sender_order),
    };
    /* The scan begins after what the user has read or may not read. */
    if (!im_is_told(IM_OUTLET_MENTION, &(struct im_recipient){ 0 }, &m))
        return 0;
    s->first = seq;
    return 1;
}

int im_mention_newest(struct im_slot *is, const struct wk_channel_key *key, uint64_t *seq)
{
    return im_seq_index_newest(is, &im_mentions, key, seq);
}

int im_mention_first(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                     uint64_t seen, wkim_slice blocked, uint64_t *seq)
{
    uint64_t newest;
    int rc = im_mention_newest(is, key, &newest);

    *seq = 0;
    if (newest <= seen)
        return rc;
    struct search s = { im_mention_sender(uid), UINT64_MAX, blocked };
    struct im_seq_scan scan = { .is = is,
                                .index = &im_mentions,
                                .channel = key,
                                .from = seen + 1,
                                .now_ms = im_wall_ms(is->im),
                                .expiry = mention_expiry,
                                .each = mention_take,
                                .arg = &s };
    const wkim_slice names[] = { uid, EVERYBODY };
    for (int red_dot = is->im->opt.quiet_uncounted; red_dot < 2; red_dot++) {
        for (size_t i = 0; rc >= 0 && i < 2; i++) {
            uint8_t entry[32];

            scan.name = wk_slice(mention_entry(entry, key, names[i], red_dot, 0).p, PREFIX_BYTES);
            scan.to = s.first - 1;
            rc = im_seq_scan(&scan);
        }
    }
    *seq = s.first == UINT64_MAX ? 0 : s.first;
    return rc < 0 ? rc : WKIM_OK;
}

static void mention_read_items(struct im_slot *is, struct wk_call *c)
{
    struct im_mentions_first request;
    struct im_mentions_item item;

    c->code = im_mentions_first_decode(&request, wk_blob_slice(c->in));
    struct wk_cursor items = wk_cursor(request.items);
    while (c->code == WKIM_OK && im_mentions_item_next(&item, &items)) {
        uint64_t seq = 0;
        c->code = im_mention_first(is, &item.key, request.uid, item.seen, request.blocked, &seq);
        wk_buf_u64(&c->out, seq);
    }
    if (items.bad)
        c->code = WKIM_EPROTO;
}

enum wk_call_result im_mentions_first_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));

    return im_read_for_user(is, c, wk_cursor_str(&in), false, mention_read_items, NULL);
}

/* ---- the switch ------------------------------------------------------------------------------ */

void im_mentions_expect(struct im_slot *is, wkim_slice bytes)
{
    if (is->mentions < OF_NUMBERS_TOO && wk_content_may_mention(bytes))
        im_propose_ahead(is, IM_MENTIONS_ON, NUMBERS_ON);
}

void im_mentions_prefetch(struct im_slot *is, wkim_slice payload)
{
    if (!is->mentions && wk_content_may_mention(payload))
        (void)im_seq_index_switch_get(is, &im_mentions, &(uint64_t){ 0 });
}

int im_mentions_on_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    if (cmd->in.n && !wk_slice_eq(cmd->in, NUMBERS_ON))
        return WKIM_EPROTO;
    im_seq_index_switch_put(is, txn, &im_mentions, cmd->in);
    is->mentions = cmd->in.n ? OF_NUMBERS_TOO : OF_STRINGS;
    return WKIM_OK;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* The row is no IM_REQUEST, so that a send can write it without a buffer. */
bool im_mention_row_take(struct im_mention_row *out, struct wk_cursor *c)
{
    out->expires_ms = wk_cursor_u64(c);
    out->sender = wk_cursor_u64(c);
    return !c->bad;
}

static int mention_write(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                         const struct wk_record *r, const struct wk_mentions *m)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const uint64_t expires_ms = r->expire_s ? r->timestamp_ms + (uint64_t)r->expire_s * 1000 : 0;
    const uint64_t value[] = { htobe64(expires_ms), htobe64(im_mention_sender(r->from_uid)) };
    const size_t n = m->all ? 1 : m->n;
    uint8_t entries[WK_MENTIONS_MAX][ENTRY_BYTES], entry[32];

    for (size_t i = 0; i < n; i++) {
        (void)mention_entry(entry, &key, m->all ? EVERYBODY : m->uids[i],
                            r->flags & WKIM_FLAG_RED_DOT, r->message_seq);
        memcpy(entries[i], entry, ENTRY_BYTES);
    }
    return im_seq_index_put(is, txn, &im_mentions, ch, r->message_seq,
                            wk_slice(entries, n * ENTRY_BYTES), wk_slice(value, sizeof(value)));
}

int im_mentions_put(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                    const struct wk_record *r)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_mentions m;

    if (!wk_content_may_mention(r->payload) || r->revoker.n || im_key_id(&key).command)
        return WKIM_OK;
    uint64_t numbers = is->mentions == OF_NUMBERS_TOO;
    int rc = is->mentions ? WKIM_OK : im_seq_index_switch_get(is, &im_mentions, &numbers);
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
    return im_seq_index_forget(is, txn, &im_mentions, key, first, last);
}
