/* Where the public functions branch off for a remote node (wkim/remote.h, lib/remote).
 * lib/remote/tables.py inserts and checks the lines that use these macros. */
#ifndef WK_NODE_SERVICE_REMOTE_H
#define WK_NODE_SERVICE_REMOTE_H
#include <stdbool.h>
#include <wkim/node.h>

struct wk_remote_node {
    /* arguments: the addresses of the parameters between the node and the queue. */
    int (*call)(struct wk_remote_node *remote, const char *function, bool repeatable,
                const void *const *arguments, wkim_queue *q, uint64_t tag);
    /* A function without a queue.  Blocks, and returns its result or an error. */
    int64_t (*query)(struct wk_remote_node *remote, const char *function, void *out);
    int (*stop)(struct wk_remote_node *remote, int timeout_ms);
    void (*destroy)(struct wk_remote_node *remote);
};

struct wk_remote_reply {
    /* What the accessor returned on the server for index i, or `absent`. */
    const void *(*part)(const wkim_reply *r, const char *accessor, size_t i, const void *absent);
    const char *error;
};

#define WK_REMOTE_CALL(repeatable, ...)                                                            \
    if (n && n->remote)                                                                            \
    return n->remote->call(n->remote, __func__, repeatable, (const void *[]){ __VA_ARGS__ }, q, tag)
/* The first line of a call with a queue.  Only a read is repeated when its response is lost. */
#define WK_REMOTE_READ(...) WK_REMOTE_CALL(true, __VA_ARGS__)
#define WK_REMOTE_WRITE(...) WK_REMOTE_CALL(false, __VA_ARGS__)
#define WK_REMOTE_QUERY(out) n->remote->query(n->remote, __func__, out)

/* The first line of an accessor of a reply, which returns a pointer or a slice.  r may be NULL. */
#define WK_REMOTE_PART(i)                                                                          \
    if (!r || r->remote)                                                                           \
    return r ? r->remote->part(r, __func__, i, NULL) : NULL
#define WK_REMOTE_SLICE(i)                                                                         \
    if (!r || r->remote)                                                                           \
    return r ? *(const wkim_slice *)r->remote->part(r, __func__, i, &(wkim_slice){ NULL, 0 })      \
             : wk_slice(NULL, 0)
#endif
