/* Rows of /connz: asking for them and writing them; /varz?show=conn shows the same rows. */
#ifndef WK_HTTP_API_CONNZ_H
#define WK_HTTP_API_CONNZ_H

#include "http/jsonbuf.h"
#include "http/request.h"

/* The first page, of the node and with the limit that the query names.  sort: one of sort_keys in
 * connz.c; unknown: by id. */
wkim_conn_page wk_connz_page(struct wk_req *r, const char *limit_name, wkim_slice sort);
/* The array of the rows in a good reply.  with_nodes: with the members that only /connz shows.  Any
 * thread */
void wk_connz_put(struct wk_jsonbuf *b, const wkim_reply *reply, int with_nodes);
int wk_connz_is_self(struct wk_req *r, uint64_t node_id);
int wk_connz_is_member(struct wk_req *r, uint64_t node_id); /* this node, or one of its cluster */
int wk_connz_refuses_node(struct wk_req *r, uint64_t node); /* 1: no member, and r is answered */
/* Answers why the node in the query's node_id gave nothing. */
void wk_connz_answer_none(struct wk_req *r, const wkim_reply *reply);

#endif
