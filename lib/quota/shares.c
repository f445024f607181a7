/* Divides a node's memory among the rows of shares.def.
 *
 * The rows that serve clients get a fixed fraction of the limit. The others grow together, each by
 * its weight and up to its most, until the sum is nine tenths of the limit. So a new row makes the
 * others smaller, and never makes the sum larger. Only a limit that is too small for the least of
 * every row is exceeded. */
#include "quota/shares.h"

#include "base/cores.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)
/* The last tenth is for connections, the store's filters, single long answers and the allocator. */
#define SPARE_DIVISOR 10
#define EACH_SHARD(n) (-(n))

static const struct row {
    const char *key;
    int copies;
    uint32_t divisor, weight, least_mib, most_mib;
} rows[WK_MEMORY_USES] = {
#define WK_MEMORY_USE(name, ...) { __VA_ARGS__ },
#include "quota/shares.def"
};

static uint64_t shares_copies(const struct row *row, struct wk_host host)
{
    if (row->copies > 0)
        return (uint64_t)row->copies;
    return (uint64_t)-row->copies * wk_thread_counts(host).shards;
}

uint64_t wk_shares_sum(const struct wk_shares *shares, struct wk_host host)
{
    uint64_t sum = 0;

    for (enum wk_memory_use use = 0; use < WK_MEMORY_USES; use++)
        sum += shares->bytes[use] * shares_copies(&rows[use], host);
    return sum;
}

/* `unit` is the bytes that a row gets for each of its weight. */
static struct wk_shares shares_at(struct wk_host host, uint64_t unit)
{
    struct wk_shares shares;

    for (enum wk_memory_use use = 0; use < WK_MEMORY_USES; use++) {
        const struct row *row = &rows[use];
        uint64_t bytes = row->divisor ? host.memory / row->divisor
                                      : unit * row->weight / shares_copies(row, host);

        if (row->most_mib && bytes > row->most_mib * MIB)
            bytes = row->most_mib * MIB;
        if (bytes < row->least_mib * MIB)
            bytes = row->least_mib * MIB;
        shares.bytes[use] = bytes;
    }
    /* A large node has room beside its caches, so clients get twice as much after the first GiB. */
    if (host.memory > GIB)
        shares.bytes[WK_FOR_CLIENTS] += (host.memory - GIB) / rows[WK_FOR_CLIENTS].divisor;
    return shares;
}

struct wk_shares wk_shares_of(struct wk_host host)
{
    const uint64_t budget = host.memory - host.memory / SPARE_DIVISOR;
    uint64_t unit = 1024; /* No row is empty, because 0 switches some of them off. */

    for (uint64_t step = 16 * GIB; step; step /= 2) {
        const struct wk_shares larger = shares_at(host, unit + step);

        if (wk_shares_sum(&larger, host) <= budget)
            unit += step;
    }
    struct wk_shares shares = shares_at(host, unit);
    const uint64_t sum = wk_shares_sum(&shares, host);

    if (sum < budget)
        shares.bytes[WK_FOR_CHANNELS] += budget - sum;
    return shares;
}

uint64_t wk_share_configured(const wkim_config *cfg, struct wk_host host, enum wk_memory_use use)
{
    const char *key = rows[use].key;

    if (key && wkim_config_is_set(cfg, key))
        return (uint64_t)wkim_config_int(cfg, key);
    return wk_shares_of(host).bytes[use];
}
