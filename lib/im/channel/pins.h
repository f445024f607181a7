/* The pinned messages of a channel.
 *
 * IM_TABLE_PINS: channel -> u64 revision, (u64 seq)* in ascending order.  From feature level 6. */
#ifndef WK_IM_CHANNEL_PINS_H
#define WK_IM_CHANNEL_PINS_H
#include <wkim/update.h>
#include "im/channel/gaps.h"
#include "im/channel/seqs.h"

struct im_pins {
    uint64_t revision; /* of the last change of the list or of a pinned message; 0: no row */
    uint32_t n;
    uint64_t seq[WKIM_PINS_MAX];
};

/* These three only touch *pins.  Adding returns false if the list is full, removing if it had no
 * number from first to last. */
bool im_pins_has(const struct im_pins *pins, uint64_t seq);
bool im_pins_add(struct im_pins *pins, uint64_t seq);
bool im_pins_remove(struct im_pins *pins, uint64_t first, uint64_t last);

/* ---- any thread ------------------------------------------------------------------------------ */

int im_pins_decode(struct im_pins *out, wkim_slice row); /* empty gives no pins; WKIM_ECORRUPT */
int im_pins_get(struct im_slot *is, const struct wk_channel_key *key, struct im_pins *out);
/* Adds the pinned numbers from `from` to `to` until *out is full.  It reads no message. */
int im_pins_scan(const struct im_gaps *g, uint64_t from, uint64_t to, bool descending,
                 struct im_seqs *out);
/* Replaces *record with the message.  WKIM_ENOTFOUND: it is recalled, expired or gone. */
int im_pins_message(const struct im_gaps *g, uint64_t seq, struct wk_buf *record);

/* ---- in apply -------------------------------------------------------------------------------- */

int im_pins_current(struct im_slot *is, const struct wk_channel_key *key, struct im_pins *out);
/* Without a revision, it deletes the row. */
int im_pins_put(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                const struct im_pins *pins);
/* Call when a message has been altered or removed, with the revision of that change. */
int im_pins_note(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                 uint64_t seq, enum wkim_change_kind kind, uint64_t revision);
#endif
