/* The descriptions in the table of routes.  The reference (openapi.c) and the validator (validate/)
 * both read them, so the server demands exactly what its reference shows. */
#ifndef WK_HTTP_ROUTE_DOC_H
#define WK_HTTP_ROUTE_DOC_H

#include "http/route.h"

/* What a name means. */
struct wk_term {
    const char *name, *en, *zh;
};

/* What routes.def says about a route beyond its handler. */
struct wk_route_doc {
    const char *section, *section_zh; /* both set and nothing else: a heading */
    const char *method, *path;
    wk_handler handler;
    const struct wk_body *body;
    const char *en, *zh;  /* what it is for; the first sentence stands in lists */
    const char *required; /* what the body and the query must have; routes.def has the syntax */
    const char *words;    /* the values that a string or a list of strings may have */
    const char *query;    /* parameters of the example, "a=1&b=2", those in the path included */
    const char *more;     /* other parameters, with a value as an example */
    const char *ask;      /* example of the body */
    const char *answer;   /* answer to the example; not set: {"status":200} */
    const char *page;     /* the answer with a limit, or with allow_partial, if it differs */
    const char *maybe;    /* names that an answer need not have; "name?": it may be null */
    const struct wk_term *names; /* what names mean in this route; terms.def has the others */
    const char *type;            /* of an answer that is not JSON; "": it has no body */
    int status;                  /* of the answer; 0: 200 */
    const char *needs;           /* NULL, WK_OPEN or a grant, as in wk_route */
    int open_answer;             /* the answer has more names than the example */
    bool or_missing;  /* the answer may be {"status":404} instead, with HTTP status 200 */
    bool opaque;      /* the handler passes the body and the query on, or reads neither */
    bool loose_names; /* underscores in the body's names do not matter */
    uint8_t side;
    struct {
        int status;
        const char *en, *zh;
    } errors[4];
};

/* The rows of routes.def with its headings between them. */
extern const struct wk_route_doc wk_route_docs[];
extern const size_t wk_route_docs_count;

/* Returns the row that describes this one: itself, or one with its handler and preferably its path.
 * Pages have none, and give NULL. */
const struct wk_route_doc *wk_route_doc_described(const struct wk_route_doc *row);
/* Returns the row that describes a route, or NULL. */
const struct wk_route_doc *wk_route_doc_of(const struct wk_route *route);

#endif
