#include "config/compat.h"

#include <strings.h>

/* The bits of a switch's column `presets`. */
enum {
#define WK_PRESET(id, name, text) id = 1 << WK_PRESET_##id,
#include "config/compat.def"
};

/* The value is a preset's bit, or the bits that turn a switch on. */
struct row {
    const char *name;
    unsigned value;
};

static const struct row presets[] = {
#define WK_PRESET(id, name, text) { name, id },
#include "config/compat.def"
    { NULL, 0 }
};

static const struct row switches[] = {
#define WK_SWITCH(id, name, presets, text) { name, presets },
#include "config/compat.def"
    { NULL, 0 }
};

const struct wk_compat_value wk_compat_values[] = {
#define WK_VALUE(selector, key, value) { selector, key, value },
#include "config/compat.def"
    { NULL, NULL, NULL }
};

/* An unknown name gives the empty last row. */
static const struct row *compat_find(const struct row *rows, const char *name)
{
    while (rows->name && strcasecmp(rows->name, name) != 0)
        rows++;
    return rows;
}

const char *wk_compat_name(enum wk_compat which)
{
    return switches[which].name;
}

const char *wk_preset_name(enum wk_preset which)
{
    return presets[which].name;
}

bool wk_compat_selects(char *const *items, size_t n, const char *name)
{
    const struct row *wanted = compat_find(switches, name);
    bool on = false;

    if (!wanted->name)
        wanted = compat_find(presets, name);
    for (size_t i = 0; i < n; i++) {
        if (items[i][0] == '-' && strcasecmp(items[i] + 1, name) == 0)
            return false;
        on |= strcasecmp(items[i], name) == 0 ||
              compat_find(presets, items[i])->value & wanted->value;
    }
    return on;
}

const char *wk_compat_item_problem(const char *item)
{
    if (compat_find(presets, item)->name || compat_find(switches, item + (item[0] == '-'))->name)
        return NULL;
    return "must be wukongim2, wukongim3, easySdk or a switch of wukongim3 "
           "(docs/operations/dialects.md)";
}
