/* The newest document that this node has: stored, handed to the shards, told to the node. */
#include "control/internal.h"
#include "base/level.h"
#include "base/mem.h"
#include "store/level.h"

void wk_control_document_unref(struct wk_control_document *d)
{
    if (!d || atomic_fetch_sub(&d->refs, 1) != 1)
        return;
    wk_members_fini(&d->m);
    wk_free(d);
}

/* The first one is on disk before any slot follows it: without it the node would found a cluster
 * anew.  Later ones may be lost, the controller has them. */
static int document_store(struct wk_control *k, const struct wk_members *m, bool flush,
                          struct wkim_error *err)
{
    struct wk_buf b = WK_BUF_INIT;
    const uint32_t before = wk_store_level(k->opt.store);
    int rc = wk_store_raise_level(k->opt.store, m->level, err);

    if (rc != WKIM_OK)
        return rc;
    /* A single node's data has had no document, so node/peers/level.c does not see this rise. */
    if (k->holds && before < WK_LEVEL_FLOOR)
        wk_log(k->opt.log, WK_LOG_WARN, "node", "level_raised",
               "from=%u to=%u text=\"the data now needs " WK_LEVEL_FLOOR_RELEASE " or later, and "
               "new features are on: see " WK_LEVEL_FLOOR_MANUAL "\"",
               before, m->level);
    wk_members_encode(m, 0, &b);
    rc = b.oom ? wk_fail(err, WKIM_ENOMEM, "out of memory")
               : wk_control_own_put(k, "document", wk_buf_slice(&b), flush, err);
    wk_buf_fini(&b);
    return rc;
}

/* With other data under its id, or removed, the node is no member. */
static uint64_t document_member(const struct wk_control *k, const struct wk_members *m)
{
    const struct wk_members_node *n = wk_members_node(m, k->own.id);

    return n && n->state != WK_MEMBERS_REMOVED && memcmp(n->uuid, k->own.uuid, sizeof(n->uuid)) == 0
               ? wk_members_id(n)
               : 0;
}

/* Only the node itself can tell: to others it looks like a member that their copy lacks yet. */
void wk_control_stand_aside(struct wk_control *k)
{
    if (!k->belongs || wk_control_member(k))
        return;
    const struct wk_members_node *n = wk_members_node(wk_control_m(k), k->own.id);
    struct wkim_error wrong_id = { 0 };

    if (atomic_exchange(&k->is_out, true))
        return;
    wk_control_note(k, &(struct wk_notes){ 0 }); /* nobody tells it any more */
    if (n && memcmp(n->uuid, k->own.uuid, sizeof(n->uuid)) == 0 && !wk_members_is_lost(n))
        wk_log(k->opt.log, WK_LOG_ERROR, "control", "node_removed",
               "text=\"this node was removed from its cluster: to join again it has to begin with "
               "empty data\"");
    else if (!wk_cluster_outdate(k->cluster))
        return;
    else if (wk_control_check_id(k, &wrong_id) != WKIM_OK)
        wk_log(k->opt.log, WK_LOG_ERROR, "control", "data_outdated", "text=\"%s\"", wrong_id.text);
    else if (!n || wk_members_is_lost(n))
        wk_log(k->opt.log, WK_LOG_ERROR, "control", "data_outdated",
               "text=\"the cluster was recovered without this data of node %u\"", k->own.id);
    else
        wk_log(k->opt.log, WK_LOG_ERROR, "control", "data_outdated",
               "text=\"node %u has run with another folder since; " WK_CLUSTER_OUTDATED "\"",
               k->own.id);
}

bool wk_control_is_out(const struct wk_control *k)
{
    return atomic_load_explicit(&k->is_out, memory_order_acquire);
}

/* The node comes first, so that the slots find the document's feature level. */
void wk_control_document_tell(struct wk_control *k)
{
    if (k->opt.changed && k->newest)
        k->opt.changed(k->opt.user, wk_control_m(k));
    for (uint32_t i = 0; i < k->opt.n_shards; i++) {
        struct wk_control_shard *p = &k->shards[i];
        if (!atomic_exchange(&p->told, true))
            wk_shard_post(p->shard, &p->news);
    }
}

void wk_control_document_forget(struct wk_control *k)
{
    struct wk_control_document *old = k->newest;

    WK_ASSERT(!k->belongs);
    pthread_mutex_lock(&k->lock);
    k->newest = NULL;
    pthread_mutex_unlock(&k->lock);
    wk_control_document_unref(old);
    wk_control_document_tell(k);
}

bool wk_control_wants_restart(const struct wk_control *k)
{
    return atomic_load_explicit(&k->wants_restart, memory_order_acquire);
}

int wk_control_other_slots(uint32_t own, uint32_t cluster, struct wkim_error *err)
{
    return wk_fail(err, WKIM_EDENIED,
                   "the data of this node is spread over %u slots, its cluster has %u: put back "
                   "the data that belongs to this node, or begin with empty data",
                   own, cluster);
}

/* Every table of the node has as many places as there were slots at its start. */
static int document_fits(struct wk_control *k, const struct wk_members *m, struct wkim_error *err)
{
    const uint32_t own = k->cluster ? wk_cluster_slot_count(k->cluster) : m->n_slots;

    if (own == m->n_slots)
        return WKIM_OK;
    if (k->belongs || k->holds)
        return wk_control_other_slots(own, m->n_slots, err);
    const int rc = wk_cluster_keep_slot_count(k->opt.store, k->txn, m->n_slots, err);
    if (rc != WKIM_OK)
        return rc;
    atomic_store(&k->wants_restart, true);
    return wk_fail(err, WKIM_EAGAIN,
                   "cluster.slotCount: this node was started with %u slots, its cluster has %u: it "
                   "takes them over and joins when it starts again",
                   own, m->n_slots);
}

/* Slots begin with it.  Were it lost, only a majority of the controller could make this node open
 * them again, and what their logs hold could not be exported. */
static bool document_begins_slots(const struct wk_members *old, const struct wk_members *m)
{
    for (uint32_t i = 0; i < m->n_slots && i < old->n_slots; i++)
        if (m->slots[i].n_first > old->slots[i].n_first)
            return true;
    return false;
}

/* The steps of a recovery count on every survivor to refuse the lost nodes.  And data that has been
 * replaced or removed must know that after a crash too. */
static bool document_needs_flush(const struct wk_control *k, const struct wk_members *m)
{
    return !k->belongs || wk_era(m->version) > wk_era(wk_control_m(k)->version) ||
           document_begins_slots(wk_control_m(k), m) ||
           (wk_control_member(k) && !document_member(k, m));
}

/* Owned by the caller, like *m when it fails. */
static struct wk_control_document *document_new(struct wk_control *k, struct wk_members *m,
                                                struct wkim_error *err)
{
    struct wk_control_document *d = NULL;

    if (document_fits(k, m, err) != WKIM_OK)
        return NULL;
    d = wk_calloc(1, sizeof(*d));
    if (!d) {
        wk_fail(err, WKIM_ENOMEM, "out of memory");
        return NULL;
    }
    d->member = document_member(k, m);
    if (k->cluster && (d->member || k->belongs) &&
        document_store(k, m, document_needs_flush(k, m), err) != WKIM_OK) {
        wk_free(d);
        return NULL;
    }
    atomic_init(&d->refs, 1);
    d->m = *m;
    wk_members_init(m);
    return d;
}

/* A member's data is that of the cluster from now on.  Returns whether it has just become one.
 * What is read at a start only a member has stored: who is none any more must not look new. */
static bool document_take(struct wk_control *k, struct wk_control_document *d)
{
    struct wk_control_document *old = k->newest;
    const bool joins = (d->member || !k->cluster) && !k->belongs;

    pthread_mutex_lock(&k->lock);
    k->newest = d;
    if (joins) {
        k->belongs = true;
        k->holds = false;
        memcpy(k->own.cluster, d->m.cluster, sizeof(k->own.cluster));
    }
    pthread_mutex_unlock(&k->lock);
    wk_control_document_unref(old);
    return joins;
}

static void document_not_kept(const struct wk_control *k, struct wk_members *m_take,
                              const struct wkim_error *err)
{
    wk_log(k->opt.log, wk_control_wants_restart(k) ? WK_LOG_WARN : WK_LOG_ERROR, "control",
           "document_not_kept", "code=%s reason=\"%s\"", wkim_err_name(err->code), err->text);
    wk_members_fini(m_take);
}

static void document_adopt(struct wk_control *k, struct wk_members *m_take)
{
    struct wkim_error err = { 0 };
    struct wk_control_document *d = document_new(k, m_take, &err);

    if (!d) {
        document_not_kept(k, m_take, &err);
        return;
    }
    if (d->member)
        wk_control_note_joining(k, &d->m);
    wk_control_note_replacements(k, &d->m);
    const bool joins = document_take(k, d);
    if (joins && d->member)
        wk_log(k->opt.log, WK_LOG_INFO, "control", "member", "node=%u nodes=%u slots=%u",
               k->own.id, d->m.n_nodes, d->m.n_slots);
    if (!k->cluster)
        return;
    wk_control_stand_aside(k);
    wk_control_meet_again(k);
    wk_control_document_tell(k);
    if (joins)
        wk_cluster_belong(k->cluster);
}

/* ---- a higher feature level: on disk first, or a restart could lower it ---------------------- */

struct wk_control_saving {
    struct wk_read_job job;
    struct wk_post back;
    struct wk_control *k;
    struct wk_members m, next; /* next: the newest that came meanwhile */
    struct wkim_error err;
};

static void document_save(struct wk_read_job *j)
{
    struct wk_control_saving *s = WK_CONTAINER(j, struct wk_control_saving, job);
    struct wk_store *store = s->k->opt.store;
    struct wk_buf b = WK_BUF_INIT;
    struct wk_txn *txn = NULL;

    wk_members_encode(&s->m, 0, &b);
    int rc = b.oom || wk_txn_new(&txn, store) != WKIM_OK
                 ? wk_fail(&s->err, WKIM_ENOMEM, "out of memory")
                 : wk_store_raise_level(store, s->m.level, &s->err);
    if (rc == WKIM_OK) {
        wk_value_put(txn, WK_CONTROL_OWN, WK_LIT("document"), wk_buf_slice(&b));
        rc = wk_txn_commit(txn, &s->err);
    }
    s->err.code = rc == WKIM_OK ? wk_store_flush(store, &s->err) : rc;
    wk_txn_free(txn);
    wk_buf_fini(&b);
}

static void document_saved(struct wk_read_job *j)
{
    struct wk_control_saving *s = WK_CONTAINER(j, struct wk_control_saving, job);

    wk_shard_post(s->k->home, &s->back);
}

static void document_back(struct wk_shard *shard, struct wk_post *p)
{
    struct wk_control_saving *s = WK_CONTAINER(p, struct wk_control_saving, back);
    (void)shard;

    s->k->saving = NULL;
    if (s->err.code == WKIM_OK) {
        document_adopt(s->k, &s->m);
        wk_control_hurry(s->k);
    } else {
        document_not_kept(s->k, &s->m, &s->err);
    }
    wk_control_adopt(s->k, &s->next);
    wk_free(s);
}

static void document_save_first(struct wk_control *k, struct wk_members *m_take)
{
    struct wk_control_saving *s = wk_calloc(1, sizeof(*s));

    if (s) {
        *s = (struct wk_control_saving){ .job = { .run = document_save, .done = document_saved },
                                         .back.run = document_back,
                                         .k = k,
                                         .m = *m_take };
        s->job.slow = true;
        wk_members_init(&s->next);
    }
    if (s && wk_readers_submit(wk_cluster_readers(k->cluster), &s->job) == WKIM_OK) {
        k->saving = s;
        wk_members_init(m_take);
        return;
    }
    wk_free(s);
    document_not_kept(k, m_take, &(struct wkim_error){ WKIM_EBUSY, "no thread can store it" });
}

void wk_control_adopt(struct wk_control *k, struct wk_members *m_take)
{
    if (wk_control_wants_restart(k) || (k->newest && m_take->version <= k->newest->m.version) ||
        (k->saving && m_take->version <= k->saving->next.version)) {
        wk_members_fini(m_take);
    } else if (k->saving) {
        wk_members_fini(&k->saving->next);
        k->saving->next = *m_take;
        wk_members_init(m_take);
    } else if (k->cluster && k->belongs && m_take->level > k->newest->m.level) {
        document_save_first(k, m_take);
    } else {
        document_adopt(k, m_take);
    }
}

int wk_control_check_id(struct wk_control *k, struct wkim_error *err)
{
    uint16_t owner = 0;

    pthread_mutex_lock(&k->lock);
    for (uint32_t i = 0; k->newest && i < k->newest->m.n_nodes; i++) {
        const struct wk_members_node *n = &k->newest->m.nodes[i];

        if (n->state != WK_MEMBERS_REMOVED && memcmp(n->uuid, k->own.uuid, sizeof(n->uuid)) == 0)
            owner = n->id;
    }
    pthread_mutex_unlock(&k->lock);
    if (!owner || owner == k->own.id)
        return WKIM_OK;
    return wk_fail(err, WKIM_ECONFIG,
                   "cluster.nodeId is %u, but the dataDir belongs to node %u: set cluster.nodeId "
                   "to %u, or mount the disk of node %u",
                   k->own.id, owner, owner, k->own.id);
}

int wk_control_document_read(struct wk_control *k, struct wkim_error *err)
{
    struct wk_buf b = WK_BUF_INIT;
    struct wk_members m;
    int rc = wk_control_own_get(k, "document", &b, err);

    if (rc == WKIM_OK && b.n > 0) {
        rc = wk_members_decode(&m, NULL, wk_buf_slice(&b), err);
        if (rc == WKIM_OK)
            wk_control_adopt(k, &m);
    }
    wk_buf_fini(&b);
    return rc;
}

int wk_control_document(struct wk_control *k, struct wk_members *out)
{
    int rc = WKIM_OK;

    wk_members_init(out);
    pthread_mutex_lock(&k->lock);
    if (k->newest)
        rc = wk_members_copy(out, &k->newest->m);
    pthread_mutex_unlock(&k->lock);
    return rc;
}
