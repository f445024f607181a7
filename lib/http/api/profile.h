/* Profiles in responses. */
#ifndef WK_HTTP_API_PROFILE_H
#define WK_HTTP_API_PROFILE_H
#include <wkim/profile.h>

#include "http/jsonbuf.h"

/* The members name, avatar and extra, without braces. */
void wk_profile_json(struct wk_jsonbuf *b, const wkim_profile *p);
#endif
