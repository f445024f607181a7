/* Rows that come from elsewhere as they are.  @shard of the slot. */
#ifndef WK_IM_IMPORT_IMPORT_H
#define WK_IM_IMPORT_IMPORT_H
#include "im/internal.h"

/* Part of the log: never reuse a number, never change a row.  Numbers are u64, bits u8. */
enum im_import {
    IM_IMPORT_MESSAGE = 1,  /* record, with its number */
    IM_IMPORT_LOG = 2,      /* key, last number given out, first one that readers see; behind the
                             * messages */
    IM_IMPORT_CHANNEL = 3,  /* key, flags (WKIM_CHANNEL_...), created_ms, updated_ms; from level
                             * 10, perhaps what im_agent_policy_import writes */
    IM_IMPORT_MEMBER = 4,   /* key, u8 list, str uid, created_ms, updated_ms, join_seq; from
                             * level 10, im_agent_attributes may end it */
    IM_IMPORT_DEVICE = 5,   /* str uid, u8 flag, u8 level, str token, created_ms, updated_ms;
                             * from feature level 2, expires_ms may follow */
    IM_IMPORT_CONVERSATION = 6, /* str uid, key, u8 kind, u8 bits, read_seq, deleted_seq, join_seq,
                                 * forced, created_ms, updated_ms; bits: 1 deleted, 2 activated.
                                 * From level 3, state_ms and im_conv_settings may follow */
    IM_IMPORT_RANGE = 7,     /* as LOG, but the conversations of a pair do not count as made */
    IM_IMPORT_FLAGS = 8,     /* as CHANNEL, but the channel does not come to exist */
    IM_IMPORT_MEMBER_ID = 9, /* as MEMBER, then its id; also the list of the data source */
    IM_IMPORT_STATE = 10,    /* key, u8 conversations, u8 enum wk_keep_bits, age_s, messages, bytes,
                              * members_version, subscribers, from level 3 perhaps u8 renewed;
                              * behind the members */
    IM_IMPORT_HOLE = 11,     /* key, number of a deleted message; behind the log */
    IM_IMPORT_SENT = 12,     /* key, str uid, number of its last message; behind the log */
    IM_IMPORT_EVENT = 13,    /* request of IM_EVENT_PUT */
    IM_IMPORT_CHUNKS = 14,   /* request of IM_EVENT_CHUNKS */
    IM_IMPORT_HANDED = 15,   /* request of IM_CMD_HANDED */
    IM_IMPORT_LEFT = 16,     /* str uid, its row of IM_TABLE_LEFT */
    IM_IMPORT_RECORD = 17,   /* request of IM_RECORD_PUT; needs feature level 2 */
    IM_IMPORT_REVOCATION = 18, /* request of IM_DEVICE_REVOKE; needs feature level 2 */
    IM_IMPORT_REACTION = 19,   /* these three: struct im_update; need feature level 2 */
    IM_IMPORT_RECEIPT = 20,
    IM_IMPORT_EDITED = 21,
    IM_IMPORT_PUSH_DEVICE = 22, /* im_registration; needs feature level 3 */
    IM_IMPORT_OWN_DEVICE = 24,  /* im_device_change; needs feature level 10 */
    IM_IMPORT_PROFILE = 29,     /* im_profile_change; needs feature level 4 */
    IM_IMPORT_GROUP = 30,       /* key, im_roles; after the members; needs feature level 4 */
    IM_IMPORT_SKIPPED = 35,     /* first (0: the slot's total), count, key; needs feature level 4 */
    IM_IMPORT_PIN = 36,         /* struct im_update; needs feature level 6 */
    IM_IMPORT_RECOVERED = 44,   /* u8 enum im_recovered, record; needs feature level 7 */
    IM_IMPORT_IF_UNCHANGED = 61, /* key, its updated_ms, u8 CHANNEL or MEMBER_ID, that row; needs
                                  * feature level 7 */
    IM_IMPORT_FILE = 70,        /* im_file_add; after its message */
    IM_IMPORT_THREAD = 82,      /* key, the number of its root; needs feature level 10 */
    IM_IMPORT_EPOCH = 23        /* the new content epoch; needs feature level 4 */
};
/* Where a message goes that a repair had set aside.  Part of the log, too. */
enum im_recovered {
    IM_RECOVERED_NEXT,  /* to its own number, unless the channel has reached that */
    IM_RECOVERED_FILL,  /* to its own number, which the sender has seen passed over and empty */
    IM_RECOVERED_APPEND /* to a new number */
};
enum wk_call_result im_import_handle(struct im_slot *is, struct wk_call *c);
int im_import_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
