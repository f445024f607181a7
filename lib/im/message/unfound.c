/* Remembers deletions that found no message, so that a repair cannot undo them.
 *
 * Most replicas may have lost a message that one still has, or has set aside
 * (node/recovery/merge.c).  Its deletion then finds nothing and leaves no hole.  So in a cluster,
 * each number, id or client_msg_no that was named in vain gets a tombstone without a sequence
 * number, whose message_id is a hash of that name and whose digest is the time.
 *
 * These rows lie behind the ring of ordinary tombstones, and end as those do.  A channel has at
 * most PLACES of them: a name replaces an earlier one whose hash leads to the same place. */
#include "im/message/unfound.h"

#include "base/hash.h"
#include "im/channel/msgno.h"
#include "im/channel/revision.h"
#include "store/txn.h"

#define PLACES 65536U
#define CLOCK_SLACK_MS 2000 /* another leader may have stamped the message */

/* They seed the hashes, which are stored. */
enum name { NAME_SEQ = 1, NAME_ID, NAME_CLIENT_MSG_NO };
#define NAMES 3

static uint64_t unfound_hash_number(uint64_t number, enum name kind)
{
    const uint64_t bytes = htobe64(number);

    return wk_hash64(&bytes, sizeof(bytes), kind);
}

static uint64_t unfound_hash_text(wkim_slice text)
{
    return wk_hash64(text.p, text.n, NAME_CLIENT_MSG_NO);
}

static void unfound_names(uint64_t out[NAMES], const struct wk_record *r)
{
    out[0] = unfound_hash_number(r->message_seq, NAME_SEQ);
    out[1] = unfound_hash_number((uint64_t)r->message_id, NAME_ID);
    out[2] = unfound_hash_text(r->client_msg_no);
}

static wkim_slice unfound_key(struct wk_key *k, const struct wk_channel_key *channel, uint64_t name)
{
    return im_key_with_number(k, channel, IM_MSGNO_WINDOW + name % PLACES);
}

void im_unfound_note_found(struct wk_buf *found, const struct wk_record *r)
{
    uint64_t names[NAMES];

    unfound_names(names, r);
    wk_buf_bytes(found, names, sizeof(names));
}

struct missing {
    struct wk_buf *request;
    struct wk_channel_key channel;
    wkim_slice found;
    uint64_t now_ms;
};

static void unfound_add_name(const struct missing *m, uint64_t name)
{
    if (m->found.n && memmem(m->found.p, m->found.n, &name, sizeof(name)))
        return;
    if (!m->request->n)
        im_channel_key_encode(m->request, m->channel.type, m->channel.id);
    im_tombstone_encode(m->request,
                        &(struct im_tombstone){ .digest = m->now_ms, .message_id = name });
}

void im_unfound_add(struct im *im, struct wk_buf *request, wkim_slice lookup, wkim_slice found)
{
    struct im_lookup l;

    if (im->alone || im_lookup_decode(&l, lookup) != WKIM_OK)
        return;
    const struct missing m = { request, l.key, found, im_wall_ms(im) };

    while (l.seqs.n--)
        unfound_add_name(&m, unfound_hash_number(wk_cursor_u64(&l.seqs.items), NAME_SEQ));
    while (l.ids.n--)
        unfound_add_name(&m, unfound_hash_number(wk_cursor_u64(&l.ids.items), NAME_ID));
    while (l.client_msg_nos.n--) {
        const wkim_slice no = wk_cursor_str(&l.client_msg_nos.items);

        if (no.n)
            unfound_add_name(&m, unfound_hash_text(no));
    }
}

void im_unfound_put(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *channel,
                    const struct im_tombstone *t)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;

    im_tombstone_encode(&row, t);
    if (row.oom)
        wk_txn_fail(txn, WKIM_ENOMEM);
    else
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_TOMBSTONE,
                   unfound_key(&k, channel, t->message_id), wk_buf_slice(&row));
    wk_buf_fini(&row);
}

int im_unfound_covers(struct wk_store *store, uint32_t slot, const struct wk_record *r)
{
    const struct wk_channel_key channel = { r->channel_type, r->channel_id };
    uint64_t names[NAMES];
    int rc = 0;

    unfound_names(names, r);
    for (unsigned i = 0; i < NAMES && (rc == 0 || rc == WKIM_ENOTFOUND); i++) {
        struct wk_buf row = WK_BUF_INIT;
        struct im_tombstone t;
        struct wk_key k;

        rc = wk_row_get(store, slot, IM_TABLE_TOMBSTONE, unfound_key(&k, &channel, names[i]), &row);
        if (rc == WKIM_OK)
            rc = im_tombstone_decode(&t, wk_buf_slice(&row)) == WKIM_OK &&
                 t.message_id == names[i] && t.digest + CLOCK_SLACK_MS >= r->timestamp_ms;
        wk_buf_fini(&row);
    }
    return rc == WKIM_ENOTFOUND ? 0 : rc;
}
