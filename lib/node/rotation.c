#include "node/rotation.h"

#include "config/config.h"

static const struct rotation_pair {
    const char *key, *previous_key;
    size_t at;
} pairs[] = {
    { "managerToken", "previousManagerToken", offsetof(struct wkim_node, manager_token) },
    { "webhook.secret", "webhook.previousSecret", offsetof(struct wkim_node, webhook_secret) },
};
#define PAIRS (sizeof(pairs) / sizeof(pairs[0]))

static struct im_secret *rotation_secret(struct wkim_node *n, const struct rotation_pair *pair)
{
    return (void *)((char *)n + pair->at);
}

void wk_rotation_init(struct wkim_node *n)
{
    for (size_t i = 0; i < PAIRS; i++)
        *rotation_secret(n, &pairs[i]) = (struct im_secret){ .lock = PTHREAD_MUTEX_INITIALIZER };
}

void wk_rotation_fini(struct wkim_node *n)
{
    for (size_t i = 0; i < PAIRS; i++) {
        wk_free(rotation_secret(n, &pairs[i])->text);
        wk_free(rotation_secret(n, &pairs[i])->previous);
    }
}

/* `key` may be in any spelling that the configuration accepts. */
static bool rotation_key_is(const char *key, const char *name)
{
    return key && wk_config_find(key, NULL) == wk_config_find(name, NULL);
}

static const struct rotation_pair *rotation_find(const char *key)
{
    for (size_t i = 0; i < PAIRS; i++)
        if (rotation_key_is(key, pairs[i].key) || rotation_key_is(key, pairs[i].previous_key))
            return &pairs[i];
    return NULL;
}

bool wk_rotation_includes(const char *key)
{
    return rotation_find(key) != NULL;
}

static void rotation_replace(char **member, char *text_take)
{
    if (!text_take)
        return;
    wk_free(*member);
    *member = text_take;
}

/* A value that is NULL stays as it is. */
static int rotation_set(struct wkim_node *n, const struct rotation_pair *pair, const char *text,
                        const char *previous)
{
    struct im_secret *secret = rotation_secret(n, pair);
    char *text_copy = text ? wk_strdup(text) : NULL;
    char *previous_copy = previous ? wk_strdup(previous) : NULL;

    if ((text && !text_copy) || (previous && !previous_copy)) {
        wk_free(text_copy);
        wk_free(previous_copy);
        return wk_refuse(WKIM_ENOMEM, "%s: out of memory", pair->key);
    }
    pthread_mutex_lock(&secret->lock);
    rotation_replace(&secret->text, text_copy);
    rotation_replace(&secret->previous, previous_copy);
    pthread_mutex_unlock(&secret->lock);
    return WKIM_OK;
}

int wk_rotation_set_key(struct wkim_node *n, const wkim_config *cfg, const char *key)
{
    const struct rotation_pair *pair = rotation_find(key);
    const char *value = wkim_config_get(cfg, key);

    return rotation_key_is(key, pair->key) ? rotation_set(n, pair, value, NULL)
                                           : rotation_set(n, pair, NULL, value);
}

int wk_rotation_set_all(struct wkim_node *n, const wkim_config *cfg)
{
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < PAIRS; i++)
        rc = rotation_set(n, &pairs[i], wkim_config_get(cfg, pairs[i].key),
                          wkim_config_get(cfg, pairs[i].previous_key));
    return rc;
}
