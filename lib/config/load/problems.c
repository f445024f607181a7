#include "config/load/problems.h"

#include "base/error.h"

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

void wk_config_put(wkim_config *cfg, const char *key, const char *value, int add, int source,
                   const char *where, struct wk_problems *p)
{
    int rc = add ? wkim_config_add(cfg, key, value, source, where)
                 : wkim_config_set(cfg, key, value, source, where);

    /* Files may hold keys of other programs. */
    if (rc != WKIM_OK)
        wk_problems_add(p, rc != WKIM_ENOTFOUND, "%s", wkim_last_error()->text);
}
