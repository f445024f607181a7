#include "im/deliver/mirror.h"
#include "base/hash.h"

#define MEMBERS_MAX 500000 /* of all lists of a line, unless one alone has more */

/* ---- the sender ------------------------------------------------------------------------------ */

struct im_mirror_out {
    uint64_t row, uses;
    uint64_t members; /* of all lists */
    struct mirror_place {
        struct im_members *list; /* counted, so it does not change; NULL: the place is empty */
        uint64_t channel_sum, slots_sum;
        uint64_t used;           /* `uses` at that time; 0: it is empty */
    } places[IM_MIRROR_LISTS];
};

static void mirror_empty(struct im_mirror_out *out, struct mirror_place *p)
{
    out->members -= p->list ? p->list->n : 0;
    im_members_unref(p->list);
    *p = (struct mirror_place){ 0 };
}

static void mirror_empty_all(struct im_mirror_out *out)
{
    for (uint32_t i = 0; i < IM_MIRROR_LISTS; i++)
        mirror_empty(out, &out->places[i]);
}

/* That of the channel, else the one that was not used for the longest time.  Channels with the
 * same sum only get longer changes. */
static struct mirror_place *mirror_place_of(struct im_mirror_out *out,
                                            const struct im_mirror_use *u)
{
    const wkim_slice id = u->parcel->channel.base; /* commands have the list of their channel */
    const uint64_t channel_sum = wk_hash64(id.p, id.n, u->parcel->channel.channel_type);
    struct mirror_place *oldest = out->places;

    for (struct mirror_place *p = out->places; p < out->places + IM_MIRROR_LISTS; p++) {
        if (p->list && p->channel_sum == channel_sum && p->slots_sum == u->slots_sum)
            return p;
        if (p->used < oldest->used)
            oldest = p;
    }
    mirror_empty(out, oldest);
    oldest->channel_sum = channel_sum;
    oldest->slots_sum = u->slots_sum;
    return oldest;
}

/* For n more members. */
static void mirror_make_room(struct im_mirror_out *out, const struct mirror_place *spared,
                             uint32_t n)
{
    while (out->members + n > MEMBERS_MAX) {
        struct mirror_place *oldest = NULL;
        for (struct mirror_place *p = out->places; p < out->places + IM_MIRROR_LISTS; p++) {
            if (p != spared && p->list && (!oldest || p->used < oldest->used))
                oldest = p;
        }
        if (!oldest)
            return;
        mirror_empty(out, oldest);
    }
}

static uint64_t mirror_kept(const struct im_mirror_out *out)
{
    uint64_t kept = 0;

    for (uint32_t i = 0; i < IM_MIRROR_LISTS; i++)
        kept |= (uint64_t)(out->places[i].list != NULL) << i;
    return kept;
}

struct mirror_change {
    const bool *slots;
    struct wk_buf added, removed;
};

static void mirror_note(void *arg, const struct im_member *m, wkim_slice uid, bool added)
{
    struct mirror_change *c = arg;

    if (c->slots[m->slot])
        wk_buf_str(added ? &c->added : &c->removed, uid);
}

void im_mirror_put(struct im_mirror_out **outp, const struct im_mirror_use *u, struct wk_buf *b)
{
    struct mirror_change change = { u->slots, WK_BUF_INIT, WK_BUF_INIT };
    struct im_members *list = u->parcel->members;
    struct im_mirror_out *out = *outp ? *outp : wk_calloc(1, sizeof(*out));

    *outp = out;
    if (!out) {
        b->oom = true;
        return;
    }
    if (out->row != u->row)
        mirror_empty_all(out);
    out->row = u->row;
    struct mirror_place *p = mirror_place_of(out, u);
    out->members -= p->list ? p->list->n : 0;
    mirror_make_room(out, p, list->n);
    im_members_diff(p->list, list, mirror_note, &change);
    wk_buf_u64(b, mirror_kept(out));
    wk_buf_u8(b, (uint8_t)(p - out->places));
    wk_buf_str(b, wk_buf_slice(&change.added));
    wk_buf_str(b, wk_buf_slice(&change.removed));
    b->oom |= change.added.oom || change.removed.oom;
    wk_buf_fini(&change.added);
    wk_buf_fini(&change.removed);
    (void)im_members_ref(list);
    im_members_unref(p->list);
    p->list = list;
    p->used = ++out->uses;
    out->members += list->n;
}

void im_mirror_out_free(struct im_mirror_out *out)
{
    if (out)
        mirror_empty_all(out);
    wk_free(out);
}

/* ---- the receiver ---------------------------------------------------------------------------- */

/* What a shard of another node, or of this one, has sent. */
struct mirror_in {
    struct wk_list link; /* im_shard.mirrors */
    uint32_t slot;
    uint16_t node;
    struct im_members *lists[IM_MIRROR_LISTS]; /* counted; NULL: the place is empty */
};

static struct mirror_in *mirror_in_of(struct im *im, const struct wk_call *c)
{
    struct wk_list *all = &im->shards[wk_cluster_shard_of(im->opt.cluster, c->slot)->index].mirrors;
    struct mirror_in *in;

    for (struct wk_list *n = all->next; n != all; n = n->next) {
        in = WK_CONTAINER(n, struct mirror_in, link);
        if (in->node == c->node && in->slot == c->slot)
            return in;
    }
    in = wk_calloc(1, sizeof(*in));
    if (!in)
        return NULL;
    in->node = c->node;
    in->slot = c->slot;
    wk_list_push(all, &in->link);
    return in;
}

static void mirror_keep_only(struct mirror_in *in, uint64_t kept)
{
    for (uint32_t i = 0; i < IM_MIRROR_LISTS; i++) {
        if (kept >> i & 1)
            continue;
        im_members_unref(in->lists[i]);
        in->lists[i] = NULL;
    }
}

static int mirror_apply(struct im *im, struct im_members **list, wkim_slice uids, bool add)
{
    struct wk_cursor c = wk_cursor(uids);

    while (wk_cursor_left(&c)) {
        const wkim_slice uid = wk_cursor_str(&c);
        if (c.bad || uid.n > WK_UID_BYTES_MAX)
            return WKIM_EPROTO;
        const int rc =
            add ? im_members_add(list, im->opt.cluster, uid) : im_members_remove(list, uid);
        if (rc < 0)
            return rc;
    }
    return WKIM_OK;
}

int im_mirror_take(struct im *im, const struct wk_call *c, wkim_slice change,
                   struct im_members **out)
{
    struct wk_cursor cur = wk_cursor(change);
    const uint64_t kept = wk_cursor_u64(&cur);
    const uint8_t place = wk_cursor_u8(&cur);
    const wkim_slice added = wk_cursor_str(&cur), removed = wk_cursor_str(&cur);
    struct mirror_in *in = mirror_in_of(im, c);
    int rc = WKIM_OK;

    if (!in)
        return WKIM_ENOMEM;
    if (cur.bad || place >= IM_MIRROR_LISTS || (kept >> place & 1 && !in->lists[place]))
        return WKIM_EPROTO;
    mirror_keep_only(in, kept);
    struct im_members **list = &in->lists[place];
    if (!*list)
        rc = im_members_new(list);
    if (rc == WKIM_OK)
        rc = mirror_apply(im, list, removed, false);
    if (rc == WKIM_OK)
        rc = mirror_apply(im, list, added, true);
    if (rc == WKIM_OK)
        *out = im_members_ref(*list);
    return rc;
}

void im_mirrors_free(struct im *im)
{
    struct wk_list *n;

    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        while ((n = wk_list_pop(&im->shards[i].mirrors))) {
            struct mirror_in *in = WK_CONTAINER(n, struct mirror_in, link);
            mirror_keep_only(in, 0);
            wk_free(in);
        }
    }
}
