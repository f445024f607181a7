#ifndef WKIM_ERROR_H
#define WKIM_ERROR_H
#include <wkim/types.h>
#ifdef __cplusplus
extern "C" {
#endif
enum wkim_err {
    WKIM_OK = 0,
    WKIM_ENOMEM = -1,
    WKIM_EINVAL = -2,
    WKIM_EAGAIN = -3,
    WKIM_EPROTO = -10,
    WKIM_ETOOBIG = -11,
    WKIM_EUNSUPPORTED = -12,
    WKIM_ENOTFOUND = -20,
    WKIM_EEXIST = -21,
    WKIM_EDENIED = -22,
    WKIM_ECONFLICT = -23,
    WKIM_ENOTLEADER = -30,
    WKIM_EBUSY = -31,
    WKIM_ETIMEOUT = -32,
    WKIM_ESTOPPED = -33,
    WKIM_EUNKNOWN = -34,
    WKIM_ENOLEADER = -35,
    WKIM_EIO = -40,
    WKIM_ECORRUPT = -41,
    WKIM_ENOSPC = -42,
    WKIM_EVERSION = -43,
    WKIM_ECRYPTO = -50,
    WKIM_ECONFIG = -60
};
typedef struct wkim_error {
    int32_t code;
    char text[252];
} wkim_error;
WKIM_API const wkim_error *wkim_last_error(void);
WKIM_API const char *wkim_strerror(int code);
WKIM_API const char *wkim_err_name(int code);
WKIM_API int wkim_err_retryable(int code);
enum wkim_outcome {
    WKIM_OUTCOME_DONE = 0,
    WKIM_OUTCOME_REFUSED = 1,
    WKIM_OUTCOME_RETRY = 2,
    WKIM_OUTCOME_UNKNOWN = 3
};
WKIM_API int wkim_err_outcome(int code, int reason);
#ifdef __cplusplus
}
#endif
#endif
