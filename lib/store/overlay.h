/* Reads of a back end as it would be after some puts and deletes that it does not have. */
#ifndef WK_STORE_OVERLAY_H
#define WK_STORE_OVERLAY_H
#include "store/backend.h"

struct wk_overlay {
    const struct wk_backend_ops *ops;
    void *self;
    wkim_slice changes; /* wk_op after wk_op, oldest first, without range deletions */
};

/* As get and scan of a back end.  Each call passes over all changes. */
int wk_overlay_get(const struct wk_overlay *o, enum wk_column c, wkim_slice key,
                   wk_backend_value fn, void *arg);
int wk_overlay_scan(const struct wk_overlay *o, enum wk_column c, const struct wk_range *r,
                    wk_backend_each fn, void *arg);
#endif
