#include "members/found.h"
#include "base/hash.h"
#include "base/mem.h"
#include "members/internal.h"

#define FOUND_VERSION 1
#define FOUND_SEED 0x666f756e64ULL /* fixed: the hash of a list is compared between nodes */

/* Told to others: never reuse a number. */
enum found_stage { FOUND_EMPTY = 1, FOUND_FOUNDING = 2, FOUND_MEMBER = 3 };
enum { FOUND_FLAG_HOLDS_BACK = 1, FOUND_FLAG_PROCEEDS = 2 };

enum found_decision { FOUND_WAIT, FOUND_JOIN, FOUND_CREATE, FOUND_CREATE_ALONE };

struct found_peer {
    uint16_t id;
    uint8_t stage;
    bool linked;
    bool pinned; /* spoke with this node during the founding, with this uuid */
    bool candidate;   /* it can be nominated: it remembers a cluster in which it stored data */
    uint16_t nominee; /* 0: nobody yet */
    bool holds_back;  /* it waits for a node that may have data */
    bool proceeds;    /* the operator has ended its wait */
    uint8_t n_list;
    uint8_t uuid[WK_MEMBERS_UUID_BYTES], cluster[WK_MEMBERS_UUID_BYTES];
    uint64_t origin;
    uint16_t list[WK_NOTE_NODES_MAX]; /* its beginning, for people */
};

struct wk_found {
    uint16_t id;
    uint8_t stage; /* EMPTY or FOUNDING; back only without a list */
    bool store, tell, gave_up;
    bool proceeds;
    uint32_t n_list, n_peers, n_last;
    uint64_t origin;
    uint16_t list[WK_MEMBERS_NODES_MAX]; /* sorted */
    uint16_t last[WK_MEMBERS_NODES_MAX];
    struct found_peer peers[WK_MEMBERS_NODES_MAX];
};

/* ---- the list -------------------------------------------------------------------------------- */

static uint32_t found_electors(const struct wk_found *f)
{
    return f->n_list < WK_FOUND_ELECTORS_MAX ? f->n_list : WK_FOUND_ELECTORS_MAX;
}

static bool found_has(const uint16_t *ids, uint32_t n, uint16_t id)
{
    for (uint32_t i = 0; i < n; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static bool found_elects(const struct wk_found *f, uint16_t id)
{
    return found_has(f->list, found_electors(f), id);
}

/* Keeps the order; a node that is there twice counts once. */
static int found_list_add(struct wk_found *f, uint16_t id)
{
    uint32_t at = f->n_list;

    while (at > 0 && f->list[at - 1] >= id)
        at--;
    if (at < f->n_list && f->list[at] == id)
        return WKIM_OK;
    if (f->n_list == WK_MEMBERS_NODES_MAX)
        return WKIM_ETOOBIG;
    memmove(&f->list[at + 1], &f->list[at], (f->n_list - at) * sizeof(f->list[0]));
    f->list[at] = id;
    f->n_list++;
    return WKIM_OK;
}

uint64_t wk_found_origin_of(const uint16_t *sorted_list, uint32_t n)
{
    uint8_t bytes[WK_MEMBERS_NODES_MAX * 2];

    for (uint32_t i = 0; i < n; i++) {
        bytes[2 * i] = (uint8_t)(sorted_list[i] >> 8);
        bytes[2 * i + 1] = (uint8_t)sorted_list[i];
    }
    return n ? wk_hash64(bytes, n * 2, FOUND_SEED) | 1 : 0;
}

static void found_origin_set(struct wk_found *f)
{
    f->origin = wk_found_origin_of(f->list, f->n_list);
}

uint64_t wk_found_origin(const struct wk_found *f)
{
    return f->origin;
}

/* ---- peers ----------------------------------------------------------------------------------- */

static struct found_peer *found_peer(struct wk_found *f, uint16_t id)
{
    for (uint32_t i = 0; i < f->n_peers; i++)
        if (f->peers[i].id == id)
            return &f->peers[i];
    if (f->n_peers == WK_MEMBERS_NODES_MAX)
        return NULL;
    f->peers[f->n_peers] = (struct found_peer){ .id = id };
    return &f->peers[f->n_peers++];
}

/* Empty or founding, from the same list. */
static bool found_agrees(const struct wk_found *f, const struct found_peer *p)
{
    return p->linked && p->stage != FOUND_MEMBER && p->origin == f->origin;
}

static uint32_t found_agreeing(const struct wk_found *f)
{
    uint32_t n = found_elects(f, f->id);

    for (uint32_t i = 0; i < f->n_peers; i++)
        n += found_agrees(f, &f->peers[i]) && found_elects(f, f->peers[i].id);
    return n;
}

/* From the first word on, an id means one set of data: what another one promised would not count.
 */
static void found_pin(struct wk_found *f, struct found_peer *p)
{
    if (f->stage != FOUND_FOUNDING || p->pinned || !found_agrees(f, p) || !found_elects(f, p->id))
        return;
    p->pinned = true;
    f->store = true;
}

int wk_found_heard(struct wk_found *f, const struct wk_members_claim *from, wkim_slice notes,
                   struct wkim_error *err)
{
    struct wk_cursor c = wk_cursor(notes);
    struct found_peer told = { .id = from->id, .linked = true };

    if (wk_cursor_u8(&c) != FOUND_VERSION)
        return wk_fail(err, WKIM_EPROTO, "node %u tells of itself in words that are not known",
                       from->id);
    told.stage = wk_cursor_u8(&c);
    told.origin = wk_cursor_u64(&c);
    const uint32_t n_list = wk_cursor_u16(&c);
    for (uint32_t i = 0; i < n_list && !c.bad; i++) {
        const uint16_t id = wk_cursor_u16(&c);
        if (i < WK_NOTE_NODES_MAX)
            told.list[told.n_list++] = id;
    }
    if (wk_cursor_left(&c) > 0) { /* a member sends none of these */
        told.candidate = wk_cursor_u8(&c) != 0;
        told.nominee = wk_cursor_u16(&c);
        const uint8_t flags = wk_cursor_u8(&c);
        told.holds_back = flags & FOUND_FLAG_HOLDS_BACK;
        told.proceeds = flags & FOUND_FLAG_PROCEEDS;
    }
    if (c.bad || told.stage < FOUND_EMPTY || told.stage > FOUND_MEMBER || from->id == f->id)
        return wk_fail(err, WKIM_EPROTO, "what node %u tells of itself is damaged", from->id);
    memcpy(told.uuid, from->uuid, sizeof(told.uuid));
    memcpy(told.cluster, from->cluster, sizeof(told.cluster));
    struct found_peer *p = found_peer(f, from->id);
    if (!p)
        return wk_fail(err, WKIM_ETOOBIG, "more than %u nodes", WK_MEMBERS_NODES_MAX);
    if (p->pinned && memcmp(p->uuid, told.uuid, sizeof(told.uuid)) != 0)
        return wk_fail(
            err, WKIM_EEXIST,
            "node %u lost its data while the cluster was being founded: it can join once "
            "most of the others have founded it; or begin with empty data on all nodes",
            from->id);
    told.pinned = p->pinned;
    *p = told;
    found_pin(f, p);
    return WKIM_OK;
}

void wk_found_lost(struct wk_found *f, uint16_t id)
{
    for (uint32_t i = 0; i < f->n_peers; i++)
        if (f->peers[i].id == id)
            f->peers[i].linked = false;
}

/* ---- nodes that may have data ---------------------------------------------------------------- */

static const struct found_peer *found_linked(const struct wk_found *f, uint16_t id)
{
    for (uint32_t i = 0; i < f->n_peers; i++)
        if (f->peers[i].id == id && f->peers[i].linked)
            return &f->peers[i];
    return NULL;
}

static void found_name(struct wk_note *n, uint16_t id)
{
    if (n->n_nodes < WK_NOTE_NODES_MAX && !found_has(n->nodes, n->n_nodes, id))
        n->nodes[n->n_nodes++] = id;
}

/* The silent ones among the members that this node remembers, or has heard since its start. */
static struct wk_note found_silent_members(const struct wk_found *f)
{
    struct wk_note silent = { .kind = WK_NOTE_FOUNDING_WAITS_FOR_MEMBERS };

    for (uint32_t i = 0; i < f->n_last; i++)
        if (f->last[i] != f->id && !found_linked(f, f->last[i]))
            found_name(&silent, f->last[i]);
    for (const struct found_peer *p = f->peers; p < f->peers + f->n_peers; p++)
        if (p->stage == FOUND_MEMBER && !p->linked)
            found_name(&silent, p->id);
    return silent;
}

/* The nodes of the list that are silent or have another list. */
static struct wk_note found_missing_founders(const struct wk_found *f)
{
    struct wk_note missing = { .kind = WK_NOTE_FOUNDING_WAITS_FOR_NODES };

    for (uint32_t i = 0; i < f->n_list; i++) {
        const struct found_peer *p = found_linked(f, f->list[i]);

        if (f->list[i] == f->id || (p && found_agrees(f, p)))
            continue;
        found_name(&missing, f->list[i]);
        missing.n++;
    }
    return missing;
}

/* Members that are all empty prove that their cluster is gone, whoever else is listed. */
static bool found_needs_whole_list(const struct wk_found *f)
{
    return !f->n_last && f->stage == FOUND_EMPTY;
}

static bool found_holds_back(const struct wk_found *f)
{
    const bool lacks_founder = found_needs_whole_list(f) && found_missing_founders(f).n > 0;

    return f->stage == FOUND_EMPTY && (found_silent_members(f).n_nodes > 0 || lacks_founder);
}

/* A node that answers and holds back; 0: none. */
static uint16_t found_peer_holding_back(const struct wk_found *f)
{
    for (const struct found_peer *p = f->peers; p < f->peers + f->n_peers; p++)
        if (p->linked && p->holds_back)
            return p->id;
    return 0;
}

/* ---- one node creates the cluster alone ------------------------------------------------------ */

/* Whether the nodes that answer can found a cluster from this list without further help. */
static bool found_list_suffices(const struct wk_found *f, uint64_t origin, const uint16_t *list,
                                uint32_t n)
{
    const uint32_t electors = n < WK_FOUND_ELECTORS_MAX ? n : WK_FOUND_ELECTORS_MAX;
    uint32_t there = 0;

    for (uint32_t i = 0; i < electors; i++) {
        const struct found_peer *p = found_linked(f, list[i]);
        there += list[i] == f->id ? f->origin == origin : p && p->origin == origin;
    }
    return there > electors / 2;
}

/* The node that should found the cluster alone.  0: a cluster may exist, or be about to. */
static uint16_t found_nominee(const struct wk_found *f)
{
    uint16_t lowest = found_has(f->last, f->n_last, f->id) ? f->id : 0;

    if (!f->n_last || f->stage != FOUND_EMPTY || f->gave_up ||
        found_list_suffices(f, f->origin, f->list, f->n_list))
        return 0;
    for (uint32_t i = 0; i < f->n_last; i++)
        if (f->last[i] != f->id && !found_linked(f, f->last[i]))
            return 0;
    for (const struct found_peer *p = f->peers; p < f->peers + f->n_peers; p++) {
        if (p->stage != FOUND_EMPTY ||
            (p->linked && found_list_suffices(f, p->origin, p->list, p->n_list)))
            return 0;
        if (p->linked && p->candidate && (!lowest || p->id < lowest))
            lowest = p->id;
    }
    return lowest;
}

/* Their memories may differ, so every candidate has to agree. */
static bool found_is_chosen(const struct wk_found *f)
{
    if (found_nominee(f) != f->id)
        return false;
    for (const struct found_peer *p = f->peers; p < f->peers + f->n_peers; p++)
        if (p->linked && p->candidate && p->nominee != f->id)
            return false;
    return true;
}

/* The operator may have ended the wait on several nodes at once.  The lowest id wins; 0: none. */
static uint16_t found_first_proceeding(const struct wk_found *f)
{
    uint16_t lowest = f->proceeds ? f->id : 0;

    for (const struct found_peer *p = f->peers; p < f->peers + f->n_peers; p++)
        if (p->linked && p->proceeds && (!lowest || p->id < lowest))
            lowest = p->id;
    return lowest;
}

/* Whether a node that answers has a cluster, or enough have begun one to finish it. */
static bool found_cluster_is_near(const struct wk_found *f)
{
    const struct found_peer *end = f->peers + f->n_peers;

    for (const struct found_peer *p = f->peers; p < end; p++) {
        uint32_t begun = 0;

        if (!p->linked || p->stage == FOUND_EMPTY)
            continue;
        for (const struct found_peer *q = f->peers; q < end; q++)
            begun += q->linked && q->stage == FOUND_FOUNDING && q->origin == p->origin;
        if (p->stage == FOUND_MEMBER || begun > p->n_list / 2U)
            return true;
    }
    return false;
}

static bool found_may_proceed_alone(const struct wk_found *f)
{
    if (found_first_proceeding(f) != f->id || found_cluster_is_near(f))
        return false;
    for (const struct found_peer *p = f->peers; p < f->peers + f->n_peers; p++)
        if (p->linked && p->stage == FOUND_EMPTY && p->nominee != f->id)
            return false;
    return true;
}

/* ---- what this node tells and keeps ---------------------------------------------------------- */

void wk_found_notes(const struct wk_found *f, const struct wk_members *m, struct wk_buf *out)
{
    const bool member = m && wk_members_founded(m);

    wk_buf_u8(out, FOUND_VERSION);
    wk_buf_u8(out, member ? FOUND_MEMBER : f->stage);
    wk_buf_u64(out, member ? m->origin : f->origin);
    wk_buf_u16(out, (uint16_t)f->n_list);
    for (uint32_t i = 0; i < f->n_list; i++)
        wk_buf_u16(out, f->list[i]);
    if (member)
        return;
    const uint16_t proceeding = found_first_proceeding(f);

    wk_buf_u8(out, found_has(f->last, f->n_last, f->id));
    wk_buf_u16(out, proceeding ? proceeding : found_nominee(f));
    wk_buf_u8(out, (found_holds_back(f) ? FOUND_FLAG_HOLDS_BACK : 0) |
                       (f->proceeds ? FOUND_FLAG_PROCEEDS : 0));
}

void wk_found_store(struct wk_found *f, struct wk_buf *out)
{
    f->store = false;
    wk_buf_u8(out, FOUND_VERSION);
    wk_buf_u16(out, (uint16_t)f->n_list);
    for (uint32_t i = 0; i < f->n_list; i++)
        wk_buf_u16(out, f->list[i]);
    for (uint32_t i = 0; i < f->n_peers; i++) {
        if (!f->peers[i].pinned)
            continue;
        wk_buf_u16(out, f->peers[i].id);
        wk_buf_bytes(out, f->peers[i].uuid, WK_MEMBERS_UUID_BYTES);
    }
}

/* The founding goes on from the list that it began with, whatever the configuration says now. */
static int found_restore(struct wk_found *f, wkim_slice stored)
{
    struct wk_cursor c = wk_cursor(stored);

    if (wk_cursor_u8(&c) != FOUND_VERSION)
        return WKIM_EVERSION;
    const uint32_t n = wk_cursor_u16(&c);
    for (uint32_t i = 0; i < n && !c.bad; i++)
        if (found_list_add(f, wk_cursor_u16(&c)) != WKIM_OK)
            return WKIM_ECORRUPT;
    while (wk_cursor_left(&c) > 0 && !c.bad) {
        struct found_peer *p = found_peer(f, wk_cursor_u16(&c));
        const wkim_slice uuid = wk_cursor_bytes(&c, WK_MEMBERS_UUID_BYTES);
        if (!p || c.bad)
            return WKIM_ECORRUPT;
        memcpy(p->uuid, uuid.p, uuid.n);
        p->pinned = true;
    }
    f->gave_up = f->n_list == 0;
    f->stage = f->gave_up ? FOUND_EMPTY : FOUND_FOUNDING;
    return c.bad ? WKIM_ECORRUPT : WKIM_OK;
}

int wk_found_new(struct wk_found **out, const struct wk_found_options *opt, struct wkim_error *err)
{
    struct wk_found *f = wk_calloc(1, sizeof(*f));
    int rc = f ? WKIM_OK : WKIM_ENOMEM;

    if (!f)
        return wk_fail(err, rc, "no memory for the founding of the cluster");
    f->id = opt->id;
    f->stage = FOUND_EMPTY;
    WK_ASSERT(opt->n_last <= WK_MEMBERS_NODES_MAX);
    for (; f->n_last < opt->n_last; f->n_last++)
        f->last[f->n_last] = opt->last[f->n_last];
    if (opt->stored.n > 0)
        rc = found_restore(f, opt->stored);
    for (uint32_t i = 0; i < opt->n_list && opt->stored.n == 0 && rc == WKIM_OK; i++)
        rc = found_list_add(f, opt->list[i]);
    if (rc == WKIM_OK) {
        found_origin_set(f);
        *out = f;
        return WKIM_OK;
    }
    wk_free(f);
    if (rc == WKIM_ETOOBIG)
        return wk_fail(err, rc,
                       "cluster.initNodes names more than %u nodes: found the cluster "
                       "with fewer, the others join by cluster.seed",
                       WK_MEMBERS_NODES_MAX);
    return wk_fail(err, rc, "what was stored while the cluster was being founded is damaged");
}

void wk_found_free(struct wk_found *f)
{
    wk_free(f);
}

/* ---- what to do ------------------------------------------------------------------------------ */

static const struct found_peer *found_member(const struct wk_found *f, bool linked, bool *differ)
{
    const struct found_peer *to = NULL;

    *differ = false;
    for (uint32_t i = 0; i < f->n_peers; i++) {
        const struct found_peer *p = &f->peers[i];
        if (p->linked != linked || p->stage != FOUND_MEMBER)
            continue;
        /* Who takes part in a founding has a vote there: it leaves by wk_found_give_up. */
        if (f->stage == FOUND_FOUNDING && p->origin != f->origin)
            continue;
        if (to && memcmp(to->cluster, p->cluster, sizeof(p->cluster)) != 0)
            *differ = true;
        if (!to || p->id < to->id)
            to = p;
    }
    return *differ ? NULL : to;
}

/* The cluster to join: its node with the lowest id; NULL: none, or several (*differ).  One that is
 * out of reach is waited for: a second one founded meanwhile could never be merged with it. */
static const struct found_peer *found_cluster(const struct wk_found *f, bool *differ)
{
    const struct found_peer *to = found_member(f, true, differ);

    return to || *differ ? to : found_member(f, false, differ);
}

static void found_begin(struct wk_found *f)
{
    WK_ASSERT(f->stage == FOUND_EMPTY && !f->gave_up && found_elects(f, f->id));
    f->stage = FOUND_FOUNDING;
    f->store = f->tell = true;
    for (uint32_t i = 0; i < f->n_peers; i++)
        found_pin(f, &f->peers[i]);
}

bool wk_found_come(struct wk_found *f)
{
    if (f->stage != FOUND_EMPTY || !found_elects(f, f->id))
        return false;
    found_begin(f);
    return true;
}

bool wk_found_give_up(struct wk_found *f, bool followed)
{
    uint32_t elsewhere = 0;
    bool differ;

    if (f->stage != FOUND_FOUNDING || found_cluster(f, &differ) || differ)
        return false;
    for (uint32_t i = 0; i < f->n_peers; i++) {
        const struct found_peer *p = &f->peers[i];
        elsewhere += p->linked && p->stage == FOUND_MEMBER && found_elects(f, p->id);
    }
    if (!elsewhere || (followed && found_electors(f) - elsewhere > found_electors(f) / 2))
        return false;
    for (uint32_t i = 0; i < f->n_peers; i++)
        f->peers[i].pinned = false;
    f->stage = FOUND_EMPTY;
    f->n_list = 0;
    f->proceeds = false;
    f->gave_up = f->store = f->tell = true;
    found_origin_set(f);
    return true;
}

/* The one decision of an empty node: see the table in found.h. */
static enum found_decision found_decide(const struct wk_found *f)
{
    bool differ;
    const struct found_peer *member = found_cluster(f, &differ);

    if (member && member->linked)
        return FOUND_JOIN;
    if (f->stage == FOUND_FOUNDING)
        return FOUND_CREATE;
    if (differ || f->gave_up)
        return FOUND_WAIT;
    if (found_first_proceeding(f))
        return found_may_proceed_alone(f) ? FOUND_CREATE_ALONE : FOUND_WAIT;
    if (found_holds_back(f) || found_peer_holding_back(f))
        return FOUND_WAIT;
    if (found_is_chosen(f))
        return FOUND_CREATE_ALONE;
    const bool list_suffices = found_elects(f, f->id) && found_agreeing(f) > found_electors(f) / 2;

    return list_suffices ? FOUND_CREATE : FOUND_WAIT;
}

/* What holds whenever a node begins a new cluster. */
static void found_assert_safe(const struct wk_found *f)
{
    for (const struct found_peer *p = f->peers; p < f->peers + f->n_peers; p++) {
        WK_ASSERT(p->stage != FOUND_MEMBER || (f->proceeds && !p->linked));
        WK_ASSERT(!p->linked || !p->proceeds || (f->proceeds && f->id < p->id));
    }
    if (f->proceeds)
        return;
    for (uint32_t i = 0; i < f->n_last; i++)
        WK_ASSERT(f->last[i] == f->id || found_linked(f, f->last[i]));
    for (uint32_t i = 0; !f->n_last && i < f->n_list; i++)
        WK_ASSERT(f->list[i] == f->id || found_linked(f, f->list[i]));
}

bool wk_found_can_proceed(const struct wk_found *f, struct wk_note *awaited)
{
    *awaited = found_silent_members(f);
    if (!awaited->n_nodes)
        *awaited = found_missing_founders(f);
    return f->stage == FOUND_EMPTY && !f->gave_up && found_decide(f) == FOUND_WAIT &&
           !found_cluster_is_near(f);
}

void wk_found_proceed(struct wk_found *f)
{
    WK_ASSERT(f->stage == FOUND_EMPTY && !f->gave_up);
    for (struct found_peer *p = f->peers; p < f->peers + f->n_peers; p++)
        if (!p->linked)
            p->stage = FOUND_EMPTY;
    f->proceeds = f->tell = true;
}

void wk_found_next(struct wk_found *f, struct wk_found_next *out)
{
    bool differ;
    const struct found_peer *to = found_cluster(f, &differ);

    if (f->stage == FOUND_EMPTY && (to || differ))
        f->proceeds = false; /* the operator did not know of that cluster */
    const enum found_decision decision = found_decide(f);

    if (decision == FOUND_CREATE_ALONE) {
        f->list[0] = f->id;
        f->n_list = 1;
        found_origin_set(f);
    }
    if (f->stage == FOUND_EMPTY && (decision == FOUND_CREATE || decision == FOUND_CREATE_ALONE)) {
        found_assert_safe(f);
        found_begin(f);
    }
    *out = (struct wk_found_next){ .runs = f->stage == FOUND_FOUNDING,
                                   .drops = f->gave_up,
                                   .store = f->store,
                                   .tell = f->tell,
                                   .join = to ? to->id : 0 };
    for (uint32_t i = 0; out->runs && i < found_electors(f); i++)
        out->conf.voters[out->conf.n_voters++] = f->list[i]; /* all of generation 0 */
    f->tell = false;
}

bool wk_found_admits(const struct wk_found *f, uint16_t id)
{
    for (uint32_t i = 0; i < f->n_peers; i++)
        if (f->peers[i].id == id)
            return f->peers[i].origin == f->origin && found_elects(f, id);
    return false;
}

uint32_t wk_found_nodes(const struct wk_found *f, uint16_t *out, uint32_t *n)
{
    uint32_t there = 0;

    out[there++] = f->id;
    for (uint32_t i = 0; i < f->n_peers && there < WK_MEMBERS_NODES_MAX; i++)
        if (found_agrees(f, &f->peers[i]))
            out[there++] = f->peers[i].id;
    *n = there;
    for (uint32_t i = 0; i < f->n_list && *n < WK_MEMBERS_NODES_MAX; i++)
        if (!found_has(out, there, f->list[i]))
            out[(*n)++] = f->list[i];
    return there;
}

/* ---- what it waits for ----------------------------------------------------------------------- */

static void found_add_note(struct wk_notes *out, struct wk_note note)
{
    struct wk_note *n = wk_notes_add(out, note.kind);

    if (n)
        *n = note;
}

static void found_waits_lists(const struct wk_found *f, struct wk_notes *out)
{
    for (uint32_t i = 0; i < f->n_peers; i++) {
        const struct found_peer *p = &f->peers[i];
        const bool member = p->stage == FOUND_MEMBER;
        if (!p->linked || p->origin == f->origin || (member && f->stage == FOUND_EMPTY))
            continue;
        struct wk_note *n = wk_notes_add(out, member       ? WK_NOTE_FOUNDING_MEETS_CLUSTER
                                              : !p->n_list ? WK_NOTE_FOUNDING_LIST_MISSING
                                                           : WK_NOTE_FOUNDING_LISTS_DIFFER);
        if (!n)
            return;
        n->node = p->id;
        n->n_nodes = p->n_list;
        memcpy(n->nodes, p->list, sizeof(n->nodes));
    }
}

/* Why no cluster is created yet. */
static struct wk_note found_reason(const struct wk_found *f)
{
    const uint32_t need = found_electors(f) / 2 + 1, there = found_agreeing(f);
    const struct wk_note silent = found_silent_members(f);
    struct wk_note note = found_missing_founders(f);

    if (silent.n_nodes && f->stage == FOUND_EMPTY)
        return silent;
    if (f->n_list == 0)
        return (struct wk_note){ .kind = WK_NOTE_JOINING_WAITS_FOR_SEED };
    if (found_needs_whole_list(f) && note.n)
        return note;
    if (there < need) {
        note.n = need - there;
        return note;
    }
    if (f->stage == FOUND_EMPTY && found_peer_holding_back(f))
        return (struct wk_note){ .kind = WK_NOTE_FOUNDING_WAITS_WITH_NODE,
                                 .node = found_peer_holding_back(f) };
    note = (struct wk_note){ .kind = WK_NOTE_FOUNDING_ELECTS };
    for (uint32_t i = 0; i < found_electors(f); i++)
        found_name(&note, f->list[i]);
    return note;
}

void wk_found_waits(const struct wk_found *f, struct wk_notes *out)
{
    bool differ;
    const struct found_peer *to = found_cluster(f, &differ);

    if (differ && found_cluster_is_near(f)) {
        struct wk_note *n = wk_notes_add(out, WK_NOTE_FOUNDING_CLUSTERS_DIFFER);
        for (uint32_t i = 0; n && i < f->n_peers; i++)
            if (f->peers[i].linked && f->peers[i].stage == FOUND_MEMBER)
                found_name(n, f->peers[i].id);
        return;
    }
    if (to && (to->linked || f->stage == FOUND_FOUNDING)) {
        found_add_note(out, (struct wk_note){ .kind = WK_NOTE_JOINING_ASKS, .node = to->id });
        return;
    }
    found_add_note(out, found_reason(f));
    if (f->n_list > 0)
        found_waits_lists(f, out);
}
