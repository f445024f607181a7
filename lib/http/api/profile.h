/* Profiles in responses. */
#ifndef WK_HTTP_API_PROFILE_H
#define WK_HTTP_API_PROFILE_H
#include <wkim/profile.h>

#include "http/jsonbuf.h"

/* The members name, avatar and extra, without braces. */
void wk_profile_json(struct wk_jsonbuf *b, const wkim_profile *p);
/* Answers with a page of a user's blocks or a group's bans. */
struct wk_req;
void wk_profile_list_denied(struct wk_req *r, wkim_slice id, uint8_t type, wkim_slice cursor,
                            uint32_t limit);
#endif
