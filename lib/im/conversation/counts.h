/* Asks the channels' slots how many messages are unread in the conversations of some users
 * (counts.c).  @shard of the users' slot, unless noted. */
#ifndef WK_IM_CONVERSATION_COUNTS_H
#define WK_IM_CONVERSATION_COUNTS_H
#include "im/channel/state.h"

/* One conversation of one user. */
struct im_count {
    uint64_t unread; /* the answer, or IM_UNDECIDED */
    uint8_t user;    /* index of im_counts.uids */
    bool muted;      /* for the caller */
    bool dormant;    /* as its row says */
    /* private */
    uint8_t type;
    bool first_of_slot;
    uint32_t slot, id_at, id_bytes;
    uint64_t read, forced, hidden;
    const struct im_counts *of;
    struct im_count *next; /* in the request to its slot */
};

/* Zeros, and the members up to `done`. */
struct im_counts {
    struct im_slot *is;
    const wkim_slice *uids; /* borrowed */
    size_t n_uids;          /* at most IM_UNREAD_USERS_MAX */
    bool enforce;
    bool background; /* badges, for which no user waits */
    void (*done)(struct im_counts *c, int rc);
    struct im_count *all;
    size_t n;
    /* private */
    size_t cap;
    struct wk_buf ids;
    struct im_counts *next; /* of its round */
    int rc;
};

/* Any thread.  The conversations of one user are added one after the other. */
int im_counts_add(struct im_counts *c, uint8_t user, const struct wk_channel_key *key,
                  const struct wk_row_conversation *row, bool muted);
struct wk_channel_key im_counts_key(const struct im_counts *c, const struct im_count *count);
void im_counts_clear(struct im_counts *c); /* any thread */
void im_counts_fini(struct im_counts *c);
/* Sets `unread` of all and calls done(), perhaps before it returns.  It fails only if a slot fails
 * that has one of these conversations. */
void im_counts_ask(struct im_counts *c);

/* Any thread.  An IM_UNREAD for one user, without enforce, is this head and then its items. */
void im_counts_begin_request(struct wk_buf *request, wkim_slice uid);
void im_counts_put_item(struct wk_buf *request, uint8_t user, const struct im_state_item *item);
#endif
