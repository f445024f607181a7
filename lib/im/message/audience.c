#include "im/message/audience.h"
#include "im/message/internal.h"

struct im_audience {
    struct im_source_ask ask;
    struct im_slot *is;
    struct wk_call *call;
    im_read_fn then;
    wkim_channel_id id;
};

static void audience_answered(struct wk_call *question)
{
    const struct im_audience *a = question->mark;

    if (question->code == WKIM_ENOTLEADER)
        a->call->code = question->code;
    a->then(a->is, a->call);
}

int im_audience_start(struct im_audience **out, struct im_slot *is, struct wk_call *c,
                      const struct wk_channel_key *key, im_read_fn then)
{
    if (!is->leads && !is->im->alone)
        return WKIM_ENOTLEADER;
    struct im_audience *a = *out = wk_malloc(sizeof(*a));
    if (!a)
        return WKIM_ENOMEM;
    *a = (struct im_audience){ .ask = { .key = *key, .action = WKIM_ACTION_READ },
                               .is = is,
                               .call = c,
                               .then = then,
                               .id = im_key_id(key) };
    wk_call_init(&a->ask.call, IM_ACCESS, NULL, audience_answered);
    a->ask.call.mark = a;
    im_source_ask(is, &a->ask);
    return WKIM_OK;
}

void im_audience_free(struct im_audience *a)
{
    if (a)
        im_known_fini(&a->ask.known);
    wk_free(a);
}

int im_audience_subscribers(const struct im_audience *a, const struct im_members **out)
{
    *out = a->ask.known.lists[WK_LIST_SUBSCRIBER];
    return a->ask.call.code != WKIM_OK || a->ask.known.failed ? WKIM_EBUSY : WKIM_OK;
}

static int audience_stop(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    (void)arg;
    (void)uid;
    (void)row;
    return WKIM_EDENIED;
}

/* The members that a data source names are put on record before each message, unless the channel
 * is large.  Without a record, those of now count. */
static int audience_had_joined(const struct im_audience *a, const struct wk_row_channel *row,
                               wkim_slice uid, uint64_t seq)
{
    const struct im_members *told = a->ask.known.lists[WK_LIST_SUBSCRIBER];
    const uint8_t list = told ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER;
    struct wk_store *store = wk_slot_store(a->is->slot);
    const uint32_t slot = wk_slot_id(a->is->slot);
    struct wk_row_member member;

    for (uint8_t i = 0; i < a->id.n_uids; i++) {
        if (wk_slice_eq(uid, a->id.uids[i]))
            return WKIM_OK;
    }
    const int rc = wk_member_get(store, slot, &a->ask.key, list, uid, &member);
    if (rc != WKIM_ENOTFOUND)
        return rc == WKIM_OK && member.join_seq > seq ? WKIM_EDENIED : rc;
    if (!told || !im_members_has(told, uid))
        return WKIM_EDENIED;
    if (!im_known_is_recorded(&a->ask.known, a->ask.key.type, row) || !im_known_fits(told))
        return WKIM_OK;
    return wk_member_scan(store, slot, &a->ask.key, list, WK_LIT(""), audience_stop, NULL);
}

int im_audience_receives_from(const struct im_audience *a, const struct wk_row_channel *row,
                              wkim_slice uid, uint64_t seq, uint64_t *first_seq)
{
    const struct im_actor actor = {
        .is = a->is, .id = &a->id, .row = row, .known = &a->ask.known, .uid = uid
    };
    const int rc = im_may_from(&actor, WKIM_ACTION_READ, first_seq);

    if (rc != WKIM_OK)
        return rc;
    return seq < *first_seq ? WKIM_EDENIED : audience_had_joined(a, row, uid, seq);
}

int im_audience_receives(const struct im_audience *a, const struct wk_row_channel *row,
                         wkim_slice uid, uint64_t seq)
{
    uint64_t first_seq = 0;

    return im_audience_receives_from(a, row, uid, seq, &first_seq);
}
