/* Tokens and devices. */
#include "im/user/user.h"
#include "im/outbox.h"
#include "im/push_store.h"
#include "im/user/devices.h"
#include <wkim/channel.h>
#include "im/channel/channel.h"

struct token {
    wkim_slice uid, token;
    uint8_t flag, level;
    uint64_t now_ms, expires_ms;
    bool signs_out; /* from level 4: a replaced token takes its push registrations along */
    size_t signs_out_at;
};

static int user_decode_token(struct token *t, unsigned op, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    t->uid = wk_cursor_str(&c);
    t->flag = wk_cursor_u8(&c);
    t->level = wk_cursor_u8(&c);
    t->token = wk_cursor_str(&c);
    t->now_ms = wk_cursor_u64(&c);
    t->expires_ms = op == IM_TOKEN_SET_EXPIRING ? wk_cursor_u64(&c) : 0;
    t->signs_out_at = in.n - wk_cursor_left(&c);
    t->signs_out = wk_cursor_left(&c) && wk_cursor_u8(&c);
    const bool bad = c.bad || wkim_uid_check(t->uid) != WKIM_ID_FINE;
    return bad || t->token.n > WK_PROTO_STRING_BYTES_MAX ? WKIM_EINVAL : WKIM_OK;
}

/* The renewal of an expiring token signs nobody out, unless it kicks a device whose token is still
 * valid.  The leader decides this before the log, so replicas of every release apply the same. */
static int user_mark_renewal(struct im_slot *is, struct wk_call *c, const struct token *t)
{
    struct wk_buf text = WK_BUF_INIT;
    struct wk_row_device old;
    const int rc =
        wk_device_get(wk_slot_store(is->slot), wk_slot_id(is->slot), t->uid, t->flag, &old, &text);

    if (rc == WKIM_OK && old.expires_ms)
        c->in->p[t->signs_out_at] = t->level == WKIM_DEVICE_MASTER && old.expires_ms > t->now_ms;
    wk_buf_fini(&text);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

enum wk_call_result im_token_set_handle(struct im_slot *is, struct wk_call *c)
{
    struct token t;

    c->code = user_decode_token(&t, c->op, wk_blob_slice(c->in));
    if (c->code == WKIM_OK && t.signs_out)
        c->code = user_mark_renewal(is, c, &t);
    return c->code == WKIM_OK ? im_token_admit(is, c, t.uid) : WK_CALL_DONE;
}

enum wk_call_result im_token_admit(struct im_slot *is, struct wk_call *c, wkim_slice uid)
{
    struct im_channel *person;

    c->code = im_channel_get(is, WKIM_CHANNEL_PERSON, uid, &person);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    bool ban = person->row.ban, disband = person->row.disband;
    im_channel_trim(is);
    if (!ban && !disband)
        return WK_CALL_PROPOSE;
    c->code = WKIM_EDENIED;
    c->reason = ban ? WKIM_REASON_BAN : WKIM_REASON_DISBAND;
    return WK_CALL_DONE;
}

/* The device as the commands of this round left it; text holds its token. */
static int user_device_get(struct im_slot *is, wkim_slice uid, uint8_t flag,
                           struct wk_row_device *row, struct wk_buf *text)
{
    struct wk_buf key = WK_BUF_INIT;
    wkim_slice value;

    wk_buf_u8(&key, flag);
    wk_buf_bytes(&key, uid.p, uid.n);
    int rc = key.oom ? WKIM_ENOMEM
                     : im_round_get(is, IM_ROUND_DEVICE, wk_buf_slice(&key), &value);
    wk_buf_fini(&key);
    if (rc == WKIM_ENOTFOUND)
        return wk_device_get(wk_slot_store(is->slot), wk_slot_id(is->slot), uid, flag, row, text);
    if (rc != WKIM_OK)
        return rc;
    if (!value.n)
        return WKIM_ENOTFOUND; /* deleted in this round */
    struct wk_cursor c = wk_cursor(value);
    *row = (struct wk_row_device){ .flag = flag, .level = wk_cursor_u8(&c) };
    row->created_ms = wk_cursor_u64(&c);
    row->updated_ms = wk_cursor_u64(&c);
    row->expires_ms = wk_cursor_u64(&c);
    wk_buf_clear(text);
    wkim_slice token = wk_cursor_rest(&c);
    wk_buf_bytes(text, token.p, token.n);
    row->token = wk_buf_slice(text);
    return text->oom ? WKIM_ENOMEM : WKIM_OK;
}

int im_device_put(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                  const struct wk_row_device *row)
{
    struct wk_buf key = WK_BUF_INIT, value = WK_BUF_INIT;

    wk_buf_u8(&key, row->flag);
    wk_buf_bytes(&key, uid.p, uid.n);
    wk_buf_u8(&value, row->level);
    wk_buf_u64(&value, row->created_ms);
    wk_buf_u64(&value, row->updated_ms);
    wk_buf_u64(&value, row->expires_ms);
    wk_buf_bytes(&value, row->token.p, row->token.n);
    int rc = key.oom || value.oom
                 ? WKIM_ENOMEM
                 : im_round_put(is, IM_ROUND_DEVICE, wk_buf_slice(&key), wk_buf_slice(&value));
    wk_buf_fini(&key);
    wk_buf_fini(&value);
    if (rc == WKIM_OK)
        wk_device_put(txn, wk_slot_id(is->slot), uid, row);
    return rc;
}

int im_device_note_flag(struct im_slot *is, struct wk_txn *txn, wkim_slice uid, uint8_t flag,
                        uint64_t now_ms)
{
    struct wk_buf text = WK_BUF_INIT;
    struct wk_row_device row;
    const int rc = user_device_get(is, uid, flag, &row, &text);

    wk_buf_fini(&text);
    if (rc != WKIM_ENOTFOUND)
        return rc;
    row = (struct wk_row_device){ .flag = flag, .created_ms = now_ms, .updated_ms = now_ms };
    return im_device_put(is, txn, uid, &row);
}

int im_device_delete(struct im_slot *is, struct wk_txn *txn, wkim_slice uid, uint8_t flag)
{
    struct wk_buf key = WK_BUF_INIT;

    wk_buf_u8(&key, flag);
    wk_buf_bytes(&key, uid.p, uid.n);
    const int rc =
        key.oom ? WKIM_ENOMEM : im_round_put(is, IM_ROUND_DEVICE, wk_buf_slice(&key), WK_LIT(""));
    wk_buf_fini(&key);
    wk_device_delete(txn, wk_slot_id(is->slot), uid, flag);
    return rc;
}

int im_token_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct token t;
    struct wk_row_device old, row;
    struct wk_buf text = WK_BUF_INIT;

    if (user_decode_token(&t, cmd->op, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    row = (struct wk_row_device){ .flag = t.flag,
                                  .level = t.level,
                                  .token = t.token,
                                  .created_ms = t.now_ms,
                                  .updated_ms = t.now_ms,
                                  .expires_ms = t.expires_ms };
    int rc = user_device_get(is, t.uid, t.flag, &old, &text);
    if (rc == WKIM_OK)
        row.created_ms = old.created_ms;
    const bool replaces = rc == WKIM_OK && old.token.n && !wk_slice_eq(old.token, t.token);
    wk_buf_fini(&text);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    rc = t.level == WKIM_DEVICE_MASTER ? im_kick_note(is, txn, cmd, t.uid, t.flag, WK_LIT(""))
                                       : WKIM_OK;
    if (rc == WKIM_OK)
        rc = im_device_put(is, txn, t.uid, &row);
    if (rc != WKIM_OK || !replaces || !t.signs_out)
        return rc;
    struct im_push_store registry = { .is = is, .txn = txn, .now_ms = t.now_ms };
    return im_push_store_end(&registry, cmd, im_push_store_end_shared(&registry, t.uid, t.flag));
}

bool im_token_set_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct token t;

    if (user_decode_token(&t, cmd->op, cmd->in) == WKIM_OK) {
        im_master_note(is, t.uid);
        if (t.level == WKIM_DEVICE_MASTER)
            im_lock_out(is, t.uid,
                        &(struct im_lockout){ .loss = IM_LOSS_NEW_TOKEN, .flag = t.flag });
    }
    return im_outbox_start(is, cmd);
}

static int user_decode_quit(wkim_slice in, wkim_slice *uid, int *flag, uint64_t *now)
{
    struct wk_cursor c = wk_cursor(in);

    *uid = wk_cursor_str(&c);
    *flag = (int)wk_cursor_u32(&c);
    *now = wk_cursor_u64(&c);
    if (*flag != -1)
        *flag &= 0xff;
    return c.bad || !wk_uid_fits(*uid) ? WKIM_EPROTO : WKIM_OK;
}

/* What follows the fields of a sign-out that has been decoded. */
static wkim_slice user_farewell(wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    (void)wk_cursor_str(&c);
    (void)wk_cursor_u32(&c);
    (void)wk_cursor_u64(&c);
    return wk_cursor_rest(&c);
}

/* In the log, -1 stands for app, web and pc; quit_all.c handles the other flags. */
static int user_first_flag(int flag)
{
    return flag == -1 ? WKIM_DEVICE_APP : flag;
}

static int user_last_flag(int flag)
{
    return flag == -1 ? WKIM_DEVICE_PC : flag;
}

int im_device_quit_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    wkim_slice uid;
    int flag;
    uint64_t now;

    if (user_decode_quit(cmd->in, &uid, &flag, &now) != WKIM_OK)
        return WKIM_EPROTO;
    for (int f = user_first_flag(flag); f <= user_last_flag(flag); f++) {
        struct wk_row_device row;
        struct wk_buf text = WK_BUF_INIT;
        int rc = user_device_get(is, uid, (uint8_t)f, &row, &text);
        if (rc == WKIM_OK) {
            row.token = wk_slice(NULL, 0);
            row.level = WKIM_DEVICE_MASTER;
            row.updated_ms = now;
            row.expires_ms = 0;
            rc = im_device_put(is, txn, uid, &row);
        }
        if (rc == WKIM_OK)
            rc = im_kick_note(is, txn, cmd, uid, (uint8_t)f, user_farewell(cmd->in));
        wk_buf_fini(&text);
        if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
            return rc;
    }
    const int rc = im_devices_drop(is, txn, cmd, uid, flag, user_farewell(cmd->in));
    if (rc != WKIM_OK)
        return rc;
    struct im_push_store registry = { .is = is, .txn = txn, .now_ms = now };
    return im_push_store_end(&registry, cmd, im_push_store_sign_out(&registry, uid, flag));
}

/* Clients with a JWT have no device row, so their kicks are noted here. */
int im_device_revoke_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    wkim_slice uid;
    int flag;
    uint64_t now;

    int rc = user_decode_quit(cmd->in, &uid, &flag, &now);
    if (rc == WKIM_OK)
        rc = im_revocation_put(is, txn, uid, flag, now);
    for (int f = user_first_flag(flag); rc == WKIM_OK && f <= user_last_flag(flag); f++)
        rc = im_kick_note(is, txn, cmd, uid, (uint8_t)f, user_farewell(cmd->in));
    return rc == WKIM_OK ? im_device_quit_apply(is, txn, cmd) : rc;
}

/* Who was never given a token has no device that could quit. */
static bool user_has_device(struct im_slot *is, wkim_slice uid, uint8_t flag)
{
    struct wk_row_device row;
    struct wk_buf text = WK_BUF_INIT;
    const int rc = user_device_get(is, uid, flag, &row, &text);

    wk_buf_fini(&text);
    return rc != WKIM_ENOTFOUND;
}

/* The call is answered when the nodes of the user's connections have heard of it, or their leases
 * have ended. */
bool im_device_quit_applied(struct im_slot *is, const struct im_command *cmd)
{
    wkim_slice uid;
    int flag;
    uint64_t now;

    if (user_decode_quit(cmd->in, &uid, &flag, &now) != WKIM_OK)
        return true;
    (void)im_outbox_start(is, cmd);
    im_master_note(is, uid);
    const bool revokes_jwts = cmd->op == IM_DEVICE_REVOKE;
    cmd->call->number[1]++; /* so that answers that come at once do not end it */
    if (flag == IM_ALL_DEVICES || revokes_jwts || user_has_device(is, uid, (uint8_t)flag))
        im_lock_out(is, uid,
                    &(struct im_lockout){ .loss = IM_LOSS_SIGN_OUT,
                                          .flag = flag,
                                          .farewell = user_farewell(cmd->in) });
    if (flag == IM_ALL_DEVICES)
        im_quit_all(is, cmd->call, uid, now);
    else if (revokes_jwts)
        im_lock_out(is, uid,
                    &(struct im_lockout){ .loss = IM_LOSS_REVOKED, .flag = IM_ALL_DEVICES });
    im_lease_await(is, uid, cmd->call);
    return --cmd->call->number[1] == 0;
}

enum wk_call_result im_erased_kick_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    const wkim_slice uid = wk_cursor_str(&in);

    c->code = in.bad ? WKIM_EPROTO : WKIM_OK;
    if (!in.bad)
        im_lock_out(is, uid,
                    &(struct im_lockout){ .loss = IM_LOSS_ERASURE, .flag = IM_ALL_DEVICES });
    return WK_CALL_DONE;
}

/* Who comes back with a token before the command is applied is kicked by the command. */
enum wk_call_result im_user_kick_handle(struct im_slot *is, struct wk_call *c)
{
    wkim_slice uid;
    int flag;
    uint64_t now;

    c->code = user_decode_quit(wk_blob_slice(c->in), &uid, &flag, &now);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    im_lock_out(is, uid, &(struct im_lockout){ .loss = IM_LOSS_SIGN_OUT, .flag = flag });
    c->op = IM_DEVICE_QUIT;
    return WK_CALL_PROPOSE;
}

/* Those that a client can be; a flag beside them is a back-end's own. */
enum wk_call_result im_devices_handle(struct im_slot *is, struct wk_call *c)
{
    static const uint8_t flags[] = { WKIM_DEVICE_APP, WKIM_DEVICE_WEB, WKIM_DEVICE_PC };
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    wkim_slice uid = wk_cursor_str(&cur);
    struct wk_buf text = WK_BUF_INIT;

    c->code = cur.bad ? WKIM_EPROTO : WKIM_OK;
    for (size_t i = 0; c->code == WKIM_OK && i < sizeof(flags); i++) {
        struct wk_row_device row;
        int rc = wk_device_get(wk_slot_store(is->slot), wk_slot_id(is->slot), uid, flags[i], &row,
                               &text);

        if (rc == WKIM_OK)
            im_row_a(&c->out, uid, flags[i], 0, 0);
        else if (rc != WKIM_ENOTFOUND)
            c->code = rc;
    }
    wk_buf_fini(&text);
    if (c->out.oom)
        c->code = WKIM_ENOMEM;
    return WK_CALL_DONE;
}
