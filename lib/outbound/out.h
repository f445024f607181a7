/* Webhooks: a thread takes the node's requests from their queue and gives each one to the transport
 * of its target.  Requests that were given up are stored as dead letters.
 *
 * Threads: start and stop by one thread.  Start before wkim_node_start, stop after wkim_node_stop
 * and before wkim_node_free: what is under way then counts as failed. */
#ifndef WK_SERVER_OUT_OUT_H
#define WK_SERVER_OUT_OUT_H

#include <wkim/hook.h>

#include "outbound/dead.h"
#include "base/logger.h"

struct wk_out_tls;
struct wk_out;

/* What /manager/v1/webhooks shows.  The replay is the last one that ended; id 0: there was none. */
struct wk_out_view {
    char http_addr[512], grpc_addr[512]; /* "": not set; without name and password */
    char last_error[512];                /* "": none yet */
    uint64_t last_error_s;
    uint64_t replay_id, replay_s;
    bool replay_ok;
    char replay_error[512];
    uint64_t replays_ok, replays_failed;
};

/* *out stays NULL when no webhook is configured.  log is borrowed until stop. */
int wk_out_start(struct wk_out **out, wkim_node *node, const wkim_config *cfg,
                 const struct wk_log *log, struct wk_out_tls *tls, wkim_error *err);
/* Replays and hand-overs of dead letters need the running node: open after its start, and close
 * before its stop.  NULL allowed. */
int wk_out_letters_open(struct wk_out *o, wkim_error *err);
void wk_out_letters_close(struct wk_out *o);
void wk_out_stop(struct wk_out *o); /* NULL allowed */

/* Any thread, until stop. */
struct wk_dead *wk_out_dead(struct wk_out *o); /* borrowed */
/* Call after marking letters: they are sent again one after the other, oldest first.  A letter that
 * arrives is removed; one that fails stays and loses its mark.  When WK_OUT_REPLAY_FAILURES fail in
 * a row all marks are taken back. */
#define WK_OUT_REPLAY_FAILURES 5
void wk_out_replay(struct wk_out *o);
void wk_out_view_get(struct wk_out *o, struct wk_out_view *out);

#endif
