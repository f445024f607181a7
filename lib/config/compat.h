/* The switches of the key `compat` (compat.def). */
#ifndef WK_CONFIG_COMPAT_H
#define WK_CONFIG_COMPAT_H
#include <stdbool.h>
#include <wkim/config.h>

enum wk_compat {
#define WK_SWITCH(id, name, presets, text) WK_COMPAT_##id,
#include "config/compat.def"
    WK_COMPAT_SWITCHES
};

/* config.c.  It compares strings, so code that runs for each message keeps the answer. */
bool wk_compat(const wkim_config *c, enum wk_compat which);

const char *wk_compat_name(enum wk_compat which);
/* Whether these items of the list turn the switch on. */
bool wk_compat_selects(char *const *items, size_t n, const char *name);
/* What an item of the list must be, or NULL if it is valid. */
const char *wk_compat_item_problem(const char *item);
#endif
