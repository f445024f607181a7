/* Encodes the structs of the public API by their descriptions.  README has the format. */
#ifndef WK_REMOTE_WIRE_H
#define WK_REMOTE_WIRE_H

#include "base/buf.h"
#include "base/cursor.h"

#define WK_RPC_MAGIC "WKR1"
#define WK_RPC_BATCH_MAX 512
/* How the body of a 503 begins when the node has not run the call. */
#define WK_RPC_NOT_READY "the node is not ready"
#define WK_RPC_BUSY "too many requests under way"

enum wk_wire_field_kind { WK_WIRE_NUMBER, WK_WIRE_SLICE, WK_WIRE_STRUCT, WK_WIRE_SIZED_STRUCT };
enum wk_wire_shape { WK_WIRE_VALUE, WK_WIRE_POINTER, WK_WIRE_LIST };

struct wk_wire_type {
    enum wk_wire_field_kind kind;
    size_t size;
    const struct wk_wire_field *fields; /* the last has no name */
};

struct wk_wire_field {
    const char *name;
    const struct wk_wire_type *(*type)(void);
    enum wk_wire_shape shape;
    size_t offset, count_offset;
};

struct wk_wire_reader {
    void *(*allocate)(void *user, size_t bytes); /* zeroed, or NULL */
    void *user;
    bool strict; /* unknown members are an error */
};

size_t wk_wire_block_open(struct wk_buf *out);
void wk_wire_block_close(struct wk_buf *out, size_t start);
wkim_slice wk_wire_block(struct wk_cursor *c);

/* These return WKIM_OK, or an error with its text in wkim_last_error. */
int wk_wire_put(struct wk_buf *out, const struct wk_wire_type *type,
                const void *value); /* a block */
/* `in` is the content of a block, from which slices borrow.  *value is zeroed by the caller. */
int wk_wire_get(const struct wk_wire_reader *reader, const struct wk_wire_type *type, wkim_slice in,
                void *value);
int wk_wire_get_list(const struct wk_wire_reader *reader, const struct wk_wire_type *type,
                     wkim_slice in, void **items, size_t *count);
#endif
