/* The kinds of content that a call can publish, and how moderation sees and rewrites each. */
#ifndef WK_NODE_API_CONTENT_H
#define WK_NODE_API_CONTENT_H
#include "im/event/lane.h"
#include "im/profile.h"
#include "im/refusal.h"
#include "im/update/update.h"
#include "node/node.h"

/* With whose content it keeps its order while moderation checks it. */
enum wk_content_order {
    WK_ORDER_CHANNEL, /* that of the channel; for an edit, that of its message */
    WK_ORDER_SENDER,  /* that of its sender in the channel */
    WK_ORDER_NONE
};

struct wk_content;
/* A way to publish: a row of the table in content.c. */
struct wk_way {
    uint16_t op;
    uint8_t order;
    bool backend; /* unless it is enforced, it is the back-end's */
    bool awaited; /* it starts on the thread that made the public call */
    bool charged; /* it is charged as a send after moderation */
    /* Decodes the request into c->record.  False: it is malformed. */
    bool (*show)(struct wk_content *c, wkim_slice request);
    /* The rules before moderation; may be NULL.  @shard */
    enum im_refusal (*check)(const struct wk_content *c, const struct wk_node_shard *ns);
    /* Writes the request for c->record.payload as moderation has left it. */
    enum im_refusal (*rewrite)(struct wk_content *c, struct wk_api_call *a, struct wk_buf *out);
};

/* Borrows from the call's request.  Start with `way` and `at` set and the rest zeroed. */
struct wk_content {
    const struct wk_way *way;
    size_t at;               /* where a profile begins in the request */
    struct wk_record record; /* the content as the message that its author would send */
    struct wk_buf shown;     /* the payload of that, unless the request has it; the caller frees */
    /* The decoded request.  Those of the other ways stay zeroed. */
    struct im_send_head head;
    struct im_update edit, reaction;
    struct im_event event;
    struct im_profile_change profile;
};

const struct wk_way *wk_way_of(uint16_t op); /* op must have a row */
#endif
