/* Reads the end of a channel's history without visiting every table file that holds part of it.
 * Any thread. */
#ifndef WK_IM_CHANNEL_TAIL_H
#define WK_IM_CHANNEL_TAIL_H
#include "im/internal.h"

#define IM_TAIL_MAX 128

/* The consecutive messages that im_tail_find passed last, so that they are read only once. */
struct im_tail {
    uint32_t (*fingerprint)(wkim_slice client_msg_no);
    uint64_t last, n;
    uint32_t fingerprints[IM_TAIL_MAX]; /* by sequence number, as a ring */
};

/* Sets last_seq and newest from the stored messages.  The row must have been read. */
int im_tail_find(struct im_slot *is, struct im_channel *ch);
/* As an ascending wk_message_scan of a short range; each() returns WKIM_OK or an error. */
int im_tail_scan(struct im_slot *is, const struct wk_channel_key *key, uint64_t from, uint64_t to,
                 wk_message_each each, void *arg);
#endif
