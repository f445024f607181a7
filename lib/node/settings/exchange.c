/* Lets every member know the settings of the others.  This is the only exchange of settings.
 *
 * Two members exchange all that they know when their link opens, and when one reloads a key.  So a
 * node also learns the values of members that are away, and it keeps them in the file RETENTION.
 *
 * An entry is a u16 node id, the uuid of its data, a u64 stamp that grows with each change, and a
 * string with the bytes of shared.c.  A request and its answer are the u64 version of the sender's
 * metadata, its own entry, and then the others.  The file is a u32 CRC-32C followed by entries.
 *
 * Only the sender's own entry has the digests of compare.c.  They are neither passed on nor
 * stored. */
#include "node/settings/exchange.h"

#include <errno.h>

#include "base/cursor.h"
#include "base/folder.h"
#include "base/hash.h"
#include "control/control.h"
#include "node/node.h"
#include "node/settings/compare.h"

#define FILE_NAME "RETENTION"
#define FIRST_TICK_MS 100 /* A node should know its peers' webhooks before it leads a slot. */

struct entry {
    uint8_t uuid[WK_MEMBERS_UUID_BYTES];
    uint64_t stamp; /* 0: nothing is known of the node */
    uint64_t values[WK_SHARED_KEYS];
};

/* The latest exchange with a member. */
struct contact {
    uint32_t link;    /* 0: there was none over the present link */
    uint64_t stamp;   /* of the own entry that the member got */
    uint64_t version; /* of its metadata */
    bool under_way;
};

struct wk_exchange {
    wkim_node *node;
    wk_exchange_tick_fn *on_tick;
    void *user;
    uint16_t self;
    struct wk_timer tick; /* on shard 0 */
    uint64_t started_ms;
    uint64_t outside_ms;      /* when this node was last no member */
    uint64_t digests_version; /* that the own stamp stands for */
    struct wk_read_job save;
    _Atomic bool saving, unsaved;
    bool save_failed;

    pthread_mutex_t lock;                   /* of what follows */
    uint64_t version;                       /* of this node's metadata */
    uint16_t members[WK_MEMBERS_NODES_MAX]; /* those that are not removed, in the order of ids */
    uint32_t n_members;
    struct entry entries[WK_NODES_MAX];
    struct contact contacts[WK_NODES_MAX];
};

/* ---- entries, under the lock ----------------------------------------------------------------- */

static void exchange_put_entry(const struct wk_exchange *x, uint16_t id, struct wk_buf *out)
{
    const struct entry *e = &x->entries[id];
    struct wk_buf values = WK_BUF_INIT, digests = WK_BUF_INIT;

    if (id == x->self)
        wk_compare_put(x->node, &digests);
    wk_shared_put(&values, e->values, WK_SHARED_KEYS, wk_buf_slice(&digests));
    wk_buf_u16(out, id);
    wk_buf_bytes(out, e->uuid, sizeof(e->uuid));
    wk_buf_u64(out, e->stamp);
    wk_buf_str(out, wk_buf_slice(&values));
    out->oom |= values.oom || digests.oom;
    wk_buf_fini(&values);
    wk_buf_fini(&digests);
}

static void exchange_put_others(const struct wk_exchange *x, struct wk_buf *out)
{
    for (uint16_t id = 1; id < WK_NODES_MAX; id++)
        if (id != x->self && x->entries[id].stamp)
            exchange_put_entry(x, id, out);
}

static void exchange_put_message(const struct wk_exchange *x, struct wk_buf *out)
{
    wk_buf_u64(out, x->version);
    exchange_put_entry(x, x->self, out);
    exchange_put_others(x, out);
}

/* Returns the entry's node, or 0 at the end and for malformed bytes. */
static uint16_t exchange_next_entry(struct wk_cursor *in, struct entry *out, wkim_slice *digests)
{
    const uint16_t id = wk_cursor_u16(in);
    const wkim_slice uuid = wk_cursor_bytes(in, sizeof(out->uuid));

    out->stamp = wk_cursor_u64(in);
    if (!wk_shared_get(wk_cursor_str(in), out->values, WK_SHARED_KEYS, digests) || in->bad ||
        id >= WK_NODES_MAX)
        return 0;
    memcpy(out->uuid, uuid.p, uuid.n);
    return id;
}

static void exchange_keep(struct wk_exchange *x, uint16_t id, const struct entry *e)
{
    if (id == x->self || memcmp(&x->entries[id], e, sizeof(*e)) == 0)
        return;
    x->entries[id] = *e;
    x->unsaved = true;
}

/* What a member has said of itself over its present link outranks what others remember. */
static void exchange_take_others(struct wk_exchange *x, struct wk_cursor *in)
{
    struct entry e;
    wkim_slice none;

    for (uint16_t id; (id = exchange_next_entry(in, &e, &none));)
        if (!x->contacts[id].link && e.stamp > x->entries[id].stamp)
            exchange_keep(x, id, &e);
}

/* Returns the sender, or 0 if the message is malformed. */
static uint16_t exchange_take_message(struct wk_exchange *x, wkim_slice message)
{
    struct wk_cursor in = wk_cursor(message);
    const uint64_t version = wk_cursor_u64(&in);
    struct entry e;
    wkim_slice digests;
    const uint16_t sender = exchange_next_entry(&in, &e, &digests);

    if (!sender)
        return 0;
    x->contacts[sender].version = version;
    exchange_keep(x, sender, &e);
    wk_compare_take(x->node, sender, digests);
    exchange_take_others(x, &in);
    return sender;
}

/* ---- the file -------------------------------------------------------------------------------- */

/* Without it the node only waits for the members that are away. */
static void exchange_load(struct wk_exchange *x)
{
    struct wk_buf b = WK_BUF_INIT;

    if (wk_folder_get(x->node->data_dir, FILE_NAME, &b)) {
        struct wk_cursor in = wk_cursor(wk_buf_slice(&b));
        const uint32_t crc = wk_cursor_u32(&in);

        if (!in.bad && crc == wk_crc32c(0, in.p, wk_cursor_left(&in)))
            exchange_take_others(x, &in);
    }
    x->unsaved = false;
    wk_buf_fini(&b);
}

static void exchange_save(struct wk_read_job *job)
{
    struct wk_exchange *x = WK_CONTAINER(job, struct wk_exchange, save);
    struct wk_buf entries = WK_BUF_INIT, file = WK_BUF_INIT;

    pthread_mutex_lock(&x->lock);
    x->unsaved = false;
    exchange_put_others(x, &entries);
    pthread_mutex_unlock(&x->lock);
    wk_buf_u32(&file, wk_crc32c(0, entries.p, entries.n));
    wk_buf_bytes(&file, entries.p, entries.n);
    errno = ENOMEM;
    const bool saved = !entries.oom && !file.oom &&
                       wk_folder_put(x->node->data_dir, FILE_NAME, wk_buf_slice(&file));

    if (!saved && !x->save_failed)
        wk_log(&x->node->log, WK_LOG_WARN, "node", "retention_not_kept",
               "reason=\"%s/" FILE_NAME ": %s\"", x->node->data_dir, strerror(errno));
    if (!saved)
        x->unsaved = true;
    x->save_failed = !saved;
    wk_buf_fini(&entries);
    wk_buf_fini(&file);
}

static void exchange_saved(struct wk_read_job *job)
{
    WK_CONTAINER(job, struct wk_exchange, save)->saving = false;
}

static void exchange_save_soon(struct wk_exchange *x)
{
    if (!x->unsaved || atomic_exchange(&x->saving, true))
        return;
    x->save = (struct wk_read_job){ .run = exchange_save, .done = exchange_saved, .slow = true };
    if (wk_readers_submit(x->node->background, &x->save) != WKIM_OK)
        x->saving = false;
}

/* ---- exchanges ------------------------------------------------------------------------------- */

struct request {
    struct wk_call call;
    struct wk_exchange *exchange;
    uint16_t node;
    uint32_t link;
    uint64_t stamp;
};

static int exchange_answer(void *user, wkim_slice request, struct wk_relayed *handle)
{
    struct wk_exchange *x = user;
    struct wk_buf out = WK_BUF_INIT;

    pthread_mutex_lock(&x->lock);
    const int rc = exchange_take_message(x, request) ? WKIM_OK : WKIM_EPROTO;

    exchange_put_message(x, &out);
    pthread_mutex_unlock(&x->lock);
    wk_node_relay_answer(handle, out.oom ? WKIM_ENOMEM : rc, wk_buf_slice(&out));
    wk_buf_fini(&out);
    return WKIM_OK;
}

/* After a failure, the next tick asks again. */
static void exchange_answered(struct wk_call *call)
{
    struct request *q = WK_CONTAINER(call, struct request, call);
    struct wk_exchange *x = q->exchange;
    struct contact *c = &x->contacts[q->node];
    struct wk_shard *shard = x->node->shards;

    pthread_mutex_lock(&x->lock);
    c->under_way = false;
    if (call->code == WKIM_OK && exchange_take_message(x, wk_buf_slice(&call->out)) == q->node) {
        c->link = q->link;
        c->stamp = q->stamp;
        (void)wk_timer_arm(&shard->timers, &x->tick, shard->now_ms + 1);
    }
    pthread_mutex_unlock(&x->lock);
    wk_call_fini(call);
    wk_free(q);
}

static void exchange_ask_if_due(struct wk_exchange *x, const struct wk_members_node *member)
{
    const uint32_t link = wk_cluster_member_link(x->node->cluster, member->id);
    struct contact *c = &x->contacts[member->id];
    struct wk_buf b = WK_BUF_INIT;

    pthread_mutex_lock(&x->lock);
    const uint64_t stamp = x->entries[x->self].stamp;

    if (c->link != link)
        c->link = 0;
    const bool due = link && !c->under_way && (!c->link || c->stamp != stamp);
    struct request *q = due ? wk_calloc(1, sizeof(*q)) : NULL;

    if (q) {
        wk_buf_u8(&b, WK_RELAY_RETENTION);
        exchange_put_message(x, &b);
    }
    struct wk_blob *in = q ? wk_blob_take(&b) : NULL;

    c->under_way |= in != NULL;
    pthread_mutex_unlock(&x->lock);
    if (!in) {
        wk_free(q);
        return;
    }
    *q = (struct request){ .exchange = x, .node = member->id, .link = link, .stamp = stamp };
    wk_call_init(&q->call, IM_RELAY, in, exchange_answered);
    q->call.origin = x->node->shards;
    wk_call_send_node(x->node->cluster, &q->call, member->id);
}

/* ---- what is known --------------------------------------------------------------------------- */

/* Whether the member may have news, of its own settings or of members that this node has missed. */
static bool exchange_expects_news(const struct wk_exchange *x, uint16_t id, uint64_t now_ms)
{
    const uint32_t link = wk_cluster_member_link(x->node->cluster, id);

    if (!link)
        return now_ms < x->started_ms + WK_EXCHANGE_CONTACT_MS;
    return x->contacts[id].link != link || x->contacts[id].version > x->version;
}

/* An empty node may have the metadata, but gets no member's settings. */
static bool exchange_is_member(const struct wk_exchange *x, const struct wk_members *m)
{
    const struct wk_members_node *self = wk_members_node(m, x->self);

    return self && memcmp(self->uuid, x->entries[x->self].uuid, sizeof(self->uuid)) == 0;
}

/* Proxies and founders that have not come yet hold no data, so they have no say. */
uint16_t wk_exchange_collect(struct wk_exchange *x, const struct wk_members *m, uint64_t now_ms,
                             wk_exchange_values_fn each, void *user)
{
    pthread_mutex_lock(&x->lock);
    uint16_t awaited = exchange_is_member(x, m) ? 0 : x->self;

    x->version = m->version;
    each(user, x->self, x->entries[x->self].values);
    for (const struct wk_members_node *o = m->nodes; o < m->nodes + m->n_nodes; o++) {
        if (o->state == WK_MEMBERS_REMOVED)
            exchange_keep(x, o->id, &(struct entry){ 0 });
        if (o->id == x->self || o->state == WK_MEMBERS_REMOVED || !o->weight ||
            wk_members_awaits(o))
            continue;
        const struct entry *e = &x->entries[o->id];
        const bool known = e->stamp && memcmp(e->uuid, o->uuid, sizeof(e->uuid)) == 0;

        if (known)
            each(user, o->id, e->values);
        if (!awaited && (!known || exchange_expects_news(x, o->id, now_ms)))
            awaited = o->id;
    }
    pthread_mutex_unlock(&x->lock);
    return awaited;
}

void wk_exchange_set(struct wk_exchange *x, enum wk_shared key, uint64_t value)
{
    struct entry *own = &x->entries[x->self];

    pthread_mutex_lock(&x->lock);
    own->stamp += own->values[key] != value;
    own->values[key] = value;
    pthread_mutex_unlock(&x->lock);
}

static void exchange_note_digests(struct wk_exchange *x)
{
    const uint64_t version = wk_compare_version(x->node);

    pthread_mutex_lock(&x->lock);
    x->entries[x->self].stamp += x->digests_version != version;
    x->digests_version = version;
    pthread_mutex_unlock(&x->lock);
}

/* ---- generated tokens ------------------------------------------------------------------------ */

static void exchange_note_members(struct wk_exchange *x, const struct wk_members *m)
{
    pthread_mutex_lock(&x->lock);
    x->n_members = 0;
    for (const struct wk_members_node *o = m->nodes; o < m->nodes + m->n_nodes; o++)
        if (o->state != WK_MEMBERS_REMOVED && x->n_members < WK_MEMBERS_NODES_MAX)
            x->members[x->n_members++] = o->id;
    pthread_mutex_unlock(&x->lock);
}

/* The first message must have the token, or the members would refuse it during each restart.  A
 * node that remembers the token of another has had its own, and its operator has deleted that. */
static int exchange_begin_tokens(struct wk_exchange *x)
{
    uint64_t *own = x->entries[x->self].values;
    struct wk_token token;
    struct wk_members m;

    if (wk_control_document(x->node->control, &m) != WKIM_OK)
        return WKIM_ENOMEM;
    exchange_note_members(x, &m);
    wk_members_fini(&m);
    for (uint16_t id = 1; id < WK_NODES_MAX; id++)
        own[WK_SHARED_TOKEN_SETTLED] |= x->entries[id].values[WK_SHARED_TOKEN] != 0;
    if (x->node->in_service && !*wkim_config_get(x->node->cfg, "managerToken") &&
        wk_token_read(x->node->cfg, &token) == WKIM_OK)
        wk_shared_set_token(own, wk_str(token.text));
    return WKIM_OK;
}

bool wk_exchange_has_token(struct wk_exchange *x, wkim_slice token)
{
    bool has = false;

    pthread_mutex_lock(&x->lock);
    for (uint32_t i = 0; !has && i < x->n_members; i++)
        has = wk_shared_token_is(x->entries[x->members[i]].values, token);
    pthread_mutex_unlock(&x->lock);
    return has;
}

void wk_exchange_set_token(struct wk_exchange *x, const struct wk_token *token)
{
    struct entry *own = &x->entries[x->self];

    pthread_mutex_lock(&x->lock);
    own->stamp += strcmp(wk_shared_token(own->values).text, token->text) != 0;
    wk_shared_set_token(own->values, wk_str(token->text));
    pthread_mutex_unlock(&x->lock);
}

bool wk_exchange_has_heard_all(struct wk_exchange *x)
{
    pthread_mutex_lock(&x->lock);
    bool has_heard = x->n_members > 0;

    for (uint32_t i = 0; has_heard && i < x->n_members; i++) {
        const uint16_t id = x->members[i];

        has_heard =
            id == x->self || x->contacts[id].link || !wk_cluster_member_link(x->node->cluster, id);
    }
    pthread_mutex_unlock(&x->lock);
    return has_heard;
}

/* That of the first settled member.  Nodes that start together all choose the first of theirs. */
static const struct entry *exchange_cluster_token(const struct wk_exchange *x)
{
    const struct entry *first = NULL;

    for (uint32_t i = 0; i < x->n_members; i++) {
        const struct entry *e = &x->entries[x->members[i]];

        if (e->values[WK_SHARED_TOKEN] && e->values[WK_SHARED_TOKEN_SETTLED])
            return e;
        if (e->values[WK_SHARED_TOKEN] && !first)
            first = e;
    }
    return first;
}

bool wk_exchange_settle_token(struct wk_exchange *x, bool is_new, struct wk_token *token)
{
    struct entry *own = &x->entries[x->self];
    const struct wk_token before = *token;

    pthread_mutex_lock(&x->lock);
    const bool adopts = is_new && *token->text && !own->values[WK_SHARED_TOKEN_SETTLED];
    const struct entry *chosen = adopts ? exchange_cluster_token(x) : NULL;

    if (chosen)
        *token = wk_shared_token(chosen->values);
    if (*token->text) {
        wk_shared_set_token(own->values, wk_str(token->text));
        own->values[WK_SHARED_TOKEN_SETTLED] = 1;
        own->stamp++;
    }
    pthread_mutex_unlock(&x->lock);
    return strcmp(before.text, token->text) != 0;
}

/* ---- life ------------------------------------------------------------------------------------ */

static void exchange_tick(struct wk_timer *t)
{
    struct wk_exchange *x = WK_CONTAINER(t, struct wk_exchange, tick);
    struct wk_shard *shard = x->node->shards;
    const bool is_new = shard->now_ms < x->outside_ms + WK_EXCHANGE_CONTACT_MS;
    const uint64_t pause_ms = is_new ? FIRST_TICK_MS : WK_EXCHANGE_TICK_MS;
    struct wk_members m;

    (void)wk_timer_arm(&shard->timers, t, shard->now_ms + pause_ms);
    if (x->node->closing || wk_control_document(x->node->control, &m) != WKIM_OK)
        return;
    exchange_note_digests(x);
    exchange_note_members(x, &m);
    x->on_tick(x->user, &m, shard->now_ms);
    const bool is_member = exchange_is_member(x, &m);

    if (!is_member)
        x->outside_ms = shard->now_ms;
    for (const struct wk_members_node *o = m.nodes; is_member && o < m.nodes + m.n_nodes; o++)
        if (o->id != x->self)
            exchange_ask_if_due(x, o);
    exchange_save_soon(x);
    wk_members_fini(&m);
}

int wk_exchange_start(struct wk_exchange **out, wkim_node *n, const uint64_t own[WK_SHARED_KEYS],
                      wk_exchange_tick_fn tick, void *user)
{
    struct wk_exchange *x = *out = wk_calloc(1, sizeof(*x));
    struct wk_members_claim claim;

    if (!x)
        return WKIM_ENOMEM;
    pthread_mutex_init(&x->lock, NULL);
    x->node = n;
    if (wk_compare_start(n) != WKIM_OK)
        return WKIM_ENOMEM;
    wk_control_self(n->control, &claim);
    x->on_tick = tick;
    x->user = user;
    x->self = claim.id;
    x->tick.fire = exchange_tick;
    x->started_ms = x->outside_ms = wk_node_now_ms(n);
    struct entry *e = &x->entries[x->self];

    memcpy(e->uuid, claim.uuid, sizeof(e->uuid));
    memcpy(e->values, own, sizeof(e->values));
    e->stamp = claim.boot;
    exchange_note_digests(x);
    exchange_load(x);
    if (exchange_begin_tokens(x) != WKIM_OK)
        return WKIM_ENOMEM;
    wk_node_relay_serve(n, WK_RELAY_RETENTION, exchange_answer, x);
    return wk_timer_arm(&n->shards->timers, &x->tick, x->started_ms + FIRST_TICK_MS);
}

void wk_exchange_free(struct wk_exchange *x)
{
    if (!x)
        return;
    wk_compare_free(x->node);
    pthread_mutex_destroy(&x->lock);
    wk_free(x);
}
