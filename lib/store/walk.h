/* Every key of a table in one slot, for who does not know the channels and uids.  Blocks. */
#ifndef WK_STORE_WALK_H
#define WK_STORE_WALK_H
#include "store/key.h"

/* What the key of the table has; borrowed until each() returns. */
struct wk_walked {
    struct wk_channel_key channel;
    wkim_slice uid;
    uint8_t which; /* the list of a member, the flag of a device */
};
int wk_walked_decode(struct wk_walked *out, enum wk_table t, wkim_slice key); /* WKIM_ECORRUPT */
/* table: of channels, members, devices, system uids, conversations or `sent`.  Ends when each()
 * returns non-zero, which is returned.  WKIM_ECORRUPT. */
int wk_store_walk(struct wk_store *s, uint32_t slot, enum wk_table table,
                  int (*each)(void *arg, const struct wk_walked *key), void *arg);
#endif
