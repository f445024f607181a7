#include "base/error.h"
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

/* Each switch has no default, so that a code without a text is a warning. */

const char *wkim_strerror(int code)
{
#define ERR_TEXT(name, outcome, text)                                                              \
    case WKIM_##name: return text;
    switch ((enum wkim_err)code) {
    case WKIM_OK: return "success"; WK_ERR_MAP(ERR_TEXT)
    }
#undef ERR_TEXT
    return "unknown error";
}

const char *wkim_err_name(int code)
{
#define ERR_NAME(name, outcome, text)                                                              \
    case WKIM_##name: return #name;
    switch ((enum wkim_err)code) {
    case WKIM_OK: return "OK"; WK_ERR_MAP(ERR_NAME)
    }
#undef ERR_NAME
    return "UNNAMED";
}

int wk_err_of_verdict(int code, int reason)
{
    const bool unchecked = reason == WKIM_REASON_SYSTEM_ERROR || reason == WKIM_REASON_TOKEN_QUERY;

    return code == WKIM_EDENIED && unchecked ? WKIM_EBUSY : code;
}

int wkim_err_outcome(int code, int reason)
{
    if (code == WKIM_EDENIED && reason == WKIM_REASON_RATE_LIMIT)
        return WKIM_OUTCOME_RETRY;
#define ERR_OUTCOME(name, outcome, text)                                                           \
    case WKIM_##name: return WKIM_OUTCOME_##outcome;
    switch ((enum wkim_err)wk_err_of_verdict(code, reason)) {
    case WKIM_OK: break; WK_ERR_MAP(ERR_OUTCOME)
    }
#undef ERR_OUTCOME
    return code < 0 ? WKIM_OUTCOME_UNKNOWN : WKIM_OUTCOME_DONE;
}

int wkim_err_retryable(int code)
{
    return code == WKIM_ETIMEOUT || wkim_err_outcome(code, 0) == WKIM_OUTCOME_RETRY;
}

static _Thread_local wkim_error error_last;

const wkim_error *wkim_last_error(void)
{
    return &error_last;
}

/* Through the public name: a program that loads libwkim-codec beside libwkim sees only one. */
wkim_error *wk_error_last(void)
{
    return (wkim_error *)wkim_last_error();
}

wkim_error *wk_error_begin(void)
{
    wkim_error *last = wk_error_last();

    last->code = WKIM_OK;
    return last;
}

int64_t wk_error_end(int64_t rc)
{
    if (rc < 0 && wk_error_last()->code != rc)
        wk_refuse((int)rc, "%s", wkim_strerror((int)rc));
    return rc;
}

int wk_fail(struct wkim_error *err, int code, const char *fmt, ...)
{
    if (!err)
        return code;
    va_list ap;
    va_start(ap, fmt);
    err->code = code;
    if (vsnprintf(err->text, sizeof(err->text), fmt, ap) < 0)
        err->text[0] = '\0';
    va_end(ap);
    return code;
}

void wk_assert_fail(const char *expr, const char *file, int line)
{
    fprintf(stderr, "wkim: invariant broken: %s (%s:%d)\n", expr, file, line);
    fflush(stderr);
    abort();
}
