/* Channels: their objects in memory, flags, member lists, receiver lists as operators see them.
 * @shard of the slot. */
#ifndef WK_IM_CHANNEL_CHANNEL_H
#define WK_IM_CHANNEL_CHANNEL_H
#include "im/internal.h"

/* channel.c */
/* Any id: a channel that was never created has an empty row.  Read from the store when it is not in
 * memory; *out is good until im_channel_trim. */
int im_channel_get(struct im_slot *is, uint8_t type, wkim_slice id, struct im_channel **out);
/* NULL unless it is in memory.  This does not count as a use. */
struct im_channel *im_channel_peek(struct im_slot *is, const struct wk_channel_key *key);
/* Its row alone.  A channel that is not in memory stays out, and so pushes out no other. */
int im_channel_row(struct im_slot *is, uint8_t type, wkim_slice id, struct wk_row_channel *out);
/* The members of a list (enum wk_list_kind), read from the store at first; *out is the channel's:
 * im_members_ref what is kept. */
int im_channel_list(struct im_slot *is, struct im_channel *ch, uint8_t list,
                    struct im_members **out);
/* Whether uid is on a list; one that is not in memory is not loaded for it.  1, 0, or an error. */
int im_channel_look_up(struct im_slot *is, struct im_channel *ch, uint8_t list, wkim_slice uid);
void im_channel_weigh(struct im_slot *is, struct im_channel *ch); /* after its lists have changed */
void im_channel_trim(struct im_slot *is); /* frees the least used of too many */
void im_channel_drop_all(struct im_slot *is);
uint32_t im_channel_flags(const struct wk_row_channel *r); /* WKIM_CHANNEL_FLAG_*; any thread */
void im_channel_set_flags(struct wk_row_channel *r, uint64_t flags);
/* The row as it is in memory now. */
void im_channel_save(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch);
/* Call it in apply, before the flag is set or cleared without a change of the members' own rows.
 * They then get a hint, because the chat leaves their lists or returns to them. */
void im_channel_note_disband(struct im_slot *is, const struct im_channel *ch, bool disband);
enum wk_call_result im_channel_get_handle(struct im_slot *is, struct wk_call *c);
int im_channel_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_send_ban_handle(struct im_slot *is, struct wk_call *c);
int im_send_ban_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* For load.c: objects that belong to no slot until they are inserted.  The reads suit any thread
 * that has an im_slot of its own. */
struct im_channel *im_channel_new(const struct wk_channel_key *key); /* NULL: no memory */
void im_channel_free(struct im_channel *ch);
void im_channel_forget_undenied(struct im_channel *ch);
int im_channel_read(struct im_slot *is, struct im_channel *ch); /* row, roles, last_seq, newest */
void im_channel_copy_head(struct im_channel *to, const struct im_channel *from); /* the same */
int im_channel_read_list(struct im_slot *is, struct im_channel *ch, uint8_t list);
int im_channel_insert(struct im_slot *is, struct im_channel *ch);
/* checkpoint.c */
/* Before a SEND is proposed, whose log entry it shares.  ch may be NULL, and gone afterwards. */
void im_checkpoint_if_due(struct im_slot *is, struct im_channel *ch);
int im_checkpoint_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* list.c */
void im_list_count(struct wk_row_channel *row, uint8_t list, uint64_t n); /* it has n members */
int im_list_change_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_list_change_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_list_get_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_list_has_handle(struct im_slot *is, struct wk_call *c);
/* list_split.c: a change of more than IM_LIST_PIECE uids, as many small commands in a row. */
#define IM_LIST_PIECE 512
#define IM_LIST_QUIET 0x80 /* of the op in a command, set by the leader */
#define IM_LIST_EXACT 0x40 /* likewise, from feature level 3 */
#define IM_LIST_SUSPENDS 0x20 /* likewise, from level 4 */
#define IM_LIST_WEBHOOK 0x10  /* likewise */
#define IM_LIST_UNINVITES 0x08 /* likewise, from level 10 */
struct im_list_change {
    struct wk_channel_key key;
    uint8_t list, op;
    bool quiet;      /* no conversations come of it: IM_LIST_QUIET */
    bool exact;      /* conversations follow all lists together: IM_LIST_EXACT */
    bool suspends;   /* a denied member's conversation is kept: IM_LIST_SUSPENDS */
    bool webhook;    /* a new owner is a group.change: IM_LIST_WEBHOOK */
    bool uninvites;  /* the group's invitation ends for removed members: IM_LIST_UNINVITES */
    size_t op_at;    /* offset of the op in the request */
    uint64_t now_ms;
    wkim_slice uids; /* repeated str */
    wkim_slice accounts; /* for the choice of an owner (roles.h) */
    wkim_slice attributes; /* empty, or a byte for each uid, which it gets if it is new */
};
enum wk_call_result im_list_split(struct im_slot *is, struct wk_call *c,
                                  const struct im_list_change *ch);
/* list.c.  *n: how many uids.  Without a cmd, the change leaves conversations alone. */
int im_list_parse(struct im_list_change *ch, wkim_slice in, bool source, size_t *n);
int im_list_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                  const struct im_list_change *change);
/* tag.c */
void im_tag_used(struct im_slot *is, struct im_channel *ch);
void im_tags_expire(struct im_slot *is); /* between commands */
enum wk_call_result im_tags_handle(struct im_slot *is, struct wk_call *c);
#endif
