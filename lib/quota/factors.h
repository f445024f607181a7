/* The users whose rates and budgets are a multiple of everybody else's (limits.userBudgets), such
 * as bots.  The table can be replaced while other threads read it. */
#ifndef WK_QUOTA_FACTORS_H
#define WK_QUOTA_FACTORS_H
#include <stdint.h>
#include <wkim/types.h>

struct wk_factors;

struct wk_factors *wk_factors_new(void);    /* NULL: out of memory */
void wk_factors_free(struct wk_factors *f); /* NULL allowed */
/* Replaces the table by the key's checked value: "uid:factor" items with a blank between them.
 * After WKIM_ENOMEM the old table stays. */
int wk_factors_set(struct wk_factors *f, const char *items);
/* The limit that applies to uid in place of `limit`.  0 stays 0, which is unlimited.  f may be
 * NULL. */
uint64_t wk_factors_apply(struct wk_factors *f, wkim_slice uid, uint64_t limit);
#endif
