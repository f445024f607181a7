/* Numbers of a JSON body that do not fit into int64.  Version 2 accepts a uint64 where a route
 * wants one, and any number in members that no route reads.  Jansson refuses both, so they are
 * replaced before it parses. */
#ifndef WK_HTTP_HUGE_H
#define WK_HTTP_HUGE_H

#include "http/jsonbuf.h"

#include <jansson.h>

/* Copies text to out and replaces each such number by an object that holds its digits.  Only
 * wk_huge_u64 reads it as a number. */
void wk_huge_wrap(wkim_slice text, struct wk_jsonbuf *out);
/* 1: v is a wrapped number that a uint64 holds. */
int wk_huge_u64(const json_t *v, uint64_t *out);

#endif
