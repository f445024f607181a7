#include "http/operator/respond.h"

#include <string.h>

#include "http/text.h"

#define PAGE_DEFAULT 20
#define PAGE_MAX 1000

static int respond_append(const char *text, size_t n, void *b)
{
    wk_jsonbuf_raw(b, text, n);
    return 0;
}

void wk_doc_write(struct wk_jsonbuf *b, const json_t *value)
{
    if (json_dump_callback(value, respond_append, b, JSON_COMPACT | JSON_REAL_PRECISION(15)) != 0)
        b->failed = 1;
}

json_t *wk_doc_text(wkim_slice text)
{
    struct wk_jsonbuf b = { 0 };

    wk_jsonbuf_str(&b, text);
    json_t *value = b.failed ? NULL : json_loadb(b.p, b.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    wk_jsonbuf_fini(&b);
    return value;
}

json_t *wk_doc_id(uint64_t id)
{
    return json_sprintf("%llu", (unsigned long long)id);
}

json_t *wk_doc_error(const char *code, const char *message)
{
    return json_pack("{s:{s:s, s:o}}", "error", "code", code, "message",
                     wk_doc_text(wk_text_slice(message)));
}

json_int_t wk_doc_int(const json_t *object, const char *name)
{
    return (json_int_t)json_number_value(json_object_get(object, name));
}

const char *wk_doc_str(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text ? text : "";
}

void wk_respond(struct wk_req *r, int status, json_t *take)
{
    struct wk_jsonbuf b = { 0 };

    wk_doc_write(&b, take);
    json_decref(take);
    if (b.failed)
        wk_answer_json(r, &b);
    else
        wk_answer_buf(r, status, WK_JSON_TYPE, &b);
}

void wk_respond_error(struct wk_req *r, int status, const char *code, const char *message)
{
    wk_respond(r, status, wk_doc_error(code, message));
}

struct later {
    struct wk_work work;
    struct wk_req *r;
    json_t *(*make)(void *arg, int *status);
    void *arg;
    json_t *answer;
    int status;
};

static void respond_run(struct wk_work *w)
{
    struct later *l = (struct later *)w;

    l->answer = l->make(l->arg, &l->status);
}

static void respond_done(struct wk_work *w)
{
    struct later *l = (struct later *)w;

    l->r->calls--;
    wk_respond(l->r, l->status, l->answer);
    wk_req_settle(l->r);
}

static void respond_drop(struct wk_work *w)
{
    json_decref(((struct later *)w)->answer);
}

void wk_respond_later(struct wk_req *r, enum wk_work_kind kind,
                      json_t *(*make)(void *arg, int *status), void *arg)
{
    struct later *l = wk_req_alloc(r, sizeof(*l));
    const struct wk_work work = {
        .thread = r->thread, .run = respond_run, .done = respond_done, .drop = respond_drop
    };

    if (l)
        *l = (struct later){ work, r, make, arg, NULL, 200 };
    if (l && wk_work_add(&r->thread->http->workers, kind, &l->work))
        r->calls++;
    else
        wk_answer_code(r, l ? WKIM_EBUSY : WKIM_ENOMEM, NULL);
}

bool wk_respond_number(struct wk_req *r, const char *name, uint64_t max, uint64_t *out)
{
    const wkim_slice text = wk_req_query(r, name);
    char message[100];

    if (!text.n || (wk_text_u64(text, out) && *out >= 1 && *out <= max))
        return true;
    (void)snprintf(message, sizeof(message), "%s must be a number from 1 to %llu", name,
                   (unsigned long long)max);
    wk_respond_error(r, 400, "bad_parameter", message);
    return false;
}

bool wk_respond_page(struct wk_req *r, struct wk_respond_page *out)
{
    *out = (struct wk_respond_page){ PAGE_DEFAULT, UINT64_MAX, wk_req_query(r, "q") };
    return wk_respond_number(r, "limit", PAGE_MAX, &out->limit) &&
           wk_respond_number(r, "cursor", UINT64_MAX, &out->before);
}
