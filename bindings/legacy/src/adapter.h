/* Internals of the adapter. Its sources see only the current headers, never the old ones. */
#ifndef WKIM_LEGACY_ADAPTER_H
#define WKIM_LEGACY_ADAPTER_H

#include <stdbool.h>
#include <sys/queue.h>
#include <wkim/wkim.h>

#define COVERAGE_TOKEN_LENGTH 32

/* Calls whose old result cannot be derived from the current reply alone. */
enum call_kind {
    CALL_PLAIN,
    CALL_JSON,
    CALL_MESSAGE_SYNC,
    CALL_MESSAGE_OWN,
    CALL_NO_CONVERSATIONS,
    CALL_NO_RECENTS
};

struct call {
    void *user;
    enum call_kind kind;
    uint32_t uid_checksum; /* conversation lists only */
};

/* An old program's wkim_reply.  While its call is pending, its address is the call's tag. */
typedef struct legacy_reply {
    LIST_ENTRY(legacy_reply) link;
    struct call call;
    wkim_reply *reply;
    char coverage[COVERAGE_TOKEN_LENGTH + 1];
} legacy_reply;

/* An old program's wkim_queue.  These three functions accept NULL, which discards the reply. */
typedef struct legacy_queue legacy_queue;
wkim_queue *wkim_legacy_unwrap(const legacy_queue *q);
int wkim_legacy_begin(legacy_queue *q, struct call call, legacy_reply **pending);
int wkim_legacy_end(legacy_queue *q, legacy_reply *pending, int rc);

/* Calls function(arguments..., queue, tag) and remembers `call` until the reply arrives. */
#define FORWARD_CALL(q, call, function, ...)                                                       \
    ({                                                                                             \
        legacy_reply *pending_;                                                                    \
        int rc_ = wkim_legacy_begin(q, call, &pending_);                                           \
        if (rc_ == WKIM_OK)                                                                        \
            rc_ = function(__VA_ARGS__, wkim_legacy_unwrap(q), WKIM_TAG(pending_));                \
        wkim_legacy_end(q, pending_, rc_);                                                         \
    })
#define FORWARD(q, user, kind, ...) FORWARD_CALL(q, ((struct call){ user, kind, 0 }), __VA_ARGS__)

uint32_t wkim_legacy_uid_checksum(wkim_slice uid);
void wkim_legacy_coverage_encode(char out[COVERAGE_TOKEN_LENGTH + 1], uint32_t uid_checksum,
                                 uint64_t ms);
bool wkim_legacy_coverage_decode(wkim_slice token, uint32_t uid_checksum, uint64_t *ms);

/* Converts a limit in either direction: 0 meant "no limit" and -1 "inherit", now it is reversed. */
static inline int64_t swap_limit(int64_t limit)
{
    return limit == 0 ? -1 : limit == -1 ? 0 : limit;
}

/* Replaces the error codes that old programs do not know with those that they got instead. */
static inline int old_code(int code)
{
    return code == WKIM_EUNKNOWN ? WKIM_ETIMEOUT : code == WKIM_ENOLEADER ? WKIM_ENOTLEADER : code;
}

/* Three structs have gained a leading `size`.  The old struct is the members `first` to `last`. */
#define OLD_SIZE(type, first, last)                                                                \
    (offsetof(type, last) + sizeof(((type *)0)->last) - offsetof(type, first))

#endif
