/* The operations of wk_plugins_call.  They travel through node/peers/relay.h, also to this node.
 * Request: u8 op, str plugin number, input.  Answer: u8 negated code, output or error text. */
#include "plugin/internal.h"

#include <errno.h>

#include "base/cursor.h"
#include "base/error.h"
#include "node/peers/relay.h"

enum { STATUS_RUNNING = 1, STATUS_OFFLINE = 3 };

struct operation {
    struct plugin_job job;
    struct wk_plugins *host;
    struct wk_list link;       /* this and the next are under the host's lock */
    struct wk_relayed *handle; /* NULL once it is answered */
    size_t size;
    uint8_t request[];
};

static void operation_answer(struct operation *op, int code, wkim_slice answer)
{
    if (op->handle)
        wk_node_relay_answer(op->handle, code, answer);
    op->handle = NULL;
    wk_list_remove(&op->link);
}

static void operation_finish(void *user, int code, wkim_slice body)
{
    struct operation *op = user;
    struct wk_buf answer = WK_BUF_INIT;

    wk_buf_u8(&answer, (uint8_t)-code);
    wk_buf_bytes(&answer, body.p, body.n);
    pthread_mutex_lock(&op->host->lock);
    operation_answer(op, answer.oom ? WKIM_ENOMEM : WKIM_OK, wk_buf_slice(&answer));
    pthread_mutex_unlock(&op->host->lock);
    wk_buf_fini(&answer);
    wk_free(op);
}

static void operation_list(struct operation *op, bool only_ai)
{
    struct wk_plugins *h = op->host;
    struct wk_buf out = WK_BUF_INIT;
    json_t *list = json_array();

    for (void *it = json_object_iter(h->records); it; it = json_object_iter_next(h->records, it)) {
        const json_t *record = json_object_iter_value(it);
        const char *name = json_string_value(json_object_get(record, "name"));
        const bool running = plugin_find(h, wk_str(json_object_iter_key(it))) != NULL;

        if (only_ai && !json_integer_value(json_object_get(record, "is_ai")))
            continue;
        json_t *row = plugin_record_masked(record);
        json_t *state = json_pack("{s:I,s:i,s:I}", "node_id", (json_int_t)h->node_id, "status",
                                  running ? STATUS_RUNNING : STATUS_OFFLINE, "restarts",
                                  (json_int_t)plugin_file_restarts(h, name));
        out.oom |= json_object_update_new(row, state) != 0;
        out.oom |= json_array_append_new(list, row) != 0;
    }
    plugin_json_dump(&out, list);
    operation_finish(op, out.oom ? WKIM_ENOMEM : WKIM_OK,
                     out.oom ? WK_LIT("") : wk_buf_slice(&out));
    wk_buf_fini(&out);
    json_decref(list);
}

static void operation_configure(struct operation *op, const char *no, json_t *record, wkim_slice in)
{
    struct plugin_conn *c = plugin_find(op->host, wk_str(no));
    struct wk_buf text = WK_BUF_INIT;
    wkim_error err = { 0 };
    json_t *changed = plugin_record_configure(record, in, &err);

    plugin_json_dump(&text, json_object_get(changed, "config"));
    if (changed && !plugin_records_put(op->host, no, changed))
        (void)wk_fail(&err, WKIM_EIO, "cannot save the configuration: %s", strerror(errno));
    if (err.code != WKIM_OK || !c)
        operation_finish(op, err.code, wk_str(err.text));
    else if (text.oom || !plugin_conn_ask(c, "/plugin/config_update", wk_buf_slice(&text),
                                          PLUGIN_CONTROL_MS, operation_finish, op))
        operation_finish(op, WKIM_EPROTO, WK_LIT("the plugin does not keep up"));
    wk_buf_fini(&text);
}

static void operation_uninstall(struct operation *op, const char *no, const json_t *record)
{
    struct wk_plugins *h = op->host;
    const char *name = json_string_value(json_object_get(record, "name"));
    wkim_error err = { 0 };

    if (!plugin_file_delete(h, name) || !plugin_records_put(h, no, NULL))
        (void)wk_fail(&err, WKIM_EIO, "cannot remove the plugin: %s", strerror(errno));
    while (err.code == WKIM_OK && plugin_find(h, wk_str(no)))
        plugin_ask_to_stop(plugin_find(h, wk_str(no)));
    plugin_filters_update(h);
    operation_finish(op, err.code, wk_str(err.text));
}

static void operation_route(struct operation *op, const char *no, wkim_slice in)
{
    struct plugin_conn *c = plugin_find(op->host, wk_str(no));

    if (!c)
        operation_finish(op, WKIM_ESTOPPED, WK_LIT("plugin not running"));
    else if (!plugin_conn_ask(c, "/plugin/route", in, PLUGIN_CALL_MS, operation_finish, op))
        operation_finish(op, WKIM_EBUSY, WK_LIT("the plugin does not keep up"));
}

static void operation_run(struct wk_plugins *h, struct plugin_job *job)
{
    struct operation *op = WK_CONTAINER(job, struct operation, job);
    struct wk_cursor c = wk_cursor(wk_slice(op->request, op->size));
    const uint8_t what = wk_cursor_u8(&c);
    const wkim_slice name = wk_cursor_str(&c), in = wk_cursor_rest(&c);
    char no[WK_PLUGIN_NO_BYTES_MAX + 1] = "";

    if (plugin_name_is_valid(name))
        memcpy(no, name.p, name.n);
    json_t *record = json_object_get(h->records, no);
    if (what == WK_PLUGINS_LIST)
        operation_list(op, wk_slice_eq(in, WK_LIT("ai")));
    else if (!record)
        operation_finish(op, WKIM_ENOTFOUND, WK_LIT("plugin not found"));
    else if (what == WK_PLUGINS_CONFIGURE)
        operation_configure(op, no, record, in);
    else if (what == WK_PLUGINS_UNINSTALL)
        operation_uninstall(op, no, record);
    else if (what == WK_PLUGINS_ROUTE)
        operation_route(op, no, in);
    else
        operation_finish(op, WKIM_EUNSUPPORTED, WK_LIT("unknown plugin operation"));
}

/* @shard */
static int operation_arrive(void *user, wkim_slice request, struct wk_relayed *handle)
{
    struct wk_plugins *h = user;
    struct operation *op = wk_malloc(sizeof(*op) + request.n);

    if (!op)
        return WKIM_ENOMEM;
    *op = (struct operation){
        .job.run = operation_run, .host = h, .handle = handle, .size = request.n
    };
    memcpy(op->request, request.p, request.n);
    pthread_mutex_lock(&h->lock);
    wk_list_push(&h->operations, &op->link);
    pthread_mutex_unlock(&h->lock);
    plugin_post(h, &op->job);
    return WKIM_OK;
}

void plugin_operations_open(struct wk_plugins *h)
{
    wk_node_relay_serve(h->node, WK_RELAY_PLUGINS, operation_arrive, h);
}

void wk_plugins_close(struct wk_plugins *h)
{
    if (!h)
        return;
    wk_node_relay_serve(h->node, WK_RELAY_PLUGINS, NULL, NULL);
    pthread_mutex_lock(&h->lock);
    while (!wk_list_empty(&h->operations))
        operation_answer(WK_CONTAINER(h->operations.next, struct operation, link), WKIM_EUNKNOWN,
                         WK_LIT(""));
    pthread_mutex_unlock(&h->lock);
}

int wk_plugins_call(struct wk_plugins *h, uint64_t node_id, enum wk_plugins_op op, wkim_slice no,
                    wkim_slice in, wkim_queue *q, uint64_t tag)
{
    struct wk_buf request = WK_BUF_INIT;

    if (!h || !h->started)
        return wk_refuse(WKIM_EAGAIN, "the node is not ready");
    wk_buf_u8(&request, (uint8_t)op);
    wk_buf_str(&request, no);
    wk_buf_bytes(&request, in.p, in.n);
    const int rc =
        request.oom ? wk_refuse(WKIM_ENOMEM, "out of memory")
                    : wk_node_relay_send(h->node, WK_RELAY_PLUGINS, node_id ? node_id : h->node_id,
                                         wk_buf_slice(&request), q, tag);
    wk_buf_fini(&request);
    return rc;
}

int wk_plugins_result(const wkim_reply *reply, wkim_slice *out)
{
    struct wk_cursor c = wk_cursor(wkim_reply_json(reply));
    const int code = -wk_cursor_u8(&c);

    *out = wk_cursor_rest(&c);
    return c.bad ? WKIM_EPROTO : code;
}
