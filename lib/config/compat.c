#include "config/compat.h"

#include <strings.h>

enum {
#define WK_DEFAULTS(id, name) id##_BIT,
#define WK_PRESET(id, name, text) id##_BIT,
#include "config/compat.def"
#define WK_DEFAULTS(id, name) id = 1 << id##_BIT,
#define WK_PRESET(id, name, text) id = 1 << id##_BIT,
#include "config/compat.def"
};

struct row {
    const char *name;
    unsigned presets;
};

static const struct row releases[] = {
#define WK_DEFAULTS(id, name) { name, id },
#include "config/compat.def"
    { NULL, 0 }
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

bool wk_compat_selects(const char *defaults, char *const *items, size_t n, const char *name)
{
    const struct row *wanted = compat_find(switches, name);
    const unsigned selectors = wanted->presets | compat_find(releases, name)->presets;
    bool on = compat_find(releases, defaults)->presets & selectors;

    for (size_t i = 0; wanted->name && i < n; i++) {
        if (items[i][0] == '-' && strcasecmp(items[i] + 1, name) == 0)
            return false;
        on |= strcasecmp(items[i], name) == 0 ||
              compat_find(presets, items[i])->presets & wanted->presets;
    }
    return on;
}

const char *wk_compat_item_problem(const char *item)
{
    if (compat_find(presets, item)->name || compat_find(switches, item + (item[0] == '-'))->name)
        return NULL;
    return "must be a switch of docs/configuration.md#compatibility, or one of the presets"
#define WK_PRESET(id, name, text) " " name
#include "config/compat.def"
        ;
}
