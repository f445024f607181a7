/* Inside im/feed only. */
#ifndef WK_IM_FEED_INTERNAL_H
#define WK_IM_FEED_INTERNAL_H
#include "im/feed/feed.h"
#include "im/feed_rows.h"

#define IM_FEED_FULL 1 /* ends a scan: the page has no room for the next row */

#define IM_FEED_FLOORS 128

/* A channel's first retained message, remembered for the rest of a page. */
struct im_feed_floor {
    uint64_t retained_from;
    uint32_t id_at, id_size; /* in the page's floor_ids; id_size 0: unused */
    uint8_t type;
};

/* A page that a reader thread is filling. */
struct im_feed_page {
    struct im_slot *is;
    struct wk_store *store;
    struct im_feed_cursor cursor;
    uint32_t changes_left, rows_left; /* rows also count when they yield no change */
    size_t max_bytes;
    uint64_t now_ms;
    uint64_t history, last; /* of the feed, when the page began */
    bool expired, epoch_changed;
    bool searchable;      /* only what a search index needs; other messages count as deleted */
    struct wk_buf json;   /* the changes, separated by commas */
    struct wk_buf resume; /* the memory of the next cursor's `from` */
    struct wk_buf key, value;
    wkim_slice record; /* of the next change's message, if a scan has read it; otherwise empty */
    struct im_feed_floor floors[IM_FEED_FLOORS]; /* by the hash of the channel id */
    struct wk_buf floor_ids;
};

/* Counts one row.  False: it belongs on the next page. */
static inline bool im_feed_take_row(struct im_feed_page *p)
{
    if (!p->changes_left || !p->rows_left || p->json.n >= p->max_bytes)
        return false;
    p->rows_left--;
    return true;
}

/* change.c: these append to the page.  A copy leaves out what is deleted. */
int im_feed_put_change(struct im_feed_page *p, const struct im_change *change);
void im_feed_put_marker(struct im_feed_page *p, const char *kind);

/* copy.c: WKIM_OK when the copy has ended, IM_FEED_FULL, or an error. */
int im_feed_copy(struct im_feed_page *p);

/* history.c */
int im_feed_history_stored(struct wk_store *s, uint32_t slot, struct im_feed_history *out);
int im_feed_history_get(struct im_slot *is, struct im_feed_history *out); /* on the shard */
/* In apply, with the head loaded: the first id that is not 0 stays. */
int im_feed_history_name(struct im_slot *is, struct wk_txn *txn, uint64_t id,
                         struct im_feed_history *out);
bool im_feed_history_has(const struct im_feed_history *h, const struct im_feed_cursor *cursor);
void im_feed_copy_request(const struct im_slot *is, struct wk_buf *out); /* of IM_FEED_COPY */

/* state.c: rows of IM_TABLE_FEED_STATE, including this round's writes.  A missing row is empty. */
int im_feed_state_get(struct im_slot *is, wkim_slice key, struct wk_buf *out);
int im_feed_state_put(struct im_slot *is, struct wk_txn *txn, wkim_slice key,
                      const struct wk_buf *value);
#endif
