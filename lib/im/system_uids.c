#include "im/system_uids.h"
#include "im/members.h"

bool im_is_system(struct im *im, uint32_t shard, wkim_slice uid)
{
    const struct im_shard *sh = &im->shards[shard];
    const struct wk_map_entry *e;

    if (wk_slice_eq(uid, WK_LIT(WKIM_SYSTEM_UID)))
        return true;
    e = wk_map_get(&sh->system_uids, uid);
    if (e)
        return !WK_CONTAINER(e, struct im_system_uid, entry)->removed;
    return sh->system_source && im_members_has(sh->system_source, uid);
}
