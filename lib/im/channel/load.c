/* A loader builds a private channel object, which the shard adopts if the channel has not changed
 * meanwhile.  Every change needs the channel in memory, so channel.c sees them all. */
#include "im/channel/load.h"
#include "cluster/prefetch.h"
#include "im/channel/channel.h"
#include "im/channel/msgno.h"
#include "im/channel/tail.h"
#include "im/channel/waking.h"
#include "im/channel/watch.h"
#include "store/backend.h"

struct load {
    struct wk_fetch fetch;
    struct im_slot *is;
    struct im_watch watch;
    struct im_channel *ch;
    uint32_t parts;
    bool whole; /* otherwise the channel is in memory, and ch has a copy of its row */
    int rc;
};

/* Those of the parts that would have to be read. */
static uint32_t load_missing(const struct im_channel *ch, uint32_t parts)
{
    uint32_t missing = ch->last_seq && !ch->msgnos.loaded ? IM_PART_MSGNOS : 0;

    if (parts & IM_PART_RULES)
        parts |=
            (ch->row.n_allow ? 1u << WK_LIST_ALLOW : 0) | (ch->row.n_deny ? 1u << WK_LIST_DENY : 0);
    for (int list = WK_LIST_SUBSCRIBER; ch->row_stored && list < WK_LIST_KINDS; list++)
        missing |= ch->lists[list] ? 0 : 1u << list;
    return parts & missing;
}

static void load_read(struct wk_fetch *f)
{
    struct load *l = WK_CONTAINER(f, struct load, fetch);
    struct im_tail tail = { .fingerprint = im_msgno_fingerprint };
    struct im_slot reader = { .im = l->is->im, .slot = l->is->slot, .tail = &tail };
    int rc = l->whole ? im_channel_read(&reader, l->ch) : WKIM_OK;
    const uint32_t parts = load_missing(l->ch, l->parts);

    if (rc == WKIM_OK && parts & IM_PART_MSGNOS)
        rc = im_msgnos_read(&reader, l->ch);
    for (uint8_t list = WK_LIST_SUBSCRIBER; rc == WKIM_OK && list < WK_LIST_KINDS; list++) {
        if (parts & 1u << list)
            rc = im_channel_read_list(&reader, l->ch, list);
    }
    l->ch->msgnos.is = l->is;
    l->rc = rc;
}

/* A part that the shard has read for itself meanwhile may have changed since, and stays. */
static void load_adopt_parts(struct im_slot *is, struct im_channel *from)
{
    const struct wk_channel_key key = im_channel_key(from);
    struct im_channel *to = im_channel_peek(is, &key);

    if (!to)
        return;
    if (from->msgnos.loaded && !to->msgnos.loaded && from->last_seq == to->last_seq) {
        const struct im_msgnos unused = to->msgnos;

        is->msgno_bytes += im_msgnos_bytes(&from->msgnos) - im_msgnos_bytes(&unused);
        to->msgnos = from->msgnos;
        from->msgnos = unused;
    }
    if (from->lists[WK_LIST_SUBSCRIBER] && !to->lists[WK_LIST_SUBSCRIBER]) {
        im_attributes_forget(to);
        to->attributes = from->attributes;
        from->attributes = NULL;
    }
    for (int list = 0; list < WK_LIST_KINDS; list++) {
        if (from->lists[list] && !to->lists[list])
            to->lists[list] = im_members_ref(from->lists[list]);
    }
    im_channel_weigh(is, to);
}

static void load_end(struct wk_fetch *f)
{
    struct load *l = WK_CONTAINER(f, struct load, fetch);
    const bool usable = l->watch.valid && l->rc == WKIM_OK;

    if (l->watch.valid)
        im_watches_end(l->is, l->ch);
    for (int list = 0; list < WK_LIST_KINDS; list++)
        wk_count(&l->is->count->lists[1], l->ch->lists[list] != NULL);
    if (usable && !l->whole)
        load_adopt_parts(l->is, l->ch);
    if (!usable || !l->whole || im_channel_insert(l->is, l->ch) != WKIM_OK)
        im_channel_free(l->ch);
    wk_free(l);
}

/* True for most new channels, which the filters rule out. */
static bool load_is_needless(const struct im_slot *is, const struct wk_channel_key *key)
{
    struct wk_store *cached = wk_slot_store(is->slot)->cached;
    struct wk_row_channel row;
    uint64_t seq;

    return wk_channel_get(cached, wk_slot_id(is->slot), key, &row) == WKIM_ENOTFOUND &&
           wk_message_last_seq(cached, wk_slot_id(is->slot), key, 0, &seq) == WKIM_ENOTFOUND;
}

/* True: it has taken ch. */
static bool load_begin(struct im_slot *is, struct im_channel *ch, bool whole, uint32_t parts)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct im_watch *watch = im_watch_newest(is, ch);
    struct load *other = watch ? WK_CONTAINER(watch, struct load, watch) : NULL;

    if (other && !other->fetch.wait) {
        other->parts |= parts;
        return false;
    }
    struct load *l = whole && load_is_needless(is, &key) ? NULL : wk_malloc(sizeof(*l));
    if (!l)
        return false;
    *l = (struct load){ .fetch = { .read = load_read, .end = load_end },
                        .is = is,
                        .ch = ch,
                        .parts = parts,
                        .whole = whole,
                        .rc = WKIM_ESTOPPED };
    im_watch_begin(is, &l->watch, ch);
    wk_prefetch_add(is->slot, &l->fetch);
    return true;
}

struct im_channel *im_channel_want(struct im_slot *is, const struct wk_channel_key *key,
                                   uint32_t parts)
{
    struct im_channel *present = im_channel_peek(is, key);

    if (present)
        parts = load_missing(present, parts);
    if (present && !parts)
        return present;
    struct im_channel *ch = im_channel_new(key);
    if (ch && present)
        im_channel_copy_head(ch, present);
    if (ch && !load_begin(is, ch, !present, parts))
        im_channel_free(ch);
    return NULL;
}
