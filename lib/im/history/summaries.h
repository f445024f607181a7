/* Between the reader of channel state (summaries.c) and the files that work for it. */
#ifndef WK_IM_HISTORY_SUMMARIES_H
#define WK_IM_HISTORY_SUMMARIES_H
#include "im/channel/red_dots.h"
#include "im/channel/state.h"

/* A request of any of the operations.  Slices borrow from the call. */
struct im_state_query {
    const struct im_state_codec *codec;
    uint8_t parts;      /* enum im_state_part */
    bool enforce;       /* for a user, not a back-end */
    bool counts_access; /* the unread count applies the access rule by itself */
    bool catch_up;      /* as for im_state_has_no_news */
    bool background;    /* no user waits for it */
    uint64_t since_ms;
    uint32_t count, share, spare, heads_max; /* as in im_state_request */
    struct wk_cursor items;
    size_t n_uids;
    wkim_slice uids[IM_UNREAD_USERS_MAX]; /* last, so that it need not be zeroed */
};

/* One channel of a request, and what has been found of it. */
struct im_state_entry {
    struct im_state_item item;
    uint32_t count, share;
    uint8_t user; /* index of the uid */
    bool no_news;
    uint64_t unchanged; /* as IM_UNCHANGED answers */
    struct im_state_facts facts;
};

/* state_codec.c: the bytes of one operation.  Any thread. */
struct im_state_codec {
    uint16_t op;
    uint8_t parts;
    int (*decode)(struct im_state_query *q, wkim_slice in);
    void (*take)(struct im_state_entry *e, struct wk_cursor *items);
    void (*put)(const struct im_state_entry *e, struct wk_buf *out); /* all but the head */
    /* Copies what put() wrote, and returns whether a head follows.  NULL: there are only heads. */
    bool (*copy)(struct wk_cursor *answer, struct wk_buf *out);
};
int im_state_decode(struct im_state_query *q, const struct wk_call *c); /* into zeros */

/* heads.c.  Set the first four fields, and zero the others. */
struct im_heads_scan {
    wkim_slice uid;
    wkim_slice viewer; /* the user of an enforced read, else empty */
    uint64_t now_ms;
    size_t room;       /* bytes that are left for messages */
    uint64_t messages; /* read so far */
    struct wk_buf rows, no;
};
/* Appends the entry's im_head, and adds to the channel's red dots.  Reader thread, or a small
 * read. */
int im_heads_read(struct im_slot *is, struct im_heads_scan *s, const struct im_state_entry *e,
                  struct im_red_dots *red_dots, struct wk_buf *out);
/* Copies the next head, and adds the events that only the shard knows.  @shard */
int im_heads_annotate(struct im_slot *is, struct im_heads_scan *s, struct wk_cursor *answer,
                      struct wk_buf *out);
void im_heads_scan_fini(struct im_heads_scan *s);

/* revised.c.  The channels of a job share one read of the expiry index.  Set now_ms only. */
struct im_revised_scan {
    uint64_t now_ms;
    bool loaded, complete;
};
/* Whether stored messages have changed since that time: 1, 0 or an error.  Reader thread, or a
 * small read. */
int im_revised_read(struct im_slot *is, struct im_revised_scan *s, const struct wk_channel_key *key,
                    bool never_folded, uint64_t since_ms);
#endif
