#include "node/removal/removal.h"

#define HOUR_S UINT64_C(3600)
#define DAY_S (24 * HOUR_S)
#define DEADLINE_S (30 * DAY_S)
#define LOG_S (23 * HOUR_S) /* It leaves an hour of the day for replicas that lag. */
#define INDEX_S (7 * DAY_S)

/* A limit of 0 is none. */
static uint64_t removal_at_most(uint64_t value, uint64_t limit)
{
    return limit && limit < value ? limit : value;
}

struct wk_removal wk_removal_of(const wkim_config *c)
{
    const uint64_t set_s = (uint64_t)wkim_config_int(c, "retention.purgeAfter") / 1000;
    const uint64_t forget_s = (uint64_t)wkim_config_int(c, "retention.forgetAfter") / 1000;
    const uint64_t deadline_s = set_s ? set_s : DEADLINE_S;
    /* The last sixth is for the rewriting itself, which also waits for backups. */
    const uint64_t wait_s = deadline_s - deadline_s / 6;

    return (struct wk_removal){
        .log_ms = removal_at_most(LOG_S, wait_s) * 1000,
        .tables_s = wait_s,
        .index_s = removal_at_most(removal_at_most(INDEX_S, wait_s), forget_s),
    };
}
