/* Error codes of every function that returns int or wkim_ssize: 0 or a count on success, negative
 * otherwise.  What went wrong in words: wkim_last_error. */
#ifndef WKIM_ERROR_H
#define WKIM_ERROR_H

#include <wkim/types.h>

#ifdef __cplusplus
extern "C" {
#endif

enum wkim_err {
    WKIM_OK = 0,
    WKIM_ENOMEM = -1,        /* out of memory */
    WKIM_EINVAL = -2,        /* an argument makes no sense */
    WKIM_EAGAIN = -3,        /* nothing ready */
    WKIM_EPROTO = -10,       /* malformed data */
    WKIM_ETOOBIG = -11,      /* larger than the limit */
    WKIM_EUNSUPPORTED = -12, /* this version cannot do it */
    WKIM_ENOTFOUND = -20,
    WKIM_EEXIST = -21,
    WKIM_EDENIED = -22,      /* refused; wkim_reply_reason says why */
    WKIM_ECONFLICT = -23,    /* compare-and-swap: the record has another version */
    WKIM_ENOTLEADER = -30,   /* this node does not lead the slot */
    WKIM_EBUSY = -31,        /* a queue is full, or a check could not be made */
    WKIM_ETIMEOUT = -32,     /* the outcome is unknown */
    WKIM_ESTOPPED = -33,     /* not started, or stopping */
    WKIM_EUNKNOWN = -34,     /* it is not known whether it was done */
    WKIM_ENOLEADER = -35,    /* no node leads the slot at present */
    WKIM_EIO = -40,
    WKIM_ECORRUPT = -41,     /* stored data is damaged */
    WKIM_ENOSPC = -42,       /* no space left on the device */
    WKIM_EVERSION = -43,     /* data of a newer version */
    WKIM_ECRYPTO = -50,
    WKIM_ECONFIG = -60
};

/* One failure: what, on which object, which limit. */
typedef struct wkim_error {
    int32_t code;
    char text[252];
} wkim_error;

/* The latest failure of a call by this thread; never NULL, valid until the next one.  A call that
 * succeeds leaves it alone.  What fails later, in the answer, is told by wkim_reply_error. */
WKIM_API const wkim_error *wkim_last_error(void);

/* Constant text / name of a code ("queue full, try again" / "EBUSY"); never NULL. */
WKIM_API const char *wkim_strerror(int code);
WKIM_API const char *wkim_err_name(int code);
/* 1 for the codes of WKIM_OUTCOME_RETRY, and for WKIM_ETIMEOUT; else 0.  A 0 alone does not mean
 * that the call was refused: wkim_err_outcome tells. */
WKIM_API int wkim_err_retryable(int code);

/* What became of a call.  docs/reference/calls.md lists the codes of each outcome. */
enum wkim_outcome {
    WKIM_OUTCOME_DONE = 0,
    WKIM_OUTCOME_REFUSED = 1, /* for good: a rule or an argument is against it, not an outage */
    WKIM_OUTCOME_RETRY = 2,   /* it could not be done now: make the same call again later */
    WKIM_OUTCOME_UNKNOWN = 3  /* it may have been done: check, or repeat a call that allows that */
};
/* The enum wkim_outcome of a reply's wkim_reply_code and wkim_reply_reason, or of the code that a
 * call returned and the reason 0.  The reason tells a rate limit from a final WKIM_EDENIED. */
WKIM_API int wkim_err_outcome(int code, int reason);

#ifdef __cplusplus
}
#endif
#endif
