/* Paging and formatting in the style of version 2's manager API. */
#ifndef WK_HTTP_MANAGER_V2_H
#define WK_HTTP_MANAGER_V2_H

#include "http/manager/steps.h"

#define WK_V2_NS_PER_MS 1000000

/* Adds the parameters `pre` and `offset_name` to a query and checks node_id.  False: answered. */
bool wk_v2_paging(struct wk_req *r, const char *offset_name, wkim_search_query *query);
/* Answers {total, more, data}, newest first, after convert() has edited each row.  It returns
 * false to leave a row out. */
void wk_v2_answer_list(struct wk_page *page, bool (*convert)(struct wk_page *page, json_t *row));
/* Reads the channel of /cluster/channels/:id/:type.  False: answered. */
bool wk_v2_path_channel(struct wk_req *r, wkim_slice *id, uint8_t *type);

void wk_v2_set_number(json_t *row, const char *name, json_int_t value);
void wk_v2_set_text(json_t *row, const char *name, const char *value);
/* "2026-01-31 12:00" in the server's time zone; empty for 0. */
void wk_v2_set_time(json_t *row, const char *name, json_int_t unix_ms);
/* Replaces created_ms and updated_ms with id, created_at, updated_at and their formatted forms. */
void wk_v2_convert_times(json_t *row);
/* Removes a number from a row and returns it. */
json_int_t wk_v2_take(json_t *row, const char *name);
const char *wk_v2_channel_type(const json_t *row);

#endif
