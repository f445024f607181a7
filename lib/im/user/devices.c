/* Tokens and sign-outs of single devices.
 *
 * A user has a list of entries (device_store.c).  Each is a device that is signed in, a revocation,
 * or a floor.
 *
 * What always holds:
 * - Devices and revocations have separate bounds, so no sign-in pushes a revocation out.
 * - A token that a sign-out has ended never admits the device again.  When the oldest revocation
 *   has to go, its time raises the floor of its flag.  The floor counts as the revocation of every
 *   device without an entry, and a new entry inherits it.
 * - A device signed in later than it was revoked.  So an import can take the records in any order,
 *   and an old bundle revives nothing. */
#include "im/user/devices.h"

#include "im/outbox.h"
#include "im/user/user.h"

static uint64_t devices_later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* ---- the entries of one user ----------------------------------------------------------------- */

static struct im_device *devices_find(const struct im_devices_edit *e, uint64_t flag, wkim_slice id)
{
    for (struct im_device *d = e->all; d < e->all + e->n; d++) {
        if (d->flag == flag && wk_slice_eq(d->id, id))
            return d;
    }
    return NULL;
}

/* Replaces the entry with that flag and id, but never lowers the time of its revocation. */
static void devices_put(struct im_devices_edit *e, struct im_device d)
{
    struct im_device *old = devices_find(e, d.flag, d.id);

    if (old) {
        d.revoked_ms = devices_later(d.revoked_ms, old->revoked_ms);
        im_devices_remove(e, old);
    }
    e->all[e->n++] = d;
    im_devices_touch(e, &d);
}

static void devices_raise(struct im_devices_edit *e, struct im_device *d, uint64_t revoked_ms)
{
    d->revoked_ms = devices_later(d->revoked_ms, revoked_ms);
    im_devices_touch(e, d);
}

/* The highest floor of any flag, because the device's JWT may fit every flag. */
static uint64_t devices_floor(const struct im_devices_edit *e)
{
    uint64_t ms = 0;

    for (size_t i = 0; i < e->n; i++) {
        if (e->all[i].state == IM_DEVICE_FLOOR)
            ms = devices_later(ms, e->all[i].revoked_ms);
    }
    return ms;
}

/* ---- bounds ---------------------------------------------------------------------------------- */

static bool devices_is_revocation(const struct im_device *d)
{
    return d->state == IM_DEVICE_SIGNED_OUT || d->state == IM_DEVICE_BARRED;
}

/* Returns the oldest revocation if there are too many, and otherwise NULL. */
static struct im_device *devices_surplus_revocation(const struct im_devices_edit *e)
{
    struct im_device *oldest = NULL;
    size_t n = 0;

    for (size_t i = 0; i < e->n; i++) {
        struct im_device *d = &e->all[i];

        if (!devices_is_revocation(d))
            continue;
        n++;
        if (!oldest || d->revoked_ms < oldest->revoked_ms)
            oldest = d;
    }
    return n > IM_REVOCATIONS_MAX ? oldest : NULL;
}

static void devices_bound_revocations(struct im_devices_edit *e)
{
    for (struct im_device *oldest; (oldest = devices_surplus_revocation(e));) {
        const struct im_device dropped = *oldest;

        im_devices_remove(e, oldest);
        /* The floor does not count for the entries that this id has under other flags. */
        for (struct im_device *d = e->all; d < e->all + e->n; d++) {
            if (wk_slice_eq(d->id, dropped.id))
                devices_raise(e, d, dropped.revoked_ms);
        }
        devices_put(e, (struct im_device){ .flag = dropped.flag,
                                           .state = IM_DEVICE_FLOOR,
                                           .revoked_ms = dropped.revoked_ms });
    }
}

/* Returns the device that has to make room for a new one with this flag, or NULL. */
static struct im_device *devices_surplus_device(const struct im_devices_edit *e, uint64_t flag)
{
    struct im_device *oldest = NULL, *oldest_of_flag = NULL;
    size_t n = 0, n_of_flag = 0;

    for (struct im_device *d = e->all; d < e->all + e->n; d++) {
        if (d->state != IM_DEVICE_SIGNED_IN)
            continue;
        if (n++ == 0)
            oldest = d;
        if (d->flag == flag && n_of_flag++ == 0)
            oldest_of_flag = d;
    }
    if (n_of_flag > WKIM_DEVICES_OF_FLAG_MAX)
        return oldest_of_flag;
    return n > WKIM_DEVICES_MAX ? oldest : NULL;
}

static int devices_bound(struct im_devices_edit *e, uint64_t flag)
{
    struct im_device *evicted = devices_surplus_device(e, flag);

    if (!evicted)
        return WKIM_OK;
    const struct im_device was = *evicted;
    const struct im_device *floor = devices_find(e, was.flag, WK_LIT(""));

    im_devices_remove(e, evicted);
    if (was.revoked_ms > (floor ? floor->revoked_ms : 0))
        devices_put(e, (struct im_device){ .id = was.id,
                                           .flag = was.flag,
                                           .state = IM_DEVICE_SIGNED_OUT,
                                           .revoked_ms = was.revoked_ms });
    devices_bound_revocations(e);
    /* A device with a JWT has lost only its place in the list. */
    return was.digest.n ? im_push_store_end_device(e->registry, e->uid, (int)was.flag, was.id)
                        : WKIM_OK;
}

/* ---- sign-ins -------------------------------------------------------------------------------- */

static struct im_device_facts devices_facts(const struct im_devices_edit *e,
                                            const struct im_device *d)
{
    return im_device_facts_of(wk_buf_slice(&e->row), (uint8_t)d->flag, d->id);
}

/* The caller has set the revocation that a new entry inherits. */
static int devices_sign_in(struct im_devices_edit *e, struct im_device d)
{
    const struct im_device_facts before = devices_facts(e, &d);

    if (before.has_own)
        d.revoked_ms = before.own.revoked_ms;
    d.signed_in_ms =
        devices_later(d.signed_in_ms, devices_later(before.revoked_ms, d.revoked_ms) + 1);
    devices_put(e, d);
    const int rc = devices_bound(e, d.flag);
    if (rc != WKIM_OK || !d.digest.n)
        return rc;
    return im_device_note_flag(e->registry->is, e->registry->txn, e->uid, (uint8_t)d.flag,
                               d.signed_in_ms);
}

/* `wanted` says whether the change must be a sign-in, or must not. */
static int devices_decode(struct im_device_change *change, struct im_device *d, wkim_slice in,
                          enum im_device_state wanted)
{
    if (im_device_change_decode(change, in) != WKIM_OK)
        return WKIM_EPROTO;
    *d = im_device_of_change(change);
    const bool fits = wanted == IM_DEVICE_SIGNED_IN ? d->digest.n : devices_is_revocation(d);
    return fits && im_device_is_valid(d) ? WKIM_OK : WKIM_EPROTO;
}

enum wk_call_result im_device_set_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_device_change change;
    struct im_device d;

    c->code = devices_decode(&change, &d, wk_blob_slice(c->in), IM_DEVICE_SIGNED_IN);
    return c->code == WKIM_OK ? im_token_admit(is, c, change.uid) : WK_CALL_DONE;
}

int im_device_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_device_change change;
    struct im_device d;
    struct im_devices_edit e;

    if (devices_decode(&change, &d, cmd->in, IM_DEVICE_SIGNED_IN) != WKIM_OK)
        return WKIM_EPROTO;
    struct im_push_store registry = { .is = is, .txn = txn, .now_ms = d.signed_in_ms };
    int rc = im_devices_begin(&e, &registry, change.uid);

    d.revoked_ms = devices_floor(&e);
    if (rc == WKIM_OK)
        rc = devices_sign_in(&e, d);
    if (rc == WKIM_OK && d.level == WKIM_DEVICE_MASTER)
        rc = im_kick_note(is, txn, cmd, change.uid, (uint8_t)d.flag, WK_LIT(""));
    if (rc == WKIM_OK && d.level == WKIM_DEVICE_MASTER)
        rc = im_kick_note_device(is, txn, cmd, &change);
    return im_push_store_end(&registry, cmd, im_devices_end(&e, rc));
}

bool im_device_set_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_device_change change;

    if (im_device_change_decode(&change, cmd->in) == WKIM_OK) {
        im_master_note(is, change.uid);
        if (change.level == WKIM_DEVICE_MASTER)
            im_lock_out(is, change.uid,
                        &(struct im_lockout){ .loss = IM_LOSS_NEW_TOKEN,
                                              .flag = (int)change.flag,
                                              .spared = change.id });
    }
    return im_outbox_start(is, cmd);
}

/* A sign-out may have come between the check of the JWT and this command. */
static int devices_see_signed(struct im_devices_edit *e, const struct im_device_seen *seen,
                              struct im_device d)
{
    uint64_t revoked_ms;
    const int rc = im_revocation_in_round(e->registry->is, e->uid, seen->flag, &revoked_ms);

    revoked_ms = devices_later(revoked_ms, devices_facts(e, &d).revoked_ms);
    if (rc != WKIM_OK || (revoked_ms && seen->issued_ms <= revoked_ms))
        return rc;
    /* The floor of another flag must not revoke the JWT that has just passed. */
    d.revoked_ms = devices_floor(e);
    if (d.revoked_ms >= seen->issued_ms)
        d.revoked_ms = seen->issued_ms ? seen->issued_ms - 1 : 0;
    return devices_sign_in(e, d);
}

int im_device_seen_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_device_seen seen;
    struct im_devices_edit e;

    if (im_device_seen_decode(&seen, cmd->in) != WKIM_OK || !im_device_id_fits(seen.id))
        return WKIM_EPROTO;
    struct im_push_store registry = { .is = is, .txn = txn, .now_ms = seen.now_ms };
    struct im_device d = { .id = seen.id, .flag = seen.flag, .signed_in_ms = seen.now_ms };
    int rc = im_devices_begin(&e, &registry, seen.uid);
    const struct im_device *known = rc == WKIM_OK ? devices_find(&e, d.flag, d.id) : NULL;

    if (known && known->state == IM_DEVICE_SIGNED_IN) {
        d = *known;
        d.signed_in_ms = devices_later(d.signed_in_ms, seen.now_ms);
        devices_put(&e, d);
    } else if (rc == WKIM_OK && seen.is_signed) {
        rc = devices_see_signed(&e, &seen, d);
    }
    return im_push_store_end(&registry, cmd, im_devices_end(&e, rc));
}

/* ---- sign-outs ------------------------------------------------------------------------------- */

static int devices_flag_of(uint64_t flag)
{
    return flag == IM_ANY_FLAG ? IM_ALL_DEVICES : (int)flag;
}

/* Ends the sign-ins that `out` names, unless they are later than until_ms.  A bar lasts until the
 * device signs in again. */
static void devices_sign_out(struct im_devices_edit *e, struct im_device out, uint64_t until_ms)
{
    bool is_outdated = false;

    for (size_t i = e->n; i-- > 0;) {
        struct im_device *d = &e->all[i];

        if (!wk_slice_eq(d->id, out.id) || (out.flag != IM_ANY_FLAG && d->flag != out.flag))
            continue;
        const bool is_later = d->state == IM_DEVICE_SIGNED_IN && d->signed_in_ms > until_ms;
        if (is_later || d->state == IM_DEVICE_BARRED) {
            devices_raise(e, d, out.revoked_ms);
            is_outdated |= d->flag == out.flag;
        } else {
            out.revoked_ms = devices_later(out.revoked_ms, d->revoked_ms);
            im_devices_remove(e, d);
        }
    }
    if (!is_outdated)
        devices_put(e, out);
    devices_bound_revocations(e);
}

int im_device_out_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_device_change change;
    struct im_device d;
    struct im_devices_edit e;

    if (devices_decode(&change, &d, cmd->in, IM_DEVICE_SIGNED_OUT) != WKIM_OK)
        return WKIM_EPROTO;
    struct im_push_store registry = { .is = is, .txn = txn, .now_ms = d.revoked_ms };
    int rc = im_devices_begin(&e, &registry, change.uid);

    if (rc == WKIM_OK) {
        devices_sign_out(&e, d, UINT64_MAX);
        rc = im_kick_note_device(is, txn, cmd, &change);
    }
    if (rc == WKIM_OK)
        rc = im_push_store_end_device(&registry, change.uid, devices_flag_of(d.flag), d.id);
    return im_push_store_end(&registry, cmd, im_devices_end(&e, rc));
}

/* The call is answered as that of a sign-out of a whole flag. */
bool im_device_out_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_device_change change;
    struct im_device d;

    if (devices_decode(&change, &d, cmd->in, IM_DEVICE_SIGNED_OUT) != WKIM_OK)
        return true;
    (void)im_outbox_start(is, cmd);
    im_master_note(is, change.uid);
    cmd->call->number[1]++; /* Answers that come at once must not end the call. */
    im_lock_out(is, change.uid,
                &(struct im_lockout){ .loss = IM_LOSS_SIGN_OUT,
                                      .flag = devices_flag_of(d.flag),
                                      .device = d.id,
                                      .farewell = change.farewell });
    im_lock_out(
        is, change.uid,
        &(struct im_lockout){ .loss = IM_LOSS_REVOKED, .flag = IM_ALL_DEVICES, .device = d.id });
    im_lease_await(is, change.uid, cmd->call);
    return --cmd->call->number[1] == 0;
}

/* ---- imports --------------------------------------------------------------------------------- */

static int devices_import_sign_in(struct im_devices_edit *e, const struct im_device *d)
{
    const struct im_device *own = devices_find(e, d->flag, d->id);
    const struct im_device *of_any_flag = devices_find(e, IM_ANY_FLAG, d->id);
    const bool is_outdated =
        (own && devices_is_revocation(own) && own->revoked_ms >= d->signed_in_ms) ||
        (own && own->signed_in_ms > d->signed_in_ms) ||
        (of_any_flag && of_any_flag->revoked_ms >= d->signed_in_ms);

    if (is_outdated)
        return WKIM_OK;
    devices_put(e, *d);
    const int rc = devices_bound(e, d->flag);
    if (rc != WKIM_OK || !d->digest.n)
        return rc;
    return im_device_note_flag(e->registry->is, e->registry->txn, e->uid, (uint8_t)d->flag,
                               d->signed_in_ms);
}

int im_device_import(struct im_push_store *registry, wkim_slice change)
{
    struct im_device_change decoded;
    struct im_devices_edit e;

    if (im_device_change_decode(&decoded, change) != WKIM_OK)
        return WKIM_EPROTO;
    const struct im_device d = im_device_of_change(&decoded);
    if (!im_device_is_valid(&d))
        return WKIM_EPROTO;
    int rc = im_devices_begin(&e, registry, decoded.uid);

    if (rc == WKIM_OK && d.state == IM_DEVICE_SIGNED_IN)
        rc = devices_import_sign_in(&e, &d);
    else if (rc == WKIM_OK && d.state == IM_DEVICE_FLOOR)
        devices_put(&e, d);
    else if (rc == WKIM_OK)
        devices_sign_out(&e, d, d.revoked_ms);
    return im_devices_end(&e, rc);
}
