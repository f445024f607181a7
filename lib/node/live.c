/* Keys of the configuration that can change while the node runs. */
#include "node/node.h"
#include "config/config.h"
#include "node/files/s3_keys.h"
#include "node/settings/compare.h"
#include "node/settings/unfilled.h"
#include "quota/factors.h"

#define ROW_KEYS_MAX 3

static void live_replace(char **member, char *text_take)
{
    if (!text_take)
        return;
    wk_free(*member);
    *member = text_take;
}

static int live_secret(struct im_secret *secret, const char *text, const char *previous)
{
    char *text_copy = text ? wk_strdup(text) : NULL;
    char *previous_copy = previous ? wk_strdup(previous) : NULL;

    if ((text && !text_copy) || (previous && !previous_copy)) {
        wk_free(text_copy);
        wk_free(previous_copy);
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    }
    pthread_mutex_lock(&secret->lock);
    live_replace(&secret->text, text_copy);
    live_replace(&secret->previous, previous_copy);
    pthread_mutex_unlock(&secret->lock);
    return WKIM_OK;
}

/* A login does not show whether a proxy has forwarded it, so a published sample signs nobody in. */
static const char *live_if_secret(const char *token)
{
    return token && wk_unfilled_of(wk_str(token)) != WK_FILLED ? "" : token;
}

static int live_manager_token(struct wkim_node *n, const char *const *values)
{
    return live_secret(&n->manager_token, live_if_secret(values[0]), live_if_secret(values[1]));
}

static int live_webhook_secret(struct wkim_node *n, const char *const *values)
{
    return live_secret(&n->webhook_secret, values[0], values[1]);
}

static int live_user_budgets(struct wkim_node *n, const char *const *values)
{
    if (!n->factors || wk_factors_set(n->factors, values[0]) != WKIM_OK)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    return WKIM_OK;
}

static const struct live_key {
    const char *names[ROW_KEYS_MAX];
    /* Gets a value for each name, or NULL to keep the old one. */
    int (*set)(struct wkim_node *n, const char *const *values);
    size_t at; /* of a number, which has no setter */
} live_keys[] = {
#define SERVICE(...)
#define NODE(condition, setter, ...) { { __VA_ARGS__ }, setter, 0 },
#define NUMBER(member, key) { { key }, NULL, offsetof(struct wk_node_settings, member) },
#include "node/settings/live.def"
};
#define LIVE_KEYS (sizeof(live_keys) / sizeof(live_keys[0]))

static const struct live_key *live_find(const char *key)
{
    const int known = key ? wk_config_find(key, NULL) : -1;

    for (size_t i = 0; known >= 0 && i < LIVE_KEYS; i++) {
        for (size_t j = 0; j < ROW_KEYS_MAX && live_keys[i].names[j]; j++)
            if (strcmp(wk_config_keys[known].name, live_keys[i].names[j]) == 0)
                return &live_keys[i];
    }
    return NULL;
}

/* Takes the key `only` from cfg or, if that is NULL, all keys of the row. */
static int live_set(struct wkim_node *n, const struct live_key *k, const wkim_config *cfg,
                    const char *only)
{
    const char *values[ROW_KEYS_MAX] = { NULL };

    if (!k->set) {
        _Atomic uint64_t *member = (void *)((char *)&n->set + k->at);

        atomic_store(member, (uint64_t)wkim_config_int(cfg, k->names[0]));
        return WKIM_OK;
    }
    for (size_t i = 0; i < ROW_KEYS_MAX && k->names[i]; i++)
        if (!only || wk_config_find(only, NULL) == wk_config_find(k->names[i], NULL))
            values[i] = wkim_config_get(cfg, k->names[i]);
    return k->set(n, values);
}

int wk_node_live_init(struct wkim_node *n, const wkim_config *cfg)
{
    int rc = WKIM_OK;

    n->manager_token = (struct im_secret){ .lock = PTHREAD_MUTEX_INITIALIZER };
    n->webhook_secret = (struct im_secret){ .lock = PTHREAD_MUTEX_INITIALIZER };
    n->factors = wk_factors_new();
    for (size_t i = 0; rc == WKIM_OK && i < LIVE_KEYS; i++)
        rc = live_set(n, &live_keys[i], cfg, NULL);
    return rc == WKIM_OK ? wk_node_unfilled_init(n) : rc;
}

void wk_node_live_fini(struct wkim_node *n)
{
    wk_factors_free(n->factors);
    wk_free((void *)n->unfilled);
    wk_free(n->manager_token.text);
    wk_free(n->manager_token.previous);
    wk_free(n->webhook_secret.text);
    wk_free(n->webhook_secret.previous);
}

int wk_node_live_reload(struct wkim_node *n, const wkim_config *cfg, const char *key)
{
    const struct live_key *k = live_find(key);

    return k ? live_set(n, k, cfg, NULL) : WKIM_OK;
}

int wkim_config_is_live(const char *key)
{
    return live_find(key) != NULL;
}

/* Applies the one key that `parsed` has. */
static int live_configure(wkim_node *n, const struct live_key *k, wkim_config *parsed,
                          const char *key)
{
    const int i = wk_config_find(key, NULL);
    int rc = wk_node_unfilled_refuse(parsed, i);

    if (rc == WKIM_OK)
        rc = live_set(n, k, parsed, key);
    if (rc == WKIM_OK) {
        wk_node_unfilled_update(n, parsed, i);
        wk_compare_note(n, parsed, i);
    }
    return rc;
}

int wkim_node_configure(wkim_node *n, const char *key, const char *value)
{
    if (n && n->remote)
        return wk_node_refuse_remote();
    const struct live_key *k = live_find(key);
    wkim_config *parsed = NULL;

    if (!n || !key || !value)
        return wk_refuse(WKIM_EINVAL, "node, key or value is NULL");
    int rc = wkim_config_new(&parsed);
    if (rc == WKIM_OK)
        rc = wkim_config_set(parsed, key, value, WKIM_SOURCE_FLAG, NULL);
    if (rc == WKIM_OK && k)
        rc = live_configure(n, k, parsed, key);
    else if (rc == WKIM_OK)
        rc = wk_refuse(WKIM_EUNSUPPORTED, "%s is read at the start only: restart the node", key);
    wkim_config_free(parsed);
    return rc;
}
