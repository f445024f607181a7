/* The conversation rows of one user, as one request reads them: from the cache, through the index,
 * or from their table.  @shard of the uid's slot, unless noted. */
#ifndef WK_IM_CONVERSATION_ACCOUNT_H
#define WK_IM_CONVERSATION_ACCOUNT_H
#include "cluster/scatter.h"
#include "im/conversation/counted.h"
#include "im/conversation/index.h"

#define IM_ACCOUNT_SMALL 128  /* up to so many awake rows, none is made dormant */
#define IM_ACCOUNT_CHUNK 8192 /* rows that a request works on at a time */
/* Keeps the reads of a large account cheap.  An account is crowded if it has more than this many
 * awake rows, or as many dormant ones.  Its rows then become dormant without a day of idleness. */
#define IM_ACCOUNT_CROWDED 1024

/* Zeros, the uid, and perhaps polled_ms or defers_tidying. */
struct im_account {
    wkim_slice uid; /* borrowed */
    struct im_slot *is;
    uint64_t polled_ms;  /* if not 0, the cache should hold the rows that have changed since then */
    bool defers_tidying; /* Opening it starts no pass; im_account_tidy_if_due may follow. */
    bool whole;          /* `rows` has them all, so that reads need no reader thread */
    bool has_extra;      /* ... except for the `extra` of some */
    bool indexed;        /* dormant rows can be left out */
    struct wk_buf rows;  /* (str name, struct wk_row_conversation)*, sorted */
    size_t n_rows, n_awake;
    /* Without `whole`, `rows` has each order from this position up.  0: not all of it. */
    uint64_t held[IM_ORDERS];
    struct im_counted counted; /* of a total, without `whole` */
    struct wk_scatter *wakes;  /* if a slot has failed to answer IM_WAKES; its rows are all read */
    /* What im_account_next selects: the rows from these positions up (0: none), and named ones. */
    uint64_t from[IM_ORDERS];
    struct wk_buf named; /* (str name)* */
    bool suspended_too;
    struct wk_buf after; /* the name after which it goes on; empty: at the start, or at the end */
    uint64_t version;    /* of the cache's entry, while the rows are being loaded */
};

/* account.c */
/* Opens the first few of *n accounts, lowers *n to their number, and calls opened() with c->code
 * set, perhaps before it returns.  partial, for one account: a slot may fail. */
void im_accounts_open(struct im_slot *is, struct wk_call *c, struct im_account *accounts, size_t *n,
                      bool partial, im_read_fn opened);
/* For a total, before it reads an open account.  It selects IM_ORDER_UNREAD from IM_FRONT only,
 * and calls im_counted_keep before im_account_fini. */
void im_account_open_counted(struct im_account *a, bool enforce, uint64_t now_ms);
/* Runs read(), on a reader thread if it needs the store, and then after(), also on failure. */
void im_account_read(const struct im_account *a, struct wk_call *c, bool needs_store,
                     im_read_fn read, im_read_fn after);
/* How many rows may be awake before idle ones are made dormant. */
size_t im_account_awake_max(const struct im *im);
/* Starts a pass of tidying for an open account, if it has enough awake rows. */
void im_account_tidy_if_due(const struct im_account *a);
/* A pass of tidying has ended, and every slot has answered its last step. */
void im_account_tidied(struct im_slot *is, wkim_slice uid);
/* For apply.  row NULL: it is deleted.  key NULL: the head of the index has changed. */
void im_account_changed(struct im_slot *is, wkim_slice uid, const struct wk_channel_key *key,
                        const struct wk_row_conversation *row);

/* select.c; within read() */
void im_account_fini(struct im_account *a);
void im_account_name(struct im_account *a, const struct wk_channel_key *key);
/* How the channel's slot has failed while the account was opened, or WKIM_OK.  Any thread */
int im_account_slot_code(const struct im_account *a, const struct wk_channel_key *key);
void im_account_seek(struct im_account *a, const struct wk_channel_key *after);
/* Sets from[order] so that at least its first `count` dormant rows are selected. */
int im_account_top(struct im_account *a, enum im_order order, size_t count);
/* Calls each() for up to `max` further rows, in the order of their keys. */
int im_account_next(struct im_account *a, size_t max, wk_conversation_each each, void *arg);
int im_account_get(const struct im_account *a, const struct wk_channel_key *key,
                   struct wk_row_conversation *out);
/* Whether a row stands at or above one of these positions. */
bool im_account_reaches(const uint64_t from[IM_ORDERS], const struct wk_row_conversation *row);
/* The next of `rows`; false at their end.  row may be NULL. */
bool im_account_row_next(struct wk_cursor *c, wkim_slice *name, struct wk_row_conversation *row);
#endif
