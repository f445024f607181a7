/* What a node knows beside its store, for those who look into a user's complaint.  Any thread */
#ifndef WK_NODE_SUPPORT_SUPPORT_H
#define WK_NODE_SUPPORT_SUPPORT_H
#include <stdbool.h>
#include <wkim/node.h>

struct wk_buf;

/* Appends a JSON object: `items` has the newest `limit` sends of the user that this node has
 * refused, oldest first, `total` counts all that it remembers, and `known_since_ms` says since when
 * none is missing. */
void wk_support_refusals(wkim_node *n, wkim_slice uid, uint32_t limit, struct wk_buf *out);
/* Such an item has only this hash of its client_msg_no, as `client_msg_no_hash`. */
int64_t wk_support_hash(wkim_slice client_msg_no);

struct wk_support_rules {
    bool lists_in_data_source;  /* stored blocks and privacy settings have no effect */
    bool allowlist_only;        /* whitelistOffOfPerson is off */
    bool erasure_keeps_reports; /* retention.keepAbuseRecords, as the cluster applies it */
    bool sign_ins_are_recorded; /* whoever has signed in has a token or is listed as a user */
};
struct wk_support_rules wk_support_rules(wkim_node *n);

/* list_members of struct im_options. */
int wk_support_list_members(void *node, bool *is_member);
#endif
