/* One step of a search in one slot, and the selection of the best results. */
#ifndef WK_IM_SEARCH_SEARCH_H
#define WK_IM_SEARCH_SEARCH_H
#include "base/cursor.h"
#include "cluster/cluster.h"
#include <wkim/id.h>
#include <wkim/search.h>

/* The sort key of a result: the highest comes first.  Zero is below every result. */
struct im_score {
    uint64_t rank; /* inverted for WKIM_SEARCH_OLDEST_FIRST */
    uint64_t tie;
};

static inline bool im_score_below(struct im_score a, struct im_score b)
{
    return a.rank != b.rank ? a.rank < b.rank : a.tie < b.tie;
}

static inline uint64_t im_score_rank(const wkim_search_query *query, uint64_t rank)
{
    return query->options & WKIM_SEARCH_OLDEST_FIRST ? ~rank : rank;
}

/* Whether the query is for the messages to one user, which lie in many direct chats. */
static inline bool im_search_is_by_recipient(const wkim_search_query *query)
{
    return query->kind == WKIM_SEARCH_MESSAGES && query->options & WKIM_SEARCH_IMPLICIT &&
           query->channel_type == WKIM_CHANNEL_PERSON &&
           wkim_uid_check(query->channel_id) == WKIM_ID_FINE;
}

/* best.c */
struct im_result {
    struct im_score score;
    struct wk_blob *json;
};
/* Starts as zeros with a limit. */
struct im_best {
    struct im_result *results; /* the best first */
    size_t n, limit, bytes;
    struct im_score cutoff; /* the best result that was dropped; zero: none was */
};
int im_best_add(struct im_best *best, struct im_score score, wkim_slice json);
void im_best_encode(struct wk_buf *out, const struct im_best *best);
int im_best_merge(struct im_best *best, struct wk_cursor *encoded);
void im_best_fini(struct im_best *best);

/* codec.c: the request of IM_SEARCH is a step followed by a query.  Decoded slices are borrowed. */
struct im_search_step {
    wkim_slice from, to;             /* positions (store/browse.h) */
    struct im_score ceiling, cutoff; /* results lie strictly between these */
    uint32_t budget;                 /* rows to scan */
};
void im_score_encode(struct wk_buf *out, struct im_score score);
struct im_score im_score_decode(struct wk_cursor *in);
void im_search_step_encode(struct wk_buf *out, const struct im_search_step *step);
void im_search_step_decode(struct im_search_step *step, struct wk_cursor *in);
void im_search_query_encode(struct wk_buf *out, const wkim_search_query *query);
void im_search_query_decode(wkim_search_query *query, struct wk_cursor *in);

/* search.c */
struct im_slot;
enum wk_call_result im_search_handle(struct im_slot *is, struct wk_call *c);
#endif
