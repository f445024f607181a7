#include "im/channel/waking.h"

#define ATTRIBUTES 3 /* An attribute is the bit 1 << i. */
_Static_assert(WK_MEMBER_ATTRIBUTES == (1 << ATTRIBUTES) - 1, "each attribute has a list");

/* Both lists are counted, so `all` stays as it is, and a changed list is another one. */
struct followers {
    struct im_members *all, *following;
};

struct im_attributes {
    struct im_members *having[ATTRIBUTES]; /* NULL: nobody has it. */
    struct followers cached[2][2];         /* By in_thread and is_event. */
};

/* ---- attributes ------------------------------------------------------------------------------ */

static void waking_forget_followers(struct followers *f)
{
    im_members_unref(f->all);
    im_members_unref(f->following);
    *f = (struct followers){ 0 };
}

static void waking_forget_cached(struct im_attributes *a)
{
    for (int thread = 0; thread < 2; thread++) {
        for (int event = 0; event < 2; event++)
            waking_forget_followers(&a->cached[thread][event]);
    }
}

void im_attributes_forget(struct im_channel *ch)
{
    struct im_attributes *a = ch->attributes;

    if (!a)
        return;
    waking_forget_cached(a);
    for (int i = 0; i < ATTRIBUTES; i++)
        im_members_unref(a->having[i]);
    wk_free(a);
    ch->attributes = NULL;
}

int im_attributes_copy(struct im_channel *to, const struct im_channel *from)
{
    im_attributes_forget(to);
    if (!from->attributes)
        return WKIM_OK;
    to->attributes = wk_calloc(1, sizeof(*to->attributes));
    if (!to->attributes)
        return WKIM_ENOMEM;
    for (int i = 0; i < ATTRIBUTES; i++) {
        struct im_members *m = from->attributes->having[i];

        to->attributes->having[i] = m ? im_members_ref(m) : NULL;
    }
    return WKIM_OK;
}

uint8_t im_attributes_of(const struct im_channel *ch, wkim_slice uid)
{
    unsigned attributes = 0;

    for (int i = 0; ch->attributes && i < ATTRIBUTES; i++) {
        const struct im_members *m = ch->attributes->having[i];

        if (m && im_members_has(m, uid))
            attributes |= 1u << i;
    }
    return (uint8_t)attributes;
}

int im_attributes_note(struct im_slot *is, struct im_channel *ch, wkim_slice uid,
                       uint8_t attributes)
{
    if (!ch->attributes && !attributes)
        return WKIM_OK;
    if (!ch->attributes && !(ch->attributes = wk_calloc(1, sizeof(*ch->attributes))))
        return WKIM_ENOMEM;
    waking_forget_cached(ch->attributes);
    for (int i = 0; i < ATTRIBUTES; i++) {
        struct im_members **m = &ch->attributes->having[i];
        const bool has = attributes & 1u << i;
        int rc = has && !*m ? im_members_new(m) : WKIM_OK;

        if (rc == WKIM_OK && *m)
            rc =
                has ? im_members_add(m, wk_slot_cluster(is->slot), uid) : im_members_remove(m, uid);
        if (rc < 0)
            return rc;
    }
    return WKIM_OK;
}

/* ---- waking ---------------------------------------------------------------------------------- */

/* An agent that may write follows no thread, or every reply would make it answer there. */
static bool waking_follows(uint8_t attributes, bool in_thread)
{
    const bool may_answer = attributes & WK_MEMBER_AGENT && !(attributes & WK_MEMBER_READ_ONLY);

    return !(attributes & WK_MEMBER_TARGETED) && !(in_thread && may_answer);
}

static int waking_find_followers(const struct im_channel *ch, struct followers *f,
                                 struct im_members *all, bool in_thread)
{
    struct im_members_at at = { 0 };
    wkim_slice uid;

    if (f->all == all)
        return WKIM_OK;
    waking_forget_followers(f);
    *f = (struct followers){ im_members_ref(all), im_members_ref(all) };
    while (im_members_next(all, &at, &uid)) {
        if (!waking_follows(im_attributes_of(ch, uid), in_thread) &&
            im_members_remove(&f->following, uid) < 0) {
            waking_forget_followers(f);
            return WKIM_ENOMEM;
        }
    }
    return WKIM_OK;
}

int im_waking_select(struct im_slot *is, struct im_channel *ch, const struct im_waking *w,
                     struct im_members **members)
{
    struct im_members *all = *members;
    int rc = WKIM_OK;

    WK_ASSERT(ch->lists[WK_LIST_SUBSCRIBER]);
    if (!all || !ch->attributes)
        return WKIM_OK;
    if (!w->routing.wake_all) {
        struct followers *f = &ch->attributes->cached[w->in_thread][w->is_event];

        rc = waking_find_followers(ch, f, all, w->in_thread);
        if (rc != WKIM_OK)
            return rc;
        *members = im_members_ref(f->following);
        for (struct wk_cursor c = wk_cursor(w->routing.wake_uids); rc >= 0 && wk_cursor_left(&c);) {
            const wkim_slice uid = wk_cursor_str(&c);

            if (im_members_has(all, uid))
                rc = im_members_add(members, wk_slot_cluster(is->slot), uid);
        }
        im_members_unref(all);
    }
    if (rc >= 0 && im_attributes_of(ch, w->sender) & WK_MEMBER_AGENT)
        rc = im_members_remove(members, w->sender);
    return rc < 0 ? rc : WKIM_OK;
}

void im_waking_list_woken(const struct im_channel *ch, const struct im_waking *w,
                          const struct im_members *members, struct wk_buf *uids)
{
    struct im_members_at at = { 0 };
    wkim_slice uid;

    while (members && im_members_next(members, &at, &uid)) {
        if (wk_routing_names(&w->routing, uid) && !wk_slice_eq(uid, w->sender) &&
            !waking_follows(im_attributes_of(ch, uid), w->in_thread))
            wk_buf_str(uids, uid);
    }
}
