#include "config/load/problems.h"

#include "base/error.h"
#include "base/mem.h"
#include "config/config.h"
#include "config/protect.h"
#include "config/secrets.h"
#include "config/spelling.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void wk_problems_add(struct wk_problems *p, int level, const char *fmt, ...)
{
    char text[8192];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    /* Keys and values are quoted as they were given, but without line breaks: a problem is one
     * line. */
    for (char *at = text; *at; at++) {
        if ((unsigned char)*at < 0x20 || *at == 0x7F)
            *at = ' ';
    }
    if (level > 0 && p->errors++ == 0)
        (void)wk_fail(&p->first, WKIM_ECONFIG, "%s", text);
    if (p->report)
        p->report(p->user, level, text);
}

#define REFUSED_MAX 1024 /* further bad values are errors at once */

struct wk_refused {
    int key, alias, source;
    const struct wk_protection *section; /* of an unknown key; NULL for a bad value */
    bool replaced; /* by a later value of the same source */
    wkim_error why;
};

static void problems_keep(struct wk_problems *p, const char *key, int source, const wkim_error *why)
{
    struct wk_refused *all = p->n_refused < REFUSED_MAX
                                 ? wk_realloc(p->refused, (p->n_refused + 1) * sizeof(*all))
                                 : NULL;
    struct wk_refused one = {.source = source, .why = *why};

    if (!all) {
        wk_problems_add(p, 1, "%s", one.why.text);
        return;
    }
    one.key = wk_config_find(key, &one.alias);
    one.section = one.key < 0 ? wk_protection_of(key) : NULL;
    p->refused = all;
    all[p->n_refused++] = one;
}

void wk_config_refuse(const char *key, const char *reason, const char *where, struct wk_problems *p)
{
    wkim_error why;

    (void)wk_fail(&why, WKIM_ECONFIG, "config: %s: %s [%s]", key, reason, where);
    problems_keep(p, key, WKIM_SOURCE_FILE, &why);
}

bool wk_config_keep_unknown(const char *name, const wkim_error *why, struct wk_problems *p)
{
    const struct wk_protection *section = wk_protection_of(name);

    if (section && section->what)
        problems_keep(p, name, WKIM_SOURCE_FILE, why);
    return section && section->what;
}

/* A file may hold keys of a later release or of other programs, which only warn. */
static void problems_unknown(const char *key, const char *where, struct wk_problems *p)
{
    const char *first = wk_spelling_first_of_section(key), *meant = wk_spelling_meant(key);
    const wkim_error why = *wkim_last_error();

    if (first)
        wk_problems_add(p, 1, "config: %.64s: is a section and takes no value, but keys such as "
                              "%s [%s]", key, first, where);
    else if (meant)
        wk_problems_add(p, 1, "config: unknown key \"%.64s\" at %s (did you mean \"%s\"?)", key,
                        where, meant);
    else if (!wk_config_keep_unknown(key, &why, p))
        wk_problems_add(p, 0, "%s", why.text);
}

void wk_config_put(wkim_config *cfg, const char *key, const char *value, int add, int source,
                   const char *where, struct wk_problems *p)
{
    int alias, index = wk_config_find(key, &alias);
    int rc = add ? wkim_config_add(cfg, key, value, source, where)
                 : wkim_config_set(cfg, key, value, source, where);

    for (size_t i = 0; !add && i < p->n_refused; i++) {
        struct wk_refused *r = &p->refused[i];

        r->replaced |= r->key == index && r->alias == alias && r->source == source;
    }
    if (rc == WKIM_ECONFIG)
        problems_keep(p, key, source, wkim_last_error());
    else if (rc == WKIM_ENOTFOUND)
        problems_unknown(key, where, p);
    else if (rc != WKIM_OK)
        wk_problems_add(p, 1, "%s", wkim_last_error()->text);
}

void wk_config_put_blank(wkim_config *cfg, const char *key, int source, const char *where,
                         struct wk_problems *p)
{
    const int i = wk_config_find(key, NULL);

    if (i >= 0 && wk_config_holds_secret(i) &&
        wk_config_note_blank(cfg, i, source, where) != WKIM_OK)
        wk_problems_add(p, 1, "%s", wkim_last_error()->text);
}

void wk_config_settle(const wkim_config *cfg, struct wk_problems *p)
{
    for (size_t i = 0; i < p->n_refused; i++) {
        const struct wk_refused *r = &p->refused[i];

        if (r->section && wk_protection_is_missing(r->section, cfg))
            wk_problems_add(p, 1, "%s; without it, %s is off: correct or remove it", r->why.text,
                            r->section->what);
        else if (r->section)
            wk_problems_add(p, 0, "%s", r->why.text);
        else if (r->replaced || wk_config_outranked(cfg, r->key, r->source, r->alias))
            wk_problems_add(p, -1, "%s; ignored, another value overrides it", r->why.text);
        else if (!wk_config_has_effect(cfg, r->key))
            wk_problems_add(p, 0, "%s; ignored, the key has no effect", r->why.text);
        else
            wk_problems_add(p, 1, "%s", r->why.text);
    }
    wk_free(p->refused);
    p->refused = NULL;
    p->n_refused = 0;
}
