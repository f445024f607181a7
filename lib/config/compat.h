/* The dialects that the key `compat` selects (compat.def). */
#ifndef WK_CONFIG_COMPAT_H
#define WK_CONFIG_COMPAT_H
#include <stdbool.h>
#include <wkim/config.h>

enum wk_compat {
#define WK_SWITCH(id, name, presets, text) WK_COMPAT_##id,
#include "config/compat.def"
    WK_COMPAT_SWITCHES
};

enum wk_preset {
#define WK_PRESET(id, name, text) WK_PRESET_##id,
#include "config/compat.def"
    WK_PRESETS
};

/* The rows of WK_VALUE, ended by one without a key. */
extern const struct wk_compat_value {
    const char *selector, *key, *value;
} wk_compat_values[];

/* config.c.  These compare strings, so code that runs for each message keeps the answer. */
bool wk_compat(const wkim_config *c, enum wk_compat which);
/* Whether `compat` lists this preset. */
bool wk_preset(const wkim_config *c, enum wk_preset which);

const char *wk_compat_name(enum wk_compat which);
const char *wk_preset_name(enum wk_preset which);
/* Whether these items of `compat` turn on the switch or the preset called `name`. */
bool wk_compat_selects(char *const *items, size_t n, const char *name);
/* What an item of the list must be, or NULL if it is valid. */
const char *wk_compat_item_problem(const char *item);
#endif
