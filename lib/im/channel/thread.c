#include "im/channel/thread.h"
#include "im/channel/index_scan.h"
#include "im/channel/revision.h"
#include "proto/topic.h"

#define SENDER_BYTES 48 /* of its end: enough to tell a visitor, whose messages do not expire */

struct entry {
    uint64_t root, seq; /* big-endian */
};

const struct im_seq_index im_replies = { IM_TABLE_THREAD, IM_TABLE_REPLY, sizeof(struct entry),
                                         .after_channel = true };

uint64_t im_reply_root(const struct wk_record *r)
{
    const uint64_t root = wk_topic_root(r->topic);

    return root < r->message_seq ? root : 0;
}

/* ---- reading --------------------------------------------------------------------------------- */

int im_reply_is_indexed(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq)
{
    return im_seq_index_has(is, &im_replies, key, seq);
}

int im_reply_newest(struct im_slot *is, const struct wk_channel_key *key, uint64_t *seq)
{
    return im_seq_index_newest(is, &im_replies, key, seq);
}

static int thread_expiry(const struct im *im, wkim_slice value, uint64_t *ms)
{
    struct wk_cursor v = wk_cursor(value);
    struct wk_record r = { .expire_s = 0 };
    struct im_reply_expiry e;

    if (im_reply_expiry_next(&e, &v)) {
        r.timestamp_ms = e.timestamp_ms;
        r.expire_s = e.expire_s;
        r.from_uid = e.sender;
    }
    *ms = im_hidden(im, &r, UINT64_MAX) ? im_expires_ms(im->opt.clock, &r) : UINT64_MAX;
    return v.bad ? WKIM_ECORRUPT : WKIM_OK;
}

static int thread_take(void *out, uint64_t seq, wkim_slice value)
{
    (void)value;
    return im_seqs_add(out, seq);
}

int im_thread_scan(const struct im_gaps *g, uint64_t root, uint64_t from, uint64_t to,
                   bool descending, struct im_seqs *out)
{
    const uint64_t name = htobe64(root);

    return im_seq_scan(&(struct im_seq_scan){ .is = g->is,
                                              .index = &im_replies,
                                              .channel = &g->key,
                                              .name = wk_slice(&name, sizeof(name)),
                                              .from = from,
                                              .to = to,
                                              .descending = descending,
                                              .now_ms = g->now_ms,
                                              .expiry = thread_expiry,
                                              .each = thread_take,
                                              .arg = out });
}

/* ---- the switch ------------------------------------------------------------------------------ */

void im_replies_expect(struct im_slot *is, wkim_slice bytes)
{
    const wkim_slice start = WK_LIT(WK_TOPIC_REPLY);

    if (!is->replies && bytes.n > start.n && memmem(bytes.p, bytes.n, start.p, start.n))
        im_propose_ahead(is, IM_REPLIES_ON, WK_LIT(""));
}

void im_replies_prefetch(struct im_slot *is, wkim_slice topic)
{
    if (!is->replies && wk_topic_root(topic))
        (void)im_seq_index_switch_get(is, &im_replies, &(uint64_t){ 0 });
}

int im_replies_on_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    if (cmd->in.n)
        return WKIM_EPROTO;
    im_seq_index_switch_put(is, txn, &im_replies, WK_LIT(""));
    is->replies = true;
    return WKIM_OK;
}

/* ---- writing --------------------------------------------------------------------------------- */

int im_replies_put(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                   const struct wk_record *r)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const struct entry entry = { htobe64(im_reply_root(r)), htobe64(r->message_seq) };
    struct wk_buf value = WK_BUF_INIT;

    if (!entry.root || im_key_id(&key).command)
        return WKIM_OK;
    int rc = is->replies ? WKIM_OK : im_seq_index_switch_get(is, &im_replies, &(uint64_t){ 0 });
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    is->replies = true;
    if (r->expire_s) {
        const size_t n = r->from_uid.n < SENDER_BYTES ? r->from_uid.n : SENDER_BYTES;
        const struct im_reply_expiry e = {
            .timestamp_ms = r->timestamp_ms,
            .expire_s = r->expire_s,
            .sender = wk_slice(n ? r->from_uid.p + r->from_uid.n - n : NULL, n),
        };

        im_reply_expiry_encode(&value, &e);
    }
    rc = value.oom ? WKIM_ENOMEM
                   : im_seq_index_put(is, txn, &im_replies, ch, r->message_seq,
                                      wk_slice(&entry, sizeof(entry)), wk_buf_slice(&value));
    wk_buf_fini(&value);
    return rc;
}

int im_replies_forget(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                      uint64_t first, uint64_t last)
{
    return im_seq_index_forget(is, txn, &im_replies, key, first, last);
}
