/* Writes a profile.  The channel's row goes with it: that puts the change into the feed, and gives
 * the send path its copy of known_only. */
#include "im/profile.h"

#include "im/channel/channel.h"
#include "im/file_requests.h"
#include "im/outbox.h"
#include "store/uncommitted.h"

static int profile_write(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *of,
                         wkim_slice key, const struct im_profile *p, int merged)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_channel *ch = NULL;

    im_profile_encode(&row, p);
    const int rc = row.oom ? WKIM_ENOMEM : im_channel_get(is, of->type, of->id, &ch);
    if (rc == WKIM_OK) {
        if (p->flags || im_profile_has_text(p))
            wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_PROFILE, key, wk_buf_slice(&row));
        else
            wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_PROFILE, key);
    }
    if (rc == WKIM_OK && merged != IM_PROFILE_CONFIRMED) {
        ch->row.known_only = p->flags & WKIM_PROFILE_KNOWN_ONLY;
        im_channel_save(is, txn, ch);
    }
    wk_buf_fini(&row);
    return rc == WKIM_OK ? merged : rc;
}

/* `p` is what the change has made of `old`. */
static void profile_move_hold(struct im_slot *is, wkim_slice key, const struct im_profile *old,
                              struct im_profile *p, uint64_t holds_ms)
{
    const bool held = old->flags & IM_PROFILE_HOLDS, stays = wk_slice_eq(old->avatar, p->avatar);
    const bool holds = (held && stays) || (holds_ms && im_is_recorded_avatar(p->avatar));
    struct im_file_hold hold = { .holder = key };

    p->flags = (uint8_t)((p->flags & ~IM_PROFILE_HOLDS) | (holds ? IM_PROFILE_HOLDS : 0));
    if (held && !stays) {
        hold.place = hold.id = old->avatar;
        im_holds_add(is, &hold, holds_ms);
    }
    if (holds && !(held && stays)) {
        hold.place = hold.id = p->avatar;
        hold.begins = true;
        im_holds_add(is, &hold, holds_ms);
    }
}

int im_profile_put(struct im_slot *is, struct wk_txn *txn, const struct im_profile_change *change)
{
    struct wk_buf key = WK_BUF_INIT, row = WK_BUF_INIT;
    struct im_profile p;

    im_channel_key_encode(&key, change->key.type, change->key.id);
    int rc = key.oom ? WKIM_ENOMEM : WKIM_ENOTFOUND;
    /* An import puts thousands into one transaction, and each read would pass over it. */
    if (!key.oom && (change->how != IM_PROFILE_REPLACE || !im_profile_has_text(&change->to)))
        rc = wk_uncommitted_row_get(txn, wk_slot_id(is->slot), IM_TABLE_PROFILE, wk_buf_slice(&key),
                                    &row);
    rc = im_profile_of_row(&p, rc, &row);
    const struct im_profile old = p;

    if (rc == WKIM_OK)
        rc = im_profile_merge(&p, change);
    if (rc > 0)
        profile_move_hold(is, wk_buf_slice(&key), &old, &p, change->holds_ms);
    if (rc > 0)
        rc = profile_write(is, txn, &change->key, wk_buf_slice(&key), &p, rc);
    wk_buf_fini(&key);
    wk_buf_fini(&row);
    return rc;
}
