/* What the plugin routes share. */
#ifndef WK_HTTP_API_PLUGIN_H
#define WK_HTTP_API_PLUGIN_H

#include "http/request.h"
#include "plugin/plugin.h"

/* Starts wk_plugins_call for the request, or answers why it cannot. */
void wk_api_plugin_call(struct wk_req *r, uint64_t node_id, enum wk_plugins_op op, wkim_slice no,
                        wkim_slice in,
                        void (*then)(struct wk_http_call *c, const wkim_reply *reply));
/* Answers with a failure that wk_plugins_result returned. */
void wk_api_plugin_refuse(struct wk_req *r, int code, wkim_slice cause);

#endif
