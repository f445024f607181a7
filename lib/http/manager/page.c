#include "http/manager/page.h"

#include "http/reply_json.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define CALLS_AT_ONCE 16

static bool page_allocated(struct wk_req *r, bool ok)
{
    if (!ok)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    return ok;
}

static void page_free(void *state)
{
    struct wk_page *page = state;

    json_decref(page->rows);
    json_decref(page->response);
    json_decref(page->parts);
    wkim_reply_free(page->reply);
}

struct wk_page *wk_page_new(struct wk_req *r, size_t own_bytes)
{
    struct wk_page *page = wk_req_alloc(r, sizeof(*page) + own_bytes);

    if (page) {
        *page = (struct wk_page){
            .req = r, .rows = json_array(), .response = json_object(), .own = page + 1
        };
        r->state = page;
        r->state_free = page_free;
    }
    return page_allocated(r, page && page->rows && page->response) ? page : NULL;
}

static void page_call_refused(struct wk_req *r, size_t index, int rc)
{
    (void)index;
    wk_answer_code(r, rc, wkim_last_error()->code == rc ? wkim_last_error()->text : NULL);
}

void wk_page_call(struct wk_req *r, void (*then)(struct wk_http_call *, const wkim_reply *), int rc)
{
    if (wk_req_try(&r->call, then, rc) != WKIM_OK)
        page_call_refused(r, 0, rc);
}

static void page_searched(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;

    if (wk_answer_failed(c, reply))
        return;
    json_decref(page->rows);
    page->rows = wk_reply_json_rows(reply);
    if (page_allocated(c->req, page->rows) &&
        wk_page_set_cursor(page, wkim_reply_page(reply)->cursor))
        page->next(page);
}

void wk_page_search(struct wk_page *page, const wkim_search_query *query, wk_page_step *next)
{
    struct wk_req *r = page->req;

    page->next = next;
    wk_page_call(r, page_searched,
                 wkim_search(wk_req_node(r), query, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void page_each_done(struct wk_req *r)
{
    struct wk_page *page = r->state;

    page->next(page);
}

void wk_page_each(struct wk_page *page, size_t n,
                  int (*start)(struct wk_req *r, struct wk_http_call *c, size_t i),
                  wk_page_step *next)
{
    page->next = next;
    page->many =
        (struct wk_many){ .start = start, .failed = page_call_refused, .end = page_each_done };
    wk_many_start(page->req, &page->many, n, CALLS_AT_ONCE);
}

bool wk_page_add(struct wk_page *page, json_t *row_take)
{
    return page_allocated(page->req, json_array_append_new(page->rows, row_take) == 0);
}

/* Cursors are base64 with "-_." for "+/=", so that they need no escaping in a URL. */
bool wk_page_set_cursor(struct wk_page *page, wkim_slice cursor)
{
    json_object_del(page->response, "next_cursor");
    if (!cursor.n)
        return true;
    char *quoted = wk_req_alloc(page->req, WK_JSON_BASE64_MAX(cursor.n) + 1);

    if (!page_allocated(page->req, quoted))
        return false;
    wk_json_put_base64(quoted, cursor)[-1] = '\0';
    for (char *at = quoted; (at = strpbrk(at, "+/="));)
        *at = (char)(*at == '+' ? '-' : *at == '/' ? '_' : '.');
    return page_allocated(page->req, json_object_set_new(page->response, "next_cursor",
                                                         json_string(quoted + 1)) == 0);
}

bool wk_page_has_more(const struct wk_page *page)
{
    return json_object_get(page->response, "next_cursor") != NULL;
}

void wk_page_answer_items(struct wk_page *page)
{
    if (page_allocated(page->req, json_object_set(page->response, "items", page->rows) == 0))
        wk_respond(page->req, 200, json_incref(page->response));
}

void wk_page_refuse(struct wk_req *r, int status, const char *format, ...)
{
    char message[256];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(message, sizeof(message), format, args);
    va_end(args);
    wk_answer_problem(r, status, WK_JSON_TYPE, message, NULL);
}
