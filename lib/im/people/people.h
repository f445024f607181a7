/* Profiles, blocks, presence and reports.  @shard of the slot */
#ifndef WK_IM_PEOPLE_PEOPLE_H
#define WK_IM_PEOPLE_PEOPLE_H
#include "im/internal.h"

/* company.c */
enum wk_call_result im_company_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_groups_of_handle(struct im_slot *is, struct wk_call *c);
/* profiles.c */
enum wk_call_result im_profile_set_handle(struct im_slot *is, struct wk_call *c);
int im_profile_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_profile_set_applied(struct im_slot *is, const struct im_command *cmd);
void im_profiles_prefetch(struct im_slot *is, wkim_slice in);
enum wk_call_result im_profiles_handle(struct im_slot *is, struct wk_call *c);
/* relations.c */
enum wk_call_result im_block_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_relations_handle(struct im_slot *is, struct wk_call *c);
/* reports.c */
enum wk_call_result im_report_put_handle(struct im_slot *is, struct wk_call *c);
int im_report_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_report_put_applied(struct im_slot *is, const struct im_command *cmd);
int im_reports_drop_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_reports_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_left_at_handle(struct im_slot *is, struct wk_call *c);
#endif
