/* A connection from its accept to its close, and what its frames cause. */
#include "plugin/internal.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <unistd.h>

#define WRITE_BYTES ((size_t)256 << 10) /* in one system call */

static const struct plugin_route routes[] = {
    { "/plugin/start", &pdk__plugin_info__descriptor, plugin_call_start },
    { "/plugin/httpForward", &pdk__forward_http_req__descriptor, plugin_call_forward },
    { "/message/send", &pdk__send_req__descriptor, plugin_call_send },
    { "/channel/messages", &pdk__history_batch__descriptor, plugin_call_history },
    { "/conversation/channels", &pdk__user__descriptor, plugin_call_conversations },
    { "/cluster/config", &pdk__cluster_config__descriptor, plugin_call_cluster },
    { "/cluster/channels/belongNode", &pdk__channels__descriptor, plugin_call_leaders },
    { "/stream/open", &pdk__send_req__descriptor, plugin_call_stream_open },
    { "/stream/write", &pdk__stream_write_req__descriptor, plugin_call_stream_write },
    { "/stream/close", &pdk__stream_id__descriptor, plugin_call_stream_close },
};

static const struct plugin_route *session_route(wkim_slice path)
{
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++)
        if (wk_slice_eq(path, wk_str(routes[i].path)))
            return &routes[i];
    return NULL;
}

static void session_handle(struct plugin_conn *c, const struct plugin_frame *f)
{
    switch (f->type) {
    case PLUGIN_CONNECT:
        (void)plugin_conn_write(c, &(struct plugin_frame){ .type = PLUGIN_CONNACK, .id = f->id });
        break;
    case PLUGIN_HEARTBEAT: (void)plugin_conn_write(c, f); break;
    case PLUGIN_REQUEST: plugin_request_handle(c, session_route(f->name), f); break;
    case PLUGIN_RESPONSE: plugin_conn_resolve(c, f); break;
    default: plugin_warn(c->host, "plugin_frame_skipped", c->no, WK_LIT("unexpected frame type"));
    }
}

/* Handles all complete frames.  Returns why the connection must close, or NULL. */
static const char *session_read(struct plugin_conn *c, struct evbuffer *in)
{
    const int64_t max = wkim_config_int(c->host->config, "plugin.maxFrame");

    for (;;) {
        uint8_t head[PLUGIN_HEAD_BYTES];
        const ev_ssize_t n = evbuffer_copyout(in, head, sizeof(head));
        const int64_t size = n > 0 ? plugin_frame_size(wk_slice(head, (size_t)n)) : 0;
        struct plugin_frame f;

        if (size < 0)
            return "the plugin sent bytes that are not a frame";
        if (size - PLUGIN_HEAD_BYTES > max)
            return "the plugin sent a frame larger than plugin.maxFrame";
        if (size == 0 || evbuffer_get_length(in) < (size_t)size)
            return NULL;
        const uint8_t *bytes = evbuffer_pullup(in, size);
        if (!bytes)
            return "out of memory";
        if (!plugin_frame_decode(&f, wk_slice(bytes, (size_t)size)))
            return "the plugin sent a malformed frame";
        session_handle(c, &f);
        (void)evbuffer_drain(in, (size_t)size);
    }
}

static void session_on_read(struct bufferevent *socket, void *user)
{
    const char *cause = session_read(user, bufferevent_get_input(socket));

    if (cause)
        plugin_conn_close(user, cause);
}

static void session_on_end(struct bufferevent *socket, short what, void *user)
{
    (void)socket;
    (void)what;
    plugin_conn_close(user, "the plugin closed its connection");
}

void plugin_conn_new(struct wk_plugins *h, int fd, pid_t group)
{
    struct plugin_conn *c = wk_calloc(1, sizeof(*c));

    if (c)
        c->socket = bufferevent_socket_new(h->base, fd, BEV_OPT_CLOSE_ON_FREE);
    if (!c || !c->socket) {
        close(fd);
        wk_free(c);
        return;
    }
    c->host = h;
    c->group = group;
    c->persist_backlog = evbuffer_new();
    wk_map_init(&c->pending, 0);
    wk_map_init(&c->streams, 0);
    wk_list_init(&c->pending_order);
    wk_list_init(&c->rank);
    wk_list_push(&h->conns, &c->link);
    bufferevent_setcb(c->socket, session_on_read, NULL, session_on_end, c);
    (void)bufferevent_set_max_single_write(c->socket, WRITE_BYTES);
    if (!c->persist_backlog || bufferevent_enable(c->socket, EV_READ) != 0)
        plugin_conn_close(c, "out of memory");
}

void plugin_conn_close(struct plugin_conn *c, const char *cause)
{
    struct wk_plugins *h = c->host;

    if (*c->no && !h->stopping)
        plugin_warn(h, "plugin_disconnected", c->no, wk_str(cause));
    c->closing = true;
    plugin_unregister(c);
    plugin_filters_update(h);
    wk_list_remove(&c->link);
    plugin_conn_fail_pending(c, cause);
    PLUGIN_EACH (it, &h->requests) {
        struct plugin_request *r = WK_CONTAINER(it, struct plugin_request, link);

        if (r->conn == c)
            r->conn = NULL;
    }
    plugin_streams_abort(c);
    wk_map_fini(&c->pending);
    if (c->persist_backlog)
        evbuffer_free(c->persist_backlog);
    bufferevent_free(c->socket);
    wk_free(c);
}
