/* The buckets behind im/charge.h. */
#include "im/charge.h"
#include "im/internal.h"
#include "im/actor.h"
#include "im/client.h"
#include "quota/factors.h"

#define SECOND_US UINT64_C(1000000)

static const struct {
    uint64_t period_us;
    enum im_refusal refusal;
} budgets[WK_BUDGETS] = {
    [WK_BUDGET_SENDS] = { SECOND_US, IM_REFUSED_USER_SEND_RATE },
    [WK_BUDGET_NEW_CHATS] = { SECOND_US * 3600, IM_REFUSED_NEW_CHATS },
    [WK_BUDGET_UPLOAD_BYTES] = { SECOND_US * 86400, IM_REFUSED_UPLOAD_BYTES },
    [WK_BUDGET_REPORTS] = { SECOND_US * 3600, IM_REFUSED_REPORTS },
    [WK_BUDGET_GROUP_ADDS] = { SECOND_US * 3600, IM_REFUSED_GROUP_ADDS },
    [WK_BUDGET_EMPTY_CHATS] = { SECOND_US * 3600, IM_REFUSED_EMPTY_CHATS },
};

/* Anybody can make visitors, so they cannot crowd the tables of users. */
void im_charges_init(struct im *im, uint64_t seed)
{
    const uint32_t users = wk_rates_keys_in(im->shares.bytes[WK_FOR_RATES]);

    for (int budget = 0; budget < WK_BUDGETS; budget++) {
        for (int cls = 0; cls < WK_UID_CLASSES; cls++)
            wk_rates_init(&im->budgets[budget][cls], users, seed);
    }
    wk_rates_init(&im->slow_mode, users, seed);
    for (int cls = 0; cls < WK_UID_CLASSES; cls++)
        wk_rates_init(&im->typists[cls], users, seed);
}

void im_charges_fini(struct im *im)
{
    for (int budget = 0; budget < WK_BUDGETS; budget++) {
        for (int cls = 0; cls < WK_UID_CLASSES; cls++)
            wk_rates_fini(&im->budgets[budget][cls]);
    }
    wk_rates_fini(&im->slow_mode);
    for (int cls = 0; cls < WK_UID_CLASSES; cls++)
        wk_rates_fini(&im->typists[cls]);
}

struct im_charge im_charge_for_send(const struct wk_quota *quota, wkim_slice uid)
{
    return (struct im_charge){
        .uid = uid, .budget = WK_BUDGET_SENDS, .count = 1, .limit = quota->budgets[WK_BUDGET_SENDS]
    };
}

struct im_charge im_charge_for_change(const struct im *im, wkim_slice uid)
{
    return im_charge_for_send(im_quota_of(im, uid), uid);
}

static void charge_take(struct im *im, const struct wk_shard *s, struct wk_call *c,
                        const struct im_charge *charge)
{
    struct wk_rates *rates = &im->budgets[charge->budget][im_quota_of(im, charge->uid)->cls];
    const struct wk_rate_limit rate = { charge->limit, budgets[charge->budget].period_us };
    uint64_t wait_us = 0;
    const int rc = wk_rates_take(rates, charge->uid, rate, charge->count, s->now_us, &wait_us);

    c->code = rc == WKIM_EBUSY || rc == WKIM_ETOOBIG ? WKIM_EDENIED : rc;
    c->number[0] = (wait_us + SECOND_US - 1) / SECOND_US;
}

/* Returns the request of the next charge. */
static wkim_slice charge_handle_one(struct im_slot *is, struct wk_call *c, wkim_slice request)
{
    struct im_charge charge;

    c->code = im_charge_decode(&charge, request);
    if (c->code == WKIM_OK && charge.budget >= WK_BUDGETS)
        c->code = WKIM_EUNSUPPORTED;
    if (c->code == WKIM_OK)
        charge_take(is->im, wk_slot_shard(is->slot), c, &charge);
    return c->code == WKIM_OK ? charge.next : WK_LIT("");
}

enum wk_call_result im_charge_handle(struct im_slot *is, struct wk_call *c)
{
    const wkim_slice next = charge_handle_one(is, c, wk_blob_slice(c->in));

    c->confirmed = true; /* no leader inherits the buckets of another */
    if (next.n)
        wk_buf_u8(&c->out, true);
    if (c->out.n)
        (void)charge_handle_one(is, c, next);
    return WK_CALL_DONE;
}

/* A node that has checked no SEND yet has not asked the data source for the system accounts. */
static bool charge_is_waived(struct im *im, const struct wk_shard *s, wkim_slice uid)
{
    im_system_expect(im, s->index);
    return im_is_system(im, s->index, uid);
}

void im_charge_send(struct im *im, struct wk_shard *s, struct wk_call *c,
                    const struct im_charge *usual, void (*done)(struct wk_call *c))
{
    struct im_charge own = *usual;
    const struct im_charge *charge = &own;
    struct wk_buf in = WK_BUF_INIT;

    own.limit = wk_factors_apply(im->opt.factors, own.uid, own.limit);
    wk_call_init(c, IM_CHARGE, NULL, done);
    if (charge_is_waived(im, s, charge->uid)) {
        done(c);
        return;
    }
    im_charge_encode(&in, charge);
    im_ask(im, s, c, IM_CHARGE, wk_cluster_slot_of(im->opt.cluster, charge->uid), &in, done);
}

void im_charge_send_pair(struct im *im, struct wk_shard *s, struct wk_call *c,
                         const struct im_charge *first, const struct im_charge *second,
                         void (*done)(struct wk_call *c))
{
    struct im_charge both = *first, own = *second;
    struct wk_buf next = WK_BUF_INIT;

    own.limit = wk_factors_apply(im->opt.factors, own.uid, own.limit);
    im_charge_encode(&next, &own);
    if (!next.oom)
        both.next = wk_buf_slice(&next);
    im_charge_send(im, s, c, &both, done);
    wk_buf_fini(&next);
}

/* The budgets also shield a data source, and everybody from visitors. */
bool im_charge_may_overlap(const struct im *im, const struct wk_quota *quota)
{
    return !im->alone && !im->opt.source.system && !quota->shed_first;
}

enum im_refusal im_charge_verdict(struct im *im, enum wk_budget budget, int code)
{
    if (code != WKIM_EDENIED)
        return code == WKIM_OK ? IM_PERMITTED : IM_REFUSED_BUDGET_SILENT;
    atomic_fetch_add_explicit(&im->over_budget[budget], 1, memory_order_relaxed);
    return budgets[budget].refusal;
}
