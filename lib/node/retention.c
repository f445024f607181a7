/* Makes the settings that delete data a property of the cluster.
 *
 * A slot's leader deletes for all replicas, so a mistake in one node's file would destroy data
 * everywhere.  The members therefore exchange these settings, and for each key every node applies
 * the value that keeps the most.
 *
 * Two members exchange all that they know when their link opens, and when one reloads a key.  So a
 * node also learns the settings of members that are away, and it keeps them in the file RETENTION.
 *
 * What always holds:
 *   - A node never deletes more than its own file allows.
 *   - It deletes nothing while it lacks the settings of a member that stores data, or has not yet
 *     heard a member that is in reach.  If that lasts, it says so.
 *
 * An entry is a u16 node id, the uuid of its data, a u64 stamp that grows with each change, and a
 * string that begins with u64 values in the order of `keys`.  Releases may append to it.  A request
 * and its answer are the u64 version of the sender's metadata, its own entry, and then the others.
 * The file is a u32 CRC-32C followed by entries.
 *
 * This is the only exchange of settings.  The values of the sender's own entry are followed by a
 * string with the digests of settings/compare.c, which are neither passed on nor stored. */
#include "node/retention.h"

#include <errno.h>
#include <stdio.h>

#include "base/cursor.h"
#include "base/folder.h"
#include "base/hash.h"
#include "base/level.h"
#include "control/control.h"
#include "node/node.h"
#include "node/removal.h"
#include "node/settings/compare.h"

#define FILE_NAME "RETENTION"
#define TICK_MS 1000
#define FIRST_TICK_MS 100 /* A node should know its peers' webhooks before it leads a slot. */
#define CONTACT_MS 6000   /* longer than the longest pause between two dials */

/* The order is stored and sent. */
enum key {
    ON, /* wk_retention_is_asked_for */
    AGE,
    MESSAGES,
    BYTES,
    FORGET,
    ABUSE,
    CLOCK,
    FEED,
    FEED_AGE,
    FEED_BYTES,
    FILES,       /* Releases before 0.9.0 end before this one, and so keep the files. */
    FORGET_FROM, /* a Unix time and no setting; 0.9.0 ends before this one */
    NOT_OFF,     /* retention.on, which is true by default */
    FIRST_START, /* a Unix time, see config/first_start.h */
    EVENTS,      /* the webhook events that the node sends, as bits */
    KEYS
};
enum unit { SWITCH, MILLISECONDS, NUMBER };
enum keeps_most { HIGHEST, LOWEST, ZERO_OR_HIGHEST };

static const struct {
    const char *name;
    enum unit unit;
    enum keeps_most keeps_most;
    enum key needs; /* the switch without which it has no effect; KEYS: none */
} keys[KEYS] = {
    [ON] = { "retention.on", SWITCH, LOWEST, KEYS },
    [AGE] = { "retention.maxAge", MILLISECONDS, ZERO_OR_HIGHEST, ON },
    [MESSAGES] = { "retention.maxMessages", NUMBER, ZERO_OR_HIGHEST, ON },
    [BYTES] = { "retention.maxBytes", NUMBER, ZERO_OR_HIGHEST, ON },
    [FORGET] = { "retention.forgetAfter", MILLISECONDS, ZERO_OR_HIGHEST, KEYS },
    [ABUSE] = { "retention.keepAbuseRecords", SWITCH, HIGHEST, KEYS },
    [CLOCK] = { "retention.clockStepDelay", MILLISECONDS, HIGHEST, KEYS },
    [FEED] = { "feed.on", SWITCH, HIGHEST, KEYS },
    [FEED_AGE] = { "feed.maxAge", MILLISECONDS, HIGHEST, FEED },
    [FEED_BYTES] = { "feed.maxBytes", NUMBER, HIGHEST, FEED },
    [FILES] = { "files.deleteAfter", MILLISECONDS, ZERO_OR_HIGHEST, KEYS },
    [FORGET_FROM] = { NULL, NUMBER, HIGHEST, KEYS },
    [NOT_OFF] = { "retention.on", SWITCH, LOWEST, KEYS },
    [FIRST_START] = { NULL, NUMBER, HIGHEST, KEYS },
    [EVENTS] = { NULL, NUMBER, HIGHEST, KEYS },
};

struct entry {
    uint8_t uuid[WK_MEMBERS_UUID_BYTES];
    uint64_t stamp; /* 0: nothing is known of the node */
    uint64_t values[KEYS];
};

/* The latest exchange with a member. */
struct exchange {
    uint32_t link;    /* 0: there was none over the present link */
    uint64_t stamp;   /* of the own entry that the member got */
    uint64_t version; /* of its metadata */
    bool under_way;
};

struct extreme {
    uint16_t node;
    uint64_t value;
};

struct agreement {
    struct extreme most[KEYS], least[KEYS]; /* by what they keep */
    uint16_t awaited;                       /* deletion waits for this member; 0: for none */
    uint32_t events;                        /* those that any member sends */
    bool is_reported;                       /* the wait is more than a moment */
};

struct wk_retention {
    wkim_node *node;
    wk_retention_updated_fn updated;
    uint16_t self;
    struct wk_timer tick; /* on shard 0 */
    uint64_t started_ms, agreed_ms;
    uint64_t outside_ms;      /* when this node was last no member */
    uint64_t digests_version; /* that the own stamp stands for */
    struct wk_read_job save;
    _Atomic bool saving, unsaved;
    bool save_failed;

    pthread_mutex_t lock; /* of what follows */
    uint64_t version;     /* of this node's metadata */
    struct agreement agreed;
    struct entry entries[WK_NODES_MAX];
    struct exchange exchanges[WK_NODES_MAX];
};

/* ---- entries, under the lock ----------------------------------------------------------------- */

static void retention_put_entry(const struct wk_retention *r, uint16_t id, struct wk_buf *out)
{
    const struct entry *e = &r->entries[id];
    struct wk_buf values = WK_BUF_INIT, digests = WK_BUF_INIT;

    for (enum key k = 0; k < KEYS; k++)
        wk_buf_u64(&values, e->values[k]);
    if (id == r->self)
        wk_compare_put(r->node, &digests);
    wk_buf_str(&values, wk_buf_slice(&digests));
    wk_buf_u16(out, id);
    wk_buf_bytes(out, e->uuid, sizeof(e->uuid));
    wk_buf_u64(out, e->stamp);
    wk_buf_str(out, wk_buf_slice(&values));
    out->oom |= values.oom || digests.oom;
    wk_buf_fini(&values);
    wk_buf_fini(&digests);
}

static void retention_put_others(const struct wk_retention *r, struct wk_buf *out)
{
    for (uint16_t id = 1; id < WK_NODES_MAX; id++)
        if (id != r->self && r->entries[id].stamp)
            retention_put_entry(r, id, out);
}

static void retention_put_message(const struct wk_retention *r, struct wk_buf *out)
{
    wk_buf_u64(out, r->version);
    retention_put_entry(r, r->self, out);
    retention_put_others(r, out);
}

/* Returns the entry's node, or 0 at the end and for malformed bytes. */
static uint16_t retention_next_entry(struct wk_cursor *in, struct entry *out, wkim_slice *digests)
{
    const uint16_t id = wk_cursor_u16(in);
    const wkim_slice uuid = wk_cursor_bytes(in, sizeof(out->uuid));

    out->stamp = wk_cursor_u64(in);
    struct wk_cursor values = wk_cursor(wk_cursor_str(in));

    for (enum key k = 0; k < KEYS; k++)
        out->values[k] = k < FILES || wk_cursor_left(&values) ? wk_cursor_u64(&values) : 0;
    out->values[NOT_OFF] |= out->values[ON]; /* 0.9.0 sends only the latter. */
    *digests = wk_cursor_left(&values) ? wk_cursor_str(&values) : WK_LIT("");
    if (in->bad || values.bad || id >= WK_NODES_MAX)
        return 0;
    memcpy(out->uuid, uuid.p, uuid.n);
    return id;
}

static void retention_keep(struct wk_retention *r, uint16_t id, const struct entry *e)
{
    if (id == r->self || memcmp(&r->entries[id], e, sizeof(*e)) == 0)
        return;
    r->entries[id] = *e;
    r->unsaved = true;
}

/* What a member has said of itself over its present link outranks what others remember. */
static void retention_take_others(struct wk_retention *r, struct wk_cursor *in)
{
    struct entry e;
    wkim_slice none;

    for (uint16_t id; (id = retention_next_entry(in, &e, &none));)
        if (!r->exchanges[id].link && e.stamp > r->entries[id].stamp)
            retention_keep(r, id, &e);
}

/* Returns the sender, or 0 if the message is malformed. */
static uint16_t retention_take_message(struct wk_retention *r, wkim_slice message)
{
    struct wk_cursor in = wk_cursor(message);
    const uint64_t version = wk_cursor_u64(&in);
    struct entry e;
    wkim_slice digests;
    const uint16_t sender = retention_next_entry(&in, &e, &digests);

    if (!sender)
        return 0;
    r->exchanges[sender].version = version;
    retention_keep(r, sender, &e);
    wk_compare_take(r->node, sender, digests);
    retention_take_others(r, &in);
    return sender;
}

/* ---- the file -------------------------------------------------------------------------------- */

/* Without it the node only waits for the members that are away. */
static void retention_load(struct wk_retention *r)
{
    struct wk_buf b = WK_BUF_INIT;

    if (wk_folder_get(r->node->data_dir, FILE_NAME, &b)) {
        struct wk_cursor in = wk_cursor(wk_buf_slice(&b));
        const uint32_t crc = wk_cursor_u32(&in);

        if (!in.bad && crc == wk_crc32c(0, in.p, wk_cursor_left(&in)))
            retention_take_others(r, &in);
    }
    r->unsaved = false;
    wk_buf_fini(&b);
}

static void retention_save(struct wk_read_job *job)
{
    struct wk_retention *r = WK_CONTAINER(job, struct wk_retention, save);
    struct wk_buf entries = WK_BUF_INIT, file = WK_BUF_INIT;

    pthread_mutex_lock(&r->lock);
    r->unsaved = false;
    retention_put_others(r, &entries);
    pthread_mutex_unlock(&r->lock);
    wk_buf_u32(&file, wk_crc32c(0, entries.p, entries.n));
    wk_buf_bytes(&file, entries.p, entries.n);
    errno = ENOMEM;
    const bool saved = !entries.oom && !file.oom &&
                       wk_folder_put(r->node->data_dir, FILE_NAME, wk_buf_slice(&file));

    if (!saved && !r->save_failed)
        wk_log(&r->node->log, WK_LOG_WARN, "node", "retention_not_kept",
               "reason=\"%s/" FILE_NAME ": %s\"", r->node->data_dir, strerror(errno));
    if (!saved)
        r->unsaved = true;
    r->save_failed = !saved;
    wk_buf_fini(&entries);
    wk_buf_fini(&file);
}

static void retention_saved(struct wk_read_job *job)
{
    WK_CONTAINER(job, struct wk_retention, save)->saving = false;
}

static void retention_save_soon(struct wk_retention *r)
{
    if (!r->unsaved || atomic_exchange(&r->saving, true))
        return;
    r->save = (struct wk_read_job){ .run = retention_save, .done = retention_saved, .slow = true };
    if (wk_readers_submit(r->node->background, &r->save) != WKIM_OK)
        r->saving = false;
}

/* ---- exchanges ------------------------------------------------------------------------------- */

struct request {
    struct wk_call call;
    struct wk_retention *retention;
    uint16_t node;
    uint32_t link;
    uint64_t stamp;
};

static int retention_answer(void *user, wkim_slice request, struct wk_relayed *handle)
{
    struct wk_retention *r = user;
    struct wk_buf out = WK_BUF_INIT;

    pthread_mutex_lock(&r->lock);
    const int rc = retention_take_message(r, request) ? WKIM_OK : WKIM_EPROTO;

    retention_put_message(r, &out);
    pthread_mutex_unlock(&r->lock);
    wk_node_relay_answer(handle, out.oom ? WKIM_ENOMEM : rc, wk_buf_slice(&out));
    wk_buf_fini(&out);
    return WKIM_OK;
}

/* After a failure, the next tick asks again. */
static void retention_answered(struct wk_call *call)
{
    struct request *q = WK_CONTAINER(call, struct request, call);
    struct wk_retention *r = q->retention;
    struct exchange *x = &r->exchanges[q->node];
    struct wk_shard *shard = r->node->shards;

    pthread_mutex_lock(&r->lock);
    x->under_way = false;
    if (call->code == WKIM_OK && retention_take_message(r, wk_buf_slice(&call->out)) == q->node) {
        x->link = q->link;
        x->stamp = q->stamp;
        (void)wk_timer_arm(&shard->timers, &r->tick, shard->now_ms + 1);
    }
    pthread_mutex_unlock(&r->lock);
    wk_call_fini(call);
    wk_free(q);
}

static void retention_ask_if_due(struct wk_retention *r, const struct wk_members_node *member)
{
    const uint32_t link = wk_cluster_member_link(r->node->cluster, member->id);
    struct exchange *x = &r->exchanges[member->id];
    struct wk_buf b = WK_BUF_INIT;

    pthread_mutex_lock(&r->lock);
    const uint64_t stamp = r->entries[r->self].stamp;

    if (x->link != link)
        x->link = 0;
    const bool due = link && !x->under_way && (!x->link || x->stamp != stamp);
    struct request *q = due ? wk_calloc(1, sizeof(*q)) : NULL;

    if (q) {
        wk_buf_u8(&b, WK_RELAY_RETENTION);
        retention_put_message(r, &b);
    }
    struct wk_blob *in = q ? wk_blob_take(&b) : NULL;

    x->under_way |= in != NULL;
    pthread_mutex_unlock(&r->lock);
    if (!in) {
        wk_free(q);
        return;
    }
    *q = (struct request){ .retention = r, .node = member->id, .link = link, .stamp = stamp };
    wk_call_init(&q->call, IM_RELAY, in, retention_answered);
    q->call.origin = r->node->shards;
    wk_call_send_node(r->node->cluster, &q->call, member->id);
}

/* ---- the agreement --------------------------------------------------------------------------- */

/* Of two values, the one with the higher rank keeps more. */
static uint64_t retention_rank(enum key k, uint64_t value)
{
    if (keys[k].keeps_most == LOWEST)
        return UINT64_MAX - value;
    return keys[k].keeps_most == ZERO_OR_HIGHEST && !value ? UINT64_MAX : value;
}

/* Among equals the lowest id is named, so that all nodes word a difference alike. */
static void retention_count(struct agreement *a, uint16_t id, const struct entry *e)
{
    a->events |= (uint32_t)e->values[EVENTS];
    for (enum key k = 0; k < KEYS; k++) {
        const struct extreme its = { id, e->values[k] };
        const uint64_t rank = retention_rank(k, its.value);
        const uint64_t most = retention_rank(k, a->most[k].value);
        const uint64_t least = retention_rank(k, a->least[k].value);

        if (!a->most[k].node || rank > most || (rank == most && id < a->most[k].node))
            a->most[k] = its;
        if (!a->least[k].node || rank < least || (rank == least && id < a->least[k].node))
            a->least[k] = its;
    }
}

/* Whether the member may have news, of its own settings or of members that this node has missed. */
static bool retention_expects_news(const struct wk_retention *r, uint16_t id, uint64_t now_ms)
{
    const uint32_t link = wk_cluster_member_link(r->node->cluster, id);

    if (!link)
        return now_ms < r->started_ms + CONTACT_MS;
    return r->exchanges[id].link != link || r->exchanges[id].version > r->version;
}

/* An empty node may have the metadata, but gets no member's settings. */
static bool retention_is_member(const struct wk_retention *r, const struct wk_members *m)
{
    const struct wk_members_node *self = wk_members_node(m, r->self);

    return self && memcmp(self->uuid, r->entries[r->self].uuid, sizeof(self->uuid)) == 0;
}

/* Proxies and founders that have not come yet hold no data, so they have no say. */
static struct agreement retention_agree(const struct wk_retention *r, const struct wk_members *m,
                                        uint64_t now_ms)
{
    struct agreement a = { .awaited = retention_is_member(r, m) ? 0 : r->self };

    retention_count(&a, r->self, &r->entries[r->self]);
    for (const struct wk_members_node *o = m->nodes; o < m->nodes + m->n_nodes; o++) {
        if (o->id == r->self || o->state == WK_MEMBERS_REMOVED || !o->weight ||
            wk_members_awaits(o))
            continue;
        const struct entry *e = &r->entries[o->id];
        const bool known = e->stamp && memcmp(e->uuid, o->uuid, sizeof(e->uuid)) == 0;

        if (known)
            retention_count(&a, o->id, e);
        if (!a.awaited && (!known || retention_expects_news(r, o->id, now_ms)))
            a.awaited = o->id;
    }
    for (enum key k = 0; k < KEYS; k++)
        WK_ASSERT(retention_rank(k, a.most[k].value) >=
                  retention_rank(k, r->entries[r->self].values[k]));
    return a;
}

static void retention_update(struct wk_retention *r, const struct wk_members *m, uint64_t now_ms)
{
    struct entry *own = &r->entries[r->self];
    const uint64_t delay_ms = r->node->set.clock_delay_ms; /* the only key that can be reloaded */
    const uint64_t digests_version = wk_compare_version(r->node);

    pthread_mutex_lock(&r->lock);
    own->stamp += own->values[CLOCK] != delay_ms || r->digests_version != digests_version;
    r->digests_version = digests_version;
    own->values[CLOCK] = delay_ms;
    r->version = m->version;
    for (const struct wk_members_node *o = m->nodes; o < m->nodes + m->n_nodes; o++)
        if (o->state == WK_MEMBERS_REMOVED)
            retention_keep(r, o->id, &(struct entry){ 0 });
    struct agreement a = retention_agree(r, m, now_ms);

    if (!a.awaited || a.awaited == r->self)
        r->agreed_ms = now_ms;
    a.is_reported = now_ms > r->agreed_ms + CONTACT_MS + TICK_MS;
    r->agreed = a;
    pthread_mutex_unlock(&r->lock);
    wk_compare_update_webhooks(r->node, m, a.events, now_ms);
    r->node->set.cluster_clock_delay_ms = a.most[CLOCK].node == r->self ? 0 : a.most[CLOCK].value;
}

static void retention_tick(struct wk_timer *t)
{
    struct wk_retention *r = WK_CONTAINER(t, struct wk_retention, tick);
    struct wk_shard *shard = r->node->shards;
    const bool is_new = shard->now_ms < r->outside_ms + CONTACT_MS;
    struct wk_members m;

    (void)wk_timer_arm(&shard->timers, t, shard->now_ms + (is_new ? FIRST_TICK_MS : TICK_MS));
    if (r->node->closing || wk_control_document(r->node->control, &m) != WKIM_OK)
        return;
    retention_update(r, &m, shard->now_ms);
    const bool is_member = retention_is_member(r, &m);

    if (!is_member)
        r->outside_ms = shard->now_ms;
    for (const struct wk_members_node *o = m.nodes; is_member && o < m.nodes + m.n_nodes; o++)
        if (o->id != r->self)
            retention_ask_if_due(r, o);
    retention_save_soon(r);
    r->updated(r->node, &m);
    wk_members_fini(&m);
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
    return wkim_config_is_set(cfg, keys[ON].name) && wkim_config_int(cfg, keys[ON].name);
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
    d->retention.on = a.most[NOT_OFF].value;
    d->retention.old_limits_sleep = !a.most[ON].value;
    d->retention.expired_from_ms =
        retention_expired_from_ms(n, a.most[ON].value, a.most[FIRST_START].value);
    d->retention.keep = (struct wk_keep){ .age_s = a.most[AGE].value / 1000,
                                          .messages = a.most[MESSAGES].value,
                                          .bytes = a.most[BYTES].value };
    d->retention.forget_ms = retention_after_ms(n, a.most[FORGET].value, a.most[FORGET_FROM].value);
    d->retention.abuse_records = a.most[ABUSE].value;
    d->feed = (struct im_feed_options){ .on = a.most[FEED].value,
                                        .max_age_ms = a.most[FEED_AGE].value,
                                        .max_bytes = a.most[FEED_BYTES].value };
}

bool wk_retention_is_on(const wkim_node *n)
{
    if (!n->retention)
        return wkim_config_int(n->cfg, keys[NOT_OFF].name);
    return retention_agreed(n->retention).most[NOT_OFF].value;
}

uint64_t wk_retention_forget_ms(const wkim_node *n)
{
    struct im_deletion d = { .retention.forget_ms =
                                 (uint64_t)wkim_config_int(n->cfg, keys[FORGET].name) };

    if (!n->started)
        return 0;
    wk_retention_apply((void *)n, &d);
    return d.paused ? 0 : d.retention.forget_ms;
}

int wk_retention_file_ms(const wkim_node *n, uint64_t *ms)
{
    *ms = (uint64_t)wkim_config_int(n->cfg, keys[FILES].name);
    if (!n->retention || !*ms)
        return WKIM_OK;
    const struct agreement a = retention_agreed(n->retention);

    *ms = a.awaited ? 0 : a.most[FILES].value;
    return a.awaited ? WKIM_EAGAIN : WKIM_OK;
}

/* ---- warnings -------------------------------------------------------------------------------- */

struct text {
    char of[40];
};

static struct text retention_text(enum key k, uint64_t value)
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

/* retention.on has three states and two keys, of which one is reported.  0.9.0 is off by default,
 * which is no mistake in a file while members may still run it. */
static bool retention_matters(const wkim_node *n, const struct agreement *a, enum key k)
{
    const enum key needs = keys[k].needs;

    if (k == NOT_OFF)
        return !a->least[ON].value && wkim_node_level(n) >= WK_LEVEL_9;
    return keys[k].name && (needs == KEYS || a->most[needs].value || a->least[needs].value);
}

void wk_retention_warnings(const wkim_node *n, wk_retention_warn_fn warn, void *user)
{
    char text[200];

    if (!n->retention)
        return;
    const struct agreement a = retention_agreed(n->retention);
    const bool would_delete =
        a.most[NOT_OFF].value || a.most[FORGET].value || a.most[FEED].value || a.most[FILES].value;

    for (enum key k = 0; k < KEYS; k++) {
        if (!retention_matters(n, &a, k) || a.most[k].value == a.least[k].value)
            continue;
        const bool is_unset = k == ON && a.most[NOT_OFF].value;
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

int wk_retention_start(wkim_node *n, wk_retention_updated_fn updated, wkim_error *err)
{
    struct wk_members_claim claim;
    struct wk_members m;

    if (!n->control)
        return WKIM_OK;
    struct wk_retention *r = wk_calloc(1, sizeof(*r));

    if (!r || wk_compare_start(n) != WKIM_OK || wk_control_document(n->control, &m) != WKIM_OK) {
        wk_free(r);
        return wk_fail(err, WKIM_ENOMEM, "retention: out of memory");
    }
    wk_control_self(n->control, &claim);
    r->node = n;
    r->updated = updated;
    r->self = claim.id;
    r->tick.fire = retention_tick;
    r->started_ms = r->agreed_ms = r->outside_ms = wk_node_now_ms(n);
    pthread_mutex_init(&r->lock, NULL);
    struct entry *own = &r->entries[r->self];

    memcpy(own->uuid, claim.uuid, sizeof(own->uuid));
    own->stamp = claim.boot;
    for (enum key k = 0; k < FORGET_FROM; k++)
        own->values[k] = (uint64_t)wkim_config_int(n->cfg, keys[k].name);
    own->values[NOT_OFF] = own->values[ON];
    own->values[ON] = wk_retention_is_asked_for(n->cfg);
    own->values[FILES] = (uint64_t)wkim_config_int(n->cfg, keys[FILES].name);
    own->values[FORGET_FROM] = n->forget_from_ms;
    own->values[FIRST_START] = n->first_start_ms;
    own->values[EVENTS] = n->webhooks.own;
    own->values[FEED] |= (uint64_t)wkim_config_int(n->cfg, "search.on");
    retention_load(r);
    retention_update(r, &m, r->started_ms);
    wk_members_fini(&m);
    n->retention = r;
    wk_node_relay_serve(n, WK_RELAY_RETENTION, retention_answer, r);
    if (wk_timer_arm(&n->shards->timers, &r->tick, r->started_ms + FIRST_TICK_MS) != WKIM_OK)
        return wk_fail(err, WKIM_ENOMEM, "retention: out of memory");
    return WKIM_OK;
}

void wk_retention_free(wkim_node *n)
{
    wk_compare_free(n);
    if (!n->retention)
        return;
    pthread_mutex_destroy(&n->retention->lock);
    wk_free(n->retention);
}
