/* Conversations of one user on their way into an answer: rows of the uid's slot, then what the
 * channels' slots know of each.  For this room and im/command. */
#ifndef WK_IM_CONVERSATION_VIEW_H
#define WK_IM_CONVERSATION_VIEW_H
#include "im/conversation/account.h"
#include "im/conversation/conversation.h"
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
    size_t number;             /* in the order of the rows */
    struct wk_row_conversation row;
    uint64_t known;            /* the last message that the client has; 0: none */
    uint64_t from;             /* messages from this number on */
    uint64_t rank_ms;          /* a sync sorts by it */
    struct im_head head;       /* borrows from im_conv_view.heads or .again */
};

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
    struct wk_scatter *heads, *again;
    void (*done)(struct im_conv_view *v);
    void (*encode)(struct im_conv_view *v); /* of im_conv_view_answer */
};

void im_conv_view_fini(struct im_conv_view *v);
/* im_accounts_open for v->uid. */
void im_conv_view_open(struct im_conv_view *v, im_read_fn opened);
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
/* Sends `op` to the slots of the items that are not omitted: *head, which it frees, then their
 * keys.  answered() reads v->heads and calls v->done. */
void im_conv_view_ask_keys(struct im_conv_view *v, uint16_t op, struct wk_buf *head,
                           void (*answered)(struct wk_scatter *answers),
                           void (*done)(struct im_conv_view *v));
/* With `enforce`, omits the items that the user may not read and raises the positions of the
 * others.  done() as for im_conv_view_ask. */
void im_conv_view_check(struct im_conv_view *v, void (*done)(struct im_conv_view *v));
/* Whether every node knows what im_conv_view_rank asks. */
bool im_conv_view_can_rank(const struct im_conv_view *v);
/* Like im_conv_view_ask, but much cheaper: of each head it sets newest_seq and newest_ms only. */
void im_conv_view_rank(struct im_conv_view *v, void (*done)(struct im_conv_view *v));
/* Ask the channels' slots; done() with rc set, at the earliest before this returns.  @shard */
void im_conv_view_ask(struct im_conv_view *v, void (*done)(struct im_conv_view *v));
/* When the items are those of the answer: ask once more for the ones that were cut, which share the
 * room that is left.  Then encode() writes the answer, a long one on a reader thread; done() frees
 * v, and the call is finished.  @shard */
void im_conv_view_answer(struct im_conv_view *v, void (*encode)(struct im_conv_view *v),
                         void (*done)(struct im_conv_view *v));
/* Positions and newest messages as clients see them. */
void im_conv_view_row(const struct im_conv_view *v, const struct im_conv_item *it,
                      struct im_conv_row *out);
/* Writes that row, followed by the item's settings if it has any. */
void im_conv_view_put(const struct im_conv_view *v, const struct im_conv_item *it,
                      struct im_conv_row row, struct wk_buf *out);

/* since.c */
/* Reader thread.  Fits start_ms, the wall time, to the content epoch, and sets `stale`. */
int im_conv_view_date(struct im_conv_view *v);
/* Omits items that have no news, and sets `revised` of the others.  done() as for
 * im_conv_view_ask. */
void im_conv_view_revise(struct im_conv_view *v, void (*done)(struct im_conv_view *v));
/* After the item is revised, checked, and ranked or asked for. */
bool im_conv_view_changed(const struct im_conv_view *v, const struct im_conv_item *it);
/* catch_up.c.  version_ms: the start_ms of the client's last answer, or 0. */
void im_conv_catch_up_begin(struct im_conv_view *v, uint64_t version_ms);
/* Reader thread.  Adds absent items for what the client may still show.  named: (key, u64)*. */
int im_conv_catch_up_rows(struct im_conv_view *v, wkim_slice named);
/* Sets `news` of ranked items that have unread messages.  done() as for im_conv_view_ask. */
void im_conv_view_find_unread(struct im_conv_view *v, void (*done)(struct im_conv_view *v));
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
/* withheld.c: the end of im_conv_view_check, if the view is followed.  Calls v->done. */
void im_conv_view_mark_withheld(struct im_conv_view *v);
#endif
