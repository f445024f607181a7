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
    WKIM_EBUSY = -31,        /* a queue is full */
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
/* 1: the same call may succeed later; 0: it will not. */
WKIM_API int wkim_err_retryable(int code);

#ifdef __cplusplus
}
#endif
#endif
