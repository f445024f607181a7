#include "im/deliver/tap.h"

#include "im/deliver/internal.h"

void im_tap_install(struct im *im, struct im_tap *tap)
{
    atomic_store(&im->tap, tap);
}

void im_tap_offer(struct im_tap *tap, struct im_slot *is, struct im_parcel *message)
{
    /* A new leader delivers recent messages again; its predecessor's observer has seen these. */
    if (message->quiet || (message->id && message->id <= is->announced))
        return;
    if (message->id > is->heard)
        is->heard = message->id;
    tap->observe(tap, im_parcel_ref(message));
}

const struct wk_record *im_tap_record(const struct im_parcel *message)
{
    return &message->record;
}

static struct wk_map_entry *tap_lookup(const struct im_parcel *message, const struct wk_map *uids,
                                       wkim_slice uid)
{
    return im_report_concerns(message, uid) ? wk_map_get(uids, uid) : NULL;
}

void im_tap_match(const struct im_parcel *message, const struct wk_map *uids,
                  void (*found)(void *user, struct wk_map_entry *entry), void *user)
{
    const struct im_members *members = message->members;
    struct im_members_at at = { 0 };
    struct wk_map_entry *entry;
    wkim_slice uid;

    for (uint8_t i = 0; i < message->channel.n_uids; i++) {
        entry = tap_lookup(message, uids, message->channel.uids[i]);
        if (entry && !(members && im_members_has(members, entry->key)))
            found(user, entry);
    }
    /* Walk the smaller of the two sets. */
    if (members && members->n > uids->count) {
        for (entry = wk_map_next(uids, NULL); entry; entry = wk_map_next(uids, entry))
            if (im_members_has(members, entry->key) && im_report_concerns(message, entry->key))
                found(user, entry);
        return;
    }
    while (members && im_members_next(members, &at, &uid)) {
        entry = tap_lookup(message, uids, uid);
        if (entry)
            found(user, entry);
    }
}

void im_tap_release(struct im_parcel *message)
{
    im_parcel_unref(message);
}
