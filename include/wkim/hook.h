/* Webhooks and questions to the data source.  The node decides what to send, when, and what to try
 * again; the embedder only carries requests: it takes them from a queue, delivers each by HTTP or
 * gRPC, and answers how it went.
 *
 * Requests with the same key (a channel, a user) come one after the other: the next appears when
 * the one before was accepted.  It may overtake one that is refused with an HTTP status for 3 s, or
 * unanswered for 8 s.  Up to webhook.workers requests per shard and event are under way, and about
 * as many again around refused ones.
 *
 * Threads: the queue by one thread at a time; answers from any thread. */
#ifndef WKIM_HOOK_H
#define WKIM_HOOK_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum wkim_hook_target {
    WKIM_HOOK_MAIN = 0, /* webhook.grpcAddr when that is set, else webhook.httpAddr */
    WKIM_HOOK_AGENT = 1, /* agent.webhook.httpAddr: msg.notify of agent channels, when set */
    WKIM_HOOK_DATASOURCE = 2, /* datasource.addr: a question, answered by wkim_hook_answer_body */
    WKIM_HOOK_PUSH = 3 /* push.httpAddr: msg.push, in the queue of wkim_node_push */
};

/* Events of webhooks: X(name, text).  `text` is the event of a request.  Append-only: the place in
 * the list is stored. */
#define WKIM_HOOK_EVENTS(X)                                                                        \
    X(NOTIFY, "msg.notify")                                                                        \
    X(OFFLINE, "msg.offline")                                                                      \
    X(ONLINESTATUS, "user.onlinestatus")                                                           \
    X(PUSH, "msg.push")                                                                            \
    X(GROUP, "group.change")                                                                       \
    X(REPORT, "msg.report")                                                                        \
    X(STREAM, "msg.stream")                                                                        \
    X(UNREAD, "msg.unread")                                                                        \
    X(SESSION, "user.session.status")                                                              \
    X(LOOP, "agent.loop_limit")
/* Their names as one text, a blank before each. */
#define WKIM_HOOK_EVENT_NAMES WKIM_HOOK_EVENTS(WKIM_HOOK_EVENT_NAME)
#define WKIM_HOOK_EVENT_NAME(name, text) " " text

typedef struct wkim_hook_request {
    size_t size;
    wkim_slice event;   /* one of WKIM_HOOK_EVENTS; cmd of a question */
    wkim_slice body;    /* JSON text */
    wkim_slice content_type;
    wkim_slice delivery; /* id of the content, the same on every try, also after a restart */
    int32_t target;     /* enum wkim_hook_target */
    int32_t dead;       /* 1: given up; do not send, keep it where the operator finds it */
    uint32_t attempt;   /* 1: the first; of a dead one the number of tries made */
    uint32_t items;     /* messages, receivers or entries in it */
    uint64_t answer_max; /* a question: bytes of its answer, read no more */
    uint32_t timeout_ms; /* a question: after this the node goes on without the answer */
    uint32_t reserved;
} wkim_hook_request;

/* Requests (kind WKIM_EVENT_HOOK) go into q.  Before wkim_node_start; without it, or when none of
 * webhook.httpAddr, webhook.grpcAddr, webhook.inProcess and webhook.inProcessEvents is set, nothing
 * is recorded.  With the last, q gets those events even while a service sends webhooks.
 *
 * msg.offline names the recipients who did not get the message on a connection.  For a user with a
 * stored token of level 1, only a connection of that level counts. */
WKIM_API int wkim_node_hooks(wkim_node *n, wkim_queue *q);
/* Owned by the reply.  NULL: it is no request, or there is no memory (then answer with 0: it comes
 * again). */
WKIM_API const wkim_hook_request *wkim_reply_hook(wkim_reply *r);
/* Takes r.  ok: 1 the receiver has it; 0 it comes again later.  A request that is freed without an
 * answer counts as failed.  Answer or free all of them before wkim_node_free. */
WKIM_API void wkim_hook_answer(wkim_reply *r, int ok);

/* Questions to the data source (target WKIM_HOOK_DATASOURCE) go into q, which may be the queue of
 * wkim_node_hooks.  Before wkim_node_start, which fails with WKIM_ECONFIG when datasource.addr is
 * set and nobody carries the questions.  datasource.maxRequests are under way, with many shards
 * up to twice as many; each is asked once.  To answer them without an address, set
 * datasource.inProcess. */
WKIM_API int wkim_node_datasource(wkim_node *n, wkim_queue *q);
/* Takes r.  status 2xx: body is the JSON answer, read on this thread; another HTTP status: body
 * does not matter; 0: there was no answer, and body says why, for the log.  Say 413 if you stopped
 * reading at answer_max: the question may come again with a higher one.  The body is borrowed for
 * the call.  Of a webhook: 2xx means that the receiver has it; after 413 it comes again in halves,
 * and a single long event is given up.  After another status it is retried, apart from the others
 * if they are accepted.  After 0 the receiver counts as down, and later events wait. */
WKIM_API void wkim_hook_answer_body(wkim_reply *r, int status, wkim_slice body);

#ifdef __cplusplus
}
#endif
#endif
