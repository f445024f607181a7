/* Calls between nodes.  Inside the room only.
 *
 * dispatch.c gives the calls of this node to the leaders of their slots; remote.c keeps those that
 * another node has; serve.c answers those of others.  The shard of a call's slot has it, there and
 * here. */
#ifndef WK_CLUSTER_REMOTE_H
#define WK_CLUSTER_REMOTE_H
#include "base/map.h"
#include "cluster/internal.h"

#define WK_REMOTE_BYTES_MAX 67108864u /* of requests without an answer, per node that is asked */

/* A call that was given to a node, which may be this one. */
struct wk_remote_call {
    struct wk_map_entry entry; /* by number */
    struct wk_list link;
    uint64_t number;
    struct wk_call *call;
    /* The answer is in the call, or WKIM_EUNKNOWN: the link went. */
    void (*back)(struct wk_remote_call *r);
    struct wk_served *served; /* this node has it */
    uint64_t term, witness;   /* wk_confirm_witness when it was sent */
    uint32_t bytes;
    uint16_t node;
    bool reads; /* it can be repeated at any time */
    bool lost; /* it came back without an answer */
};

int wk_remote_new(struct wk_cluster *c);
void wk_remote_end(struct wk_cluster *c); /* the threads are gone: every call comes back */
void wk_remote_free(struct wk_cluster *c);
/* To the leader of the slot in `term`, or with 0 to the node itself.  WKIM_OK: back() follows, or
 * was called already.  WKIM_EAGAIN: there is no link to the node.  WKIM_EBUSY: it has too much to
 * answer.  @shard of the slot */
int wk_remote_send(struct wk_remote_call *r, uint16_t node, uint64_t term);
/* Deliveries do not hold up log entries, nor what is asked of leaders. */
static inline enum wk_link_class wk_remote_class(uint64_t term)
{
    return term ? WK_LINK_CALL : WK_LINK_PUSH;
}
void wk_remote_cancel(struct wk_remote_call *r); /* back() will not come */
/* The link to a node went.  @any shard */
void wk_remote_lost(struct wk_cluster *c, const struct wk_shard *s, uint16_t node);
/* wk_call_send_node to another node.  @shard of the slot */
void wk_remote_ask_node(struct wk_call *c, uint16_t node);

/* All @shard of the slot. */
int wk_dispatch_new(struct wk_slot *s);
void wk_dispatch_end(struct wk_slot *s);    /* the threads are gone: calls that wait come back */
void wk_dispatch_take(struct wk_call *c);
bool wk_dispatch_reaches(const struct wk_slot *s); /* its leader can be given calls now */
void wk_dispatch_wake(struct wk_slot *s);   /* there is a link to its leader, maybe */
void wk_dispatch_turn(struct wk_slot *s);   /* the leader is another one, or leads no more */
bool wk_dispatch_look(struct wk_slot *s);   /* calls that wait too long; true: look again */

int wk_serve_new(struct wk_cluster *c);
void wk_serve_free(struct wk_cluster *c);
/* All @shard of the slot. */
void wk_serve_as_node(struct wk_call *c);   /* wk_call_send_node to this node */
int wk_serve_here(struct wk_remote_call *r, uint64_t term); /* wk_remote_send to this node */
void wk_serve_forget(struct wk_served *sv); /* nobody waits for it any more */
#endif
