/* Filling a wkim_error, and assertions that stay on in release. */
#ifndef WK_BASE_ERROR_H
#define WK_BASE_ERROR_H
#include <wkim/error.h>

/* The codes: X(name, enum wkim_outcome, text).  The compiler sees when one is missing.  A stop or a
 * failing store can end a call whose command is already in the log, so their outcome is unknown. */
#define WK_ERR_MAP(X)                                                                              \
    X(ENOMEM, RETRY, "out of memory")                                                              \
    X(EINVAL, REFUSED, "invalid argument")                                                         \
    X(EAGAIN, RETRY, "nothing ready, try again later")                                             \
    X(EPROTO, REFUSED, "malformed data")                                                           \
    X(ETOOBIG, REFUSED, "larger than the limit")                                                   \
    X(EUNSUPPORTED, REFUSED, "not supported")                                                      \
    X(ENOTFOUND, REFUSED, "not found")                                                             \
    X(EEXIST, REFUSED, "already there")                                                            \
    X(EDENIED, REFUSED, "refused")                                                                 \
    X(ECONFLICT, REFUSED, "the record does not have the expected version")                         \
    X(ENOTLEADER, RETRY, "this node does not lead the slot")                                       \
    X(EBUSY, RETRY, "queue full, try again")                                                       \
    X(ETIMEOUT, UNKNOWN, "timed out; the outcome is unknown")                                      \
    X(ESTOPPED, UNKNOWN, "the node is stopping")                                                   \
    X(EUNKNOWN, UNKNOWN, "it is not known whether it was done")                                    \
    X(ENOLEADER, RETRY, "no node leads the slot at present")                                       \
    X(EIO, UNKNOWN, "input/output error")                                                          \
    X(ECORRUPT, UNKNOWN, "stored data is damaged")                                                 \
    X(ENOSPC, RETRY, "no space left on the device")                                                \
    X(EVERSION, UNKNOWN, "data of a newer version")                                                \
    X(ECRYPTO, REFUSED, "cryptographic operation failed")                                          \
    X(ECONFIG, REFUSED, "configuration error")

/* The code of a call that the rules ended with this code and reason.  Clients get reason 15 when a
 * check could not be made; for a program that is WKIM_EBUSY, and no refusal. */
int wk_err_of_verdict(int code, int reason);

/* Write code and text into *err (may be NULL) and return code. */
int wk_fail(struct wkim_error *err, int code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* What wkim_last_error shows to this thread. */
wkim_error *wk_error_last(void);
/* A public call that is about to fail with code says why. */
#define wk_refuse(code, ...) wk_fail(wk_error_last(), code, __VA_ARGS__)
/* For public calls that pass an error down: begin gives it, end completes it where nobody wrote a
 * text, and returns rc. */
wkim_error *wk_error_begin(void);
int64_t wk_error_end(int64_t rc);

/* Asserts an invariant of our own code; aborts also in release builds.  Never use it on input of
 * clients or operators. */
_Noreturn void wk_assert_fail(const char *expr, const char *file, int line);
#define WK_ASSERT(x) ((x) ? (void)0 : wk_assert_fail(#x, __FILE__, __LINE__))
#endif
