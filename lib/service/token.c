/* The token of a service without a managerToken.
 *
 * An address proves nothing, because a proxy on this machine makes every caller local.  So such a
 * service generates a token into rootDir, where only its own user can read it.
 *
 * The file is the truth.  The members of a cluster tell each other what their files hold
 * (node/settings/exchange.c), and each accepts the tokens of all.  A node that gets its first token
 * takes the cluster's instead, so that a back-end's token outlives any one node. */
#include "service/token.h"

#include <errno.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/mem.h"
#include "http/http.h"
#include "node/removal/retention.h"
#include "node/settings/exchange.h"
#include "service/service.h"

#define SETTLE_MS 3000
#define POLL_NS 10000000

static const wkim_config *token_config(const wkim_service *s)
{
    return s->reloaded ? s->reloaded : s->config;
}

/* A full or read-only disk does not stop the service, and the next reload tries again. */
static void token_save(wkim_service *s)
{
    char path[PATH_MAX];

    errno = ENAMETOOLONG;
    s->token.is_unsaved = !wk_generated_path(s->config, WK_TOKEN_FILE, path) ||
                          !wk_generated_write(path, s->token.own.text);
    if (s->token.is_unsaved)
        wk_service_logf(s->log, WKIM_LOG_ERROR, "api_token_not_kept",
                        "text=\"cannot write " WK_TOKEN_FILE " into rootDir (%s), so commands and "
                        "back-ends cannot read it: set managerToken\"",
                        strerror(errno));
}

int wk_service_token_check(const wkim_config *cfg, const wkim_config *place)
{
    struct wk_token token;
    const int rc = *wkim_config_get(cfg, "managerToken") ? WKIM_OK : wk_token_read(place, &token);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int wk_service_token_load(wkim_service *s, const wkim_config *cfg)
{
    struct wk_token token = { 0 };
    const int rc =
        *wkim_config_get(cfg, "managerToken") ? WKIM_OK : wk_token_read(s->config, &token);

    if (rc == WKIM_OK) {
        s->token.own = token;
        s->token.is_unsaved = false;
    }
    if (rc != WKIM_ENOTFOUND)
        return rc;
    if (!s->token.is_unsaved && !wk_generated_make(s->token.own.text))
        return wk_refuse(WKIM_EIO, "the kernel gives no random bytes for " WK_TOKEN_FILE);
    s->token.is_new = true;
    token_save(s);
    return WKIM_OK;
}

int wk_service_token_reload(wkim_service *s, const wkim_config *cfg)
{
    struct wk_exchange *exchange = wk_retention_exchange(s->node);
    int rc = wk_service_token_load(s, cfg);

    if (rc == WKIM_OK)
        rc = wk_http_reload_token(s->http, cfg);
    if (rc == WKIM_OK && exchange)
        wk_exchange_set_token(exchange, &s->token.own);
    return rc;
}

int wk_service_token_settle(wkim_service *s)
{
    struct wk_exchange *exchange = wk_retention_exchange(s->node);
    const uint64_t deadline = wk_now_ms() + SETTLE_MS;

    if (!exchange)
        return WKIM_OK;
    while (s->token.is_new && !wk_exchange_has_heard_all(exchange) && wk_now_ms() < deadline)
        (void)nanosleep(&(struct timespec){ .tv_nsec = POLL_NS }, NULL);
    if (!wk_exchange_settle_token(exchange, s->token.is_new, &s->token.own))
        return WKIM_OK;
    token_save(s);
    return wk_http_reload_token(s->http, token_config(s));
}

static int token_copy(const char *text, char **out)
{
    *out = wk_strdup(text);
    return *out ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "out of memory");
}

int wkim_config_token(const wkim_config *cfg, char **out)
{
    struct wk_token token;

    if (!cfg || !out)
        return wk_refuse(WKIM_EINVAL, "the configuration or out is NULL");
    *out = NULL;
    if (*wkim_config_get(cfg, "managerToken"))
        return token_copy(wkim_config_get(cfg, "managerToken"), out);
    const int rc = wk_token_read(cfg, &token);

    return rc == WKIM_OK ? token_copy(token.text, out) : rc;
}

int wkim_service_token(const wkim_service *s, char **out)
{
    if (!s || !out)
        return wk_refuse(WKIM_EINVAL, "the service or out is NULL");
    *out = NULL;
    if (!s->http)
        return wk_refuse(WKIM_ESTOPPED, "the service is not running");
    const char *configured = wkim_config_get(token_config(s), "managerToken");

    return token_copy(*configured ? configured : s->token.own.text, out);
}
