/* Remembers the messages of a bundle in which an uploader has sent a file again, so that they keep
 * it alive too. */
#include "node/api/import.h"

#include "base/hash.h"
#include "bundle/bundle.h"
#include "im/files/file_links.h"

/* The key in i->shared of the n-th further message that has a file.  That of 0 has their count. */
static uint64_t shared_key(wkim_slice id, uint64_t n)
{
    return wk_hash64(id.p, id.n, n);
}

/* A file comes after the messages, and its record names only the first that has it. */
int import_note_files(struct importing *i, const struct wk_item *message)
{
    uint8_t bytes[IM_FILE_ID_BYTES] = { 0 };
    const wkim_slice id = wk_slice(bytes, sizeof(bytes));
    int rc = WKIM_OK;

    if (!i->bundles || !i->node)
        return WKIM_OK;
    for (wkim_slice text = message->payload; rc == WKIM_OK && im_file_id_next(&text, bytes);) {
        if (im_file_upload_seq(id) + 1 == message->seq ||
            !im_file_is_uploader(id, message->from_uid) || !wk_bundle_has_files(i->bundle))
            continue;
        const uint64_t n = import_seen_last(&i->shared, shared_key(id, 0)) + 1;

        rc = import_seen_put(&i->shared, shared_key(id, 0), n);
        if (rc == WKIM_OK)
            rc = import_seen_put(&i->shared, shared_key(id, n), message->seq);
    }
    return rc;
}

uint64_t import_shared_seq(const struct importing *i, wkim_slice id, uint64_t n)
{
    return import_seen_last(&i->shared, shared_key(id, n + 1));
}
