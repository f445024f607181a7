#include "config/compat.h"

#include <strings.h>

/* The bits of a switch's column `presets`.  D0_6 stands for `defaults` of 0.6 or later. */
enum {
#define WK_PRESET(id, name, text) id = 1 << WK_PRESET_##id,
#include "config/compat.def"
    D0_6 = 1 << WK_PRESETS
};

/* The value is a release's number, a preset's bit, or the bits that turn a switch on. */
struct row {
    const char *name;
    unsigned value;
};

static const struct row releases[] = {
#define WK_DEFAULTS(id, number, name) { name, number },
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

const char *wk_preset_name(enum wk_preset which)
{
    return presets[which].name;
}

unsigned wk_defaults_number(const char *defaults)
{
    return compat_find(releases, defaults)->value;
}

bool wk_compat_selects(const char *defaults, char *const *items, size_t n, const char *name)
{
    const unsigned release = wk_defaults_number(defaults);
    const struct row *wanted = compat_find(switches, name);

    if (!wanted->name)
        wanted = compat_find(presets, name);
    if (!wanted->name && wk_defaults_number(name))
        return release >= wk_defaults_number(name);
    bool on = release >= WK_DEFAULTS_0_6 && wanted->value & D0_6;

    for (size_t i = 0; wanted->name && i < n; i++) {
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
    return "must be a switch of docs/reference/compatibility.md, "
           "or one of the presets"
#define WK_PRESET(id, name, text) " " name
#include "config/compat.def"
        ;
}
