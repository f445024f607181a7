/* How row files put operations into a transaction. */
#ifndef WK_STORE_TXN_H
#define WK_STORE_TXN_H
#include "base/cursor.h"
#include "store/backend.h"
#include "store/key.h"

struct wk_txn {
    struct wk_store *store; /* borrowed until the transaction is freed */
    void *batch;            /* of the back end */
    struct wk_buf ops;      /* wk_op after wk_op; whole ones, unless `writing` */
    size_t op_at;           /* where the last operation begins; <= ops.n while it is written */
    bool writing;           /* between wk_txn_put_begin and wk_txn_put_end */
    uint64_t deletions;     /* weighted, for wk_store_deletions */
    int rc;                 /* first reason why commit must fail */
};

/* Starts a put and returns the buffer to append the value to; wk_txn_put_end closes it.  A key in
 * error fails the transaction at commit. */
struct wk_buf *wk_txn_put_begin(struct wk_txn *t, enum wk_column c, const struct wk_key *k,
                                size_t value_hint);
void wk_txn_put_end(struct wk_txn *t);
/* The value of the put that began at this offset of ops; empty when the transaction has failed. */
wkim_slice wk_txn_value(const struct wk_txn *t, size_t at);
void wk_txn_delete(struct wk_txn *t, enum wk_column c, const struct wk_key *k);
void wk_txn_delete_range(struct wk_txn *t, enum wk_column c, const struct wk_key *lo,
                         const struct wk_key *hi);
/* The transaction can no longer be committed. */
void wk_txn_fail(struct wk_txn *t, int rc);

/* The same for reads.  They check each row first (row_check.h). */
int wk_store_get(struct wk_store *s, enum wk_column c, const struct wk_key *k, wk_backend_value fn,
                 void *arg);
int wk_store_scan(struct wk_store *s, enum wk_column c, const struct wk_range *r,
                  wk_backend_each fn, void *arg);
/* The rest of a table of metadata: rows behind all whose keys begin with *after, which is changed;
 * all rows when that is only slot and table. */
int wk_store_scan_after(struct wk_store *s, struct wk_key *after, wk_backend_each fn, void *arg);
/* Appends the value without its first byte, the format: 1 to `newest`.  The bytes mean the same in
 * each. */
int wk_store_get_bytes(struct wk_store *s, enum wk_column c, const struct wk_key *k, uint8_t newest,
                       struct wk_buf *out);

/* Every decoder begins with it: the format byte of the value, 1 to `newest`.  0 and c->bad: the
 * format is unknown. */
static inline uint8_t wk_row_format(struct wk_cursor *c, uint8_t newest)
{
    const uint8_t format = wk_cursor_u8(c);

    c->bad = c->bad || format == 0 || format > newest;
    return c->bad ? 0 : format;
}
#endif
