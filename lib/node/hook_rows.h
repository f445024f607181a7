/* Webhooks of one class in one shard: the machine, and reading and removing its rows. */
#ifndef WK_NODE_HOOK_ROWS_H
#define WK_NODE_HOOK_ROWS_H
#include "base/map.h"
#include "hook/fresh.h"
#include "node/node.h"

/* Ids of sent rows of one slot and event. */
struct wk_node_hook_removal {
    struct wk_buf ids; /* repeated u64 */
    struct wk_map ahead; /* rows that stay for the twin, whose rows_max bounds them */
};

struct wk_node_hook_machine {
    struct wkim_node *node;
    struct wk_shard *shard;
    enum wk_class cls;
    int receiver;
    wkim_queue *queue;                 /* borrowed */
    struct wk_node_hook_machine *twin; /* of the other receiver that reads these rows, or NULL */
    uint32_t shared;                   /* bits 1 << event: those that both want */
    struct wk_webhook *hook;
    uint64_t accepted[WK_WEBHOOK_TARGETS]; /* of the shard; only that of the users is used */
    struct wk_timer timer, remove_timer, held_timer;
    struct wk_buf held;                    /* the addresses of requests that wait; see hook_hold */
    struct wk_node_hook_removal *removals; /* by event and slot */
    uint32_t removing;                     /* commands under way and ids waiting */
    struct wk_fresh *fresh;                /* by slot: rows of msg.notify, or of msg.push */
    size_t fresh_bytes;
    uint32_t n_slots;
    bool draining;
    bool push, pumping;                    /* it is for msg.push; see hook_push.c */
    struct wk_map chats;                   /* with rows that wait for their devices */
    struct wk_list ready;                  /* of them, those that may begin a selection */
    uint32_t n_selecting, n_slow;
    struct wk_post drain;
    _Atomic bool idle; /* while draining: no work is left */
};

int wk_node_hook_rows_init(struct wk_node_hook_machine *h, uint32_t n_slots);
void wk_node_hook_rows_fini(struct wk_node_hook_machine *h);
/* Keeps a copy of a new row of msg.notify or msg.push.  In the latter, a short message follows the
 * stored value. */
void wk_node_hook_rows_add(struct wk_node_hook_machine *h, uint32_t slot, uint64_t id,
                           const struct wk_record *message);
/* Of wk_webhook_ops; user is the machine. */
int wk_node_hook_rows_read(void *user, struct wk_webhook_batch *b);
void wk_node_hook_rows_remove(void *user, int event, uint32_t slot, uint64_t id);
/* Counts the rows of a slot that wait and tells the machine.  If they cannot be counted, it assumes
 * one. */
void wk_node_hook_rows_count(struct wk_node_hook_machine *h, int event, uint32_t slot);
/* The slot has a new leader, which sends its remaining rows to both receivers. */
void wk_node_hook_rows_forget(struct wk_node_hook_machine *h, uint32_t slot);
void wk_node_hook_rows_flush(struct wk_node_hook_machine *h); /* delayed removals happen now */
void wk_node_hook_settle(struct wk_node_hook_machine *h);     /* updates `idle` */
#endif
