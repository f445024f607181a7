/* clients.newChatsPerHour.  A SEND that would be the first in a channel that names another person
 * waits in the channel's queue (source.c) until its sender has been charged. */
#include "im/charge.h"
#include "im/message/internal.h"

/* A charge covers the channel for so long.  That matters while it has only unstored messages. */
#define PAID_S 3600

struct asking {
    struct wk_call call;
    struct im *im;
    im_charged_fn charged;
    uint32_t slot;
    uint64_t payer;
    uint8_t type;
    size_t id_len;
    uint8_t id[];
};

static bool chat_names_another(struct im_slot *is, const wkim_channel_id *id, wkim_slice sender)
{
    for (uint8_t i = 0; i < id->n_uids; i++) {
        if (!wk_slice_eq(id->uids[i], sender) &&
            !im_is_system(is->im, wk_slot_shard(is->slot)->index, id->uids[i]))
            return true;
    }
    return false;
}

static void chat_answered(struct wk_call *c)
{
    struct asking *a = WK_CONTAINER(c, struct asking, call);
    const struct wk_channel_key key = { a->type, wk_slice(a->id, a->id_len) };

    a->charged(a->im, a->slot, key, (struct im_chat_charge){ IM_CHAT_ANSWERED, c->code, a->payer });
    wk_call_fini(c);
    wk_free(a);
}

static bool chat_ask(const struct im_actor *sender, const struct im_charge *what, uint64_t payer)
{
    struct im_slot *is = sender->is;
    const wkim_channel_id *id = sender->id;
    struct asking *a = wk_calloc(1, sizeof(*a) + id->base.n);

    if (!a)
        return false;
    a->im = is->im;
    a->charged = sender->known->charged;
    a->slot = wk_slot_id(is->slot);
    a->payer = payer;
    a->type = id->channel_type;
    a->id_len = id->base.n;
    memcpy(a->id, id->base.p, id->base.n);
    *sender->known->chat = (struct im_chat_charge){ .state = IM_CHAT_ASKED, .payer = payer };
    im_charge_send(is->im, wk_slot_shard(is->slot), &a->call, what, chat_answered);
    return true;
}

bool im_new_chat_waits(const struct im_actor *sender, const struct wk_quota *q,
                       enum im_refusal *why)
{
    struct im_slot *is = sender->is;
    struct im_channel *ch = sender->ch;
    const struct im_charge what = { .uid = sender->uid,
                                    .budget = WK_BUDGET_NEW_CHATS,
                                    .count = 1,
                                    .limit = q->budgets[WK_BUDGET_NEW_CHATS] };
    const uint32_t now_s = (uint32_t)(wk_slot_shard(is->slot)->now_ms / 1000);

    if (ch->last_seq || now_s < ch->paid_until_s || !chat_names_another(is, sender->id, what.uid))
        return false;
    const struct im_chat_charge *charge = sender->known->chat;
    if (!charge || charge->state == IM_CHAT_ASKED)
        return true;
    /* A verdict holds for all SENDs of the payer that are in the queue. */
    const uint64_t payer = wk_hash64(what.uid.p, what.uid.n, is->channels.seed);
    if (charge->state == IM_CHAT_ANSWERED && charge->payer == payer)
        *why = im_charge_verdict(is->im, WK_BUDGET_NEW_CHATS, charge->code);
    else if (chat_ask(sender, &what, payer))
        return true;
    else
        *why = IM_REFUSED_MEMORY;
    if (*why == IM_PERMITTED)
        ch->paid_until_s = now_s + PAID_S;
    return false;
}
