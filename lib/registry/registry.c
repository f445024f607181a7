#include "registry/registry.h"

#include <stdatomic.h>
#include <string.h>
#include <wkim/discovery.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/mem.h"
#include "node/backup/restore.h"
#include "registry/driver.h"

#define RETRY_MS 1000
#define COALESCE_MS 200     /* a burst of watch events causes one listing */
#define LOG_AGAIN_MS 60000  /* while a failure lasts */
#define LOG_CHANGED_MS 5000 /* when its reason has changed */

struct wk_registry {
    struct wk_registry *next;
    const struct wk_registry_driver *driver;
    void *state;
    struct wk_registry_host host;
    const struct wk_log *log;
    wkim_error logged;
    uint64_t logged_ms;
    wkim_config *_Atomic offered; /* owned; of a reload, until the thread takes it */
    wkim_config *reloaded;        /* owned; the one that it has taken */
    pthread_mutex_t lock;         /* protects the result of the last sync, below */
    json_t *addresses;
    wkim_error failure;
};

static int registry_list(void *user, wkim_discovery_list *list)
{
    struct wk_registry *r = user;
    int rc = WKIM_OK;

    pthread_mutex_lock(&r->lock);
    if (r->failure.code != WKIM_OK)
        rc = wk_refuse(r->failure.code, "%s", r->failure.text);
    for (size_t i = 0; rc == WKIM_OK && i < json_array_size(r->addresses); i++) {
        /* The id comes from the authenticated handshake, not from the registry. */
        rc = wkim_discovery_add(list, 0, json_string_value(json_array_get(r->addresses, i)));
        if (rc == WKIM_EINVAL) /* an unrelated entry must not hide the nodes */
            rc = WKIM_OK;
    }
    pthread_mutex_unlock(&r->lock);
    return rc;
}

static void registry_log(struct wk_registry *r, const wkim_error *result)
{
    const bool failed_before = r->logged.code != WKIM_OK;
    const uint64_t quiet_ms =
        strcmp(result->text, r->logged.text) != 0 ? LOG_CHANGED_MS : LOG_AGAIN_MS;
    char quoted[600];

    if (result->code == WKIM_OK) {
        if (failed_before || !r->logged_ms)
            wk_service_logf(r->log, WK_LOG_INFO, "registry_connected", "provider=%s",
                            r->driver->name);
    } else if (failed_before && wk_now_ms() < r->logged_ms + quiet_ms) {
        return;
    } else {
        wk_service_logf(r->log, WK_LOG_WARN, "registry_failed", "provider=%s reason=%s",
                        r->driver->name,
                        wk_log_quote(quoted, sizeof(quoted), result->text, strlen(result->text)));
    }
    r->logged = *result;
    r->logged_ms = wk_now_ms();
}

/* Takes `addresses`. */
static void registry_publish(struct wk_registry *r, json_t *addresses, const wkim_error *result)
{
    pthread_mutex_lock(&r->lock);
    const bool changed = result->code != r->failure.code || !json_equal(addresses, r->addresses);
    json_decref(r->addresses);
    r->addresses = addresses;
    r->failure = *result;
    pthread_mutex_unlock(&r->lock);
    if (changed)
        wkim_node_discovery_changed(r->host.node);
}

static void registry_pause(struct wk_curl_loop *loop, uint64_t ms)
{
    const uint64_t until = wk_now_ms() + ms;
    int running;

    for (uint64_t now = wk_now_ms(); !loop->stop && now < until; now = wk_now_ms()) {
        (void)curl_multi_poll(loop->multi, NULL, 0, (int)(until - now), NULL);
        (void)curl_multi_perform(loop->multi, &running);
    }
}

static void registry_take_reload(struct wk_registry *r)
{
    wkim_config *fresh = atomic_exchange(&r->offered, NULL);

    if (!fresh)
        return;
    wkim_config_free(r->reloaded);
    r->host.credentials = r->reloaded = fresh;
}

static void *registry_run(void *user)
{
    struct wk_registry *r = user;

    (void)pthread_setname_np(pthread_self(), "wk-registry");
    /* The registry is the original's, whose nodes would find a rehearsal there. */
    while (!r->host.loop.stop && !wk_node_is_rehearsal(r->host.node)) {
        json_t *addresses = json_array();
        wkim_error result = { 0 };

        registry_take_reload(r);
        (void)wk_error_begin();
        if (wk_error_end(addresses ? r->driver->sync(r->state, addresses) : WKIM_ENOMEM) != WKIM_OK)
            result = *wkim_last_error();
        if (r->host.loop.stop) {
            json_decref(addresses);
            break;
        }
        registry_log(r, &result);
        registry_publish(r, addresses, &result);
        if (result.code == WKIM_OK)
            r->driver->wait(r->state);
        registry_pause(&r->host.loop, result.code == WKIM_OK ? COALESCE_MS : RETRY_MS);
    }
    r->driver->close(r->state);
    return NULL;
}

static const struct wk_registry_driver *const drivers[] = { &wk_registry_etcd,
                                                            &wk_registry_kubernetes,
                                                            &wk_registry_zookeeper, NULL };

int wk_registry_check(const wkim_config *config)
{
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && drivers[i]; i++) {
        if (!*wkim_config_get(config, drivers[i]->key))
            continue;
        struct wk_registry_host host = { .config = config, .credentials = config };
        void *state = wk_calloc(1, drivers[i]->state_bytes);

        rc = state ? drivers[i]->init(state, &host)
                   : wk_refuse(WKIM_ENOMEM, "%s: out of memory", drivers[i]->key);
        wk_free(state);
    }
    return rc;
}

int wk_registry_new(struct wk_registry **out, wkim_node *node, const wkim_config *config,
                    const struct wk_log *log, struct wk_out_tls *tls)
{
    int rc = WKIM_OK;

    *out = NULL;
    for (size_t i = 0; rc == WKIM_OK && drivers[i]; i++) {
        if (!*wkim_config_get(config, drivers[i]->key))
            continue;
        struct wk_registry *r = wk_malloc(sizeof(*r));
        if (!r)
            return wk_refuse(WKIM_ENOMEM, "%s: out of memory", drivers[i]->key);
        *r =
            (struct wk_registry){ .next = *out,
                                  .driver = drivers[i],
                                  .state = wk_calloc(1, drivers[i]->state_bytes),
                                  .host = { .node = node, .config = config, .credentials = config },
                                  .log = log };
        pthread_mutex_init(&r->lock, NULL);
        *out = r;
        if (!r->state || wk_curl_loop_init(&r->host.loop, tls, 2) != 0)
            return wk_refuse(WKIM_ENOMEM, "%s: out of memory", r->driver->key);
        rc = r->driver->init(r->state, &r->host);
        if (rc == WKIM_OK)
            rc = wkim_node_discovery(node, r->driver->name, registry_list, r);
    }
    return rc;
}

int wk_registry_start(struct wk_registry *all)
{
    int rc = WKIM_OK;

    for (struct wk_registry *r = all; r && rc == WKIM_OK; r = r->next)
        rc = wk_curl_loop_start(&r->host.loop, registry_run, r, r->driver->key, wk_error_last());
    return rc;
}

static int registry_copy_credentials(wkim_config **out, const wkim_config *config)
{
    static const char *const keys[] = { "cluster.discovery.etcd.username",
                                        "cluster.discovery.etcd.password" };
    wkim_config *copy = NULL;
    int rc = wkim_config_new(&copy);

    for (size_t i = 0; rc == WKIM_OK && i < sizeof(keys) / sizeof(keys[0]); i++)
        rc = wkim_config_set(copy, keys[i], wkim_config_get(config, keys[i]), WKIM_SOURCE_FLAG,
                             NULL);
    if (rc != WKIM_OK)
        wkim_config_free(copy);
    *out = rc == WKIM_OK ? copy : NULL;
    return rc;
}

int wk_registry_reload(struct wk_registry *all, const wkim_config *config)
{
    for (struct wk_registry *r = all; r; r = r->next) {
        wkim_config *copy;
        const int rc = registry_copy_credentials(&copy, config);

        if (rc != WKIM_OK)
            return rc;
        wkim_config_free(atomic_exchange(&r->offered, copy));
    }
    return WKIM_OK;
}

void wk_registry_stop(struct wk_registry *all)
{
    for (struct wk_registry *r = all; r; r = r->next)
        wk_curl_loop_stop(&r->host.loop);
}

void wk_registry_free(struct wk_registry *all)
{
    while (all) {
        struct wk_registry *r = all;

        all = r->next;
        wk_curl_loop_fini(&r->host.loop);
        pthread_mutex_destroy(&r->lock);
        json_decref(r->addresses);
        wkim_config_free(r->offered);
        wkim_config_free(r->reloaded);
        wk_free(r->state);
        wk_free(r);
    }
}
