/* Members of the JSON documents that nodes write for each other and for operators. */
#ifndef WK_BASE_DOC_H
#define WK_BASE_DOC_H

#include <jansson.h>
#include <stdbool.h>
#include <wkim/types.h>

json_t *wk_doc_text(wkim_slice text);                           /* invalid UTF-8 becomes U+FFFD */
json_int_t wk_doc_int(const json_t *object, const char *name);  /* 0 if absent */
const char *wk_doc_str(const json_t *object, const char *name); /* "" if absent */
bool wk_doc_flag(const json_t *object, const char *name);

#endif
