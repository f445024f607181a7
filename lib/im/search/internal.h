/* The state of one search step.  Reader thread. */
#ifndef WK_IM_SEARCH_INTERNAL_H
#define WK_IM_SEARCH_INTERNAL_H
#include "im/internal.h"
#include "im/search/search.h"
#include "store/browse.h"

#define IM_SCAN_SEEK_COST 8 /* a seek or a formatted result, in rows */

struct im_scan {
    struct im_slot *is;
    struct wk_store *store;
    uint32_t slot;
    wkim_search_query query;
    struct im_search_step step;
    struct im_best best;
    uint64_t cost;         /* in rows */
    struct wk_buf resume;  /* the position of the next step; empty: the range is done */
    struct wk_buf json;    /* the result being formatted */
    struct im_score score; /* and its score */
};

/* scan.c */
struct wk_browse_range im_scan_range(const struct im_scan *scan, enum wk_table table);
/* Counts a row.  True: the budget is used up, and the next step starts with this row. */
bool im_scan_pause(struct im_scan *scan, const struct wk_browse_row *row);
bool im_scan_text_matches(const struct im_scan *scan, wkim_slice text);
/* Starts a result if its rank can be on the page; `key` breaks ties.  Add members, then end it. */
bool im_result_begin(struct im_scan *scan, uint64_t rank, wkim_slice key);
void im_result_text(struct im_scan *scan, const char *name, wkim_slice value);
void im_result_number(struct im_scan *scan, const char *name, uint64_t value);
void im_result_bool(struct im_scan *scan, const char *name, bool value);
void im_result_channel(struct im_scan *scan, const struct wk_channel_key *channel);
int im_result_end(struct im_scan *scan);

/* metadata.c, messages.c.  Negative on failure. */
int im_scan_for_users(struct im_scan *scan);
int im_scan_for_devices(struct im_scan *scan);
int im_scan_for_channels(struct im_scan *scan);
int im_scan_for_conversations(struct im_scan *scan);
int im_scan_for_messages(struct im_scan *scan);
/* The numbers of the newest message with first <= seq <= last; zeros if there is none. */
struct im_stamp {
    uint64_t seq, id, timestamp_ms;
};
int im_scan_newest(struct im_scan *scan, const struct wk_channel_key *channel, uint64_t first,
                   uint64_t last, bool holes, struct im_stamp *out);
#endif
