#include "service/service.h"

#include <string.h>

#include "base/error.h"
#include "config/config.h"
#include "http/auth/accounts.h"
#include "http/health/monitor.h"
#include "http/http.h"
#include "http/manager/operator.h"
#include "node/links.h"
#include "node/cluster.h"
#include "node/settings/compare.h"
#include "node/settings/unfilled.h"
#include "outbound/tls.h"
#include "registry/registry.h"
#include "service/jwks.h"

static bool reload_always(const struct wkim_service *s, const wkim_config *fresh)
{
    (void)s;
    (void)fresh;
    return true;
}

static bool reload_in_cluster(const struct wkim_service *s, const wkim_config *fresh)
{
    (void)fresh;
    return s->node->control != NULL;
}

/* A reload can introduce or change the join token, but not remove it.  A single node has no links
 * to give it to. */
static bool reload_has_join_token(const struct wkim_service *s, const wkim_config *fresh)
{
    return s->node->links && *wkim_config_get(fresh, "cluster.joinToken");
}

static bool reload_keeps(const struct wkim_service *s, const wkim_config *fresh, const char *key)
{
    return strcmp(wkim_config_get(s->config, key), wkim_config_get(fresh, key)) == 0;
}

/* The keys of another bucket wait for the restart that the bucket itself needs. */
static bool reload_has_same_bucket(const struct wkim_service *s, const wkim_config *fresh)
{
    return reload_keeps(s, fresh, "files.s3.publicUrl") &&
           reload_keeps(s, fresh, "files.s3.bucket");
}

/* So does the login to another etcd. */
static bool reload_has_same_etcd(const struct wkim_service *s, const wkim_config *fresh)
{
    return reload_keeps(s, fresh, "cluster.discovery.etcd.endpoints");
}

static int reload_accounts(struct wkim_service *s, const wkim_config *cfg)
{
    return wk_http_reload(s->http, cfg);
}

static int reload_join_token(struct wkim_service *s, const wkim_config *cfg)
{
    return wk_node_links_set_tokens(s->node, cfg);
}

static int reload_registries(struct wkim_service *s, const wkim_config *cfg)
{
    return wk_registry_reload(s->registries, cfg);
}

static const struct reload_row {
    bool (*applies)(const struct wkim_service *s, const wkim_config *fresh);
    int (*set)(struct wkim_service *s, const wkim_config *cfg);
    const char *const *keys;
} rows[] = {
#define SERVICE(condition, setter, ...)                                                            \
    { reload_##condition, setter, (const char *const[]){ __VA_ARGS__, NULL } },
#define NODE(condition, setter, ...) SERVICE(condition, NULL, __VA_ARGS__)
#define NUMBER(member, key) SERVICE(always, NULL, key)
#include "node/settings/live.def"
};
#define ROWS (sizeof(rows) / sizeof(rows[0]))

static int reload_is_live(const struct wkim_service *s, const wkim_config *fresh, const char *key)
{
    for (const struct reload_row *row = rows; row < rows + ROWS; row++)
        for (const char *const *name = row->keys; *name; name++)
            if (strcmp(key, *name) == 0)
                return row->applies(s, fresh);
    return 0;
}

/* Compares values, not texts: "60s" equals "1m". */
static int reload_differs(const wkim_config *a, const wkim_config *b, const char *key,
                          const char *type)
{
    static const char *const numbers[] = { "bool", "int", "size", "duration", "level" };

    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        if (strcmp(type, numbers[i]) == 0)
            return wkim_config_int(a, key) != wkim_config_int(b, key);
    return strcmp(wkim_config_get(a, key), wkim_config_get(b, key)) != 0;
}

/* How many of the keys that have changed take effect at once.  say: the log names all of them,
 * which is true once they do. */
static int reload_changes(struct wkim_service *s, const wkim_config *fresh, int say)
{
    const wkim_config *before = s->reloaded ? s->reloaded : s->config;
    const char *key, *type;
    int changed = 0, effect;

    for (size_t i = 0; wkim_config_key(i, &key, &type, NULL, NULL, &effect); i++) {
        const int is_live = reload_is_live(s, fresh, key);
        const wkim_config *old = is_live ? before : s->given;

        /* Skips keys that nobody set: their values follow from other keys or were found at the
         * start. */
        if (!effect || (!wk_config_is_chosen(old, key) && !wk_config_is_chosen(fresh, key)) ||
            !reload_differs(old, fresh, key, type))
            continue;
        changed += is_live;
        if (!say)
            continue;
        wk_service_logf(s->log, is_live ? WKIM_LOG_INFO : WKIM_LOG_WARN,
                        is_live ? "config_changed" : "config_change_needs_restart", "key=%s", key);
    }
    return changed;
}

static int reload_keys(struct wkim_service *s, const wkim_config *cfg)
{
    const char *key;
    int rc = WKIM_OK;

    for (const struct reload_row *row = rows; rc == WKIM_OK && row < rows + ROWS; row++)
        if (row->applies(s, cfg))
            rc = row->set ? row->set(s, cfg) : wk_node_live_reload(s->node, cfg, row->keys[0]);
    for (size_t i = 0; rc == WKIM_OK && wkim_config_key(i, &key, NULL, NULL, NULL, NULL); i++)
        if (reload_is_live(s, cfg, key)) {
            wk_compare_note(s->node, cfg, (int)i);
            rc = wk_operator_settings_update(s->http, cfg, key);
        }
    return rc == WKIM_ENOMEM ? wk_refuse(rc, "out of memory") : rc;
}

/* Whether the console's credentials can be read again without generating one. */
static bool reload_has_console_files(const wkim_config *cfg)
{
    return (*wkim_config_get(cfg, "jwt.secret") ||
            wk_accounts_file_exists(cfg, WK_CREDENTIAL_SIGNING_KEY)) &&
           (wkim_config_list(cfg, "auth.users", 0, NULL) ||
            wk_accounts_file_exists(cfg, WK_CREDENTIAL_PASSWORD));
}

/* Tells the node which of its secrets are unfilled now.  `applied`: the live keys were set. */
static void reload_secrets(struct wkim_service *s, const wkim_config *cfg, bool applied)
{
    const wkim_config *before = s->reloaded ? s->reloaded : s->config;
    const char *key;

    for (int i = 0; wkim_config_key((size_t)i, &key, NULL, NULL, NULL, NULL); i++) {
        const enum wk_unfilled state = wk_node_unfilled_state(s->node, i);
        const bool live = reload_is_live(s, cfg, key);
        /* What wkim_node_configure has set stays until a reload sets the live keys. */
        const bool configured = !applied && wkim_config_is_live(key) &&
                                state != wk_secrets_check(before, i, NULL, NULL);
        /* Removing an empty source changes no value, so it needs no restart. */
        const bool same_value = state <= WK_UNFILLED_EMPTY && reload_keeps(s, cfg, key);

        if (live ? !configured : same_value)
            wk_node_unfilled_update(s->node, cfg, i);
    }
}

/* Files with secrets are read even if no key has changed: their content may have. */
int wk_reload_apply(struct wkim_service *s, const wkim_config *cfg)
{
    struct im_verifier *verifier;
    int rc = wk_jwt_clients_load(&verifier, cfg);

    if (verifier && !wkim_config_int(s->config, "tokenAuthOn"))
        rc = wk_refuse(WKIM_ECONFIG,
                       "clientJwt.keys or .jwks switches tokenAuthOn on, which needs a restart");
    const bool applies = cfg == s->reloaded || reload_changes(s, cfg, 0);

    if (rc == WKIM_OK)
        rc = wk_service_token_check(cfg, s->config);
    if (rc == WKIM_OK && applies)
        rc = reload_keys(s, cfg);
    else if (rc == WKIM_OK && reload_keeps(s, cfg, "rootDir") && reload_has_console_files(cfg))
        rc = wk_http_reload(s->http, cfg);
    if (rc == WKIM_OK)
        rc = wk_service_token_reload(s, cfg);
    if (rc == WKIM_OK)
        rc = wk_jwks_install(s, verifier, cfg);
    else
        im_verifier_free(verifier);
    if (rc == WKIM_OK) {
        wk_node_cluster_configure(s->node, cfg);
        reload_secrets(s, cfg, applies);
    }
    return rc;
}

static void reload_keep_error(void *user, int level, const char *text)
{
    if (level > 0)
        (void)wk_fail(user, WKIM_ECONFIG, "%s", text);
}

static int reload_log_level(const wkim_config *cfg)
{
    const int level = (int)wkim_config_int(cfg, "logger.level");

    if (level)
        return level;
    return strcmp(wkim_config_get(cfg, "mode"), "debug") ? WKIM_LOG_INFO : WKIM_LOG_DEBUG;
}

/* A file that is half written must not switch signatures off.  As that needs a restart, `fresh`
 * gets the secrets that stay in use. */
static int reload_keep_webhook_secrets(wkim_config *fresh, const wkim_config *before)
{
    static const char *const keys[] = { "webhook.secret", "webhook.previousSecret" };
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < sizeof(keys) / sizeof(keys[0]); i++)
        if (*wkim_config_get(before, keys[i]))
            rc = wkim_config_set(fresh, keys[i], wkim_config_get(before, keys[i]), WKIM_SOURCE_FLAG,
                                 NULL);
    return rc;
}

static int reload_config(struct wkim_service *s, const wkim_config *fresh)
{
    const wkim_config *before = s->reloaded ? s->reloaded : s->config;
    wkim_config *copy;

    if (wkim_config_check(fresh, reload_keep_error, wk_error_last()) != 0)
        return WKIM_ECONFIG;
    /* A file that is half written, or lacks the line by mistake, must not change the token. */
    if (*wkim_config_get(before, "managerToken") && !*wkim_config_get(fresh, "managerToken"))
        return wk_refuse(WKIM_ECONFIG,
                         "managerToken is gone: set it again, or restart to have one generated");
    if (wk_config_clone(&copy, fresh) != WKIM_OK)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    const bool unsigns =
        *wkim_config_get(before, "webhook.secret") && !*wkim_config_get(fresh, "webhook.secret");
    int rc = unsigns ? reload_keep_webhook_secrets(copy, before) : WKIM_OK;

    if (rc == WKIM_OK)
        rc = wk_reload_apply(s, copy);
    if (rc != WKIM_OK) {
        wkim_config_free(copy);
        return rc;
    }
    /* The level that the program has set stays until the configuration changes it. */
    if (reload_log_level(before) != reload_log_level(fresh))
        wkim_node_set_log_level(s->node, reload_log_level(fresh));
    (void)reload_changes(s, copy, 1);
    if (unsigns)
        wk_service_logf(s->log, WKIM_LOG_WARN, "config_change_needs_restart", "key=webhook.secret");
    wkim_config_free(s->reloaded);
    s->reloaded = copy;
    return WKIM_OK;
}

static int reload_log_certificate(const wkim_service *s, int rc)
{
    const char *text = wkim_last_error()->text;

    if (rc != WKIM_OK)
        wk_service_logf(s->log, WKIM_LOG_ERROR, "certificate_not_reloaded", "key=%.*s",
                        (int)strcspn(text, ":"), text);
    return rc;
}

int wkim_service_reload(wkim_service *s, const wkim_config *cfg)
{
    char quoted[600];

    if (!s || !s->http)
        return wk_refuse(s ? WKIM_ESTOPPED : WKIM_EINVAL, "the service is not running");
    const char *text = wkim_last_error()->text;
    const int outgoing = reload_log_certificate(s, wk_out_tls_reload(s->tls));
    const wkim_error cause = *wkim_last_error();
    int rc = reload_log_certificate(s, wkim_node_listen_reload(s->node));

    wk_monitor_reloaded(s->http->ops->monitor, rc == WKIM_OK, outgoing == WKIM_OK);
    if (rc == WKIM_OK && outgoing != WKIM_OK)
        rc = wk_refuse(outgoing, "%s", cause.text);
    if (cfg && (rc = reload_config(s, cfg)) != WKIM_OK)
        wk_service_logf(s->log, WKIM_LOG_ERROR, "config_not_reloaded", "text=%s",
                        wk_log_quote(quoted, sizeof(quoted), text, strlen(text)));
    return rc;
}
