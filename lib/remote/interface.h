/* The calls and reply accessors of the public API as data. */
#ifndef WK_REMOTE_INTERFACE_H
#define WK_REMOTE_INTERFACE_H

#include <wkim/wkim.h>

#include "remote/wire.h"

struct wk_arguments {
    union wk_argument {
        uint64_t number;
        wkim_slice slice;
        const void *pointer;
    } v[12];
};

struct wk_function {
    const char *name;
    struct wk_wire_type arguments; /* describes a struct wk_arguments */
    int (*invoke)(wkim_node *n, const struct wk_arguments *a, wkim_queue *q, uint64_t tag);
};
const struct wk_function *wk_function_find(wkim_slice name); /* or NULL */

struct wk_accessor {
    const char *name;
    const struct wk_wire_type *(*type)(void);
    /* The i-th value, or NULL after the last.  A slice is returned in *slice. */
    const void *(*get)(const wkim_reply *r, size_t i, wkim_slice *slice);
};
extern const struct wk_accessor wk_accessors[]; /* the last has no name */

/* The arguments of a function without a queue, and also its result. */
typedef struct wk_query {
    int64_t number;
    wkim_slice text;
    wkim_node_stats stats;
} wk_query;

typedef struct wk_result {
    int32_t code, reason;
    wkim_slice error, refusal;
    uint64_t count;
} wk_result;

#define WK_STRUCT(name, ...) const struct wk_wire_type *wk_type_##name(void);
#define WK_CALL(...)
#define WK_PART(...)
WK_STRUCT(wk_query)
WK_STRUCT(wk_result)
#include "remote/interface.def"
#endif
