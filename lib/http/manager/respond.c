#include "http/manager/respond.h"

#include "base/json.h"
#include "http/text.h"

void wk_doc_write(struct wk_jsonbuf *b, const json_t *value)
{
    wk_json_dump(&b->buf, value, JSON_REAL_PRECISION(15));
}

json_t *wk_doc_error(const char *code, const char *message)
{
    return json_pack("{s:{s:s, s:o}}", "error", "code", code, "message",
                     wk_doc_text(wk_text_slice(message)));
}

void wk_respond(struct wk_req *r, int status, json_t *take)
{
    struct wk_jsonbuf b = { 0 };
    json_t *message = json_object_get(json_object_get(take, "error"), "message");

    if (message && status >= 400) {
        json_object_set(take, "code", json_object_get(json_object_get(take, "error"), "code"));
        json_object_set(take, "msg", message);
        json_object_set_new(take, "status", json_integer(status));
    }
    wk_answer_field(r, "Cache-Control", "no-store");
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
    void (*otherwise)(struct wk_req *r);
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
    if (!l->otherwise || l->status != 200)
        wk_respond(l->r, l->status, l->answer);
    else if (!l->r->answered)
        l->otherwise(l->r);
    wk_req_settle(l->r);
}

static void respond_drop(struct wk_work *w)
{
    json_decref(((struct later *)w)->answer);
}

static void respond_on_worker(struct wk_req *r, enum wk_work_kind kind,
                              json_t *(*make)(void *arg, int *status), void *arg,
                              void (*otherwise)(struct wk_req *r))
{
    struct later *l = wk_req_alloc(r, sizeof(*l));
    const struct wk_work work = {
        .thread = r->thread, .run = respond_run, .done = respond_done, .drop = respond_drop
    };

    if (l)
        *l = (struct later){ work, r, make, arg, NULL, 200, otherwise };
    if (l && wk_work_add(&r->thread->http->workers, kind, &l->work))
        r->calls++;
    else
        wk_answer_code(r, l ? WKIM_EBUSY : WKIM_ENOMEM, NULL);
}

void wk_respond_later(struct wk_req *r, enum wk_work_kind kind,
                      json_t *(*make)(void *arg, int *status), void *arg)
{
    respond_on_worker(r, kind, make, arg, NULL);
}

void wk_respond_unless(struct wk_req *r, enum wk_work_kind kind,
                       json_t *(*refuse)(void *r, int *status), void (*go_on)(struct wk_req *r))
{
    respond_on_worker(r, kind, refuse, r, go_on);
}
