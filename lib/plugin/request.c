/* A request from a plugin, from its arrival to its response. */
#include "plugin/internal.h"

#define REQUESTS_MAX 4096 /* under way for one plugin */

static void request_respond(struct plugin_conn *c, uint64_t id, uint32_t status, wkim_slice body)
{
    const struct plugin_frame f = { .type = PLUGIN_RESPONSE,
                                    .id = id,
                                    .code = status,
                                    .timestamp = status == PLUGIN_OK && body.n ? wk_wall_ms() : 0,
                                    .body = body };

    (void)plugin_conn_write(c, &f);
}

void plugin_request_end(struct plugin_request *r, uint32_t status, wkim_slice body)
{
    if (r->conn) {
        request_respond(r->conn, r->id, status, body);
        r->conn->n_requests--;
    }
    wk_list_remove(&r->link);
    wk_arena_fini(&r->arena);
    wk_buf_fini(&r->out);
    wk_free(r);
}

void plugin_request_fail(struct plugin_request *r, const char *text)
{
    plugin_request_end(r, PLUGIN_ERROR, wk_str(text));
}

void plugin_request_finish(struct plugin_request *r, const ProtobufCMessage *more)
{
    if (more)
        plugin_pack(&r->out, more);
    if (r->out.oom)
        plugin_request_fail(r, "out of memory");
    else
        plugin_request_end(r, PLUGIN_OK, wk_buf_slice(&r->out));
}

static void request_on_reply(struct plugin_wait *wait, const wkim_reply *reply)
{
    struct plugin_request *r = WK_CONTAINER(wait, struct plugin_request, wait);

    if (wkim_reply_code(reply) == WKIM_OK)
        r->then(r, reply);
    else
        plugin_request_fail(r, wkim_reply_error(reply));
}

void plugin_request_await(struct plugin_request *r, int rc,
                          void (*then)(struct plugin_request *r, const wkim_reply *reply))
{
    const wkim_error *last = wkim_last_error();

    r->wait.then = request_on_reply;
    r->then = then;
    if (rc != WKIM_OK)
        plugin_request_fail(r, last->code == rc ? last->text : wkim_strerror(rc));
}

void plugin_request_handle(struct plugin_conn *c, const struct plugin_route *route,
                           const struct plugin_frame *f)
{
    if (!route) {
        request_respond(c, f->id, PLUGIN_NOT_FOUND, WK_LIT("route not found"));
        return;
    }
    struct plugin_request *r = c->n_requests < REQUESTS_MAX ? wk_malloc(sizeof(*r)) : NULL;
    if (!r) {
        request_respond(c, f->id, PLUGIN_ERROR, WK_LIT("too many requests under way"));
        return;
    }
    *r = (struct plugin_request){ .host = c->host, .conn = c, .id = f->id };
    c->n_requests++;
    wk_list_push(&c->host->requests, &r->link);
    r->in = plugin_unpack(&r->arena, route->body, f->body);
    if (r->in)
        route->handle(r);
    else
        plugin_request_fail(r, "the body is not a valid protobuf message");
}
