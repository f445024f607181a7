/* The leader that kicks may be lost before a client hears of it: a row tells the next one.
 *   KICK         u8 flag, uid -> im_kick_row
 *   DEVICE_KICK  str uid, str device, varint flag, u8 spares -> im_device_kick */
#include "im/user/user.h"
#include "im/device_rows.h"
#include "im/user_rows.h"

static uint64_t kick_index(const struct im_slot *is, const struct im_command *cmd)
{
    return (cmd->id >> 16) - is->restored.state.index_offset;
}

int im_kick_note(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                 wkim_slice uid, uint8_t flag, wkim_slice farewell)
{
    const struct im_kick_row kick = {
        .index = kick_index(is, cmd),
        .farewell = farewell,
        .quit = cmd->op == IM_DEVICE_QUIT || cmd->op == IM_DEVICE_REVOKE,
    };
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, flag);
    wk_buf_bytes(&b, uid.p, uid.n);
    const size_t key_bytes = b.n;
    im_kick_row_encode(&b, &kick);
    const int rc = b.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_KICK, wk_slice(b.p, key_bytes),
                   wk_slice(b.p + key_bytes, b.n - key_bytes));
    wk_buf_fini(&b);
    return rc;
}

static void kick_put_prefix(struct wk_buf *key, wkim_slice uid, wkim_slice device)
{
    wk_buf_str(key, uid);
    wk_buf_str(key, device);
}

int im_kick_note_device(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                        const struct im_device_change *change)
{
    const struct im_device_kick kick = { .flag = change->flag,
                                         .index = kick_index(is, cmd),
                                         .spares = change->state == IM_DEVICE_SIGNED_IN,
                                         .farewell = change->farewell };
    struct wk_buf b = WK_BUF_INIT;

    kick_put_prefix(&b, change->uid, change->id);
    wk_buf_varint(&b, kick.flag);
    wk_buf_u8(&b, kick.spares);
    const size_t key_bytes = b.n;
    im_device_kick_encode(&b, &kick);
    const int rc = b.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_DEVICE_KICK, wk_slice(b.p, key_bytes),
                   wk_slice(b.p + key_bytes, b.n - key_bytes));
    wk_buf_fini(&b);
    return rc;
}

static void kick_keep_farewell(struct wk_buf *kept, wkim_slice farewell)
{
    if (!kept)
        return;
    wk_buf_clear(kept);
    wk_buf_bytes(kept, farewell.p, farewell.n);
}

int im_kick_since(struct im_slot *is, wkim_slice uid, uint8_t flag, uint64_t index,
                  enum im_loss *out, struct wk_buf *farewell)
{
    struct wk_buf key = WK_BUF_INIT, row = WK_BUF_INIT;

    wk_buf_u8(&key, flag);
    wk_buf_bytes(&key, uid.p, uid.n);
    const int rc = key.oom ? WKIM_ENOMEM
                           : wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot),
                                        IM_TABLE_KICK, wk_buf_slice(&key), &row);
    struct im_kick_row kick;
    *out = IM_LOSS_NONE;
    if (rc == WKIM_OK && im_kick_row_decode(&kick, wk_buf_slice(&row)) == WKIM_OK &&
        kick.index > index) {
        *out = kick.quit ? IM_LOSS_SIGN_OUT : IM_LOSS_NEW_TOKEN;
        kick_keep_farewell(farewell, kick.farewell);
    }
    wk_buf_fini(&key);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

struct device_kicks {
    const struct im_earlier_login *who;
    struct wk_buf *farewell;
    enum im_loss loss;
    uint64_t spared_index;
};

static int kick_take_device_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct device_kicks *found = arg;
    struct im_device_kick kick;

    (void)key;
    if (im_device_kick_decode(&kick, value) != WKIM_OK || kick.index <= found->who->index)
        return 0;
    const bool is_named = kick.flag == found->who->flag || kick.flag == IM_ANY_FLAG;

    if (kick.spares && is_named) {
        found->spared_index = kick.index;
    } else if (is_named) {
        found->loss = IM_LOSS_SIGN_OUT;
        kick_keep_farewell(found->farewell, kick.farewell);
    } else if (!kick.spares && found->who->any_flag && !found->loss) {
        found->loss = IM_LOSS_REVOKED;
    }
    return 0;
}

int im_kick_of_login(struct im_slot *is, const struct im_earlier_login *who, enum im_loss *out,
                     struct wk_buf *farewell)
{
    struct device_kicks found = { .who = who, .farewell = farewell };
    struct wk_buf prefix = WK_BUF_INIT;
    int rc = WKIM_OK;

    if (im_device_id_fits(who->device)) {
        kick_put_prefix(&prefix, who->uid, who->device);
        rc = prefix.oom
                 ? WKIM_ENOMEM
                 : wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_DEVICE_KICK,
                               wk_buf_slice(&prefix), WK_LIT(""), kick_take_device_row, &found);
        wk_buf_fini(&prefix);
    }
    *out = found.loss;
    if (rc != WKIM_OK || found.loss == IM_LOSS_SIGN_OUT)
        return rc;
    /* The flag has one row, so the token that spares this device has replaced all before it. */
    const uint64_t since = found.spared_index ? found.spared_index : who->index;
    rc = im_kick_since(is, who->uid, who->flag, since, out, farewell);
    if (!*out)
        *out = found.loss;
    return rc;
}
