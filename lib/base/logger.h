/* Structured log lines to a sink.  They never hold payloads, tokens or keys.  raft/, proto/ and
 * session/ do not log: they report to their caller. */
#ifndef WK_BASE_LOGGER_H
#define WK_BASE_LOGGER_H
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum wk_log_level { WK_LOG_DEBUG = 1, WK_LOG_INFO = 2, WK_LOG_WARN = 3, WK_LOG_ERROR = 4 };

/* `event` names what happened.  `fields` holds key=value pairs separated by one blank; values with
 * blanks or quotes are quoted.  Called from any thread. */
typedef void (*wk_log_sink)(void *user, int level, const char *room, const char *event,
                            const char *fields);
struct wk_log {
    _Atomic int level; /* lines below it are dropped; may be changed at any time */
    wk_log_sink sink;
    void *user;
};
/* fmt gives the fields, for instance "slot=%u term=%llu".  log may be NULL (dropped). */
void wk_log(const struct wk_log *log, int level, const char *room, const char *event,
            const char *fmt, ...) __attribute__((format(printf, 5, 6)));
/* The service, HTTP and the outbound transports all log under the module name "server". */
#define wk_service_logf(log, level, ...) wk_log(log, level, "server", __VA_ARGS__)
/* Whether a line of this level is written: check it before computing costly fields. */
static inline int wk_log_wants(const struct wk_log *log, int level)
{
    return log && log->sink && level >= atomic_load_explicit(&log->level, memory_order_relaxed);
}
/* Quote an untrusted string for a field value into out (always NUL-terminated, cut with "..."). */
const char *wk_log_quote(char *out, size_t cap, const void *p, size_t n);
#endif
