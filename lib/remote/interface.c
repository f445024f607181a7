#include "remote/interface.h"

#include "node/backup/restore.h"

/* clang-format off */
/* Not public itself: wkim_restore makes these calls. */
#define RESTORE_CALL \
    WK_CALL(wk_restore_call, VALUE(uint32_t, 0) VALUE(uint16_t, 1) VALUE(wkim_slice, 2))
/* NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types and initializer lists. */
#define PLAIN(name, kind) \
    __attribute__((unused)) static const struct wk_wire_type *wk_type_##name(void) \
    { static const struct wk_wire_type type = { kind, sizeof(name), NULL }; return &type; }
PLAIN(int, WK_WIRE_NUMBER)
PLAIN(int32_t, WK_WIRE_NUMBER)
PLAIN(int64_t, WK_WIRE_NUMBER)
PLAIN(uint8_t, WK_WIRE_NUMBER)
PLAIN(uint16_t, WK_WIRE_NUMBER)
PLAIN(uint32_t, WK_WIRE_NUMBER)
PLAIN(uint64_t, WK_WIRE_NUMBER)
PLAIN(size_t, WK_WIRE_NUMBER)
PLAIN(wkim_slice, WK_WIRE_SLICE)

/* Functions with one signature for all calls, and one for all accessors. */
#define VALUE(type, i) *(const type *)&a->v[i],
#define POINTER(type, i) (const type *)a->v[i].pointer,
#define LIST(type, i, count) POINTER(type, i) VALUE(size_t, count)
#define GET_ITEM(name) i ? NULL : name(r)
#define GET_ITEMS(name) name(r, i)
#define GET_SLICE(name) !i && (*slice = name(r)).n ? slice : NULL
#define GET_SLICES(name) (*slice = name(r, i)).p ? slice : NULL
#define WK_STRUCT(...)
#define WK_CALL(name, arguments) \
    static int invoke_##name(wkim_node *n, const struct wk_arguments *a, wkim_queue *q, \
                             uint64_t tag) \
    { (void)a; return name(n, arguments q, tag); }
#define WK_PART(name, type, how) \
    static const void *get_##name(const wkim_reply *r, size_t i, wkim_slice *slice) \
    { (void)slice; return GET_##how(name); }
RESTORE_CALL
#include "remote/interface.def"
#undef VALUE
#undef POINTER
#undef LIST

/* The descriptions of structs. */
#define VALUE(type, name) { #name, wk_type_##type, WK_WIRE_VALUE, AT(name), 0 },
#define POINTER(type, name) { #name, wk_type_##type, WK_WIRE_POINTER, AT(name), 0 },
#define LIST(type, name, count) { #name, wk_type_##type, WK_WIRE_LIST, AT(name), AT(count) },
#define AT(member) offsetof(owner, member)
#define WK_STRUCT(name, sized, members) \
    const struct wk_wire_type *wk_type_##name(void) \
    { \
        typedef name owner; \
        static const struct wk_wire_field fields[] = { members { 0 } }; \
        static const struct wk_wire_type type = { \
            sized ? WK_WIRE_SIZED_STRUCT : WK_WIRE_STRUCT, sizeof(owner), fields }; \
        _Static_assert(sizeof(fields) <= 64 * sizeof(*fields), "wire.c has a bit for each"); \
        return &type; \
    }
#define WK_CALL(...)
#define WK_PART(...)
WK_STRUCT(wk_query, 0, VALUE(int64_t, number) VALUE(wkim_slice, text) VALUE(wkim_node_stats, stats))
WK_STRUCT(wk_result, 0, VALUE(int32_t, code) VALUE(int32_t, reason) VALUE(wkim_slice, error)
    VALUE(wkim_slice, refusal) VALUE(uint64_t, count))
#include "remote/interface.def"
#undef AT

#define AT(i) offsetof(struct wk_arguments, v[i])
#define WK_STRUCT(...)
#define WK_CALL(name, arguments) \
    { #name, { WK_WIRE_STRUCT, sizeof(struct wk_arguments), \
               (const struct wk_wire_field[]){ arguments { 0 } } }, invoke_##name },
#define WK_PART(...)
static const struct wk_function functions[] = {
    RESTORE_CALL
#include "remote/interface.def"
};

#define WK_STRUCT(...)
#define WK_CALL(...)
#define WK_PART(name, type, how) { #name, wk_type_##type, get_##name },
const struct wk_accessor wk_accessors[] = {
#include "remote/interface.def"
    { "wkim_reply_recent", wk_type_wkim_message, NULL },
    { "query", wk_type_wk_query, NULL },
    { 0 }
};
/* NOLINTEND(bugprone-macro-parentheses) */
/* clang-format on */

const struct wk_function *wk_function_find(wkim_slice name)
{
    for (size_t i = 0; i < sizeof(functions) / sizeof(*functions); i++)
        if (wk_slice_eq(name, wk_str(functions[i].name)))
            return &functions[i];
    return NULL;
}
