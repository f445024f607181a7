/* Secrets that a background thread makes ahead of their use.  For this room and its tests. */
#ifndef WK_CRYPTO_STOCK_H
#define WK_CRYPTO_STOCK_H
#include "crypto/x25519.h"

struct wk_stock;
struct wk_stock *wk_stock_new(void);    /* NULL without memory */
void wk_stock_free(struct wk_stock *s); /* ends the thread and wipes what is left; NULL allowed */
/* Hands out each secret once.  False when none is ready; it never waits for one to be made.  One
 * thread at a time. */
bool wk_stock_take(struct wk_stock *s, struct wk_secret *out);
#endif
