#include "node/settings/plain.h"

#include <jansson.h>

#include "config/config.h"
#include "config/protect.h"
#include "node/node.h"

/* These references must not pull libcurl into a program that has no service. */
#pragma weak wk_moderator_start
#pragma weak wk_moderator_stop

#define ANSWER_BYTES 8192

enum need { NEED_NODE, NEED_MODERATION, NEED_SERVICE };

static enum need plain_need_of(const char *key)
{
    static const struct {
        const char *prefix;
        enum need need;
    } rows[] = {
#define X(prefix, need) { prefix, NEED_##need },
#include "node/settings/service_keys.def"
#undef X
    };

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (strncmp(key, rows[i].prefix, strlen(rows[i].prefix)) == 0)
            return rows[i].need;
    return NEED_NODE;
}

/* Why the node does not apply a key; NULL if it does. */
static const char *plain_why_ignored(const wkim_node *n, const struct wk_config_key *k)
{
    const enum need need = plain_need_of(k->name);

    if (k->flags & WK_CONFIG_INERT)
        return k->flags & WK_CONFIG_QUIET ? NULL : "has no effect";
    if (need == NEED_MODERATION && !n->moderator)
        return n->world ? "has no effect in a simulation"
                        : "a plain node uses it only with webhook.before_send.enabled";
    return need == NEED_SERVICE ? "needs a service or wkim-server; this is a plain node" : NULL;
}

bool wk_plain_applies(const wkim_node *n, const char *key)
{
    return !plain_why_ignored(n, &wk_config_keys[wk_config_find(key, NULL)]) ||
           strcmp(key, "webhook.before_send.enabled") == 0;
}

static void plain_warn(const wkim_node *n)
{
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const struct wk_config_key *k = &wk_config_keys[i];

        if (!wkim_config_is_set(n->cfg, k->name))
            continue;
        const bool off = k->kind == WK_CONFIG_BOOL ? !wkim_config_int(n->cfg, k->name)
                                                   : !*wkim_config_get(n->cfg, k->name);
        const char *why = off ? NULL : plain_why_ignored(n, k);
        if (why)
            wk_log(&n->log, WK_LOG_WARN, "node", "config_ignored", "key=%s text=\"%s\"", k->name,
                   why);
    }
}

static int plain_moderate(wkim_node *n, wkim_error *err)
{
    if (n->moderator || n->world || !wkim_config_int(n->cfg, "webhook.before_send.enabled"))
        return WKIM_OK;
    if (!wk_moderator_start)
        return wk_fail(err, WKIM_ECONFIG,
                       "webhook.before_send needs the HTTP client, which this program lacks: link "
                       "wkim instead of wkim-node (libwkim.a: add -u wkim_service_new), or use "
                       "wkim_node_admit");
    const int rc = wk_moderator_start(&n->moderator, n, err);
    if (rc != WKIM_OK)
        wk_plain_stop(n);
    return rc;
}

/* Answers the HTTP requests that services pass on.  The verdict reads from it that this node
 * accepts no JWT. */
static int plain_answer_http(void *user, wkim_slice request, struct wk_relayed *handle)
{
    const wkim_node *n = user;
    json_t *body = json_pack(
        "{s:{s:s, s:o}, s:{}}", "error", "code", "node_unreachable", "message",
        json_sprintf("node %u is embedded without a service", (unsigned)n->set.node_id), "sign_in");
    struct wk_buf out = WK_BUF_INIT;
    char text[ANSWER_BYTES];
    const size_t bytes = json_dumpb(body, text, sizeof(text), JSON_COMPACT);

    (void)request;
    json_decref(body);
    if (!bytes || bytes > sizeof(text))
        return WKIM_ENOMEM;
    wk_buf_u16(&out, 503);
    wk_buf_bytes(&out, text, bytes);
    wk_node_relay_answer(handle, out.oom ? WKIM_ENOMEM : WKIM_OK, wk_buf_slice(&out));
    wk_buf_fini(&out);
    return WKIM_OK;
}

int wk_plain_start(wkim_node *n, wkim_error *err)
{
    /* A program that sets its keys itself has passed no wkim_config_check, even with a service. */
    const char *mistake = n->world ? NULL : wk_protection_moderation_mistake(n->cfg);

    if (mistake)
        return wk_fail(err, WKIM_ECONFIG, "webhook.before_send.http_addr: %s", mistake);
    if (n->in_service || n->started || atomic_load(&n->stopping))
        return WKIM_OK;
    const int rc = plain_moderate(n, err);

    if (rc != WKIM_OK)
        return rc;
    plain_warn(n);
    wk_node_relay_serve(n, WK_RELAY_HTTP, plain_answer_http, n);
    return WKIM_OK;
}

void wk_plain_stop(wkim_node *n)
{
    if (n->moderator)
        wk_moderator_stop(n->moderator);
    n->moderator = NULL;
}
