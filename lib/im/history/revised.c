/* IM_REVISED: in which channels stored messages have changed since some time.  Reader thread. */
#include "im/history/history.h"
#include "im/channel/expiring.h"
#include "im/channel/revision.h"

#define DUE_MAX 10000 /* rows of the expiry index that one call reads */

struct due {
    uint64_t now_ms;
    bool loaded, complete;
};

/* Whether a message that is still stored has expired since then.  A false match only repeats a
 * conversation.  1, 0 or an error. */
static int revised_by_expiry(struct im_slot *is, struct due *due, const struct wk_channel_key *key,
                             uint64_t since_ms)
{
    if (im_expiring_from(is, key) > due->now_ms)
        return 0;
    if (!due->loaded) {
        const int rc = im_expiring_load(is->im, wk_slot_id(is->slot), DUE_MAX);
        if (rc < 0)
            return rc;
        due->loaded = true;
        due->complete = rc == 0;
    }
    return !due->complete || im_expiring_latest(is, key) >= since_ms;
}

/* 1, 0 or an error. */
static int revised_since(struct im_slot *is, const struct im_revised *r,
                         const struct wk_channel_key *key)
{
    struct wk_row_channel row = { 0 };
    uint64_t revision = 0;
    int rc = im_revision_stored(is, key, &revision);

    if (rc == WKIM_OK && r->with_settings)
        rc = wk_channel_get(wk_slot_store(is->slot), wk_slot_id(is->slot), key, &row);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    return revision / 1000 >= r->since_ms || row.updated_ms >= r->since_ms;
}

int im_revised_read(struct im_slot *is, const struct im_revised *r, struct wk_buf *out)
{
    struct due due = { .now_ms = im_wall_ms(is->im) };
    int rc = WKIM_OK;

    for (struct wk_cursor keys = wk_cursor(r->keys); rc >= 0 && wk_cursor_left(&keys);) {
        struct wk_channel_key key;
        im_channel_key_decode(&keys, &key);
        rc = keys.bad ? WKIM_EPROTO : revised_since(is, r, &key);
        if (rc == 0)
            rc = revised_by_expiry(is, &due, &key, r->since_ms);
        wk_buf_u8(out, rc > 0);
    }
    return rc < 0 ? rc : WKIM_OK;
}

static void revised_read(struct im_slot *is, struct wk_call *c)
{
    struct im_revised r;

    c->code = im_revised_decode(&r, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        c->code = im_revised_read(is, &r, &c->out);
}

enum wk_call_result im_revised_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_small(is, c, WK_LIT(""), revised_read, NULL);
}
