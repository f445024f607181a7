/* A proxy hands a request to any node, and a slot's leader can be any node.  So a setting that one
 * node lacks gives wrong results now and then, and no node sees a fault of its own.  Each node
 * therefore tells its peers a digest of every marked key, and every node compares all that it
 * knows.
 *
 * Two values are equal if their digests are, or if one is the previous secret beside the other.  A
 * key is not compared on a node where it has no effect.  Neither is one that both nodes leave
 * unset, since what makes their defaults differ is reported by itself. */
#include "node/settings/compare.h"

#include <string.h>

#include "base/cursor.h"
#include "base/hash.h"
#include "config/compat.h"
#include "config/config.h"
#include "crypto/crypto.h"
#include "members/members.h"
#include "node/node.h"
#include "node/settings/plain.h"

/* The settings are the keys, then the switches of compat, and last its preset wukongim2. */
enum { FIRST_SWITCH = WK_CONFIG_KEYS, PRESET = FIRST_SWITCH + WK_COMPAT_SWITCHES, SETTINGS };

/* These are sent. */
enum { HAS_EFFECT = 1, IS_CHOSEN = 2, ACCEPTS_NONE = 4 };
struct digest {
    uint32_t value, previous; /* 0 stands for false, 0 and nothing */
    uint8_t flags;
};

struct digests {
    uint32_t link; /* over which they came */
    struct digest of[SETTINGS];
};

struct wk_compare {
    uint64_t recording_since_ms; /* for other nodes' webhooks, or 0; only shard 0 uses it */
    pthread_mutex_t lock;        /* of what follows */
    uint64_t version;
    struct digests own;
    struct digests *peers[WK_NODES_MAX];
};

static const struct {
    const char *key, *previous;
} secrets[] = { { "managerToken", "previousManagerToken" },
                { "jwt.secret", "jwt.previousSecret" },
                { "webhook.secret", "webhook.previousSecret" },
                { "cluster.joinToken", "cluster.previousJoinToken" } };

/* A key with one of these prefixes has an effect only while the other key is set. */
static const struct {
    const char *prefix, *needs;
} features[] = { { "clientApi.origins", "clientApi.addr" },
                 { "clientApi.page", "clientApi.addr" },
                 { "clientApi.streams", "clientApi.addr" },
                 { "files.s3.region", "files.s3.bucket" },
                 { "files.s3.p", "files.s3.bucket" },
                 { "search.fields", "search.on" },
                 { "webhook.before_send.http_addr", "webhook.before_send.enabled" },
                 { "webhook.before_send.on_", "webhook.before_send.enabled" } };

/* ---- this node's digests --------------------------------------------------------------------- */

static const char *compare_name(int i)
{
    if (i < FIRST_SWITCH)
        return wk_config_keys[i].name;
    return i == PRESET ? wk_preset_name(WK_PRESET_WUKONGIM2)
                       : wk_compat_name((enum wk_compat)(i - FIRST_SWITCH));
}

static bool compare_is_marked(int i)
{
    return i >= FIRST_SWITCH || wk_config_keys[i].flags & (WK_CONFIG_EQUAL | WK_CONFIG_EQUAL_DATA);
}

static uint32_t compare_hash_name(int i)
{
    return wk_crc32c(0, compare_name(i), strlen(compare_name(i)));
}

static uint32_t compare_hash(wkim_slice bytes)
{
    uint8_t mac[32];

    wk_hmac_sha256(mac, WK_LIT("setting"), &bytes, 1);
    struct wk_cursor start = wk_cursor(wk_slice(mac, sizeof(mac)));
    return wk_cursor_u32(&start) | 1;
}

/* "60s" equals "1m", and the order of a list does not count. */
static uint32_t compare_digest_of(const wkim_config *cfg, const char *key)
{
    const struct wk_config_key *k = &wk_config_keys[wk_config_find(key, NULL)];
    const char *text = wkim_config_get(cfg, key);
    uint32_t sum = 0;

    if (k->kind <= WK_CONFIG_DURATION) {
        const uint64_t number = htobe64((uint64_t)wkim_config_int(cfg, key));
        return number ? compare_hash(wk_slice(&number, sizeof(number))) : 0;
    }
    if (k->kind != WK_CONFIG_LIST)
        return *text ? compare_hash(wk_str(text)) : 0;
    for (size_t i = 0; i < wkim_config_list(cfg, key, i, &text); i++)
        sum += compare_hash(wk_str(text));
    return sum;
}

static bool compare_has_effect(const wkim_node *n, int i)
{
    const char *key = wk_config_keys[i].name;

    for (size_t f = 0; f < sizeof(features) / sizeof(*features); f++)
        if (strncmp(key, features[f].prefix, strlen(features[f].prefix)) == 0 &&
            !compare_digest_of(n->cfg, features[f].needs))
            return false;
    if (!n->in_service && strcmp(key, "managerToken") == 0)
        return false; /* A plain node has no HTTP API. */
    return wk_config_has_effect(n->cfg, i) && (n->in_service || wk_plain_applies(n, key));
}

static void compare_set(wkim_node *n, const wkim_config *cfg, int i)
{
    struct digest *own = n->compare->own.of;
    const char *key = wk_config_keys[i].name;

    for (size_t s = 0; s < sizeof(secrets) / sizeof(*secrets); s++)
        if (strcmp(key, secrets[s].previous) == 0)
            own[wk_config_find(secrets[s].key, NULL)].previous = compare_digest_of(cfg, key);
    if (strcmp(key, "cluster.joinTokenOptional") == 0) {
        uint8_t *flags = &own[wk_config_find("cluster.joinToken", NULL)].flags;
        *flags =
            (uint8_t)((*flags & ~ACCEPTS_NONE) | (wkim_config_int(cfg, key) ? ACCEPTS_NONE : 0));
    }
    if (!compare_is_marked(i))
        return;
    own[i].value = compare_digest_of(cfg, key);
    own[i].flags =
        (uint8_t)((own[i].flags & ACCEPTS_NONE) | (compare_has_effect(n, i) ? HAS_EFFECT : 0) |
                  (wkim_config_is_set(cfg, key) ? IS_CHOSEN : 0));
}

void wk_compare_note(wkim_node *n, const wkim_config *cfg, int i)
{
    struct wk_compare *c = n->compare;

    if (!c)
        return;
    pthread_mutex_lock(&c->lock);
    compare_set(n, cfg, i);
    c->version++;
    pthread_mutex_unlock(&c->lock);
}

int wk_compare_start(wkim_node *n)
{
    struct wk_compare *c = n->compare = wk_calloc(1, sizeof(*c));

    if (!c)
        return WKIM_ENOMEM;
    pthread_mutex_init(&c->lock, NULL);
    for (int i = 0; i < WK_CONFIG_KEYS; i++)
        compare_set(n, n->cfg, i);
    for (int i = FIRST_SWITCH; i < SETTINGS; i++) {
        const bool on = i == PRESET ? wk_preset(n->cfg, WK_PRESET_WUKONGIM2)
                                    : wk_compat(n->cfg, (enum wk_compat)(i - FIRST_SWITCH));
        c->own.of[i] = (struct digest){ .value = on, .flags = HAS_EFFECT | IS_CHOSEN };
    }
    return WKIM_OK;
}

void wk_compare_free(wkim_node *n)
{
    struct wk_compare *c = n->compare;

    if (!c)
        return;
    for (size_t id = 0; id < WK_NODES_MAX; id++)
        wk_free(c->peers[id]);
    pthread_mutex_destroy(&c->lock);
    wk_free(c);
    n->compare = NULL;
}

/* ---- the exchange ---------------------------------------------------------------------------- */

uint64_t wk_compare_version(const wkim_node *n)
{
    pthread_mutex_lock(&n->compare->lock);
    const uint64_t version = n->compare->version;

    pthread_mutex_unlock(&n->compare->lock);
    return version;
}

void wk_compare_put(const wkim_node *n, struct wk_buf *out)
{
    struct wk_compare *c = n->compare;

    pthread_mutex_lock(&c->lock);
    for (int i = 0; i < SETTINGS; i++) {
        const struct digest *d = &c->own.of[i];

        if (!(d->flags & HAS_EFFECT))
            continue;
        wk_buf_u32(out, compare_hash_name(i));
        wk_buf_u8(out, d->flags);
        wk_buf_u32(out, d->value);
        wk_buf_u32(out, d->previous);
    }
    pthread_mutex_unlock(&c->lock);
}

/* Without memory, the peer stays unknown until the next exchange. */
void wk_compare_take(wkim_node *n, uint16_t peer, wkim_slice digests)
{
    struct wk_compare *c = n->compare;
    struct digests *taken = wk_calloc(1, sizeof(*taken));
    uint32_t names[SETTINGS];

    for (int i = 0; i < SETTINGS; i++)
        names[i] = compare_hash_name(i);
    for (struct wk_cursor in = wk_cursor(digests); taken && wk_cursor_left(&in);) {
        const uint32_t name = wk_cursor_u32(&in);
        struct digest d = { .flags = wk_cursor_u8(&in) };

        d.value = wk_cursor_u32(&in);
        d.previous = wk_cursor_u32(&in);
        for (int i = 0; !in.bad && i < SETTINGS; i++)
            if (names[i] == name)
                taken->of[i] = d;
    }
    if (taken)
        taken->link = wk_cluster_member_link(n->cluster, peer);
    pthread_mutex_lock(&c->lock);
    wk_free(c->peers[peer]);
    c->peers[peer] = taken;
    pthread_mutex_unlock(&c->lock);
}

/* ---- differences, under the lock ------------------------------------------------------------- */

/* NULL if the member's value is unknown, or does not matter. */
static const struct digest *compare_digest_on(const wkim_node *n, const struct wk_members_node *o,
                                              int i)
{
    const struct wk_compare *c = n->compare;
    const bool is_self = o->id == n->set.node_id;
    const struct digests *all = is_self ? &c->own : c->peers[o->id];
    const bool needs_data = i < FIRST_SWITCH && wk_config_keys[i].flags & WK_CONFIG_EQUAL_DATA;

    if (!all || o->state == WK_MEMBERS_REMOVED || (needs_data && !o->weight))
        return NULL;
    if (!is_self && (!all->link || all->link != wk_cluster_member_link(n->cluster, o->id)))
        return NULL;
    return all->of[i].flags & HAS_EFFECT ? &all->of[i] : NULL;
}

static bool compare_accepts(const struct digest *a, const struct digest *b)
{
    if (!b->value)
        return !a->value || a->flags & ACCEPTS_NONE;
    return a->value == b->value || a->previous == b->value;
}

static bool compare_differ(const struct digest *a, const struct digest *b)
{
    return a && b && (a->flags | b->flags) & IS_CHOSEN && !compare_accepts(a, b) &&
           !compare_accepts(b, a);
}

/* The number of members from which `own` differs.  *first is one of them. */
static size_t compare_count_conflicts(const wkim_node *n, const struct wk_members *m, int i,
                                      const struct digest *own,
                                      const struct wk_members_node **first)
{
    size_t count = 0;

    for (const struct wk_members_node *o = m->nodes; own && o < m->nodes + m->n_nodes; o++)
        if (compare_differ(own, compare_digest_on(n, o, i)) && count++ == 0)
            *first = o;
    return count;
}

static const char *const webhook_addresses[] = { "webhook.httpAddr", "webhook.grpcAddr" };
#define WEBHOOK_ADDRESSES (sizeof(webhook_addresses) / sizeof(*webhook_addresses))

/* Whether key i is the webhooks' address, and two nodes both have one, but not the same. */
static bool compare_pauses_webhooks(int i, const struct digest *own, const struct digest *other)
{
    bool is_address = false;

    for (size_t k = 0; k < WEBHOOK_ADDRESSES; k++)
        is_address |= i == wk_config_find(webhook_addresses[k], NULL);
    return is_address && own->flags & HAS_EFFECT && own->value && other && other->value &&
           own->value != other->value;
}

/* A conflict has two sides.  It is reported for the side that has more conflicts, or for both. */
static void compare_report(const wkim_node *n, const struct wk_members *m, int i,
                           wk_difference_fn each, void *user)
{
    const struct wk_members_node *other = NULL;
    size_t most = 0;

    for (const struct wk_members_node *o = m->nodes; o < m->nodes + m->n_nodes; o++) {
        const size_t count = compare_count_conflicts(n, m, i, compare_digest_on(n, o, i), &other);

        most = count > most ? count : most;
    }
    for (const struct wk_members_node *o = m->nodes; most && o < m->nodes + m->n_nodes; o++) {
        const struct digest *own = compare_digest_on(n, o, i);

        if (!own || compare_count_conflicts(n, m, i, own, &other) != most)
            continue;
        const struct digest *others = compare_digest_on(n, other, i);
        each(user,
             &(struct wk_difference){ .key = i < FIRST_SWITCH ? compare_name(i) : "compat",
                                      .compat_switch = i < FIRST_SWITCH ? NULL : compare_name(i),
                                      .node = o->id,
                                      .other_node = other->id,
                                      .is_set = own->value != 0,
                                      .other_is_set = others && others->value,
                                      .pauses_webhooks = compare_pauses_webhooks(i, own, others) });
    }
}

void wk_compare_differences(const wkim_node *n, const struct wk_members *m, wk_difference_fn each,
                            void *user)
{
    if (!n->compare)
        return;
    pthread_mutex_lock(&n->compare->lock);
    for (int i = 0; i < SETTINGS; i++)
        if (compare_is_marked(i))
            compare_report(n, m, i, each, user);
    pthread_mutex_unlock(&n->compare->lock);
}

static bool compare_address_is_disputed(const wkim_node *n, const struct wk_members *m)
{
    bool disputed = false;

    for (size_t k = 0; k < WEBHOOK_ADDRESSES; k++) {
        const int i = wk_config_find(webhook_addresses[k], NULL);

        for (const struct wk_members_node *o = m->nodes; o < m->nodes + m->n_nodes; o++)
            disputed |=
                compare_pauses_webhooks(i, &n->compare->own.of[i], compare_digest_on(n, o, i));
    }
    return disputed;
}

bool wk_compare_webhooks_are_paused(const wkim_node *n)
{
    return n->webhooks.held;
}

void wk_compare_update_webhooks(wkim_node *n, const struct wk_members *m, uint32_t wanted,
                                uint64_t now_ms)
{
    struct wk_compare *c = n->compare;
    const uint64_t limit_ms = (uint64_t)wkim_config_int(n->cfg, "webhook.maxAge");
    const uint32_t for_others = wanted & ~n->webhooks.own;

    if (!for_others)
        c->recording_since_ms = 0;
    else if (!c->recording_since_ms)
        c->recording_since_ms = now_ms + 1;
    n->webhooks.for_others = limit_ms && now_ms > c->recording_since_ms + limit_ms ? 0 : for_others;
    pthread_mutex_lock(&c->lock);
    n->webhooks.held = compare_address_is_disputed(n, m);
    pthread_mutex_unlock(&c->lock);
}
