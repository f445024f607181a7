/* The search index of a service.  Searching and scrubbing block, and may run on any thread. */
#ifndef WK_FULLTEXT_FULLTEXT_H
#define WK_FULLTEXT_FULLTEXT_H
#include <stdatomic.h>
#include <stdbool.h>
#include <wkim/service.h>

struct wk_fulltext;
struct wk_log;

enum wk_fulltext_trouble { WK_FULLTEXT_WELL, WK_FULLTEXT_NO_SPACE, WK_FULLTEXT_FAILING };

/* WKIM_ECONFIG, with the cause in wkim_last_error, if wk_fulltext_new would refuse cfg. */
int wk_fulltext_check(const wkim_config *cfg);
/* Borrows its arguments.  Without search.on, *out is NULL and an earlier index is deleted. */
int wk_fulltext_new(struct wk_fulltext **out, wkim_node *node, const wkim_config *cfg,
                    const struct wk_log *log);
int wk_fulltext_start(struct wk_fulltext *f); /* once the node is ready; NULL is allowed */
void wk_fulltext_free(struct wk_fulltext *f); /* before the node stops; NULL is allowed */
/* Why the index is not being written.  NULL is allowed. */
enum wk_fulltext_trouble wk_fulltext_trouble(const struct wk_fulltext *f);
/* For how long the index has lacked a log entry that an earlier call saw.  NULL is allowed. */
uint64_t wk_fulltext_lag_ms(struct wk_fulltext *f);
/* What a search may take.  Zeroed: no limit. */
struct wk_fulltext_limits {
    size_t bytes_max; /* it ends with WKIM_ETOOBIG as soon as the payloads make the answer longer */
    /* Is told the memory that the growing page will need.  False ends it with WKIM_EBUSY. */
    bool (*hold)(void *user, size_t bytes);
    void *user;
};
/* As wkim_service_search. */
int wk_fulltext_search(struct wk_fulltext *f, int scope, wkim_slice request,
                       struct wk_fulltext_limits limits, char **out);
/* A wk_scrub_fn: returns when the files are deleted and a rebuild has begun.  NULL is allowed. */
int wk_fulltext_scrub(void *fulltext, wkim_error *err);
#endif
