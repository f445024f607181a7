/* What requests and answers of several operations are made of; ops.def says which has what.
 *
 *   rows             repeated (str, u64 a, u64 b, u64 c), written by im_row_a
 *   records          repeated str
 *   conversations    repeated struct im_conv_row, written by im_conv_row_encode */
#ifndef WK_IM_ANSWER_H
#define WK_IM_ANSWER_H
#include "base/buf.h"
#include "base/cursor.h"

/* First byte of an entry among records: JSON members that belong to the message before it. */
#define IM_EVENTS_ENTRY 0xe5

enum im_conv_move {
    IM_CONV_CLEAR = 1,
    IM_CONV_SET = 2,
    IM_CONV_HIDE = 3,
    IM_CONV_SHOW = 4, /* the row comes to exist, or is visible again */
    IM_CONV_DROP = 5  /* the row goes */
};

enum im_plugin_bind {
    IM_PLUGIN_ADD = 1,
    IM_PLUGIN_UNBIND = 2,
    IM_PLUGIN_SET = 3 /* this one only; empty: none */
};

struct im_conv_row {
    uint8_t type;
    wkim_slice stored_id, channel_id;
    uint8_t state;       /* enum wkim_conversation_state */
    uint64_t unread, timestamp_ms, last_seq, read_seq, version, updated_ms;
    uint64_t deleted_seq, active_ms;
    wkim_slice last_client_msg_no;
    uint64_t n_recents;
    wkim_slice recents; /* repeated str record */
};
void im_conv_row_encode(struct wk_buf *out, const struct im_conv_row *r);
int im_conv_row_decode(struct im_conv_row *out, struct wk_cursor *c); /* borrowed; WKIM_EPROTO */
void im_row_a(struct wk_buf *out, wkim_slice s, uint64_t a, uint64_t b, uint64_t c);

/* One channel in the answer of IM_HEADS; the slices are borrowed from it. */
struct im_head {
    uint64_t last, own, floor;
    uint64_t holes;                 /* deleted ones above what is read, hidden or below the floor */
    uint64_t newest_seq, newest_ms; /* of those asked for, also if it had no room; 0: none */
    wkim_slice newest_no;
    bool cut;                       /* something had no room */
    uint64_t n_recents;
    wkim_slice recents;             /* records, newest first */
};
void im_head_encode(struct wk_buf *out, const struct im_head *h);
void im_head_decode(struct im_head *out, struct wk_cursor *c);
#endif
