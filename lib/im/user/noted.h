/* Connections that IM_TABLE_PRESENT notes and of which the leader knows nothing else: an earlier
 * leader let them in.  They count for their users until they are told of as gone, or their node
 * has named them.  @shard of the slot */
#ifndef WK_IM_USER_NOTED_H
#define WK_IM_USER_NOTED_H
#include "base/buf.h"

struct wk_store;

struct im_noted_conn {
    wkim_slice uid, device_id; /* in im_noted.text */
    uint64_t conn;  /* im_conn_of */
    uint8_t flag;
    bool taken;     /* it counts here no more */
    size_t tally;   /* where it counts until then */
};

/* The connections of one uid and flag. */
struct im_noted_tally {
    wkim_slice uid;
    uint64_t n;
    uint8_t flag;
};

struct im_noted {
    struct wk_buf text;
    struct im_noted_tally *tallies; /* by uid */
    size_t n, n_tallies;
    struct im_noted_conn conns[]; /* by uid */
};

/* The key of a row. */
void im_noted_put_key(struct wk_buf *b, wkim_slice uid, uint64_t node, uint64_t id);
/* All rows of the slot but those of `known`, an array of im_conn_of, which is sorted for that.
 * *out is NULL when there are none.  WKIM_ENOMEM, or an error of the store. */
int im_noted_read(struct im_noted **out, struct wk_store *s, uint32_t slot, uint64_t *known,
                  size_t n_known);
/* In these, `all` may be NULL. */
void im_noted_take(struct im_noted *all, wkim_slice uid, uint64_t conn);
/* Adds the connections of the uid to *of_user, and those with the flag to *of_flag. */
void im_noted_count(const struct im_noted *all, wkim_slice uid, uint8_t flag, uint64_t *of_flag,
                    uint64_t *of_user);
void im_noted_free(struct im_noted *all);
#endif
