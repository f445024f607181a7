/* Reads one table of one slot row by row, fetching a bounded batch at a time.  Blocks. */
#ifndef WK_STORE_CURSOR_H
#define WK_STORE_CURSOR_H
#include "base/cursor.h"
#include "store/walk.h"

/* Starts as zeros, which is a cursor at its end. */
struct wk_table_cursor {
    struct wk_store *store;
    uint8_t table;
    bool more; /* the range has rows after the batch */
    struct wk_key from, end;
    struct wk_buf batch; /* (str key, str value)* */
    struct wk_cursor unread;
};
/* Borrowed until the cursor moves. */
struct wk_table_row {
    struct wk_walked names; /* channels, members, devices, conversations */
    wkim_slice key;         /* generic rows */
    wkim_slice value;       /* generic rows and messages */
};

/* With an id in `only`, the cursor reads the rows of that channel; in tables whose keys start with
 * a uid or partition, the rows of that id. */
void wk_table_cursor_start(struct wk_table_cursor *c, struct wk_store *s, uint32_t slot,
                           uint8_t table, const struct wk_channel_key *only);
int wk_table_cursor_next(struct wk_table_cursor *c,
                         struct wk_table_row *out); /* 1, 0, or an error */
void wk_table_cursor_fini(struct wk_table_cursor *c);
#endif
