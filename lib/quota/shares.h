/* The node's memory budget. Everything that caches or queues has a row in one table, and the rows
 * together take nine tenths of the limit of the host or container. A key that is set takes the
 * place of its row. */
#ifndef WK_QUOTA_SHARES_H
#define WK_QUOTA_SHARES_H
#include <stdint.h>
#include <wkim/config.h>

#include "base/host.h"

enum wk_memory_use {
#define WK_MEMORY_USE(name, ...) WK_FOR_##name,
#include "quota/shares.def"
    WK_MEMORY_USES
};

struct wk_shares {
    uint64_t bytes[WK_MEMORY_USES]; /* These are the bytes of one copy. */
};

struct wk_shares wk_shares_of(struct wk_host host);

/* Returns what all copies of all rows take together on that host. */
uint64_t wk_shares_sum(const struct wk_shares *shares, struct wk_host host);

/* Returns the value of the row's key if that is set, and the row's share otherwise. */
uint64_t wk_share_configured(const wkim_config *cfg, struct wk_host host, enum wk_memory_use use);
#endif
