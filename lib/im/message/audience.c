#include "im/message/audience.h"
#include "im/channel/sent.h"
#include "im/message/internal.h"
#include "im/outbox.h"
#include "im/told_requests.h"

struct im_audience {
    struct im_source_ask ask;
    struct im_slot *is;
    struct wk_call *call;
    im_read_fn then;
    wkim_channel_id id;
    bool owes_effects; /* Conversations may be on their way to the users' slots. */
};

static void audience_answered(struct wk_call *question)
{
    struct im_audience *a = question->mark;

    a->owes_effects = !im_outbox_is_idle(a->is) || a->is->heal;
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

static bool audience_names(const wkim_channel_id *id, wkim_slice uid)
{
    for (uint8_t i = 0; i < id->n_uids; i++) {
        if (wk_slice_eq(uid, id->uids[i]))
            return true;
    }
    return false;
}

/* Whether the members that a data source names are put on record before each message. */
static bool audience_is_recorded(const struct im_audience *a, const struct wk_row_channel *row)
{
    return im_known_is_recorded(&a->ask.known, a->ask.key.type, row) &&
           im_known_fits(a->ask.known.lists[WK_LIST_SUBSCRIBER]);
}

bool im_audience_is_listed(const struct im_audience *a, const struct wk_row_channel *row)
{
    const uint8_t type = a->ask.key.type;
    const bool has_conversations =
        !a->is->im->opt.conversations_off && type != WKIM_CHANNEL_TEMP &&
        type != WKIM_CHANNEL_LIVE && type != WKIM_CHANNEL_AGENT &&
        !audience_names(&a->id, WK_LIT(WKIM_SYSTEM_UID)) &&
        (!a->ask.known.lists[WK_LIST_SUBSCRIBER] || audience_is_recorded(a, row));

    return has_conversations && !a->owes_effects && im_told_is_spoken(a->is->im);
}

/* WKIM_EDENIED: uid is no recipient of any message so far.  Without a record of a data source's
 * members, those of now count. */
static int audience_find_join(const struct im_audience *a, const struct wk_row_channel *row,
                              wkim_slice uid, uint64_t *join_seq)
{
    const struct im_members *told = a->ask.known.lists[WK_LIST_SUBSCRIBER];
    const uint8_t list = told ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER;
    struct wk_store *store = wk_slot_store(a->is->slot);
    const uint32_t slot = wk_slot_id(a->is->slot);
    struct wk_row_member member = { 0 };

    if (audience_names(&a->id, uid))
        return WKIM_OK;
    const int rc = wk_member_get(store, slot, &a->ask.key, list, uid, &member);
    *join_seq = member.join_seq;
    if (rc != WKIM_ENOTFOUND)
        return rc;
    if (!told || !im_members_has(told, uid))
        return WKIM_EDENIED;
    if (!audience_is_recorded(a, row))
        return WKIM_OK;
    return wk_member_scan(store, slot, &a->ask.key, list, WK_LIT(""), audience_stop, NULL);
}

int im_audience_recipient(const struct im_audience *a, const struct wk_row_channel *row,
                          wkim_slice uid, bool with_own, struct im_recipient *out)
{
    const struct im_actor actor = {
        .is = a->is, .id = &a->id, .row = row, .known = &a->ask.known, .uid = uid
    };
    int rc = im_may_from(&actor, WKIM_ACTION_READ, &out->first_seq);

    if (rc == WKIM_OK)
        rc = audience_find_join(a, row, uid, &out->join_seq);
    if (rc == WKIM_OK && with_own)
        rc = im_sent_get(a->is, &a->ask.key, uid, &out->own, &(uint64_t){ 0 });
    out->system_chat = im_is_system_chat(&a->id, uid);
    out->denied = rc == WKIM_EDENIED;
    return out->denied ? WKIM_OK : rc;
}

int im_audience_admitted(struct im_slot *is, const struct wk_channel_key *key,
                         const struct wk_row_channel *row, wkim_slice uid, struct im_recipient *out)
{
    const wkim_channel_id id = im_key_id(key);
    const bool of_source = im_source_owns(is->im, key->type);
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_row_member member = { 0 };
    int rc = WKIM_ENOTFOUND;

    if (row->n_deny && !of_source && !is->im->opt.clients.deny_mutes &&
        key->type != WKIM_CHANNEL_PERSON)
        rc = wk_member_get(store, slot, key, WK_LIST_DENY, uid, &(struct wk_row_member){ 0 });
    *out = (struct im_recipient){ .denied = rc == WKIM_OK,
                                  .first_seq = im_erased_to(row, &id, uid) + 1 };
    if (rc == WKIM_ENOTFOUND && !audience_names(&id, uid))
        rc = wk_member_get(store, slot, key, of_source ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER, uid,
                           &member);
    out->join_seq = member.join_seq;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}
