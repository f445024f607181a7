/* The messages that a conversation shows.  Reader thread, or a small read. */
#ifndef WK_IM_HISTORY_SHOWN_H
#define WK_IM_HISTORY_SHOWN_H
#include "im/channel/bounds.h"

struct im_shown {
    struct wk_channel_key key;
    uint64_t from;   /* the first sequence number that is wanted */
    uint64_t hidden; /* the user has deleted the conversation up to this one */
    uint64_t now_ms;
    /* Returns whether the scan ends here.  NULL: only the bounds are wanted. */
    bool (*each)(void *arg, const struct wk_record *r, wkim_slice bytes);
    void *arg;
};

/* Calls each() for the unexpired messages from `from` on, newest first.  If `from` is beyond the
 * last message, that one is still shown when it was edited or recalled, because the client may lack
 * the change.  Fills *bounds like im_bounds_get. */
int im_shown_scan(struct im_slot *is, const struct im_shown *shown, struct im_bounds *bounds);
/* The same, and also fills the channel's row. */
int im_shown_scan_row(struct im_slot *is, const struct im_shown *shown, struct wk_row_channel *row,
                      struct im_bounds *bounds);
#endif
