/* Conversations of one user on their way into an answer: rows of the uid's slot, then what the
 * channels' slots know of each.  For this room and im/command. */
#ifndef WK_IM_CONVERSATION_VIEW_H
#define WK_IM_CONVERSATION_VIEW_H
#include "im/conversation/account.h"
#include "im/conversation/conversation.h"
#include "im/channel/state.h"
#include "im/state_requests.h"

struct im_conv_item {
    uint32_t key_off, key_len; /* stored id in im_conv_view.text */
    uint32_t extra_len;        /* follows the id there */
    uint32_t slot;             /* of the channel */
    uint8_t type;
    bool listed, omit;         /* omit: its channel is not asked */
    bool unresolved;           /* the channel's slot did not answer (partial views) */
    bool denied;               /* by the access rule */
    bool revised;              /* stored messages or the access have changed since since_ms */
    bool absent;               /* the user has no row */
    bool removed;              /* a sync tells that the conversation is gone */
    bool news;                 /* a catch-up tells it also beyond conversation.userMaxCount */
    bool has_head;             /* `head` has more than newest_seq and newest_ms */
    size_t number;             /* in the order of the rows */
    struct wk_row_conversation row;
    uint64_t known;            /* the last message that the client has; 0: none */
    uint64_t from;             /* messages from this number on */
    uint64_t rank_ms;          /* a sync sorts by it */
    struct im_head head;       /* borrows from im_conv_view.heads or .again */
};

/* What it takes of a page's bytes. */
static inline size_t im_conv_item_bytes(const struct im_conv_item *it)
{
    return it->head.recents.n + it->head.newest_no.n;
}

/* WuKongIM 3's order: when the user last activated or changed it, or 0 if it is not activated. */
static inline uint64_t im_conv_activation_ms(const struct wk_row_conversation *row)
{
    return row->activated ? row->updated_ms : 0;
}

static inline void im_conv_item_drop_head(struct im_conv_item *it)
{
    it->head =
        (struct im_head){ .newest_seq = it->head.newest_seq, .newest_ms = it->head.newest_ms };
    it->has_head = false;
}

struct im_conv_view {
    struct im_slot *is;
    struct wk_call *call;
    wkim_slice uid;            /* borrowed */
    struct im_account account;
    size_t n_accounts;
    uint32_t count;            /* messages per channel */
    size_t max;                /* rows */
    bool partial;              /* a slot that fails leaves its items unresolved */
    bool enforce;              /* the access rule applies */
    bool followed;             /* its reader will ask for the changes after it */
    bool stale;                /* since_ms is of another content epoch */
    uint64_t since_ms;         /* changes from this time on; 0: everything */
    uint64_t start_ms;         /* the next since_ms, plus IM_CONV_OVERLAP_MS */
    struct wk_buf text;
    struct im_conv_item *items;
    size_t n, cap, added;
    int rc;
    uint32_t heads_ahead;      /* how many heads a slot may add to IM_STATE_NEWEST */
    uint8_t wanted, asked;     /* parts that are still to come, and those of this round */
    bool access_apart;         /* IM_STATE_ACCESS takes a round of its own */
    bool records_access;       /* withheld.c comes after the last round */
    struct wk_scatter *heads, *again;
    void (*done)(struct im_conv_view *v);
    void (*encode)(struct im_conv_view *v); /* of im_conv_view_answer */
};

void im_conv_view_fini(struct im_conv_view *v);
/* im_accounts_open for v->uid. */
void im_conv_view_open(struct im_conv_view *v, im_read_fn opened);
/* im_account_read for a read() that needs the store.  If the rows are cached, it is first tried on
 * the shard (im_read_small), so it must be able to start over. */
void im_conv_view_load(struct im_conv_view *v, im_read_fn read, im_read_fn after);
/* Within im_account_read: replaces the items with the account's next v->max rows. */
int im_conv_view_next(struct im_conv_view *v);
/* Appends the items of `from` to `to`, and empties it. */
int im_conv_view_move(struct im_conv_view *to, struct im_conv_view *from);
/* 0: taken, 1: there are max already, < 0 WKIM_ENOMEM: as a scan's callback returns. */
int im_conv_view_add(struct im_conv_view *v, const struct wk_channel_key *key,
                     const struct wk_row_conversation *row);
/* Reader thread.  The user's row; WKIM_ENOTFOUND, and zeros, also if it is suspended. */
int im_conv_view_get(const struct im_conv_view *v, const struct wk_channel_key *key,
                     struct wk_row_conversation *out);
wkim_slice im_conv_view_id(const struct im_conv_view *v, const struct im_conv_item *it);
/* As the user calls the channel. */
wkim_slice im_conv_shown_id(const struct im_conv_view *v, const struct wk_channel_key *key);
/* The pair with the system account is never shown. */
bool im_conv_key_hidden(const struct im_conv_view *v, const struct wk_channel_key *key);
bool im_conv_view_hidden(const struct im_conv_view *v, const struct im_conv_item *it);
/* The end of im_conv_view_answer: runs v->encode and v->done, and finishes the call.  @shard */
void im_conv_view_finish(struct im_conv_view *v);
/* Positions and newest messages as clients see them. */
void im_conv_view_row(const struct im_conv_view *v, const struct im_conv_item *it,
                      struct im_conv_row *out);
/* Writes that row, followed by the item's settings if it has any. */
void im_conv_view_put(const struct im_conv_view *v, const struct im_conv_item *it,
                      struct im_conv_row row, struct wk_buf *out);

/* Sorts the items by activation, the latest first, and keeps the order of the others. */
void im_conv_view_sort_by_activation(struct im_conv_view *v);

/* rounds.c */
/* Asks the channels' slots for these parts (enum im_state_part) of the items that are not omitted,
 * as far as they apply to the view.  done() has rc set, and may run before this returns.  @shard
 *   CHANGED  omits the items that have no news
 *   REVISED  sets `revised`
 *   ACCESS   omits the items that the user may not read, and raises the positions of the others
 *   NEWEST   sets newest_seq and newest_ms of the heads, which is much cheaper than HEAD
 *   UNREAD   sets `news` of the items that have unread messages
 *   HEAD     sets the heads; together with NEWEST only some or none, as `has_head` tells */
void im_conv_view_read(struct im_conv_view *v, uint8_t parts, void (*done)(struct im_conv_view *v));
/* When the items are those of the answer: ask once more for the ones that were cut, which share the
 * room that is left.  Then encode() writes the answer, a long one on a reader thread; done() frees
 * v, and the call is finished.  @shard */
void im_conv_view_answer(struct im_conv_view *v, void (*encode)(struct im_conv_view *v),
                         void (*done)(struct im_conv_view *v));
/* mentions.c: the last step of im_conv_view_answer, which ends in im_conv_view_finish.  @shard */
void im_conv_view_drop_blocked_mentions(struct im_conv_view *v);
/* since.c */
/* Reader thread.  Fits start_ms, the wall time, to the content epoch, and sets `stale`. */
int im_conv_view_date(struct im_conv_view *v);
/* After im_conv_view_read. */
bool im_conv_view_changed(const struct im_conv_view *v, const struct im_conv_item *it);
/* catch_up.c.  version_ms: the start_ms of the client's last answer, or 0. */
void im_conv_catch_up_begin(struct im_conv_view *v, uint64_t version_ms);
/* Reader thread.  Adds absent items for what the client may still show.  named: (key, u64)*. */
int im_conv_catch_up_rows(struct im_conv_view *v, wkim_slice named);
/* Of a ranked item: omits it, marks it as removed, or sets the messages to read. */
void im_conv_catch_up_choose(const struct im_conv_view *v, struct im_conv_item *it);
/* bookmark.c, for the sorted items of a catch-up.  Lowers *first if conversations have moved up
 * since the previous page, and sets start_ms to that of the first page.  False: the earlier pages
 * are unknown, so the client must keep its version. */
struct im_conv_page {
    uint64_t version;
    uint32_t number;
    size_t size;
};
bool im_conv_page_place(struct im_conv_view *v, const struct im_conv_page *p, size_t *first);
/* withheld.c: the end of a read of IM_STATE_ACCESS, if the view is followed.  Calls v->done. */
void im_conv_view_mark_withheld(struct im_conv_view *v);
#endif
