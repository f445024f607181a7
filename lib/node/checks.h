/* Makes a call of the library on behalf of a user whose token has not been checked yet, so that the
 * check and the call share a round trip.  checks.c says what each call may do before the verdict.
 *
 * Between wk_checks_begin and wk_checks_end, the first call that this thread makes carries the
 * token.  A later one is refused, and so is one for which checks.c has no plan, so nothing can run
 * unchecked by mistake.
 *
 * The reply is either that of the call, and then the token has passed, or one for which
 * wk_checks_failed is true, and then the call has written nothing.  That also happens in unusual
 * cases which have nothing to do with the token.  It never says why: the caller then checks the
 * token by itself and repeats the call, which gives every refusal its usual text and precedence. */
#ifndef WK_NODE_CHECKS_H
#define WK_NODE_CHECKS_H
#include <stdbool.h>
#include <wkim/node.h>

struct wk_caller {
    wkim_slice uid, token;
    uint8_t device_flag;
    bool used; /* by a call */
};

/* Whether calls can carry a token.  publishes: moderation may have to see the call.  Any thread */
bool wk_checks_are_available(const wkim_node *n, bool publishes);
void wk_checks_begin(struct wk_caller *caller); /* borrowed until the end */
void wk_checks_end(void);
/* If the reply's code is a retryable one, a slot did not answer, and repeating is of no use. */
bool wk_checks_failed(const wkim_reply *r);

/* For the calls of the library: whether this thread may prepare one with this operation. */
int wk_checks_admit(uint16_t op);
/* Instead of sending a prepared call.  False: it carries no token, and is still the caller's.
 * publishes: the call would pass staged_send.c, whose charge is then made with the check. */
struct wk_api_call;
bool wk_checks_take(struct wk_api_call *a, bool publishes);
#endif
