/* A restored copy has the records of the original, and finds the same files due or erased.  If it
 * is given the original's folder or bucket, its deletions destroy files that live messages carry.
 * So the place holds a mark that names one cluster, which keeps renewing it.
 *
 * A cluster gets a new id with each restore or recovery, and when its data directory was copied.
 * It then watches the mark.  A renewal proves that it is a copy.  A whole lease of silence lets it
 * take over, and if the original does return, the two dispute the place until the operator chooses.
 * A clone of a whole disk keeps the id, and gives itself away by the count of renewals.
 *
 * What always holds:
 *   - A cluster deletes only while its record says that it owns the place, and the mark agrees.
 *   - A cluster that watches, a copy and a rehearsal write nothing that would disturb the owner.
 *   - Silence counts only if the owner has promised renewals.  No wall clock is asked. */
#include "node/files/claim.h"

#include "base/hash.h"

#define RENEWALS_PER_LEASE 60
#define PERIOD_MS_MIN 200

/* ---- the mark -------------------------------------------------------------------------------- */

uint64_t wk_claim_period_ms(const struct wk_owner_mark *m)
{
    const uint64_t ms = m->lease_s * 1000 / RENEWALS_PER_LEASE;

    return ms < PERIOD_MS_MIN ? PERIOD_MS_MIN : ms;
}

/* ---- the record ------------------------------------------------------------------------------ */

static const bool allowed_moves[IM_TENURE_ROLES][IM_TENURE_ROLES] = {
    [IM_TENURE_WATCHES] = { [IM_TENURE_OWNS] = true, [IM_TENURE_IS_COPY] = true },
    [IM_TENURE_OWNS] = { [IM_TENURE_DISPUTES] = true, [IM_TENURE_IS_COPY] = true },
    [IM_TENURE_IS_COPY] = { [IM_TENURE_OWNS] = true },
    [IM_TENURE_DISPUTES] = { [IM_TENURE_OWNS] = true, [IM_TENURE_IS_COPY] = true },
};

static void claim_move(struct im_tenure *r, enum im_tenure_role to)
{
    WK_ASSERT(r->role == to || allowed_moves[r->role][to]);
    r->role = (uint8_t)to;
}

/* A cluster below level 9 had no record, and wrote this id into the mark. */
static uint64_t claim_id_of_epoch(uint64_t epoch)
{
    return wk_hash64("owner", 5, epoch) | 2;
}

/* The record with which the decision begins. */
static struct im_tenure claim_record(const struct wk_claim_facts *f)
{
    struct im_tenure r = f->record;
    const bool is_first = !r.id;
    const bool owned_elsewhere = f->is_moved && r.role == IM_TENURE_OWNS;

    if (is_first) {
        const bool may_have_marked = f->is_upgraded || f->epoch;

        r.id = may_have_marked && !f->is_moved ? claim_id_of_epoch(f->epoch) : f->fresh[0];
        r.role = f->is_original ? IM_TENURE_OWNS : IM_TENURE_WATCHES;
    } else if (r.epoch != f->epoch || owned_elsewhere) {
        r.former = r.id;
        r.id = f->fresh[0];
        r.role = IM_TENURE_WATCHES;
        r.replaces = r.dismisses = 0;
    }
    const bool is_named = f->has_mark && f->mark.owner == r.id && !f->is_moved;

    if (is_named && is_first)
        r.role = IM_TENURE_OWNS;
    r.format = IM_TENURE_FORMAT;
    r.epoch = f->epoch;
    return r;
}

/* Whether there are files that a place must have in order to be the cluster's. */
static bool claim_expects_files(const struct wk_claim_facts *f, const struct im_tenure *r)
{
    if (r->role == IM_TENURE_OWNS)
        return r->is_marked;
    return f->has_records && (r->is_marked || (f->epoch && !f->is_bucket));
}

bool wk_claim_may_create(const struct wk_claim_facts *f)
{
    struct wk_claim_facts without_place = *f;

    without_place.has_mark = false;
    const struct im_tenure r = claim_record(&without_place);

    return !claim_expects_files(f, &r);
}

bool wk_claim_is_named(const struct wk_claim_facts *f)
{
    const struct im_tenure r = claim_record(f);

    return r.role == IM_TENURE_OWNS && (f->mark.owner == r.id || f->mark.beat == r.replaces);
}

/* The note of a restore is for the cluster that it has made, and not for an empty one. */
static enum wk_filled claim_filled(const struct wk_claim_facts *f, const struct im_tenure *r)
{
    return f->epoch && r->role == IM_TENURE_WATCHES ? f->filled : WK_FILLED_NOT;
}

static bool claim_is_elsewhere(const struct wk_claim_facts *f, const struct im_tenure *r)
{
    if (!claim_expects_files(f, r) || claim_filled(f, r))
        return false;
    if (f->has_mark)
        return r->is_marked && f->mark.place != r->place && f->mark.beat != r->replaces;
    return !r->replaces && (r->is_marked || f->is_empty);
}

/* Whether no other cluster can have files in the place. */
static bool claim_is_free(const struct wk_claim_facts *f, const struct im_tenure *r)
{
    if (f->has_mark) {
        /* The mark's cluster had no file there, and would have renewed the mark at a start. */
        if (claim_filled(f, r) == WK_FILLED_VACANT && f->mark.level >= WK_MARK_PROMISING_LEVEL)
            return true;
        /* These nodes made the folder as an empty cluster, and a restore has filled it since. */
        return r->role != IM_TENURE_OWNS && f->mark.owner == f->held_id &&
               f->mark.place != r->place && (!f->is_empty || !f->has_records);
    }
    if (f->is_new)
        return true;
    if (r->role != IM_TENURE_WATCHES || claim_is_elsewhere(f, r))
        return false;
    /* Clients fill a bucket without the node, so its first files may come before its mark. */
    return f->is_empty || (f->is_bucket && !f->epoch && f->has_records);
}

/* ---- decisions ------------------------------------------------------------------------------- */

#define NO_MARK UINT64_MAX /* for im_tenure.replaces */

static void claim_take(const struct wk_claim_facts *f, struct im_tenure *r)
{
    claim_move(r, IM_TENURE_OWNS);
    r->replaces = f->has_mark ? f->mark.beat : NO_MARK;
    if (f->has_mark && f->mark.place != WK_MARK_DAMAGED)
        r->place = f->mark.place;
}

/* The place gets the id that the cluster's backups have, so a further restore recognises it. */
static void claim_take_free(const struct wk_claim_facts *f, struct im_tenure *r)
{
    const uint64_t place = r->place;

    claim_take(f, r);
    if (r->is_marked)
        r->place = place;
}

/* The other side of a dispute learns from the mark that it has lost.  Outside a dispute, a cluster
 * that still runs is not dismissed, because the operator may have taken it for dead. */
static void claim_choose(const struct wk_claim_facts *f, struct im_tenure *r)
{
    r->dismisses = 0;
    if (f->has_mark && r->role == IM_TENURE_DISPUTES)
        r->dismisses = f->mark.owner;
    else if (f->has_mark && r->role == IM_TENURE_OWNS)
        r->dismisses = f->mark.rival;
    r->id = f->fresh[0];
    claim_take(f, r);
}

static void claim_write(const struct wk_claim_facts *f, struct wk_claim *c)
{
    c->writes_mark = true;
    c->mark.place = c->record.place;
    c->mark.owner = c->record.id;
    c->mark.renewals = c->record.renewals;
    c->mark.beat = f->fresh[1];
    c->mark.level = f->level;
}

static void claim_as_rival(const struct wk_claim_facts *f, struct wk_claim *c)
{
    c->state = WK_CLAIM_DISPUTED;
    if (f->has_mark && !f->mark.rival) {
        c->mark.rival = c->record.id;
        c->writes_mark = true;
    }
}

static void claim_as_owner(const struct wk_claim_facts *f, struct wk_claim *c)
{
    struct im_tenure *r = &c->record;
    const struct wk_owner_mark *m = &f->mark;
    const bool is_replaced = f->has_mark && m->beat == r->replaces;

    if (!f->has_mark || is_replaced) {
        r->place = r->place ? r->place : f->fresh[2];
        c->mark.rival = 0;
        c->mark.dismissed = r->dismisses;
        claim_write(f, c);
        /* Without any mark the owner deletes, because a full disk may leave no room for one. */
        c->state = is_replaced ? WK_CLAIM_UNKNOWN : WK_CLAIM_OWNER;
        return;
    }
    if (m->owner != r->id || m->renewals > r->renewals) {
        claim_move(r, IM_TENURE_DISPUTES);
        r->id = f->fresh[0];
        r->replaces = 0;
        claim_as_rival(f, c);
        return;
    }
    r->place = m->place;
    r->is_marked = true;
    r->replaces = 0;
    c->state = m->rival ? WK_CLAIM_DISPUTED : WK_CLAIM_OWNER;
    if (f->renews_now || f->silent_ms >= wk_claim_period_ms(m) || m->level < f->level) {
        r->renewals++;
        claim_write(f, c);
    }
}

static void claim_as_watcher(const struct wk_claim_facts *f, struct wk_claim *c)
{
    struct im_tenure *r = &c->record;
    const struct wk_owner_mark *m = &f->mark;

    c->state = WK_CLAIM_UNPROVEN;
    if (!f->has_mark)
        return;
    /* One of the cluster's own nodes may have been renewing the mark when the id changed. */
    const bool is_own_renewal = m->owner == r->former && m->renewals <= r->renewals;

    r->place = m->place;
    if (f->was_renewed && !is_own_renewal) {
        claim_move(r, IM_TENURE_IS_COPY);
        c->state = WK_CLAIM_COPY;
    } else if (m->level < WK_MARK_PROMISING_LEVEL || m->rival) {
        c->state = WK_CLAIM_UNPROVEN;
    } else if (f->silent_ms < m->lease_s * 1000) {
        c->state = WK_CLAIM_WAITS;
    } else {
        claim_take(f, r);
        claim_as_owner(f, c);
    }
}

struct wk_claim wk_claim_decide(const struct wk_claim_facts *f)
{
    struct wk_claim c = { .record = claim_record(f), .mark = { .lease_s = WK_CLAIM_LEASE_S } };
    struct im_tenure *r = &c.record;

    if (f->is_rehearsal)
        return (struct wk_claim){ .state = WK_CLAIM_REHEARSAL, .record = f->record };
    if (f->has_mark)
        c.mark = f->mark;
    if (f->is_chosen) {
        claim_choose(f, r);
    } else if (claim_is_free(f, r)) {
        claim_take_free(f, r);
    } else if (claim_is_elsewhere(f, r)) {
        c.state = WK_CLAIM_ELSEWHERE;
        return c;
    } else if (f->has_mark && f->mark.dismissed == r->id && f->mark.owner != r->id) {
        claim_move(r, IM_TENURE_IS_COPY);
    }
    switch (r->role) {
    case IM_TENURE_WATCHES: claim_as_watcher(f, &c); break;
    case IM_TENURE_OWNS: claim_as_owner(f, &c); break;
    case IM_TENURE_DISPUTES: claim_as_rival(f, &c); break;
    default: c.state = WK_CLAIM_COPY;
    }
    WK_ASSERT(c.state != WK_CLAIM_OWNER || r->role == IM_TENURE_OWNS);
    WK_ASSERT(!c.writes_mark || r->role == IM_TENURE_OWNS || r->role == IM_TENURE_DISPUTES);
    return c;
}
