/* What the manager's data routes share: the result being built, parameters, and responses. */
#ifndef WK_HTTP_MANAGER_PAGE_H
#define WK_HTTP_MANAGER_PAGE_H

#include "http/api/cluster.h"
#include "http/api/many.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "http/text.h"

#include <stdbool.h>
#include <wkim/search.h>

#define WK_PAGE_LIMIT_DEFAULT 20

struct wk_page;
typedef void wk_page_step(struct wk_page *page);

/* The state of a request (wk_req.state).  It owns its JSON values and the reply. */
struct wk_page {
    struct wk_req *req;
    json_t *rows;       /* an array */
    json_t *response;   /* an object; holds next_cursor if there are more rows */
    json_t *parts;      /* an array of partial results, or NULL */
    wkim_reply *reply;  /* that a later step needs, or NULL */
    wk_page_step *next; /* runs when the current call has succeeded */
    struct wk_many many;
    void *own; /* the handler's zeroed bytes */
};

/* Functions that return NULL or false have answered the request with the reason. */
struct wk_page *wk_page_new(struct wk_req *r, size_t own_bytes);
/* Like wk_req_call on the request's own call, with the library's explanation of a refusal. */
void wk_page_call(struct wk_req *r, void (*then)(struct wk_http_call *, const wkim_reply *),
                  int rc);
/* Replaces the rows and the cursor with the result of a search. */
void wk_page_search(struct wk_page *page, const wkim_search_query *query, wk_page_step *next);
/* Makes n calls, a few at a time, as struct wk_many describes. */
void wk_page_each(struct wk_page *page, size_t n,
                  int (*start)(struct wk_req *r, struct wk_http_call *c, size_t i),
                  wk_page_step *next);
bool wk_page_add(struct wk_page *page, json_t *row_take);
bool wk_page_set_cursor(struct wk_page *page, wkim_slice cursor);
bool wk_page_has_more(const struct wk_page *page);
void wk_page_answer_items(struct wk_page *page);
void wk_page_refuse(struct wk_req *r, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* params.c.  An absent or empty number leaves *out unchanged. */
bool wk_param_number(struct wk_req *r, const char *name, uint64_t max, uint64_t *out);
bool wk_param_paging(struct wk_req *r, uint32_t *limit, wkim_slice *cursor);
/* Starts a query with limit, cursor, scan_limit, q, uid, channel_id and channel_type. */
bool wk_param_query(struct wk_req *r, enum wkim_search_kind kind, wkim_search_query *out);
/* The same with the filters of one kind. */
bool wk_param_channel_query(struct wk_req *r, wkim_search_query *out);
bool wk_param_message_query(struct wk_req *r, wkim_search_query *out);

#endif
