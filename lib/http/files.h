/* Static files of a single-page application. */
#ifndef WK_HTTP_FILES_H
#define WK_HTTP_FILES_H

#include "http/request.h"

/* Answers with the file in `folder` that the path names after `prefix`.  Any other path is a route
 * of the application and gets index.html.  `policy` is the Content-Security-Policy, or NULL.
 * Returns 0 without answering if `folder` is NULL or the application is not built. */
int wk_files_answer(struct wk_req *r, const char *prefix, const char *folder, const char *policy);

/* Answers with the file `name` in `folder`, or with NAME.br or NAME.gz if the client takes that.
 * `caching` is its Cache-Control.  Unless that is immutable, it has an ETag.  False: there is no
 * such file, and no answer. */
bool wk_files_answer_packed(struct wk_req *r, const char *folder, wkim_slice name,
                            const char *caching);

#endif
