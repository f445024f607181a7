/* The first `most` of the connections that are added: by weight, then by number.  It holds twice as
 * many at most.  One thread at a time. */
#ifndef WK_IM_RANKING_H
#define WK_IM_RANKING_H
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct im_ranking {
    uint64_t most;      /* not 0; set by its maker, the rest begins as zero */
    struct im_ranked {
        uint64_t weight, conn;
        uint32_t slot;
    } *v;               /* owned: wk_free */
    size_t n, cap;
    bool full;          /* v[most - 1] is the last of those that were sorted */
    bool oom;
};
void im_ranking_add(struct im_ranking *r, struct im_ranked one);
void im_ranking_sort(struct im_ranking *r); /* v holds them in order, until the next is added */
#endif
