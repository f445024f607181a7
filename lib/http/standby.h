/* Answers probes on httpAddr and manager.addr while a slow start keeps the HTTP server closed.
 *
 * /livez and /healthz get 200, so that a supervisor does not kill a node that converts or recovers
 * its data.  Every other request gets 503.  The ports stay closed during a start of ordinary
 * length, so that a client which waits for them meets the real server. */
#ifndef WK_HTTP_STANDBY_H
#define WK_HTTP_STANDBY_H
#include <wkim/config.h>

struct wk_standby;

/* Opens the ports after ten seconds.  NULL if it has no thread or memory, which the other two
 * functions allow.  A port that cannot be opened is left to the HTTP server to report. */
struct wk_standby *wk_standby_start(const wkim_config *cfg);
void wk_standby_open_now(struct wk_standby *s); /* from any thread */
void wk_standby_stop(struct wk_standby *s);     /* closes the ports */
#endif
