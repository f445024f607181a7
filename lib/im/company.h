/* Which of some users are in a reader's chats.  With clients.startChats off, the reader sees only
 * their profiles. */
#ifndef WK_IM_COMPANY_H
#define WK_IM_COMPANY_H
#include "im/request.h"

/* others: (str uid)*.  keys: the chats to look in, which are all in the slot that is asked. */
#define IM_COMPANY_FIELDS(X) X(uid, reader) X(str, others) X(bytes, keys)
IM_REQUEST(im_company, IM_COMPANY_FIELDS)
size_t im_company_count(wkim_slice others);

bool im_company_matters(const struct im *im); /* clients.startChats is off.  Any thread */
/* found: a flag for each of the others, borrowed; NULL unless code is WKIM_OK. */
typedef void im_company_fn(void *user, int code, const bool *found);
/* others is (str uid)*, and not empty.  named has the keys of chats to try first, which need not be
 * in the reader's list.  Nothing is kept of the arguments.  done() runs once, on any thread, and
 * perhaps before this returns. */
void im_company_ask(struct im *im, wkim_slice reader, wkim_slice others, wkim_slice named,
                    im_company_fn *done, void *user);
#endif
