#include "remote/result.h"

#include <stdio.h>

#include "node/reply.h"

struct part {
    struct part *next;
    const struct wk_accessor *accessor;
    void *items;
    size_t count;
};

struct result {
    struct wkim_reply reply; /* first */
    struct wk_remote_reply remote;
    struct wk_arena memory;
    struct part *parts;
    wkim_error error;
    char refusal[128];
};

static size_t result_open(struct wk_buf *out, size_t index, wk_result head)
{
    wk_buf_u32(out, (uint32_t)index);
    const size_t start = wk_wire_block_open(out);
    out->oom |= wk_wire_put(out, wk_type_wk_result(), &head) != WKIM_OK;
    return start;
}

static size_t result_open_part(struct wk_buf *out, const char *accessor)
{
    wk_buf_str(out, wk_str(accessor));
    return wk_wire_block_open(out);
}

/* The one accessor with two indices travels as a flat list. */
static void result_put_recents(struct wk_buf *out, const wkim_reply *reply)
{
    const size_t start = result_open_part(out, "wkim_reply_recent");
    const wkim_message *m;

    for (size_t i = 0; wkim_reply_conversation(reply, i); i++)
        for (size_t k = 0; (m = wkim_reply_recent(reply, i, k)); k++)
            out->oom |= wk_wire_put(out, wk_type_wkim_message(), m) != WKIM_OK;
    wk_wire_block_close(out, start);
}

void wk_result_put(struct wk_buf *out, size_t index, const wkim_reply *reply)
{
    wk_result head = { .code = wkim_reply_code(reply),
                       .reason = wkim_reply_reason(reply),
                       .error = wk_str(wkim_reply_error(reply)),
                       .refusal = wk_str(wkim_reply_refusal(reply)),
                       .count = wkim_reply_count(reply) };
    const size_t start = result_open(out, index, head);

    for (const struct wk_accessor *a = wk_accessors; a->get; a++) {
        wkim_slice slice;
        const void *item = a->get(reply, 0, &slice);

        if (!item)
            continue;
        const size_t part = result_open_part(out, a->name);
        for (size_t i = 1; item; item = a->get(reply, i++, &slice))
            out->oom |= wk_wire_put(out, a->type(), item) != WKIM_OK;
        wk_wire_block_close(out, part);
    }
    if (wkim_reply_conversation(reply, 0))
        result_put_recents(out, reply);
    wk_wire_block_close(out, start);
}

void wk_result_put_query(struct wk_buf *out, const wk_query *result)
{
    const size_t start = result_open(out, 0, (wk_result){ 0 });
    const size_t part = result_open_part(out, "query");

    out->oom |= wk_wire_put(out, wk_type_wk_query(), result) != WKIM_OK;
    wk_wire_block_close(out, part);
    wk_wire_block_close(out, start);
}

void wk_result_put_error(struct wk_buf *out, size_t index, const wkim_error *error)
{
    const wk_result head = { .code = error->code, .error = wk_str(error->text) };

    wk_wire_block_close(out, result_open(out, index, head));
}

static const void *result_part(const wkim_reply *reply, const char *accessor, size_t i,
                               const void *absent)
{
    for (const struct part *p = ((const struct result *)reply)->parts; p; p = p->next)
        if (i < p->count && strcmp(p->accessor->name, accessor) == 0)
            return (const char *)p->items + i * p->accessor->type()->size;
    return absent;
}

const wk_query *wk_result_query(const wkim_reply *reply)
{
    return result_part(reply, "query", 0, NULL);
}

static void result_free(wkim_reply *reply)
{
    wk_arena_fini(&((struct result *)reply)->memory);
    wk_free(reply);
}

wkim_reply *wk_result_new(uint64_t tag)
{
    struct result *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return NULL;
    r->remote = (struct wk_remote_reply){ result_part, r->error.text };
    r->reply = (wkim_reply){
        .kind = WKIM_REPLY_CALL, .tag = tag, .give_back = result_free, .remote = &r->remote
    };
    return &r->reply;
}

void wk_result_fail(wkim_reply *reply, int code, const char *text)
{
    struct result *r = (struct result *)reply;

    r->parts = NULL;
    wk_reply_result(reply, wk_fail(&r->error, code, "%s", text), 0);
}

static void *result_allocate(void *user, size_t bytes)
{
    void *p = wk_arena_alloc(&((struct result *)user)->memory, bytes);

    return p ? memset(p, 0, bytes) : NULL;
}

static int result_read_part(const struct wk_wire_reader *reader, struct wk_cursor *c)
{
    const wkim_slice name = wk_cursor_str(c), list = wk_wire_block(c);
    const struct wk_accessor *a = wk_accessors;
    struct result *r = reader->user;

    while (a->name && !wk_slice_eq(name, wk_str(a->name)))
        a++;
    if (!a->name)
        return WKIM_OK; /* of a newer server */
    struct part *p = result_allocate(r, sizeof(*p));
    if (!p)
        return WKIM_ENOMEM;
    *p = (struct part){ .next = r->parts, .accessor = a };
    r->parts = p;
    return wk_wire_get_list(reader, a->type(), list, &p->items, &p->count);
}

static int result_index_recents(wkim_reply *reply)
{
    size_t count = 0;

    while (wkim_reply_conversation(reply, count))
        count++;
    reply->first = result_allocate(reply, (count + 1) * sizeof(*reply->first));
    for (size_t i = 0; reply->first && i < count; i++)
        reply->first[i + 1] =
            reply->first[i] + (uint32_t)wkim_reply_conversation(reply, i)->n_recents;
    return reply->first ? WKIM_OK : WKIM_ENOMEM;
}

int wk_result_read(wkim_reply *reply, wkim_slice bytes)
{
    struct result *r = (struct result *)reply;
    const struct wk_wire_reader reader = { .allocate = result_allocate, .user = r };
    void *copy = wk_arena_alloc(&r->memory, bytes.n + 1);
    wk_result head = { 0 };

    if (!copy)
        return WKIM_ENOMEM;
    struct wk_cursor c = wk_cursor(wk_slice(memcpy(copy, bytes.p, bytes.n), bytes.n));
    int rc = wk_wire_get(&reader, wk_type_wk_result(), wk_wire_block(&c), &head);
    while (rc == WKIM_OK && !c.bad && wk_cursor_left(&c))
        rc = result_read_part(&reader, &c);
    if (rc == WKIM_OK)
        rc = c.bad ? WKIM_EPROTO : result_index_recents(reply);
    if (rc != WKIM_OK)
        return rc;
    reply->code = wk_fail(&r->error, head.code, "%.*s", (int)head.error.n, head.error.p);
    reply->reason = head.reason;
    reply->n_items = head.count;
    (void)snprintf(r->refusal, sizeof(r->refusal), "%.*s", (int)head.refusal.n, head.refusal.p);
    reply->refusal = head.refusal.n ? r->refusal : NULL;
    return WKIM_OK;
}
