/* Steps that several data routes use.  Each runs `next` when it has succeeded, and otherwise
 * answers the request. */
#ifndef WK_HTTP_MANAGER_STEPS_H
#define WK_HTTP_MANAGER_STEPS_H

#include "http/manager/page.h"

/* users.c: adds conn_count and online_device_count to rows of users or devices. */
void wk_step_count_online(struct wk_page *page, wk_page_step *next);

/* account.c: adds these members to rows that have a uid:
 *   banned, send_banned, allow_stranger, who_may_write
 *   known      The user list has the uid, or it has a profile or a connection.
 *   signed_up  It has a token, a profile or a sign-in.  This is left out if the server cannot
 *              tell, because it records no such sign-ins, or lists the uid for its ban anyway.
 * A row whose slot does not answer gets the error code as `failed`, and the request goes on. */
void wk_step_accounts(struct wk_page *page, wk_page_step *next);

/* channels.c: changes some flags of a channel.  page->own is the change. */
struct wk_flag_change {
    wkim_slice channel_id;
    uint8_t channel_type;
    uint32_t set, clear; /* WKIM_CHANNEL_FLAG_* */
};
/* Adds a member of the body to the change.  The value is NULL if it is absent. */
void wk_flag_change_add(struct wk_page *page, const json_t *value, uint32_t flag);
void wk_step_change_flags(struct wk_page *page, wk_page_step *next);
/* A query for one channel, whether or not it was created explicitly. */
wkim_search_query wk_one_channel_query(wkim_slice channel_id, uint8_t channel_type);

/* Revealing counts as writing, so that read-only accounts cannot do it. */
#define WK_GRANT_PAYLOAD "payload:w"
#define WK_GRANT_TOKEN "token:w"

#endif
