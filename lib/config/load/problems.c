#include "config/load/problems.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void wk_problems_add(struct wk_problems *p, int level, const char *fmt, ...)
{
    struct wk_problem *items = realloc(p->items, (p->n + 1) * sizeof(*items));
    char *text = NULL;
    va_list ap;
    int n;

    if (level > 0)
        p->errors++;
    if (level == 0)
        p->warnings++;
    va_start(ap, fmt);
    n = vasprintf(&text, fmt, ap);
    va_end(ap);
    if (items)
        p->items = items;
    if (!items || n < 0) {
        if (n >= 0)
            free(text);
        fprintf(stderr, "config: out of memory\n");
        return;
    }
    /* Keys and values are quoted as they were given, but without line breaks: a problem is one
     * line. */
    for (char *at = text; *at; at++) {
        if ((unsigned char)*at < 0x20 || *at == 0x7F)
            *at = ' ';
    }
    items[p->n++] = (struct wk_problem){text, level};
}

void wk_problems_fini(struct wk_problems *p)
{
    for (size_t i = 0; i < p->n; i++)
        free(p->items[i].text);
    free(p->items);
    memset(p, 0, sizeof(*p));
}

void wk_problems_print(const struct wk_problems *p)
{
    static const char *const prefix[] = {"info: ", "warning: ", ""};

    for (size_t i = 0; i < p->n; i++)
        fprintf(stderr, "%s%s\n", prefix[p->items[i].level + 1], p->items[i].text);
}

void wk_config_put(wkim_config *cfg, const char *key, const char *value, int add, int source,
                   const char *where, struct wk_problems *p)
{
    int rc = add ? wkim_config_add(cfg, key, value, source, where)
                 : wkim_config_set(cfg, key, value, source, where);

    /* Files may hold keys of other programs; who types a key on the command line means it. */
    if (rc != WKIM_OK)
        wk_problems_add(p, rc != WKIM_ENOTFOUND || source == WKIM_SOURCE_FLAG, "%s",
                        wkim_last_error()->text);
}
