/* The token of a device as it comes in a body, alone or in a batch. */
#ifndef WK_HTTP_API_USER_BODY_H
#define WK_HTTP_API_USER_BODY_H

#include "http/decode.h"

struct wk_token_body {
    wkim_slice uid, token, device_id;
    uint8_t device_flag, device_level;
    uint32_t expire; /* seconds; 0: never */
};

#define WK_TOKEN_FIELDS 6
extern const struct wk_field wk_token_fields[WK_TOKEN_FIELDS];
/* What is wrong with it, NULL: nothing. */
const char *wk_token_body_problem(const struct wk_req *r, const struct wk_token_body *b);
int wk_token_body_set(struct wk_req *r, const struct wk_token_body *b, struct wk_http_call *c);

#endif
