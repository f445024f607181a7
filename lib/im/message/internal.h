/* Inside im/message only. */
#ifndef WK_IM_MESSAGE_INTERNAL_H
#define WK_IM_MESSAGE_INTERNAL_H
#include <wkim/access.h>
#include "im/deliver/deliver.h"
#include "im/channel/readers.h"
#include "im/message/check.h"
#include "im/message/message.h"
#include "im/refusal.h"

/* permission.c: known is what the data source says, NULL: only what is stored counts */
struct im_known;
/* A user, and the channel whose flags and lists decide about that user. */
struct im_actor {
    struct im_slot *is;
    struct im_channel *ch; /* NULL: the lists are read from the store, on any thread */
    const wkim_channel_id *id;
    const struct wk_row_channel *row;
    const struct im_known *known;
    wkim_slice uid;
    bool trusted; /* a back-end or a system account, which sends past the lists */
};
/* The access rule.  The user's own flags and im_permit_peer are checked in other slots. */
enum im_refusal im_may(const struct im_actor *a, enum wkim_action action);
int im_code_of_reason(int reason); /* WKIM_OK, WKIM_EDENIED or WKIM_EBUSY */
/* im_may as an error code, with the first sequence number the user sees (0: all).  Reader thread */
int im_may_from(const struct im_actor *a, enum wkim_action action, uint64_t *first_seq);
/* The parts of that which hold for all readers alike.  They ignore a->uid. */
bool im_may_anybody_read(const struct im_actor *a);
bool im_known_joins(const struct im_actor *a); /* the data source's members get join positions */
bool im_is_hidden_from_visitors(struct im_slot *is, const struct im_channel *ch, uint64_t seq);
/* The last message from before the erasure of a uid that the channel's id names; 0: none. */
uint64_t im_erased_to(const struct wk_row_channel *row, const wkim_channel_id *id, wkim_slice uid);
static inline bool im_action_writes(enum wkim_action action)
{
    return action == WKIM_ACTION_SEND || action == WKIM_ACTION_UPDATE ||
           action == IM_ACTION_ADMINISTER || action == IM_ACTION_PIN;
}
enum im_refusal im_permit_peer(struct im_slot *is, const wkim_channel_id *id, wkim_slice from,
                               const struct im_known *known);
enum im_refusal im_permit_msgno(struct im_slot *is, struct im_channel *ch,
                                const struct wk_record *r);

/* message.c: the check of a SEND when everything about it is known.  im_send_admit may also return
 * IM_SEND_WAITS. */
enum wk_call_result im_send_peer_admit(struct im_slot *is, struct wk_call *c,
                                       const struct im_known *known);
enum wk_call_result im_send_admit(struct im_slot *is, struct wk_call *c,
                                  const struct im_known *known);

/* root_search.c: takes a SEND to a thread whose root_seq is 0, and gives it to then() with that
 * number set. */
typedef enum wk_call_result (*im_send_then)(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_root_search(struct im_slot *is, struct wk_call *c, im_send_then then);

/* budget.c */
/* A short SEND may need long reads: cold channels, lists, messages of the same fingerprint. */
bool im_budget_may_read(struct im_slot *is, const struct wk_quota *q);
void im_budget_has_read(struct im_slot *is, const struct wk_quota *q, uint64_t bytes,
                        uint64_t took_us);
void im_budget_pay_list(struct im_slot *is, const struct wk_quota *q, struct im_channel *ch);
bool im_budget_takes_rows(struct im_slot *is, const struct wk_quota *q, uint32_t rows);
/* told: the subscribers that the data source names.  IM_PERMITTED: the SEND has paid. */
enum im_refusal im_budget_pay(struct im_slot *is, const struct wk_quota *q, struct im_channel *ch,
                              const struct im_members *told, const struct wk_record *r);

/* typing.c */
bool im_typing_is(const struct im *im, const wkim_channel_id *id, const struct wk_record *stored);
/* Counts a client's signal.  False: the last one that was delivered is too recent. */
bool im_typing_is_due(struct im_slot *is, const struct im_channel *ch, wkim_slice uid);

/* new_chat.c: for a SEND that is permitted so far and has that budget.  True: it waits in the
 * channel's queue for its charge; otherwise *why is set if it is refused. */
bool im_new_chat_waits(const struct im_actor *sender, const struct wk_quota *q,
                       enum im_refusal *why);
/* The last charge for the SENDs of a queue. */
struct im_chat_charge {
    enum { IM_CHAT_UNASKED, IM_CHAT_ASKED, IM_CHAT_ANSWERED } state;
    int code;       /* of im_charge_send */
    uint64_t payer; /* hash of the uid */
};
/* Hands the answer to the channel's queue, if that is still there. */
typedef void (*im_charged_fn)(struct im *im, uint32_t slot, struct wk_channel_key key,
                              struct im_chat_charge answer);

/* permission.c.  After im_permit_peer: whether the peer must also have written to `from`. */
bool im_privacy_applies(struct im_slot *is, const wkim_channel_id *id, wkim_slice from);
/* That condition, in the slot of the chat.  Any thread */
enum im_refusal im_privacy_check(struct im_slot *is, const wkim_channel_id *id, wkim_slice from);

/* source.c: what the data source says about one SEND */
#define IM_SEND_WAITS ((enum wk_call_result)-1) /* a result of im_send_admit: try it again later */
enum im_rows {
    IM_ROWS_THERE,
    IM_ROWS_COMING, /* the SEND waits for them */
    IM_ROWS_REFUSED /* the class has made too many */
};
struct im_known {
    struct im_source *source;      /* NULL: the first attempt, nothing waits yet */
    struct im_chat_charge *chat;   /* NULL likewise */
    im_charged_fn charged;
    struct im_members *lists[WK_LIST_KINDS];
    bool members;                  /* these lists count instead of the stored ones */
    uint32_t failed;               /* bits 1 << im_source_cmd: there was no answer */
    uint32_t flags;                /* enum im_source_flag */
    /* Sees to it that the members have their conversation rows. */
    enum im_rows (*settle)(struct im_slot *is, struct im_channel *ch, const struct im_known *k,
                           const struct wk_quota *q);
};
void im_known_fini(struct im_known *k);
#define IM_SETTLE_BYTES_MAX 4194304 /* uids of one command */
/* Whether the subscribers that the data source names are stored as WK_LIST_SOURCE. */
static inline bool im_known_is_recorded(const struct im_known *k, uint8_t type,
                                        const struct wk_row_channel *row)
{
    return type != WKIM_CHANNEL_LIVE && !row->large && !(k->flags & IM_SOURCE_LARGE);
}
static inline bool im_known_fits(const struct im_members *m)
{
    return m->n <= WK_LIST_UIDS_MAX && im_members_text_bytes(m) <= IM_SETTLE_BYTES_MAX;
}

/* Waits in line with the channel's SENDs for what an action needs from the data source.  The call
 * has the op IM_ACCESS and is never sent; its done() may run before im_source_ask returns. */
struct im_source_ask {
    struct wk_call call;
    struct wk_channel_key key;
    wkim_slice uid;
    enum wkim_action action;
    uint8_t only_list;     /* not 0: this list is wanted, whatever the action */
    struct im_known known; /* the answer: im_known_fini */
    struct im_asked_thread *thread; /* check.c: not NULL if `key` is the parent of a thread */
};
void im_source_ask(struct im_slot *is, struct im_source_ask *ask);
#endif
