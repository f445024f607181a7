#include "node/files/file_ids.h"

#include "im/files/file_records.h"
#include "node/node.h"

int wk_file_ids_put(struct wk_buf *out, const struct wk_channel_key *key, const wkim_slice *ids,
                    size_t n_ids)
{
    char channel[IM_FILE_PART];
    const int rc = wk_api_check_given("file_ids", ids, n_ids);

    if (rc != WKIM_OK)
        return rc;
    if (n_ids > WKIM_FILE_LINKS_MAX)
        return wk_refuse(WKIM_EINVAL, "file_ids has %zu entries; at most %d are allowed", n_ids,
                         WKIM_FILE_LINKS_MAX);
    im_file_channel_part(channel, key);
    for (size_t i = 0; i < n_ids; i++) {
        if (!im_is_file_id(ids[i]))
            return wk_refuse(WKIM_EINVAL, "file_ids[%zu] is not a file id", i);
        if (memcmp(ids[i].p + IM_FILE_CHANNEL_AT, channel, IM_FILE_PART) != 0)
            return wk_refuse(WKIM_EINVAL, "file_ids[%zu] belongs to another channel", i);
        if (i)
            wk_buf_u8(out, ' ');
        wk_buf_bytes(out, ids[i].p, ids[i].n);
    }
    return out->oom ? wk_refuse(WKIM_ENOMEM, "no memory for file_ids") : WKIM_OK;
}
