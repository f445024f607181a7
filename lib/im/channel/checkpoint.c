/* Loading a channel reads the messages whose fingerprints are in no row yet (msgno.c).  In a slow
 * chat each of them lies in another table file.  So the leader has that row written early. */
#include "im/channel/channel.h"
#include "im/channel/msgno.h"
#include "store/backend.h"

/* Fewer are left to read, or they were sent within so short a time that they lie together. */
#define UNSAVED_MESSAGES 4
#define UNSAVED_MS 2000

static void checkpoint_propose(struct im_slot *is, const struct im_channel *ch)
{
    struct wk_buf request = WK_BUF_INIT;

    im_checkpoint_encode(&request, &(struct im_checkpoint){ .key = im_channel_key(ch) });
    struct wk_call *c =
        wk_call_new(IM_CHECKPOINT, wk_blob_take(&request), wk_slot_shard(is->slot), wk_call_free);
    if (c)
        wk_slot_send(is->slot, c);
}

void im_checkpoint_if_due(struct im_slot *is, struct im_channel *ch)
{
    const uint64_t now_ms = wk_slot_shard(is->slot)->now_ms;

    if (!ch)
        return;
    struct im_msgnos *m = &ch->msgnos;
    if (m->saved_seq >= ch->last_seq)
        m->unsaved_ms = now_ms;
    if (!m->loaded || ch->last_seq < m->saved_seq + UNSAVED_MESSAGES ||
        now_ms < m->unsaved_ms + UNSAVED_MS || !wk_slot_store(is->slot)->cached)
        return;
    m->unsaved_ms = now_ms;
    checkpoint_propose(is, ch);
}

int im_checkpoint_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_checkpoint r;
    struct im_channel *ch;

    if (im_checkpoint_decode(&r, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    const int rc = im_channel_get(is, r.key.type, r.key.id, &ch);
    return rc == WKIM_OK ? im_msgno_save(is, txn, ch) : rc;
}
