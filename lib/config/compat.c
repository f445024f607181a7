#include "config/compat.h"

#include <strings.h>

enum {
#define WK_PRESET(id, name, text) id##_BIT,
#include "config/compat.def"
#define WK_PRESET(id, name, text) id = 1 << id##_BIT,
#include "config/compat.def"
};

struct row {
    const char *name;
    unsigned presets;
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

/* An unknown name gives the empty last row. */
static const struct row *compat_find(const struct row *rows, const char *name)
{
    while (rows->name && strcasecmp(rows->name, name) != 0)
        rows++;
    return rows;
}

static bool compat_is_on(const wkim_config *c, const struct row *wanted)
{
    const char *item;
    bool on = false;

    for (size_t i = 0; wanted->name && i < wkim_config_list(c, "compat", i, &item); i++) {
        if (item[0] == '-' && strcasecmp(item + 1, wanted->name) == 0)
            return false;
        on |= strcasecmp(item, wanted->name) == 0 ||
              compat_find(presets, item)->presets & wanted->presets;
    }
    return on;
}

bool wk_compat(const wkim_config *c, enum wk_compat which)
{
    return compat_is_on(c, &switches[which]);
}

bool wk_compat_named(const wkim_config *c, const char *name)
{
    return compat_is_on(c, compat_find(switches, name));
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
