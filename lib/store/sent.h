/* The whole row of a sender in a channel.  store.h has the calls for its last number alone. */
#ifndef WK_STORE_SENT_H
#define WK_STORE_SENT_H
#include "store/store.h"

#define WK_SENT_RUNS 16

struct wk_sent_run {
    uint64_t first, last;
};

/* Always: read <= unlisted_to < runs[0].first, the runs ascend, and the last one ends at seq.
 * Without runs, the three numbers are equal.  Runs are stored from feature level 7. */
struct wk_row_sent {
    uint64_t seq;         /* the sender's last message */
    uint64_t read;        /* the last one that marked the chat as read; 0: none */
    uint64_t unlisted_to; /* the runs have all of the sender's messages above this number */
    uint64_t n_runs;
    struct wk_sent_run runs[WK_SENT_RUNS];
};

void wk_sent_row_put(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                     wkim_slice uid, const struct wk_row_sent *row);
/* A missing row is no error, and gives zeros. */
int wk_sent_row_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch,
                    wkim_slice uid, struct wk_row_sent *row);
/* The sender's last message, from a row's value without its format byte. */
uint64_t wk_sent_last_of(wkim_slice value);
#define WK_SENT_FORMAT_NEWEST 2
#endif
