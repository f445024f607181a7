/* The member `state` of a response, for requests with include_state: what a client would otherwise
 * fetch about the same chat in requests of their own. */
#ifndef WK_HTTP_API_CHAT_STATE_H
#define WK_HTTP_API_CHAT_STATE_H

#include "http/decode.h"

/* The parts, in the order in which they are read. */
enum wk_state_part {
    WK_STATE_CONVERSATION,
    WK_STATE_CURSOR,
    WK_STATE_READS,
    WK_STATE_MAY_SEND,
    WK_STATE_PARTS
};

/* A chat as its user names it.  The texts live as long as the request. */
struct wk_chat {
    wkim_slice uid, channel_id;
    uint8_t channel_type;
    bool enforce;
};

/* Zeroed at first.  The request's state_free must call wk_chat_state_fini. */
struct wk_chat_state {
    struct wk_http_call call; /* first */
    struct wk_chat chat;
    void (*then)(struct wk_req *r);
    bool asked;       /* the request names a part */
    unsigned missing; /* a bit for each part that has yet to be read */
    struct wk_jsonbuf members;
};

/* Takes the words of include_state.  The route offers the first `offered` parts. */
void wk_chat_state_choose(struct wk_chat_state *s, const struct wk_strs *words, size_t offered);
/* Reads the chosen parts, and then calls `then`, unless the request fails. */
void wk_chat_state_read(struct wk_req *r, struct wk_chat_state *s, const struct wk_chat *chat,
                        void (*then)(struct wk_req *r));
/* Appends a comma and the member, if the request has asked for it.  Any thread */
void wk_chat_state_put(struct wk_jsonbuf *b, const struct wk_chat_state *s);
void wk_chat_state_fini(struct wk_chat_state *s);

#endif
