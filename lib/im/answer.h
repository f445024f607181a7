/* What requests and answers of several operations are made of; ops.def says which has what.
 *
 *   rows             repeated (str, u64 a, u64 b, u64 c), written by im_row_a
 *   records          repeated str
 *   conversations    repeated struct im_conv_row, written by im_conv_row_encode */
#ifndef WK_IM_ANSWER_H
#define WK_IM_ANSWER_H
#include "im/request.h"

/* First byte of an entry among records: JSON members that belong to the message before it. */
#define IM_EVENTS_ENTRY 0xe5
/* First byte of the entry that ends a view: rows of enum im_update_item about its messages. */
#define IM_ITEMS_ENTRY 0xe6

enum im_conv_move {
    IM_CONV_CLEAR = 1,
    IM_CONV_SET = 2,
    IM_CONV_HIDE = 3,
    IM_CONV_SHOW = 4, /* the row comes to exist, or is visible again */
    IM_CONV_DROP = 5, /* the row goes */
    IM_CONV_BIND = 6  /* from level 9: as SHOW, for commands that need no membership */
};

#define IM_CONV_ERASE_FIELDS(X) X(uid, uid) X(key, key) X(u64, now_ms)
IM_REQUEST(im_conv_erase, IM_CONV_ERASE_FIELDS)

enum im_plugin_bind {
    IM_PLUGIN_ADD = 1,
    IM_PLUGIN_UNBIND = 2,
    IM_PLUGIN_SET = 3 /* this one only; empty: none */
};

/* recents: records; state: enum wkim_conversation_state */
#define IM_CONV_ROW_FIELDS(X) \
    X(u8, type) X(str, stored_id) X(str, channel_id) X(tagged, mention_seq) \
    X(u64, unread) X(u64, timestamp_ms) \
    X(u64, last_seq) X(u64, read_seq) X(u64, version) X(u64, updated_ms) \
    X(str, last_client_msg_no) X(varint, n_recents) X(str, recents) X(u8, state) \
    X(varint, deleted_seq) X(varint, active_ms)
IM_REQUEST(im_conv_row, IM_CONV_ROW_FIELDS)
void im_row_a(struct wk_buf *out, wkim_slice s, uint64_t a, uint64_t b, uint64_t c);

/* One channel in the answer of IM_HEADS; the slices are borrowed from it. */
#define IM_HEAD_FIELDS(X) \
    X(tagged, mention_seq) /* the first unread one; there is none below feature level 4 */ \
    X(u64, last) X(u64, own) X(u64, floor) \
    X(u64, holes)      /* deleted and own ones above what is read, hidden or below the floor */ \
    X(u64, newest_seq) /* of those asked for, also if it had no room; 0: none */ \
    X(u64, newest_ms) X(str, newest_no) \
    X(flag, cut)       /* something had no room */ \
    X(varint, n_recents) X(str, recents) /* records, newest first */
IM_REQUEST(im_head, IM_HEAD_FIELDS)
#endif
