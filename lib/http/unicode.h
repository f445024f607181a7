/* Broken text in JSON bodies.  Version 2 reads invalid UTF-8 and unpaired surrogates as U+FFFD.
 * Jansson refuses both, so they are replaced before it parses. */
#ifndef WK_HTTP_UNICODE_H
#define WK_HTTP_UNICODE_H

#include "http/jsonbuf.h"

#define WK_UNICODE_REPLACEMENT "\xef\xbf\xbd"

/* Copies JSON text to out with those replacements and returns how many it made. */
size_t wk_unicode_repair(wkim_slice text, struct wk_jsonbuf *out);

#endif
