/* Routes that start and show the verification of this node's data. */
#include "http/health/monitor.h"

#include "http/manager/respond.h"
#include "http/route.h"
#include "node/node.h"
#include "node/peers/replication.h"

void wk_api_cluster_verify_status(struct wk_req *r)
{
    wk_respond(r, 200, wk_report_verification(wk_req_node(r)));
}

void wk_api_cluster_verify_merge(struct wk_req *r)
{
    wk_verify_merge(wk_req_node(r)->cluster);
    wk_api_cluster_verify_status(r);
}

void wk_api_cluster_verify(struct wk_req *r)
{
    (void)wkim_node_verify(wk_req_node(r), WKIM_VERIFY_START, NULL, 0);
    wk_api_cluster_verify_status(r);
}
