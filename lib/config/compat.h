/* The switches and values that the keys `defaults` and `compat` select (compat.def). */
#ifndef WK_CONFIG_COMPAT_H
#define WK_CONFIG_COMPAT_H
#include <stdbool.h>
#include <wkim/config.h>

enum wk_compat {
#define WK_SWITCH(id, name, presets, text) WK_COMPAT_##id,
#include "config/compat.def"
    WK_COMPAT_SWITCHES
};

/* The rows of WK_VALUE, ended by one without a key. */
extern const struct wk_compat_value {
    const char *selector, *key, *value;
} wk_compat_values[];

/* config.c.  It compares strings, so code that runs for each message keeps the answer. */
bool wk_compat(const wkim_config *c, enum wk_compat which);

const char *wk_compat_name(enum wk_compat which);
/* Whether this value of `defaults` and these items of `compat` turn on the switch or the defaults
 * called `name`. */
bool wk_compat_selects(const char *defaults, char *const *items, size_t n, const char *name);
/* What an item of the list must be, or NULL if it is valid. */
const char *wk_compat_item_problem(const char *item);
#endif
