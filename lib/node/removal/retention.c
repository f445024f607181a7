/* Makes the settings that delete data a property of the cluster.
 *
 * A slot's leader deletes for all replicas, so a mistake in one node's file would destroy data
 * everywhere.  The members therefore exchange these settings (settings/exchange.c), and for each
 * key every node applies the value that keeps the most.
 *
 * What always holds:
 *   - A node never deletes more than its own file allows.
 *   - It deletes nothing while it lacks the settings of a member that stores data, or has not yet
 *     heard a member that is in reach.  If that lasts, it says so. */
#include "node/removal/retention.h"

#include <stdio.h>

#include "base/level.h"
#include "control/control.h"
#include "node/node.h"
#include "node/removal/removal.h"
#include "node/settings/compare.h"
#include "node/settings/exchange.h"

enum unit { SWITCH, MILLISECONDS, NUMBER };
enum keeps_most { HIGHEST, LOWEST, ZERO_OR_HIGHEST };

static const struct {
    const char *name;
    enum unit unit;
    enum keeps_most keeps_most;
    enum wk_shared needs; /* the switch without which it has no effect; WK_SHARED_KEYS: none */
} keys[WK_SHARED_KEYS] = {
    [WK_SHARED_ON] = { "retention.on", SWITCH, LOWEST, WK_SHARED_KEYS },
    [WK_SHARED_AGE] = { "retention.maxAge", MILLISECONDS, ZERO_OR_HIGHEST, WK_SHARED_ON },
    [WK_SHARED_MESSAGES] = { "retention.maxMessages", NUMBER, ZERO_OR_HIGHEST, WK_SHARED_ON },
    [WK_SHARED_BYTES] = { "retention.maxBytes", NUMBER, ZERO_OR_HIGHEST, WK_SHARED_ON },
    [WK_SHARED_FORGET] = { "retention.forgetAfter", MILLISECONDS, ZERO_OR_HIGHEST, WK_SHARED_KEYS },
    [WK_SHARED_ABUSE] = { "retention.keepAbuseRecords", SWITCH, HIGHEST, WK_SHARED_KEYS },
    [WK_SHARED_CLOCK] = { "retention.clockStepDelay", MILLISECONDS, HIGHEST, WK_SHARED_KEYS },
    [WK_SHARED_FEED] = { "feed.on", SWITCH, HIGHEST, WK_SHARED_KEYS },
    [WK_SHARED_FEED_AGE] = { "feed.maxAge", MILLISECONDS, HIGHEST, WK_SHARED_FEED },
    [WK_SHARED_FEED_BYTES] = { "feed.maxBytes", NUMBER, HIGHEST, WK_SHARED_FEED },
    [WK_SHARED_FILES] = { "files.deleteAfter", MILLISECONDS, ZERO_OR_HIGHEST, WK_SHARED_KEYS },
    [WK_SHARED_FORGET_FROM] = { NULL, NUMBER, HIGHEST, WK_SHARED_KEYS },
    [WK_SHARED_NOT_OFF] = { "retention.on", SWITCH, LOWEST, WK_SHARED_KEYS },
    [WK_SHARED_FIRST_START] = { NULL, NUMBER, HIGHEST, WK_SHARED_KEYS },
    [WK_SHARED_EVENTS] = { NULL, NUMBER, HIGHEST, WK_SHARED_KEYS },
    [WK_SHARED_FILES_BUILT_IN] = { NULL, MILLISECONDS, HIGHEST, WK_SHARED_KEYS },
    [WK_SHARED_FILES_FROM] = { NULL, NUMBER, HIGHEST, WK_SHARED_KEYS },
};

struct extreme {
    uint16_t node;
    uint64_t value;
};

struct agreement {
    struct extreme most[WK_SHARED_KEYS], least[WK_SHARED_KEYS]; /* by what they keep */
    uint16_t awaited; /* deletion waits for this member; 0: for none */
    uint32_t events;  /* those that any member sends */
    bool is_reported; /* the wait is more than a moment */
};

struct wk_retention {
    wkim_node *node;
    wk_retention_updated_fn updated;
    struct wk_exchange *exchange;
    uint16_t self;
    uint64_t own[WK_SHARED_KEYS]; /* This and the next are of shard 0. */
    uint64_t agreed_ms;

    pthread_mutex_t lock; /* of what follows */
    struct agreement agreed;
};

/* ---- the agreement --------------------------------------------------------------------------- */

/* Of two values, the one with the higher rank keeps more. */
static uint64_t retention_rank(enum wk_shared k, uint64_t value)
{
    if (keys[k].keeps_most == LOWEST)
        return UINT64_MAX - value;
    return keys[k].keeps_most == ZERO_OR_HIGHEST && !value ? UINT64_MAX : value;
}

static uint64_t retention_value(const uint64_t values[WK_SHARED_KEYS], enum wk_shared k)
{
    return k == WK_SHARED_FILES && !values[k] ? values[WK_SHARED_FILES_BUILT_IN] : values[k];
}

/* Among equals the lowest id is named, so that all nodes word a difference alike. */
static void retention_count(void *agreement, uint16_t id, const uint64_t values[WK_SHARED_KEYS])
{
    struct agreement *a = agreement;

    a->events |= (uint32_t)values[WK_SHARED_EVENTS];
    for (enum wk_shared k = 0; k < WK_SHARED_KEYS; k++) {
        const struct extreme its = { id, retention_value(values, k) };
        const uint64_t rank = retention_rank(k, its.value);
        const uint64_t most = retention_rank(k, a->most[k].value);
        const uint64_t least = retention_rank(k, a->least[k].value);

        if (!a->most[k].node || rank > most || (rank == most && id < a->most[k].node))
            a->most[k] = its;
        if (!a->least[k].node || rank < least || (rank == least && id < a->least[k].node))
            a->least[k] = its;
    }
}

static void retention_update(struct wk_retention *r, const struct wk_members *m, uint64_t now_ms)
{
    struct agreement a = { 0 };

    r->own[WK_SHARED_CLOCK] = r->node->set.clock_delay_ms; /* the only key that can be reloaded */
    wk_exchange_set(r->exchange, WK_SHARED_CLOCK, r->own[WK_SHARED_CLOCK]);
    a.awaited = wk_exchange_collect(r->exchange, m, now_ms, retention_count, &a);
    for (enum wk_shared k = 0; k < WK_SHARED_KEYS; k++)
        WK_ASSERT(retention_rank(k, a.most[k].value) >=
                  retention_rank(k, retention_value(r->own, k)));
    if (!a.awaited || a.awaited == r->self)
        r->agreed_ms = now_ms;
    a.is_reported = now_ms > r->agreed_ms + WK_EXCHANGE_CONTACT_MS + WK_EXCHANGE_TICK_MS;
    pthread_mutex_lock(&r->lock);
    r->agreed = a;
    pthread_mutex_unlock(&r->lock);
    wk_compare_update_webhooks(r->node, m, a.events, now_ms);
    r->node->set.cluster_clock_delay_ms =
        a.most[WK_SHARED_CLOCK].node == r->self ? 0 : a.most[WK_SHARED_CLOCK].value;
}

static void retention_tick(void *retention, const struct wk_members *m, uint64_t now_ms)
{
    struct wk_retention *r = retention;

    retention_update(r, m, now_ms);
    r->updated(r->node, m);
}

static struct agreement retention_agreed(struct wk_retention *r)
{
    pthread_mutex_lock(&r->lock);
    const struct agreement a = r->agreed;

    pthread_mutex_unlock(&r->lock);
    return a;
}

/* A default that was new to this data at an upgrade counts its time from then. */
static uint64_t retention_after_ms(const wkim_node *n, uint64_t after_ms, uint64_t from_ms)
{
    return from_ms && wk_clock_age_ms(n->clock) < from_ms ? 0 : after_ms;
}

/* Without retention.on: true, the earlier release had kept the messages that expired under it. */
static uint64_t retention_expired_from_ms(const wkim_node *n, bool asked_for, uint64_t first_ms)
{
    const bool in_grace = wk_clock_age_ms(n->clock) < first_ms + WK_REMOVAL_GRACE_MS;

    return !asked_for && in_grace ? first_ms : 0;
}

bool wk_retention_is_asked_for(const wkim_config *cfg)
{
    return wkim_config_is_set(cfg, keys[WK_SHARED_ON].name) &&
           wkim_config_int(cfg, keys[WK_SHARED_ON].name);
}

void wk_retention_apply(void *node, struct im_deletion *d)
{
    const wkim_node *n = node;

    if (!n->retention) {
        d->retention.forget_ms = retention_after_ms(n, d->retention.forget_ms, n->forget_from_ms);
        d->retention.expired_from_ms =
            retention_expired_from_ms(n, !d->retention.old_limits_sleep, n->first_start_ms);
        return;
    }
    const struct agreement a = retention_agreed(n->retention);

    d->paused = a.awaited != 0;
    d->retention.on = a.most[WK_SHARED_NOT_OFF].value;
    d->retention.old_limits_sleep = !a.most[WK_SHARED_ON].value;
    d->retention.expired_from_ms = retention_expired_from_ms(n, a.most[WK_SHARED_ON].value,
                                                             a.most[WK_SHARED_FIRST_START].value);
    d->retention.keep = (struct wk_keep){ .age_s = a.most[WK_SHARED_AGE].value / 1000,
                                          .messages = a.most[WK_SHARED_MESSAGES].value,
                                          .bytes = a.most[WK_SHARED_BYTES].value };
    d->retention.forget_ms =
        retention_after_ms(n, a.most[WK_SHARED_FORGET].value, a.most[WK_SHARED_FORGET_FROM].value);
    d->retention.abuse_records = a.most[WK_SHARED_ABUSE].value;
    d->feed = (struct im_feed_options){ .on = a.most[WK_SHARED_FEED].value,
                                        .max_age_ms = a.most[WK_SHARED_FEED_AGE].value,
                                        .max_bytes = a.most[WK_SHARED_FEED_BYTES].value };
}

bool wk_retention_is_on(const wkim_node *n)
{
    if (!n->retention)
        return wkim_config_int(n->cfg, keys[WK_SHARED_NOT_OFF].name);
    return retention_agreed(n->retention).most[WK_SHARED_NOT_OFF].value;
}

uint64_t wk_retention_forget_ms(const wkim_node *n)
{
    struct im_deletion d = { .retention.forget_ms =
                                 (uint64_t)wkim_config_int(n->cfg, keys[WK_SHARED_FORGET].name) };

    if (!n->started)
        return 0;
    wk_retention_apply((void *)n, &d);
    return d.paused ? 0 : d.retention.forget_ms;
}

int wk_retention_file_ms(const wkim_node *n, uint64_t *ms)
{
    *ms = (uint64_t)wkim_config_int(n->cfg, keys[WK_SHARED_FILES].name);
    if (!n->retention || !*ms)
        return WKIM_OK;
    const struct agreement a = retention_agreed(n->retention);

    *ms = a.awaited ? 0 : a.most[WK_SHARED_FILES].value;
    return a.awaited ? WKIM_EAGAIN : WKIM_OK;
}

bool wk_retention_spares_files(const wkim_node *n)
{
    const uint64_t from_ms = n->retention
                                 ? retention_agreed(n->retention).most[WK_SHARED_FILES_FROM].value
                                 : n->files_from_ms;

    return wk_clock_age_ms(n->clock) < from_ms;
}

/* ---- warnings -------------------------------------------------------------------------------- */

struct text {
    char of[40];
};

static struct text retention_text(enum wk_shared k, uint64_t value)
{
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = { { 86400000, "d" }, { 3600000, "h" }, { 60000, "m" }, { 1000, "s" }, { 1, "ms" } };
    const bool has_unit = keys[k].unit == MILLISECONDS && value;
    struct text t;
    size_t u = 0;

    while (has_unit && value % units[u].ms)
        u++;
    if (keys[k].unit == SWITCH)
        (void)snprintf(t.of, sizeof(t.of), "%s", value ? "true" : "false");
    else if (has_unit)
        (void)snprintf(t.of, sizeof(t.of), "%llu%s", (unsigned long long)(value / units[u].ms),
                       units[u].name);
    else if (!value && keys[k].keeps_most == ZERO_OR_HIGHEST)
        (void)snprintf(t.of, sizeof(t.of), "no limit");
    else
        (void)snprintf(t.of, sizeof(t.of), "%llu", (unsigned long long)value);
    return t;
}

/* retention.on has three states and two keys, of which one is reported. */
static bool retention_matters(const struct agreement *a, enum wk_shared k)
{
    const enum wk_shared needs = keys[k].needs;

    if (k == WK_SHARED_NOT_OFF)
        return !a->least[WK_SHARED_ON].value;
    return keys[k].name &&
           (needs == WK_SHARED_KEYS || a->most[needs].value || a->least[needs].value);
}

void wk_retention_warnings(const wkim_node *n, wk_retention_warn_fn warn, void *user)
{
    char text[200];

    if (!n->retention)
        return;
    const struct agreement a = retention_agreed(n->retention);
    const bool would_delete = a.most[WK_SHARED_NOT_OFF].value || a.most[WK_SHARED_FORGET].value ||
                              a.most[WK_SHARED_FEED].value || a.most[WK_SHARED_FILES].value;
    /* During an upgrade, the same file gives 0.10.0 another files.deleteAfter than this release. */
    const bool defaults_differ = wkim_node_level(n) < WK_LEVEL_10 &&
                                 a.most[WK_SHARED_FILES_BUILT_IN].value &&
                                 !a.most[WK_SHARED_FILES].value;

    for (enum wk_shared k = 0; k < WK_SHARED_KEYS; k++) {
        if (!retention_matters(&a, k) || a.most[k].value == a.least[k].value ||
            (k == WK_SHARED_FILES && defaults_differ))
            continue;
        const bool is_unset = k == WK_SHARED_ON && a.most[WK_SHARED_NOT_OFF].value;
        const struct text most = retention_text(k, a.most[k].value);

        (void)snprintf(text, sizeof(text),
                       "%s differs: node %u has %s, but the value of node %u applies, which keeps "
                       "the most: %s",
                       keys[k].name, a.least[k].node, retention_text(k, a.least[k].value).of,
                       a.most[k].node, is_unset ? "not set" : most.of);
        warn(user, keys[k].name, text);
    }
    if (!a.awaited || !a.is_reported || !would_delete)
        return;
    (void)snprintf(text, sizeof(text),
                   "retention is paused, because the settings of node %u are unknown: it has not "
                   "reported them",
                   a.awaited);
    warn(user, WK_RETENTION_PAUSED, text);
}

/* ---- life ------------------------------------------------------------------------------------ */

static void retention_read_own(const wkim_node *n, uint64_t own[WK_SHARED_KEYS])
{
    for (enum wk_shared k = 0; k < WK_SHARED_FORGET_FROM; k++)
        own[k] = (uint64_t)wkim_config_int(n->cfg, keys[k].name);
    own[WK_SHARED_NOT_OFF] = own[WK_SHARED_ON];
    own[WK_SHARED_ON] = wk_retention_is_asked_for(n->cfg);
    own[WK_SHARED_FORGET_FROM] = n->forget_from_ms;
    own[WK_SHARED_FIRST_START] = n->first_start_ms;
    own[WK_SHARED_EVENTS] = n->webhooks.own;
    own[WK_SHARED_FILES_FROM] = n->files_from_ms;
    own[WK_SHARED_FILES_BUILT_IN] = 0;
    if (!wkim_config_is_set(n->cfg, keys[WK_SHARED_FILES].name)) {
        own[WK_SHARED_FILES_BUILT_IN] = own[WK_SHARED_FILES];
        own[WK_SHARED_FILES] = 0;
    }
    own[WK_SHARED_FEED] |= (uint64_t)wkim_config_int(n->cfg, "search.on");
}

int wk_retention_start(wkim_node *n, wk_retention_updated_fn updated, wkim_error *err)
{
    struct wk_members_claim claim;
    struct wk_members m;

    if (!n->control)
        return WKIM_OK;
    struct wk_retention *r = wk_calloc(1, sizeof(*r));

    if (!r || wk_control_document(n->control, &m) != WKIM_OK) {
        wk_free(r);
        return wk_fail(err, WKIM_ENOMEM, "retention: out of memory");
    }
    wk_control_self(n->control, &claim);
    r->node = n;
    r->updated = updated;
    r->self = claim.id;
    r->agreed_ms = wk_node_now_ms(n);
    pthread_mutex_init(&r->lock, NULL);
    retention_read_own(n, r->own);
    const int rc = wk_exchange_start(&r->exchange, n, r->own, retention_tick, r);

    if (rc == WKIM_OK)
        retention_update(r, &m, r->agreed_ms);
    wk_members_fini(&m);
    n->retention = r;
    return rc == WKIM_OK ? rc : wk_fail(err, WKIM_ENOMEM, "retention: out of memory");
}

struct wk_exchange *wk_retention_exchange(const wkim_node *n)
{
    return n->retention ? n->retention->exchange : NULL;
}

void wk_retention_free(wkim_node *n)
{
    if (!n->retention)
        return;
    wk_exchange_free(n->retention->exchange);
    pthread_mutex_destroy(&n->retention->lock);
    wk_free(n->retention);
}
