/* The host's thread and its event loop. */
#include "plugin/internal.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include "base/folder.h"
#include "base/thread.h"
#include "node/node.h"

#define REPLIES_PER_TURN 256
#define TICK_MS 250
#define FAST_TICK_MS 10 /* while the service waits for plugins to start or stop */

static void host_on_inbox(evutil_socket_t fd, short what, void *user)
{
    struct wk_plugins *h = user;
    eventfd_t count;

    (void)what;
    (void)eventfd_read(fd, &count);
    const bool stopping = h->stopping; /* read first: the last jobs come before the stop */
    plugin_run_jobs(h);
    (void)plugin_persist_flush(h);
    if (!stopping || h->stopped_ms)
        return;
    h->stopped_ms = wk_now_ms();
    plugin_socket_close(h);
    event_active(h->tick, EV_TIMEOUT, 0);
}

static void host_on_replies(evutil_socket_t fd, short what, void *user)
{
    struct wk_plugins *h = user;
    wkim_reply *reply;

    (void)fd;
    (void)what;
    for (int i = 0; i < REPLIES_PER_TURN && wkim_queue_next(h->queue, &reply, 0) == WKIM_OK; i++) {
        struct plugin_wait *wait = wkim_reply_user(reply);

        wait->then(wait, reply);
        wkim_reply_free(reply);
    }
}

static void host_on_tick(evutil_socket_t fd, short what, void *user)
{
    struct wk_plugins *h = user;

    (void)fd;
    (void)what;
    const bool draining =
        h->stopped_ms && !plugin_persist_flush(h) && wk_now_ms() - h->stopped_ms < PLUGIN_CALL_MS;
    if (!draining)
        plugin_files_tick(h);
    plugin_filters_update(h);
    if (!h->ready &&
        (!plugin_files_starting(h) || wk_now_ms() - h->started_ms >= PLUGIN_CONTROL_MS)) {
        pthread_mutex_lock(&h->lock);
        h->ready = true;
        pthread_cond_signal(&h->became_ready);
        pthread_mutex_unlock(&h->lock);
    }
    const struct timeval pause =
        plugin_timeval(h->ready && !h->stopped_ms ? TICK_MS : FAST_TICK_MS);
    (void)evtimer_add(h->tick, &pause);
    if (h->stopped_ms && !draining && wk_list_empty(&h->files))
        (void)event_base_loopexit(h->base, NULL);
}

static void *host_main(void *user)
{
    struct wk_plugins *h = user;
    /* The default socket is made for the first plugin, so that other servers have none. */
    const bool wanted = wkim_config_is_set(h->config, "plugin.socketPath");
    const char *cause = wanted ? plugin_socket_open(h) : NULL;
    char path[400];

    (void)pthread_setname_np(pthread_self(), "wk-plugin");
    if (cause)
        wk_service_logf(h->log, WKIM_LOG_WARN, "plugin_socket_unavailable", "path=%s text=\"%s\"",
                        wk_log_quote(path, sizeof(path), h->socket_path, strlen(h->socket_path)),
                        cause);
    (void)wk_folder_make(h->folder);
    plugin_installer_start(h);
    event_active(h->tick, EV_TIMEOUT, 0);
    (void)event_base_dispatch(h->base);
    plugin_installer_free(h->installer);
    while (!wk_list_empty(&h->conns))
        plugin_conn_close(WK_CONTAINER(h->conns.next, struct plugin_conn, link),
                          "the server is stopping");
    return NULL;
}

static bool host_make_paths(struct wk_plugins *h)
{
    char *root = wk_folder_absolute(wkim_config_get(h->config, "rootDir"));

    if (!root)
        return false;
    h->folder = wk_format("%s/plugins", root);
    h->sandbox = wk_format("%s/plugins/plugindata", root);
    h->state_folder = wk_format("%s/plugins/.state", root);
    h->socket_path = wk_folder_absolute(wkim_config_get(h->config, "plugin.socketPath"));
    wk_free(root);
    return h->folder && h->sandbox && h->state_folder && h->socket_path;
}

static bool host_make_loop(struct wk_plugins *h)
{
    h->inbox_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    h->base = h->inbox_fd >= 0 ? event_base_new() : NULL;
    if (!h->base || wkim_queue_new(&h->queue) != WKIM_OK)
        return false;
    h->inbox_event = event_new(h->base, h->inbox_fd, EV_READ | EV_PERSIST, host_on_inbox, h);
    h->queue_event =
        event_new(h->base, wkim_queue_fd(h->queue), EV_READ | EV_PERSIST, host_on_replies, h);
    h->tick = evtimer_new(h->base, host_on_tick, h);
    return h->inbox_event && h->queue_event && h->tick && event_add(h->inbox_event, NULL) == 0 &&
           event_add(h->queue_event, NULL) == 0;
}

int wk_plugins_new(struct wk_plugins **out, wkim_node *node, const wkim_config *cfg,
                   struct wk_out_tls *tls)
{
    struct wk_plugins *h = *out = wk_calloc(1, sizeof(*h));

    if (!h)
        return wk_refuse(WKIM_ENOMEM, "plugins: out of memory");
    h->node = node;
    h->config = cfg;
    h->tls = tls;
    h->log = &node->log;
    h->on_accept = plugin_conn_new;
    h->tap.observe = plugin_observe;
    pthread_mutex_init(&h->lock, NULL);
    wk_cond_init(&h->became_ready);
    wk_list_init(&h->inbox);
    wk_list_init(&h->operations);
    wk_list_init(&h->conns);
    wk_list_init(&h->running);
    wk_list_init(&h->requests);
    wk_list_init(&h->files);
    if (!host_make_loop(h) || !host_make_paths(h) || !plugin_receiver_new(h))
        return wk_refuse(WKIM_ENOMEM, "plugins: out of memory or file descriptors");
    const int rc = plugin_send_install(h);
    if (rc != WKIM_OK)
        return rc;
    plugin_records_load(h);
    plugin_filters_update(h); /* The HTTP API may send before the plugins start. */
    return WKIM_OK;
}

int wk_plugins_start(struct wk_plugins *h, int wait_ms)
{
    if (!h->started) {
        h->node_id = h->node->set.node_id;
        h->started_ms = wk_now_ms();
        im_tap_install(h->node->im, &h->tap);
        plugin_operations_open(h);
        if (wk_thread_start(&h->thread, host_main, h) != 0)
            return wk_refuse(WKIM_EBUSY, "plugins: cannot start a thread");
        h->started = true;
    }
    pthread_mutex_lock(&h->lock);
    if (!h->ready)
        (void)wk_cond_wait_until(&h->became_ready, &h->lock, wk_now_ms() + (uint64_t)wait_ms);
    const bool ready = h->ready;
    pthread_mutex_unlock(&h->lock);
    return ready ? WKIM_OK : WKIM_EAGAIN;
}

void wk_plugins_free(struct wk_plugins *h)
{
    if (!h)
        return;
    h->stopping = true;
    if (h->started) {
        (void)eventfd_write(h->inbox_fd, 1);
        pthread_join(h->thread, NULL);
    }
    plugin_run_jobs(h);
    while (!wk_list_empty(&h->requests))
        plugin_request_fail(WK_CONTAINER(h->requests.next, struct plugin_request, link), "");
    plugin_receiver_free(h->receiver);
    struct event *events[] = { h->inbox_event, h->queue_event, h->tick };
    for (size_t i = 0; i < sizeof(events) / sizeof(events[0]); i++)
        if (events[i])
            event_free(events[i]);
    if (h->base)
        event_base_free(h->base);
    if (h->inbox_fd >= 0)
        close(h->inbox_fd);
    wkim_queue_free(h->queue);
    json_decref(h->records);
    pthread_cond_destroy(&h->became_ready);
    pthread_mutex_destroy(&h->lock);
    wk_free(h->folder);
    wk_free(h->sandbox);
    wk_free(h->state_folder);
    wk_free(h->socket_path);
    wk_free(h);
}

uint64_t wk_plugins_stat(const struct wk_plugins *h, enum wk_plugins_stat stat)
{
    return h ? h->stats[stat] : 0;
}
