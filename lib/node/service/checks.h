/* Makes a call of the library on behalf of a user whose token has not been checked yet, so that the
 * check and the call share a round trip.  checks.c says what each call may do before the verdict.
 *
 * Between wk_checks_begin and wk_checks_end, the first call that this thread makes carries the
 * token, if it is handed to wk_checks_take.  A later one is refused, and so is one for which
 * checks.c has no plan.
 *
 * Only the check marks a reply, so one that has come any other way fails wk_checks_passed.  A call
 * that was taken and has no mark has written nothing.  That also happens in unusual cases which
 * have nothing to do with the token.  The reply never says why: the caller then checks the token
 * by itself and repeats the call, which gives every refusal its usual text and precedence. */
#ifndef WK_NODE_SERVICE_CHECKS_H
#define WK_NODE_SERVICE_CHECKS_H
#include <stdbool.h>
#include <wkim/node.h>

struct wk_caller {
    wkim_slice uid, token, device_id;
    uint8_t device_flag;
    bool used; /* by a call */
};

/* Whether calls can carry a token.  publishes: moderation may have to see the call.  Any thread */
bool wk_checks_are_available(const wkim_node *n, bool publishes);
void wk_checks_begin(struct wk_caller *caller); /* borrowed until the end */
void wk_checks_end(void);
/* If not, and the code is a retryable one, a slot did not answer, and repeating is of no use. */
bool wk_checks_passed(const wkim_reply *r);

/* The device that a check names for this id.  It is empty if no such device can be stored. */
wkim_slice wk_checks_device(const wkim_node *n, wkim_slice device_id);

/* For the calls of the library: whether this thread may prepare one with this operation. */
int wk_checks_admit(uint16_t op);
/* Instead of sending a prepared call.  False: it carries no token, and is still the caller's.
 * publishes: the call would pass staged_send.c, whose charge is then made with the check. */
struct wk_api_call;
bool wk_checks_take(struct wk_api_call *a, bool publishes);
#endif
