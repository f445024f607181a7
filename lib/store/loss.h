/* The key ranges in which a damaged store may have lost writes (loss.c). */
#ifndef WK_STORE_LOSS_H
#define WK_STORE_LOSS_H
#include "base/cursor.h"
#include "store/row_check.h"

/* Zeros mean that the ranges are unknown, which counts as a loss everywhere. */
struct wk_loss {
    bool known;
    struct wk_buf ranges; /* for each: u8 column, str first key, str last key */
};

struct wk_loss_range {
    uint8_t column;
    wkim_slice first, last; /* stored keys, both included */
};

/* Reads every table of a store that nobody has open.  Without an intact MANIFEST, and after any
 * failure, the result is unknown.  A row that does not decode counts as lost. */
void wk_loss_find(struct wk_loss *out, const char *dir, wk_row_test decodes);
void wk_loss_fini(struct wk_loss *loss);                  /* leaves it unknown */
void wk_loss_set(struct wk_loss *out, wkim_slice ranges); /* to known ranges, as in the struct */
void wk_loss_add(struct wk_loss *loss, const struct wk_loss_range *range);
bool wk_loss_next(struct wk_cursor *ranges, struct wk_loss_range *out); /* false at the end */
/* The key is without its slot, as in a wk_part. */
bool wk_loss_covers(const struct wk_loss *loss, uint8_t column, uint32_t slot, wkim_slice key);

/* These change `loss`. */
void wk_loss_unite(struct wk_loss *loss, const struct wk_loss *other);
void wk_loss_intersect(struct wk_loss *loss, const struct wk_loss *other);
/* The part of `all` that lies in one slot. */
void wk_loss_of_slot(struct wk_loss *out, const struct wk_loss *all, uint32_t slot);
#endif
