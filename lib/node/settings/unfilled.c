/* Remembers which keys of a running node have an unfilled secret.
 *
 * The configuration of the start cannot tell, because reloads and wkim_node_configure replace
 * single keys.  So whoever replaces a value also updates its state here, and the verdict reads it.
 * A running node never has a secret that would have stopped its start. */
#include "node/settings/unfilled.h"

#include <string.h>

#include "base/error.h"
#include "config/config.h"
#include "node/node.h"

static void unfilled_log(void *user, int level, const char *text)
{
    const wkim_node *n = user;
    char quoted[600];

    (void)level;
    wk_log(&n->log, WK_LOG_WARN, "node", "secret_unfilled", "text=%s",
           wk_log_quote(quoted, sizeof(quoted), text, strlen(text)));
}

static void unfilled_keep_error(void *user, int level, const char *text)
{
    int *rc = user;

    if (level > 0 && *rc == WKIM_OK)
        *rc = wk_refuse(WKIM_ECONFIG, "%s", text);
}

int wk_node_unfilled_init(wkim_node *n)
{
    n->unfilled = wk_calloc(WK_CONFIG_KEYS, sizeof(*n->unfilled));
    for (int i = 0; n->unfilled && i < WK_CONFIG_KEYS; i++)
        atomic_init(&n->unfilled[i], (uint8_t)wk_secrets_check(n->cfg, i, NULL, NULL));
    return n->unfilled ? WKIM_OK : WKIM_ENOMEM;
}

int wk_node_unfilled_refuse(const wkim_config *cfg, int i)
{
    int rc = WKIM_OK;

    (void)wk_secrets_check(cfg, i, unfilled_keep_error, &rc);
    return rc;
}

int wk_node_unfilled_start(wkim_node *n)
{
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const enum wk_unfilled state = wk_node_unfilled_state(n, i);
        /* The two differ if wkim_node_configure has replaced the value, which it has checked. */
        const bool needs_report =
            state != WK_FILLED && state == wk_secrets_check(n->cfg, i, NULL, NULL);

        if (!needs_report)
            continue;
        if (wk_node_unfilled_refuse(n->cfg, i) != WKIM_OK)
            return WKIM_ECONFIG;
        wk_node_unfilled_update(n, n->cfg, i);
    }
    return WKIM_OK;
}

void wk_node_unfilled_update(wkim_node *n, const wkim_config *cfg, int i)
{
    WK_ASSERT(i >= 0 && i < WK_CONFIG_KEYS);
    atomic_store(&n->unfilled[i], (uint8_t)wk_secrets_check(cfg, i, unfilled_log, n));
}

enum wk_unfilled wk_node_unfilled_state(const wkim_node *n, int i)
{
    WK_ASSERT(i >= 0 && i < WK_CONFIG_KEYS);
    return (enum wk_unfilled)atomic_load(&n->unfilled[i]);
}
