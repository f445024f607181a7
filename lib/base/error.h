/* Filling a wkim_error, and assertions that stay on in release. */
#ifndef WK_BASE_ERROR_H
#define WK_BASE_ERROR_H
#include <wkim/error.h>

/* Texts of the codes: X(name, retryable, text).  The compiler sees when one is missing. */
#define WK_ERR_MAP(X)                                                                              \
    X(ENOMEM, 1, "out of memory")                                                                  \
    X(EINVAL, 0, "invalid argument")                                                               \
    X(EAGAIN, 1, "nothing ready, try again later")                                                 \
    X(EPROTO, 0, "malformed data")                                                                 \
    X(ETOOBIG, 0, "larger than the limit")                                                         \
    X(EUNSUPPORTED, 0, "not supported")                                                            \
    X(ENOTFOUND, 0, "not found")                                                                   \
    X(EEXIST, 0, "already there")                                                                  \
    X(EDENIED, 0, "refused")                                                                       \
    X(ECONFLICT, 0, "the record does not have the expected version")                               \
    X(ENOTLEADER, 1, "this node does not lead the slot")                                           \
    X(EBUSY, 1, "queue full, try again")                                                           \
    X(ETIMEOUT, 1, "timed out; the outcome is unknown")                                            \
    X(ESTOPPED, 0, "the node is stopping")                                                         \
    X(EUNKNOWN, 0, "it is not known whether it was done")                                          \
    X(ENOLEADER, 1, "no node leads the slot at present")                                           \
    X(EIO, 0, "input/output error")                                                                \
    X(ECORRUPT, 0, "stored data is damaged")                                                       \
    X(ENOSPC, 1, "no space left on the device")                                                    \
    X(EVERSION, 0, "data of a newer version")                                                      \
    X(ECRYPTO, 0, "cryptographic operation failed")                                                \
    X(ECONFIG, 0, "configuration error")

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
