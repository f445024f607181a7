/* The limits of each class of connections and calls. */
#ifndef WK_QUOTA_QUOTA_H
#define WK_QUOTA_QUOTA_H
#include <stdbool.h>
#include <stdint.h>
#include <wkim/config.h>

enum wk_class {
    WK_CLASS_USER,
    WK_CLASS_VISITOR, /* logged in without the token that users need */
    WK_CLASS_UNAUTHENTICATED,
    WK_CLASS_BACKEND, /* HTTP and C API calls, in whoever's name */
    WK_CLASSES
};
#define WK_UID_CLASSES 2 /* the first classes are those that a uid can have */

/* What is counted for each user in the whole cluster (im/charge.h).  Peers see the numbers. */
enum wk_budget {
    WK_BUDGET_SENDS,
    WK_BUDGET_NEW_CHATS,
    WK_BUDGET_UPLOAD_BYTES,
    WK_BUDGET_REPORTS,
    WK_BUDGET_GROUP_ADDS, /* peers know these from feature level 5 */
    WK_BUDGET_EMPTY_CHATS,
    WK_BUDGETS
};

/* One row of the table. 0 means no limit, and a share of n is 1/n of the resource. */
struct wk_quota {
    enum wk_class cls;
    bool low_priority; /* has one read turn and one shard's webhook workers; ranks last */
    bool shed_first;   /* pays for all it sends, and is refused and evicted before other classes */

    /* The whole class */
    uint32_t slice_us, quiet_slice_us; /* of a thread's round; the latter while no user chats */
    uint32_t connection_share, slot_connections, uid_connections;
    uint32_t fanout_share, webhook_row_share, webhook_memory_share, source_cache_share;
    uint64_t sends_per_s, bytes_per_s, recipient_bytes_per_s, source_bytes_per_s; /* per node */
    uint64_t copies_per_s, copy_bytes_per_s, rows_per_s, paced_frames_per_s;      /* per shard */
    uint64_t memory_bytes, connections, requests; /* requests: pending, per HTTP thread */
    uint32_t request_share;                       /* of the back-end's pending requests */
    uint32_t spare_connections; /* allowed beyond the share of connections or memory */
    uint32_t source_request_share, source_queue_share, source_wait_ms;
    uint32_t source_answer_bytes; /* longer answers are fetched one at a time */
    uint32_t unwritten_rows;      /* new conversations */
    uint32_t channel_share;       /* of a shard's copies, for one channel */
    uint32_t read_share, read_bytes_per_us, read_burst_us; /* store reads on a shard's thread */

    /* One connection */
    uint32_t parse_bytes;    /* that a shard handles at a time */
    uint32_t transfer_bytes; /* that a WebSocket or TLS thread reads or writes at a time */
    uint32_t input_bytes;    /* waiting for the shard */
    uint32_t pong_bytes;     /* of waiting output, above which WebSocket pings get no answer */
    uint32_t linger_ms;      /* for handling its input after the transport has closed */
    uint32_t unacked, unacked_burst, unacked_bytes; /* RECVs; the burst while all are recent */

    /* A user's requests to the client API */
    uint32_t requests_per_s, request_burst_s, body_bytes;
    uint32_t page_items, page_bytes; /* before base64; a page always holds one item */
    uint32_t response_bytes;         /* a longer one that cannot be cut is refused */

    /* One user, in the whole cluster */
    uint64_t budgets[WK_BUDGETS]; /* each in its period */

    /* Its messages */
    uint32_t id_bytes, payload_bytes;
    uint32_t free_copy_bytes; /* of each copy are not charged */
    uint32_t event_bytes;     /* of their events in one response */
};

/* The fixed limits. Those that depend on the configuration are 0 here. */
extern const struct wk_quota wk_quotas[WK_CLASSES];
/* Fills a node's table with the fixed and the configured limits. */
void wk_quota_configure(struct wk_quota table[WK_CLASSES], const wkim_config *cfg);

static inline bool wk_quota_exceeds(uint64_t amount, uint64_t limit)
{
    return limit && amount > limit;
}

static inline uint64_t wk_quota_clamp(uint64_t amount, uint64_t limit)
{
    return wk_quota_exceeds(amount, limit) ? limit : amount;
}

static inline uint64_t wk_quota_share(uint64_t total, uint32_t share)
{
    return share ? total / share : total;
}
#endif
