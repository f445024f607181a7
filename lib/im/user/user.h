/* Users: tokens, devices, system accounts, who is connected, who is bound to a plugin.
 * @shard of the slot. */
#ifndef WK_IM_USER_USER_H
#define WK_IM_USER_USER_H
#include "im/internal.h"
#include "im/verifier.h"

/* NULL: not connected. */
static inline struct im_user *im_user_find(struct im_slot *is, wkim_slice uid)
{
    struct wk_map_entry *e = wk_map_get(&is->users, uid);
    return e ? WK_CONTAINER(e, struct im_user, entry) : NULL;
}

#define IM_ALL_DEVICES (-1) /* in place of a device flag */
#define IM_BAN_TEXT "the user is banned"

/* The device to which the login belongs (wkim/device.h). */
static inline wkim_slice im_login_signed_in_as(const struct im_login *l)
{
    return l->claim_len ? wk_slice(l->device + l->device_len, l->claim_len)
                        : im_device_of(im_login_device(l));
}

/* How a connection is told of its end. */
struct im_kick {
    wkim_slice text;
    uint32_t delay_ms; /* until it is closed */
    uint8_t code;      /* 0 means WKIM_REASON_KICK. */
    bool silent;
    bool replaced; /* by a connection with the same id */
};

/* lockout.c */
enum im_loss {
    IM_LOSS_NONE,
    IM_LOSS_BAN,
    IM_LOSS_SIGN_OUT,
    IM_LOSS_NEW_TOKEN, /* of a master device */
    IM_LOSS_ERASURE,
    IM_LOSS_REVOKED /* another device has signed out, and this one's JWT fits every device */
};
struct im_lockout {
    enum im_loss loss;
    int flag;            /* or IM_ALL_DEVICES */
    wkim_slice device;   /* If it is not empty, only this device is meant. */
    wkim_slice spared;   /* If it is not empty, this device is not meant. */
    wkim_slice farewell; /* an im_farewell, or empty */
};
/* Ends the connections of the user that are meant. */
void im_lock_out(struct im_slot *is, wkim_slice uid, const struct im_lockout *which);
void im_lock_out_login(struct im_slot *is, struct im_login *l, enum im_loss loss,
                       wkim_slice farewell);
struct im_kick im_kick_for(enum im_loss loss, wkim_slice farewell); /* It borrows the text. */
/* A connection that an earlier leader let in when the log was applied up to `index`. */
struct im_earlier_login {
    wkim_slice uid;
    uint64_t index;
    uint8_t flag;
    bool any_flag, is_banned;
    wkim_slice device;
};
/* `farewell` gets that of a sign-out. */
int im_lockout_since(struct im_slot *is, const struct im_earlier_login *who, enum im_loss *out,
                     struct wk_buf *farewell);
/* lease.c */
enum wk_call_result im_lease_handle(struct im_slot *is, struct wk_call *c);
uint64_t im_lease_grant(const struct im_slot *is); /* when a lease that is granted now ends */
/* Call it after a ban or a sign-out has been told to the user's connections.  While some node may
 * still take a SEND of the user, that counts in number[1] of c, as for im_login_kick. */
void im_lease_await(struct im_slot *is, wkim_slice uid, struct wk_call *c);
void im_lease_review(struct im_slot *is); /* answers the calls that need wait no longer */
void im_lease_unlead(struct im_slot *is);
uint64_t im_lease_wait_ms(uint16_t op, wkim_slice in); /* wk_slot_machine.wait_ms */
/* master.c */
bool im_master_exists(struct im_slot *is, wkim_slice uid); /* false also where it does not matter */
void im_master_note(struct im_slot *is, wkim_slice uid);   /* in the user, if they are connected */
/* logins.c */
int im_login_link(struct im_slot *is, struct im_login *l); /* to l->user; WKIM_ENOMEM */
void im_login_unlink(struct im_slot *is, struct im_login *l);
/* NULL: the user, who may be NULL, has no such connection. */
struct im_login *im_login_find(const struct im_slot *is, const struct im_user *u, uint64_t conn);
/* Of the user's logins with the flag: all, or those that have a status. */
uint64_t im_user_count_flag(const struct im_user *u, uint8_t flag, bool with_status);
void im_login_set_status(struct im_login *l, struct im_status *status); /* may be NULL */
/* Every change of what is compared with the node of the login goes through here. */
void im_login_set(struct im_login *l, bool coming, bool kicked, bool send_ban);
/* presence.c */
enum wk_call_result im_login_admit(struct im_slot *is, struct wk_call *c);
uint16_t im_login_node(const struct wk_call *c); /* which asks; WK_NODES_MAX: nobody can tell */
enum wk_call_result im_gone_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_online_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_token_check_handle(struct im_slot *is, struct wk_call *c);
/* For a request that begins as im_token_check.  *person is the user's row, if it passes. */
struct wk_row_channel;
bool im_token_passes(struct im_slot *is, wkim_slice request, struct wk_row_channel *person);
/* Whether the node (0: any) may have clients that the leader does not know. */
bool im_logins_may_be_unlisted(const struct im_slot *is, uint64_t node);
enum wk_call_result im_conn_kick_handle(struct im_slot *is, struct wk_call *c);
/* Flags of a channel were set: a person's say whether that user may send, and may stay.
 * False: the call is answered when the nodes of that user's clients have heard of it, or a ban when
 * their leases have ended. */
bool im_user_gate(struct im_slot *is, const struct im_command *cmd, struct wk_channel_key key,
                  uint32_t flags);
void im_users_drop_all(struct im_slot *is);
/* What a node says of its clients: rows as in ops.def at GATHER.  Logins behind login_no are not
 * among them.  WKIM_EPROTO, WKIM_ENOMEM: ask again. */
int im_logins_heard(struct im_slot *is, struct im_holder *h, uint64_t login_no, wkim_slice rows);
void im_logins_prefetch(struct im_slot *is, wkim_slice rows); /* what that will read */
void im_logins_lost(struct im_slot *is, struct im_holder *h); /* all of the node */
/* user.c */
/* Seen by the commands of the round at once. */
int im_device_put(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                  const struct wk_row_device *row);
/* Gives the flag a row without a token if it has none.  These rows say which users exist. */
int im_device_note_flag(struct im_slot *is, struct wk_txn *txn, wkim_slice uid, uint8_t flag,
                        uint64_t now_ms);
/* Lets the command of a new token into the log, unless the user is banned or disbanded. */
enum wk_call_result im_token_admit(struct im_slot *is, struct wk_call *c, wkim_slice uid);
enum wk_call_result im_token_set_handle(struct im_slot *is, struct wk_call *c);
int im_device_delete(struct im_slot *is, struct wk_txn *txn, wkim_slice uid, uint8_t flag);
int im_token_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_token_set_applied(struct im_slot *is, const struct im_command *cmd);
int im_device_quit_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_device_quit_applied(struct im_slot *is, const struct im_command *cmd);
enum wk_call_result im_erased_kick_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_user_kick_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_devices_handle(struct im_slot *is, struct wk_call *c);
int im_device_revoke_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* authenticate.c */
enum im_refusal im_authenticate(struct im_slot *is, const struct im_credentials *login,
                                struct im_grant *out);
/* revoke.c: JWTs issued until `ms` (0: none) are revoked.  Flag -1 has a time of its own. */
int im_revocation_get(struct im_slot *is, wkim_slice uid, int flag, uint64_t *ms);
int im_revocation_put(struct im_slot *is, struct wk_txn *txn, wkim_slice uid, int flag,
                      uint64_t ms);
/* In apply: the later one of the flag's and that of all devices. */
int im_revocation_in_round(struct im_slot *is, wkim_slice uid, uint8_t flag, uint64_t *ms);
/* The latest revocation that applies to a JWT of a login with this flag. */
int im_revocation_find(struct im_slot *is, wkim_slice uid, uint8_t flag, bool any_flag,
                       uint64_t *ms);
void im_revocation_prefetch(struct im_slot *is, wkim_slice uid, uint8_t flag); /* for that */
int im_revoked_flags_load(struct im_slot *is);
void im_revoked_flags_prefetch(struct im_slot *is);
bool im_revoked_flags_has(const struct im_revoked_flags *flags, int flag);
/* quit_all.c: completes DEVICE_QUIT with flag -1 on the leader.  Its commands count in number[1] of
 * c, as for im_login_kick. */
void im_quit_all(struct im_slot *is, struct wk_call *c, wkim_slice uid, uint64_t now_ms);
/* kick.c */
/* In apply() of TOKEN_SET and DEVICE_QUIT: logins of the device up to now are to end. */
int im_kick_note(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                 wkim_slice uid, uint8_t flag, wkim_slice farewell);
/* The same for the sign-out of one device.  A master's new token notes that it spares its own. */
struct im_device_change;
int im_kick_note_device(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                        const struct im_device_change *change);
/* What has ended the logins of the device since the log was applied up to `index`. */
int im_kick_since(struct im_slot *is, wkim_slice uid, uint8_t flag, uint64_t index,
                  enum im_loss *out, struct wk_buf *farewell);
/* As that for the login's flag, corrected by the rows of its own device. */
int im_kick_of_login(struct im_slot *is, const struct im_earlier_login *who, enum im_loss *out,
                     struct wk_buf *farewell);
/* system.c */
int im_system_change_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_system_change_applied(struct im_slot *is, const struct im_command *cmd);
enum wk_call_result im_system_list_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_system_news_handle(struct im *im, struct wk_call *c);
void im_system_lead(struct im_slot *is); /* slot 0 */
void im_system_unlead(struct im_slot *is);
int im_system_new(struct im *im); /* in im_set_cluster */
void im_system_free(struct im *im);
/* tell.c: to the connection of the login, whichever node has it.  `waiting`, unless NULL, counts in
 * number[1] the nodes that have yet to hear of it; the last one answers that call. */
void im_login_kick(struct im_slot *is, const struct im_login *l, struct im_kick kick,
                   struct wk_call *waiting);
/* As l->send_ban says. */
void im_login_ban(struct im_slot *is, const struct im_login *l, struct wk_call *waiting);
/* As im_owner_refuse. */
void im_login_refuse(struct im_slot *is, const struct im_login *l);
void im_login_close(struct im_slot *is, const struct im_login *l); /* it missed something */
/* watch.c */
enum wk_call_result im_live_watch_handle(struct im_slot *is, struct wk_call *c);
/* status.c */
/* Writes the rows of a login that is registered already, and answers the call when they are
 * durable.  Before that, `end` says whether the login counts: not when they cannot be written. */
typedef void im_status_end(struct im_slot *is, struct im_login *l, bool counts);
enum wk_call_result im_status_login(struct im_slot *is, struct im_login *l, struct wk_call *c,
                                    im_status_end *end);
bool im_status_is_wanted(struct im *im); /* by either of the two events */
void im_status_kicked(const struct im_login *l, const struct im_kick *kick);
/* It is among those of its user no more.  close: enum im_close */
void im_status_gone(struct im_login *l, uint8_t close);
int im_status_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_status_applied(struct im_slot *is, const struct im_command *cmd);
int im_status_heard(struct im_slot *is, struct im_login *l); /* named by its node; WKIM_ENOMEM */
/* Tells of connections that are gone: call when the slot gets its leader, before anybody logs in,
 * and when a node has named its clients or was written off.  Repeats itself after a failure. */
void im_status_recover(struct im_slot *is);
void im_status_drop_all(struct im_slot *is);
/* plugin.c */
int im_plugin_bind_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_plugin_bindings_handle(struct im_slot *is, struct wk_call *c);
/* claims.c */
void im_claims_fill_profile(struct im_slot *is, wkim_slice uid, const struct im_grant *grant,
                            wkim_slice claims);
#endif
