/* Charges against a user's budgets (enum wk_budget), which hold in the whole cluster.
 *
 * The node that leads the user's slot keeps the buckets, in memory.  Nothing is refunded, so
 * charge a request after its other checks. */
#ifndef WK_IM_CHARGE_H
#define WK_IM_CHARGE_H
#include "im/refusal.h"
#include "im/request.h"

/* budget: enum wk_budget.  limit: not 0, from the quota of the node that asks.
 * next: nothing, or another im_charge, which is made if this one passes. */
#define IM_CHARGE_FIELDS(X)                                                                        \
    X(uid, uid) X(u8, budget) X(varint, count) X(varint, limit) X(bytes, next)
IM_REQUEST(im_charge, IM_CHARGE_FIELDS)

/* What a message or a stream's event costs its user, whichever way it comes.  quota: that of uid.
 * With a limit of 0 it is free, and the charge is not to be sent.  Any thread */
struct wk_quota;
struct im_charge im_charge_for_send(const struct wk_quota *quota, wkim_slice uid);
/* The same for an edit, a reaction, a pin or a name. */
struct im_charge im_charge_for_change(const struct im *im, wkim_slice uid);

/* Initialises c and sends it; done() runs on s, maybe before this returns, and owes wk_call_fini.
 * Charges of one shard for one user are answered in order.  System accounts pay nothing, and
 * the limit is multiplied for a user of limits.userBudgets.
 *
 * c->code is WKIM_OK; WKIM_EDENIED, with the seconds until the charge fits in number[0], or 0 if it
 * never does; or why there is no verdict.  @shard s */
void im_charge_send(struct im *im, struct wk_shard *s, struct wk_call *c,
                    const struct im_charge *charge, void (*done)(struct wk_call *c));
/* The same, and where it can, it also makes `second` of the same user in the same round trip, if
 * the first passes.  c->out is then not empty, and the result is that of the second. */
void im_charge_send_pair(struct im *im, struct wk_shard *s, struct wk_call *c,
                         const struct im_charge *first, const struct im_charge *second,
                         void (*done)(struct wk_call *c));
/* Whether a read may begin before its user's charge has passed, to save a round trip.  Any thread
 */
bool im_charge_may_overlap(const struct im *im, const struct wk_quota *quota);
/* What that code means for a request.  Counts refusals, so call it once for each.  Any thread */
enum im_refusal im_charge_verdict(struct im *im, enum wk_budget budget, int code);

struct im_slot;
enum wk_call_result im_charge_handle(struct im_slot *is, struct wk_call *c);
void im_charges_init(struct im *im, uint64_t seed);
void im_charges_fini(struct im *im);
#endif
