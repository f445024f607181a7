/* Which conversations of a user are looked at when it has too many. */
#ifndef WK_IM_CONVERSATION_CHOICE_H
#define WK_IM_CONVERSATION_CHOICE_H
#include "im/conversation/view.h"

/* Reader thread.  Calls each(v, ...) for v->max chat rows of v->uid at most, in the order of their
 * keys.  each() counts in v->n what it writes into `taken`; both are cleared when there turn out to
 * be too many, and the choice begins again.  Negative: an error of the store, or of each(). */
int im_conv_choose(struct im_conv_view *v, wk_conversation_each each, struct wk_buf *taken);
#endif
