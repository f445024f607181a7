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

/* These compare strings, so code that runs for each message keeps the answer. */
bool wk_compat(const wkim_config *c, enum wk_compat which);
bool wk_compat_named(const wkim_config *c, const char *name);
/* What an item of the list must be, or NULL if it is valid. */
const char *wk_compat_item_problem(const char *item);
#endif
