/* Decodes one request or notification into a packet, or into the error to answer. */
#include "proto/jsonrpc_scan.h"
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include "base/error.h"
#include "base/limits.h"
#include "proto/jsonrpc_params.h"

enum {
    CODE_SYNTAX = -32700,
    CODE_STRUCTURE = -32600,
    CODE_METHOD = -32601,
    CODE_PARAMS = -32602
};

/* The members of the outer object; a member that is null counts as absent, except for id. */
struct envelope {
    const json_t *version, *method, *id, *params, *result, *error;
};

__attribute__((format(printf, 3, 4))) static void decode_fail(struct wk_json_in *out, int32_t code,
                                                              const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(out->text, sizeof(out->text), fmt, ap);
    va_end(ap);
    out->kind = WK_JSON_ERROR;
    out->code = code;
}

static void decode_envelope_read(struct envelope *e, json_t *root)
{
    static const struct {
        const char *name;
        size_t at;
    } members[] = {
        { "jsonrpc", offsetof(struct envelope, version) },
        { "method", offsetof(struct envelope, method) },
        { "id", offsetof(struct envelope, id) },
        { "params", offsetof(struct envelope, params) },
        { "result", offsetof(struct envelope, result) },
        { "error", offsetof(struct envelope, error) },
    };
    const char *key;
    json_t *value;
    json_object_foreach(root, key, value) {
        for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++)
            if (wk_json_name_eq(key, members[i].name))
                memcpy((char *)e + members[i].at, &value, sizeof(value));
    }
}

static bool decode_present(const json_t *v)
{
    return v && !json_is_null(v);
}

/* Reads the id first, so that an error answer can carry it. */
static bool decode_id_read(struct wk_json_in *out, const json_t *id, struct wk_arena *arena)
{
    if (!json_is_string(id) || json_string_length(id) > WK_ID_BYTES_MAX)
        return true;
    const size_t n = json_string_length(id);
    const void *p = wk_arena_dup(arena, json_string_value(id), n);
    out->id = wk_slice(p, n);
    out->has_id = true;
    return p != NULL;
}

static bool decode_envelope_check(struct wk_json_in *out, const struct envelope *e)
{
    if (decode_present(e->version) && !json_is_string(e->version)) {
        decode_fail(out, CODE_STRUCTURE,
                    "jsonrpc: failed to unmarshal field: jsonrpc field: not a string");
        return false;
    }
    if (decode_present(e->version) && strcmp(json_string_value(e->version), "2.0") != 0) {
        decode_fail(out, CODE_STRUCTURE, "jsonrpc: invalid version: expected '2.0', got '%.60s'",
                    json_string_value(e->version));
        return false;
    }
    if (decode_present(e->method) && !json_is_string(e->method)) {
        decode_fail(out, CODE_STRUCTURE,
                    "jsonrpc: failed to unmarshal field: method: not a string");
        return false;
    }
    if (decode_present(e->id) && !out->has_id) {
        decode_fail(out, CODE_STRUCTURE, "jsonrpc: failed to unmarshal field: request ID: %s",
                    json_is_string(e->id) ? "too long" : "not a string");
        return false;
    }
    return true;
}

static const struct method {
    const char *name;
    const char *unsupported; /* type named in the answer when it has no effect from a client */
    bool request, params_optional;
    wk_json_params_fn read;
} methods[] = {
    { "connect", NULL, true, false, wk_json_params_connect },
    { "send", NULL, true, false, wk_json_params_send },
    { "ping", NULL, true, true, wk_json_params_ping },
    { "disconnect", NULL, true, false, wk_json_params_disconnect },
    { "subscribe", NULL, true, false, wk_json_params_subscribe },
    { "unsubscribe", NULL, true, false, wk_json_params_unsubscribe },
    { "recvack", NULL, false, false, wk_json_params_recvack },
    { "recv", "RecvNotification", false, false, wk_json_params_any },
    { "disconnect", "DisconnectNotification", false, false, wk_json_params_any },
    { "event", "EventNotification", false, false, wk_json_params_event },
};

static const struct method *decode_method_find(const char *name, bool request)
{
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++)
        if (methods[i].request == request && strcmp(methods[i].name, name) == 0)
            return &methods[i];
    return NULL;
}

/* WKIM_OK (a packet or an error in *out) or WKIM_ENOMEM. */
static int decode_call_read(struct wk_json_in *out, const struct envelope *e,
                            const struct wk_json_text *text, struct wk_arena *arena)
{
    const char *name = json_string_value(e->method);
    const struct method *m = decode_method_find(name, out->has_id);
    if (!m) {
        decode_fail(out, CODE_METHOD,
                    out->has_id ? "jsonrpc: unknown method: %.80s"
                                : "jsonrpc decode: unknown notification method '%.80s'",
                    name);
        return WKIM_OK;
    }
    if (!e->params && !m->params_optional) {
        decode_fail(out, CODE_PARAMS, "jsonrpc: missing params field: method %s", name);
        return WKIM_OK;
    }
    struct wk_json_params p = { .object = decode_present(e->params) ? e->params : NULL,
                                .raw_payload = text->payload,
                                .cut = text->cut,
                                .arena = arena };
    if (p.object && !json_is_object(p.object))
        wk_json_params_fail(&p, "not an object");
    else
        m->read(&p, out);
    if (p.oom)
        return WKIM_ENOMEM;
    if (p.bad[0])
        decode_fail(out, CODE_PARAMS, "jsonrpc: failed to unmarshal field: %s params: %s", name,
                    p.bad);
    else if (m->unsupported && !out->packet.type)
        decode_fail(out, CODE_METHOD, "unknown packet type: jsonrpc.%s", m->unsupported);
    return WKIM_OK;
}

static int decode_envelope(struct wk_json_in *out, json_t *root, const struct wk_json_text *text,
                           struct wk_arena *arena)
{
    struct envelope e = { 0 };
    decode_envelope_read(&e, root);
    if (!decode_id_read(out, e.id, arena))
        return WKIM_ENOMEM;
    if (!decode_envelope_check(out, &e))
        return WKIM_OK;
    const bool named = decode_present(e.method) && json_string_length(e.method) > 0;
    if (named && e.id && !out->has_id) {
        decode_fail(out, CODE_STRUCTURE, "jsonrpc: invalid request format (missing id or method)");
        return WKIM_OK;
    }
    if (named)
        return decode_call_read(out, &e, text, arena);
    if (decode_present(e.result) || decode_present(e.error)) {
        if (!out->has_id || (decode_present(e.result) && decode_present(e.error)))
            decode_fail(out, CODE_STRUCTURE,
                        "jsonrpc: invalid response format (missing id, result/error mismatch)");
        else
            decode_fail(out, CODE_STRUCTURE, "unknown packet type: jsonrpc.GenericResponse");
        return WKIM_OK;
    }
    decode_fail(out, CODE_STRUCTURE,
                "jsonrpc decode: unable to determine message type (invalid field combination)");
    return WKIM_OK;
}

static void decode_fail_syntax(struct wk_json_in *out, const char *detail)
{
    decode_fail(out, CODE_SYNTAX, "jsonrpc: invalid message structure or field combination: %.100s",
                detail);
    out->fatal = true;
}

static void decode_fail_misplaced(struct wk_json_in *out, uint8_t c, bool started)
{
    char text[48];

    if (!started)
        decode_fail_syntax(out, "an object was expected");
    else {
        snprintf(text, sizeof(text), c > ' ' && c < 0x7f ? "invalid character '%c'"
                                                         : "invalid byte 0x%02x", c);
        decode_fail_syntax(out, text);
    }
}

wkim_ssize wk_json_decode(struct wk_json_in *out, wkim_slice in, struct wk_json_scan *scan,
                          size_t len_max, struct wk_arena *arena)
{
    const wkim_ssize end = wk_json_scan_next(scan, in, len_max);
    if (end == 0 || end == WKIM_ETOOBIG)
        return end;
    const struct wk_json_scan stopped = *scan;
    *scan = (struct wk_json_scan){ 0 };
    memset(out, 0, sizeof(*out));
    if (end < 0) {
        decode_fail_misplaced(out, in.p[stopped.at], stopped.started);
        return (wkim_ssize)in.n;
    }
    struct wk_json_text text;
    const int repaired = wk_json_repair(&text, wk_slice(in.p, (size_t)end), arena);
    if (repaired)
        return repaired;
    json_error_t err;
    json_t *root = json_loadb((const char *)text.text.p, text.text.n, JSON_ALLOW_NUL, &err);
    if (!root && json_error_code(&err) == json_error_out_of_memory)
        return WKIM_ENOMEM;
    if (!root) {
        decode_fail_syntax(out, err.text);
        return end;
    }
    const int rc = decode_envelope(out, root, &text, arena);
    json_decref(root);
    return rc ? rc : end;
}
