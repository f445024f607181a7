/* Resumable scans over the decoded rows of one table of one slot.  Blocks: for reader threads.
 *
 * Rows come in key order, except that each channel starts with its newest message.  A position
 * lies between two rows and stays valid when rows change. */
#ifndef WK_STORE_BROWSE_H
#define WK_STORE_BROWSE_H
#include "base/cursor.h"
#include "store/key.h"

#define WK_BROWSE_POSITION_MAX (WK_KEY_BYTES_MAX - WK_KEY_HEAD_BYTES)
#define WK_BROWSE_BUFFER_ROWS 128 /* a channel of up to this many messages is read in one piece */

struct wk_browse_range {
    uint32_t slot;
    uint8_t table;                 /* enum wk_table, or a generic table */
    bool oldest_first;             /* messages in key order too; a row's key is its position */
    wkim_slice uid;                /* only keys that start with this uid or partition, if any */
    struct wk_channel_key channel; /* messages, channels, members: only this one, if it has an id */
    wkim_slice from, to;           /* positions; empty: the start and the end of the table */
};

/* Borrowed until the callback returns. */
struct wk_browse_row {
    uint8_t table;
    uint8_t list;      /* of a member */
    wkim_slice key;    /* without slot and table */
    wkim_slice stored; /* the value before decoding, in scans in key order */
    wkim_slice uid;
    struct wk_channel_key channel;
    uint64_t seq;  /* of a message */
    bool buffered; /* its whole channel has been read, so seeking would save nothing */
    union {
        struct wk_row_device device;
        struct wk_row_channel channel;
        struct wk_row_conversation conversation;
        struct wk_row_member member;
        uint64_t sent_seq;
        wkim_slice record; /* a message, or the value of a generic row */
    } u;
};

/* Calls each() until it returns non-zero, which is returned, or the range ends (WKIM_OK).
 * The range is read before the first call. */
typedef int (*wk_browse_each)(void *arg, const struct wk_browse_row *row);
int wk_browse(struct wk_store *s, const struct wk_browse_range *range, wk_browse_each each,
              void *arg);
static inline int wk_browse_table(struct wk_store *s, uint32_t slot, uint8_t table,
                                  wk_browse_each each, void *arg)
{
    return wk_browse(s, &(struct wk_browse_range){ .slot = slot, .table = table }, each, arg);
}
/* Fills a row from its table, key and stored value.  WKIM_ECORRUPT. */
int wk_browse_decode(struct wk_browse_row *row);
/* Sets *out to the position from which a scan starts with this row. */
void wk_browse_position(struct wk_buf *out, const struct wk_browse_row *row);
/* The same for the messages below `seq` in the channel of this message; 0 skips the channel. */
void wk_browse_position_below(struct wk_buf *out, const struct wk_browse_row *row, uint64_t seq);
/* The number in the position of a message.  An empty one leaves *seq unchanged; false: invalid. */
bool wk_browse_position_seq(wkim_slice position, uint64_t *seq);

/* The part of wk_browse for messages. */
int wk_browse_messages(struct wk_store *s, const struct wk_browse_range *range, wk_browse_each each,
                       void *arg);
/* The tables' value decoders.  Slices are borrowed from `value`. */
int wk_applied_decode(void *row, wkim_slice value);
int wk_device_decode(struct wk_row_device *out, wkim_slice value);
int wk_channel_decode(struct wk_row_channel *out, wkim_slice value);
int wk_conversation_decode(struct wk_row_conversation *out, wkim_slice value);
int wk_member_decode(void *row, wkim_slice value);
int wk_sent_decode(void *seq, wkim_slice value);
bool wk_sent_key_decode(struct wk_cursor *key, struct wk_channel_key *ch, wkim_slice *uid);
int wk_message_decode(wkim_slice *record, wkim_slice value);
#endif
