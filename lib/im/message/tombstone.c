#include "im/message/tombstone.h"
#include "crypto/crypto.h"
#include "im/channel/channel.h"
#include "im/channel/msgno.h"
#include "im/channel/revision.h"
#include "im/message/message.h"
#include "im/message/unfound.h"

/* Retention must free the disk, so it leaves no identity of messages that are older. */
#define RETRIED_MS 3600000
/* As a sequence number: all messages that the channel has when the command is applied. */
#define WHOLE_CHANNEL 0
/* These bits of a digest depend on the sender and the client_msg_no only. */
#define SENDER_BITS UINT64_C(0xffffff)

static bool tombstone_marks_wanted(const struct im *im)
{
    return im_pending_wanted(im, IM_PENDING_NOTIFY) || im_pending_wanted(im, IM_PENDING_OFFLINE);
}

bool im_tombstones_wanted(const struct im *im, const struct wk_row_channel *row, uint64_t to)
{
    return tombstone_marks_wanted(im) ||
           (im->opt.idempotent && to + IM_MSGNO_WINDOW > row->last_seq_floor);
}

void im_payload_digest(uint8_t out[IM_PAYLOAD_DIGEST_BYTES], wkim_slice payload)
{
    const uint32_t length = htobe32((uint32_t)payload.n);

    memcpy(out, &length, sizeof(length));
    wk_hmac_sha256(out + sizeof(length), WK_LIT("payload"), &payload, 1);
}

static uint64_t tombstone_hash(wkim_slice from_uid, wkim_slice sent, wkim_slice client_msg_no)
{
    uint8_t digest[32];

    wk_hmac_sha256(digest, from_uid, (const wkim_slice[]){ sent, client_msg_no }, 2);
    struct wk_cursor c = wk_cursor(wk_slice(digest, sizeof(digest)));
    return wk_cursor_u64(&c);
}

uint64_t im_tombstone_digest(const struct wk_record *r)
{
    uint8_t payload[IM_PAYLOAD_DIGEST_BYTES];

    im_payload_digest(payload, r->payload);
    const wkim_slice sent = r->version ? r->original_digest : wk_slice(payload, sizeof(payload));
    return (tombstone_hash(r->from_uid, sent, r->client_msg_no) & ~SENDER_BITS) |
           (tombstone_hash(r->from_uid, WK_LIT(""), r->client_msg_no) & SENDER_BITS);
}

struct search {
    struct im_slot *is;
    struct im_channel *ch;
    const struct wk_record *named;
};

/* A trimmed message has its row until it gets its tombstone. */
static int tombstone_matches(void *arg, uint64_t seq)
{
    const struct search *s = arg;
    const struct wk_record *named = s->named;
    const struct wk_channel_key key = im_channel_key(s->ch);
    struct wk_buf row = WK_BUF_INIT;
    struct im_tombstone t;
    struct wk_record r;
    int rc = im_msgno_tombstone(s->is, s->ch, seq, &t);

    if (rc == WKIM_OK) {
        const uint64_t sender = tombstone_hash(named->from_uid, WK_LIT(""), named->client_msg_no);

        return t.message_id == (uint64_t)named->message_id ||
               (named->from_uid.n && !((t.digest ^ sender) & SENDER_BITS));
    }
    if (rc == WKIM_ENOTFOUND && seq < s->ch->row.retained_from)
        rc = wk_message_get(wk_slot_store(s->is->slot), wk_slot_id(s->is->slot), &key, seq, &row);
    if (rc == WKIM_OK && wk_record_decode(&r, wk_buf_slice(&row)) == WKIM_OK)
        rc = r.message_id == named->message_id || wk_slice_eq(r.from_uid, named->from_uid);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? 0 : rc; /* only apply() may forget it */
}

int im_tombstone_find(struct im_slot *is, const struct wk_record *named)
{
    struct search s = { .is = is, .named = named };
    int rc = im_channel_get(is, named->channel_type, named->channel_id, &s.ch);

    if (rc == WKIM_OK && (s.ch->row.holed_to || s.ch->row.retained_from))
        rc = im_msgno_find(is, s.ch, named->client_msg_no, tombstone_matches, &s);
    im_channel_trim(is);
    return rc;
}

void im_tombstone_add(const struct im *im, struct wk_buf *request, const struct wk_record *r,
                      bool deleted, uint64_t now_ms)
{
    struct im_tombstone t = { .seq = r->message_seq,
                              .message_id = (uint64_t)r->message_id,
                              .withdrawn = (deleted || r->version) && tombstone_marks_wanted(im) };

    if ((im->opt.idempotent || r->setting & WKIM_SETTING_STREAM) &&
        (deleted || r->timestamp_ms + RETRIED_MS > now_ms))
        t.fingerprint = im_msgno_fingerprint(r->client_msg_no);
    if (!t.fingerprint && !t.withdrawn)
        return;
    t.digest = t.fingerprint ? im_tombstone_digest(r) : 0;
    if (!request->n)
        im_channel_key_encode(request, r->channel_type, r->channel_id);
    im_tombstone_encode(request, &t);
}

void im_tombstones_propose(struct im_slot *is, wkim_slice request)
{
    if (request.n)
        im_propose_ahead(is, IM_TOMBSTONES, request);
}

int im_tombstones_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    struct wk_channel_key key;
    struct im_channel *ch = NULL;
    struct im_tombstone t;
    struct wk_key k;

    im_channel_key_decode(&c, &key);
    int rc = c.bad ? WKIM_EPROTO : im_channel_get(is, key.type, key.id, &ch);
    while (rc == WKIM_OK && im_tombstone_next(&t, &c)) {
        const uint64_t through = htobe64(t.seq == WHOLE_CHANNEL ? ch->last_seq : t.seq);

        if (im_tombstone_is_unfound(&t))
            im_unfound_put(is, txn, &key, &t);
        if (!ch->last_seq)
            continue;
        if (t.withdrawn)
            wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_WITHDRAWN,
                       im_key_with_number(&k, &key, t.seq), wk_slice(&through, sizeof(through)));
        rc = im_msgno_bury(is, txn, ch, &t);
    }
    return rc;
}

enum wk_call_result im_channel_delete_handle(struct im_slot *is, struct wk_call *c)
{
    const struct im_tombstone all = { .seq = WHOLE_CHANNEL, .withdrawn = true };
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    struct wk_buf commands = WK_BUF_INIT, request = WK_BUF_INIT;
    struct wk_channel_key key;

    im_channel_key_decode(&in, &key);
    const bool purge = wk_cursor_u8(&in);
    if (!purge || in.bad || !tombstone_marks_wanted(is->im))
        return WK_CALL_PROPOSE;
    const wkim_channel_id id = im_key_id(&key);
    wk_channel_id_put_command(&commands, &id);
    for (int i = 0; i < 2 && !commands.oom; i++) {
        im_channel_key_encode(&request, key.type, i ? wk_buf_slice(&commands) : key.id);
        im_tombstone_encode(&request, &all);
        im_tombstones_propose(is, wk_buf_slice(&request));
        wk_buf_fini(&request);
    }
    wk_buf_fini(&commands);
    return WK_CALL_PROPOSE;
}

/* 1 if the row under `number` covers the message, 0, or an error.  A hole has no value. */
static int tombstone_covers(struct im_slot *is, uint8_t table, const struct im_withdrawn *q,
                            uint64_t number)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    int rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), table,
                        im_key_with_number(&k, &q->key, number), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));

    if (rc == WKIM_OK)
        rc = number == q->seq || wk_cursor_u64(&c) >= q->seq;
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? 0 : rc;
}

/* The message is read first, because its mark is written before it goes. */
static void tombstone_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_withdrawn q;
    struct wk_record r;
    int rc = im_withdrawn_decode(&q, wk_blob_slice(c->in));

    if (rc == WKIM_OK)
        rc = wk_message_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &q.key, q.seq, &row);
    if (rc == WKIM_OK)
        rc = wk_record_decode(&r, wk_buf_slice(&row)) == WKIM_OK && r.version;
    if (rc == 0 || rc == WKIM_ENOTFOUND)
        rc = tombstone_covers(is, IM_TABLE_WITHDRAWN, &q, q.seq);
    if (rc == 0)
        rc = tombstone_covers(is, IM_TABLE_WITHDRAWN, &q, WHOLE_CHANNEL);
    if (rc == 0 && !q.expired) /* deleted below level 3 */
        rc = tombstone_covers(is, IM_TABLE_HOLE, &q, q.seq);
    wk_buf_fini(&row);
    c->number[0] = rc == 1;
    c->code = rc < 0 ? rc : WKIM_OK;
}

enum wk_call_result im_withdrawn_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, tombstone_read);
}
