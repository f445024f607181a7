/* The loop guard: agents that answer each other must come to an end.
 *
 * Each chat counts the turns of agents since the last message of a person, in its own row.  The
 * leader says in a message's routing what kind of turn it is, because only the leader knows the
 * system accounts.  Apply counts and refuses.  So sends that are under way together cannot pass the
 * limit, and the count is the same on every replica and after a restart.  @shard of the slot */
#ifndef WK_IM_MESSAGE_TURNS_H
#define WK_IM_MESSAGE_TURNS_H
#include "im/internal.h"
#include "im/refusal.h"

/* For a permitted SEND to the agent group, or to a thread of it.  It may replace c->in, and then
 * reads h, r and id from the new request. */
enum im_refusal im_turn_mark(struct im_slot *is, struct im_channel *group, struct wk_call *c,
                             struct im_send_head *h, struct wk_record *r, wkim_channel_id *id);

enum im_turn_result {
    IM_TURN_TAKEN,
    IM_TURN_REFUSED,
    IM_TURN_REPORTED /* It is refused, and has put a row for the webhook. */
};
struct im_turn {
    struct im_slot *is;
    struct wk_txn *txn;
    uint64_t command_id;
    struct im_channel *chat;   /* It stores the message, and has the count. */
    const wkim_channel_id *id; /* Its base names the channel that has the limits. */
    const struct wk_record *message;
    uint8_t *routing; /* These are the message's bytes of it, which get the hop. */
};
/* Whether a stored message concerns the count at all. */
static inline bool im_turn_counts(const struct im_channel *chat, const struct wk_record *r)
{
    return r->routing.n || chat->row.agent_turns;
}
/* In apply, before the message is stored.  It returns an enum im_turn_result, or an error. */
int im_turn_take(const struct im_turn *t);
#endif
