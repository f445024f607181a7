/* Roles in member lists. */
#ifndef WK_HTTP_API_GROUP_H
#define WK_HTTP_API_GROUP_H

#include "http/request.h"

/* Reads the roles of the channel in the query into r->group, then continues.  r->group stays NULL
 * for a channel that cannot have any.  A failure is answered instead.  Only the members from
 * first to last can be looked up afterwards; both are empty if none will be. */
void wk_group_load(struct wk_req *r, wkim_slice first, wkim_slice last,
                   void (*then)(struct wk_req *r));
/* The role of a member; NULL if nobody in the channel has a role or is muted. */
const char *wk_group_role(const struct wk_req *r, wkim_slice uid, int64_t *mute_until);
const char *wk_group_who(int who); /* the name of an enum wkim_group_who */

#endif
