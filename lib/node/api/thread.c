#include "node/service/threads.h"

#include "base/level.h"
#include "im/parent.h"
#include "im/view_requests.h"
#include "node/api/target.h"
#include "node/api/view.h"
#include "node/peers/level.h"

int wk_thread_summaries(wkim_node *n, const struct wk_thread_roots *roots, wkim_queue *q,
                        uint64_t tag)
{
    struct wk_api_target t;
    int rc = wk_api_check_uid("login_uid", roots->login_uid);

    if (rc == WKIM_OK && !wk_type_has_threads(roots->channel_type))
        rc = wk_refuse(WKIM_EINVAL, "channel_type must be 1, 2 or 12: others have no threads");
    if (rc == WKIM_OK)
        rc = wk_api_require_level(n, WK_LEVEL_10, "a thread of type 13");
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, roots->channel_type, roots->channel_id, roots->login_uid);
    if (rc != WKIM_OK)
        return rc;
    im_thread_summaries_encode(
        &t.request, &(struct im_thread_summaries){ .key = t.key,
                                                   .uid = roots->login_uid,
                                                   .with_last_reply = roots->with_last_reply });
    for (size_t i = 0; i < roots->n_ids; i++)
        wk_buf_u64(&t.request, roots->ids[i]);
    return wk_api_target_send(&t, IM_THREAD_SUMMARIES, WK_REPLY_NONE, wk_api_fill_view, q, tag);
}
