/* A batch of sequence numbers that an index names, in the order in which they are to be read. */
#ifndef WK_IM_CHANNEL_SEQS_H
#define WK_IM_CHANNEL_SEQS_H
#include <stdbool.h>
#include <stdint.h>

#define IM_SEQS_MAX 128

struct im_seqs {
    uint32_t n;
    uint32_t wanted; /* from 1 to IM_SEQS_MAX; fewer mean that the range has no more */
    uint64_t seq[IM_SEQS_MAX];
};

/* True: the batch is full now. */
static inline bool im_seqs_add(struct im_seqs *s, uint64_t seq)
{
    s->seq[s->n++] = seq;
    return s->n == s->wanted;
}
#endif
