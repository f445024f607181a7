/* Lists of messages and conversations out of answers of the library.  `reader` is that of
 * wk_message_json_for. */
#ifndef WK_HTTP_REPLY_JSON_H
#define WK_HTTP_REPLY_JSON_H

#include "http/message_json.h"

#include <jansson.h>
#include <wkim/conversation.h>
#include <wkim/update.h>

struct wk_req;

/* All messages of the answer as an array; with their reactions unless counts is NULL. */
void wk_reply_json_messages(struct wk_jsonbuf *b, const wkim_reply *r, const wkim_updates *counts,
                            struct wk_reader reader);
/* Ends a page early.  Zeros keep all of it. */
struct wk_page_limit {
    size_t bytes;    /* of its messages as JSON, without reactions; one message always fits */
    bool descending; /* the page was read from its newest message back */
};
/* The members of an object that tell of a range: its ends, `more`, the messages.  r NULL: none.
 * Returns the message_seq with which the limit has ended the page, or 0 if all of it fits. */
uint64_t wk_reply_json_range(struct wk_jsonbuf *b, uint64_t start, uint64_t end,
                             const wkim_reply *r, const wkim_updates *counts,
                             struct wk_reader reader, struct wk_page_limit limit);
/* Appends further members of item i. */
typedef void wk_extras_fn(struct wk_jsonbuf *b, const wkim_reply *r, size_t i,
                          const struct wk_req *req);
/* All conversations of the answer as an array, each with its recent messages.  `uid`, unless it is
 * empty, is the user from whose side those name their channel. */
void wk_reply_json_conversations(struct wk_jsonbuf *b, const wkim_reply *r,
                                 const struct wk_req *req, wkim_slice uid, wk_extras_fn *extras);
/* All devices of the answer as an array of objects.  Each detail includes those before it. */
enum wk_device_detail { WK_DEVICE_FLAG, WK_DEVICE_ONLINE, WK_DEVICE_SESSION, WK_DEVICE_NODE };
void wk_reply_json_devices(struct wk_jsonbuf *b, const wkim_reply *r, enum wk_device_detail detail);

/* The JSON rows of an answer, as an array.  Owned: json_decref; NULL when the answer
 * has no rows, or without memory. */
json_t *wk_reply_json_rows(const wkim_reply *reply);
/* ,"mute_until":...,"pinned":...,"extra":... */
void wk_reply_json_settings(struct wk_jsonbuf *b, const wkim_conversation_settings *s);
/* The member "reads", with the receipts of a page. */
void wk_reply_json_reads(struct wk_jsonbuf *b, const wkim_updates *page);

#endif
