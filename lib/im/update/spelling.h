/* Keyboards send one emoji with or without a variation selector.  From feature level 3 these
 * spellings are one reaction.  Older rows and imports can still have several on one message. */
#ifndef WK_IM_UPDATE_SPELLING_H
#define WK_IM_UPDATE_SPELLING_H
#include "im/update/update.h"

/* Reads a message's counts up to the next spelling of the emoji; empty at their end. */
wkim_slice im_spelling_next(struct wk_cursor *counts, wkim_slice emoji);

/* Whether a reaction has more than two characters beside emoji, and so can carry a text.  "+1" and
 * a flag cannot.  Not for apply: the list of emoji may grow. */
bool im_spelling_is_words(wkim_slice reaction);

/* Start with the first two set and the rest zeroed. */
struct im_reactors {
    wkim_slice from;     /* the first uid that is wanted */
    size_t per_spelling; /* so many are read of each, so as many of the result have no gap */
    wkim_slice *uids;    /* sorted, each once */
    size_t n, left;
    struct wk_arena arena;
    struct wk_buf memory;
};
/* The users who reacted with any spelling.  Reader thread.  Call fini also after a failure. */
int im_reactors_load(struct im_reactors *out, struct im_slot *is, const struct wk_channel_key *key,
                     uint64_t seq, wkim_slice counts, wkim_slice emoji);
void im_reactors_fini(struct im_reactors *r);
#endif
