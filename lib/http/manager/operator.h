/* State of the operator routes.  It belongs to the first HTTP thread, unless a lock is named. */
#ifndef WK_HTTP_MANAGER_OPERATOR_H
#define WK_HTTP_MANAGER_OPERATOR_H

#include "http/request.h"

#define WK_BACKUP_NAME_MAX 100

struct wk_operator {
    uint64_t node_id;
    char *data_dir, *prometheus_url;                  /* owned, constant */
    struct wk_http_listener listeners[WK_HTTP_SIDES]; /* of relayed requests */
    struct wk_monitor *monitor;
    struct wk_copies *copies;
    pthread_mutex_t settings_lock;
    json_t *settings; /* key -> {value, source} */
    struct wk_operator_backup {
        wkim_queue *queue; /* NULL unless a backup is running */
        char name[WK_BACKUP_NAME_MAX + 1], error[200];
    } backup;
    struct wk_operator_verification {
        bool is_running;
        char name[WK_BACKUP_NAME_MAX + 1];
        wkim_error error; /* why the last one has left no result */
    } verification;
    _Atomic bool stopping; /* Long work on the workers ends when this is set. */
};

/* Call before the threads run.  After a failure, wk_operator_free is still needed. */
int wk_operator_start(struct wk_http *h, const wkim_config *cfg);
/* Call before the workers are stopped. */
void wk_operator_stop(struct wk_http *h);
/* Call when the threads and workers have ended, before their event bases are freed. */
void wk_operator_free(struct wk_http *h);
/* series.c: completes the relayed answers of /series with the copies of nodes that gave none. */
void wk_operator_series_complete(struct wk_req *r, json_t *nodes, int with_removed);
/* settings.c: takes over the value of one key (NULL: all).  Any thread. */
int wk_operator_settings_update(struct wk_http *h, const wkim_config *cfg, const char *only);

static inline struct wk_operator *wk_operator_of(const struct wk_req *r)
{
    return r->thread->http->ops;
}

#endif
