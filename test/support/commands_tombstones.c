/* A node reads a message before it proposes its tombstone, and a number is never used again.  So
 * the tombstone of a message that is still there has that message's fingerprint, or none.  Apply
 * relies on this: it does not read the message, and a channel that is loaded before anything was
 * deleted from it does not read its tombstones. */
#include "commands.h"
#include "im/channel/msgno.h"
#include "im/history_requests.h"

static uint32_t tombstones_stored_fingerprint(struct wk_store *store,
                                              const struct wk_channel_key *key, uint64_t seq)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_record r;
    uint32_t fingerprint = 0;

    if (store && wk_message_get(store, 0, key, seq, &row) == WKIM_OK &&
        wk_record_decode(&r, wk_buf_slice(&row)) == WKIM_OK)
        fingerprint = im_msgno_fingerprint(r.client_msg_no);
    wk_buf_fini(&row);
    return fingerprint;
}

void commands_match_tombstones(const struct commands *c, struct wk_buf *body)
{
    struct wk_cursor in = wk_cursor(wk_buf_slice(body));
    struct wk_row_channel row = { 0 };
    struct wk_buf out = WK_BUF_INIT;
    struct wk_channel_key key;
    struct im_tombstone t;

    im_channel_key_decode(&in, &key);
    if (in.bad)
        return;
    if (c->store)
        (void)wk_channel_get(c->store, 0, &key, &row);
    size_t done = body->n - wk_cursor_left(&in);
    wk_buf_bytes(&out, body->p, done);
    while (im_tombstone_next(&t, &in)) {
        if (t.seq >= row.retained_from)
            t.fingerprint = tombstones_stored_fingerprint(c->store, &key, t.seq);
        im_tombstone_encode(&out, &t);
        done = body->n - wk_cursor_left(&in);
    }
    wk_buf_bytes(&out, body->p + done, body->n - done); /* a malformed end stays */
    wk_buf_fini(body);
    *body = out;
}
