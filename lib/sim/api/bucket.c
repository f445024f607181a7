#include "sim/api/bucket.h"

static bool bucket_begins_with(const uint8_t *id, wkim_slice prefix)
{
    return prefix.n && memcmp(id, prefix.p, prefix.n) == 0;
}

bool wk_sim_bucket_has(const struct wk_sim_bucket *b, wkim_slice prefix)
{
    for (size_t at = 0; at < b->ids.n; at += IM_FILE_ID_BYTES) {
        if (bucket_begins_with(b->ids.p + at, prefix))
            return true;
    }
    return false;
}

/* Returns NULL if the request does not reach the bucket. */
static struct wk_sim_bucket *bucket_reach(struct wk_file_store *s)
{
    struct wk_sim_bucket *b = wk_sim_bucket_of_node(s->task->node);

    b->requests++;
    return wk_task_sleep(s->task, b->request_ms) && !b->is_down ? b : NULL;
}

static int bucket_answer(struct wk_file_store *s, const struct wk_sim_bucket *b, wkim_error *err)
{
    if (b && wk_task_sleep(s->task, b->request_ms) && !b->loses_answers)
        return WKIM_OK;
    return wk_fail(err, WKIM_EIO, "the bucket does not answer");
}

static int bucket_read_mark(struct wk_file_store *s, struct wk_claim_facts *f, wkim_error *err)
{
    const struct wk_sim_bucket *b = bucket_reach(s);

    f->has_mark = b && b->has_mark;
    if (f->has_mark)
        f->mark = b->mark;
    return bucket_answer(s, b, err);
}

static int bucket_write_mark(struct wk_file_store *s, const struct wk_owner_mark *mark,
                             wkim_error *err)
{
    struct wk_sim_bucket *b = bucket_reach(s);

    if (b) {
        b->has_mark = true;
        b->mark = *mark;
    }
    return bucket_answer(s, b, err);
}

static int bucket_has_file(struct wk_file_store *s, wkim_error *err)
{
    const struct wk_sim_bucket *b = bucket_reach(s);
    const bool found = b && b->ids.n;
    const int rc = bucket_answer(s, b, err);

    return rc == WKIM_OK ? found : rc;
}

static int bucket_remove(struct wk_file_store *s, wkim_slice prefix, wkim_slice spared,
                         wkim_error *err)
{
    struct wk_sim_bucket *b = bucket_reach(s);

    for (size_t at = 0; b && at < b->ids.n;) {
        uint8_t *id = b->ids.p + at;

        if (!bucket_begins_with(id, prefix) ||
            im_file_is_among(wk_slice(id, IM_FILE_ID_BYTES), spared)) {
            at += IM_FILE_ID_BYTES;
        } else if (bucket_begins_with(id, b->refused)) {
            return wk_fail(err, WKIM_EIO, "the bucket refuses a deletion");
        } else {
            b->ids.n -= IM_FILE_ID_BYTES;
            memmove(id, b->ids.p + b->ids.n, IM_FILE_ID_BYTES);
        }
    }
    return bucket_answer(s, b, err);
}

static int bucket_delete(struct wk_file_store *s, wkim_slice id, wkim_error *err)
{
    return bucket_remove(s, id, WK_LIT(""), err);
}

static int bucket_erase(struct wk_file_store *s, const char *prefix, wkim_slice spared,
                        wkim_error *err)
{
    return bucket_remove(s, wk_str(prefix), spared, err);
}

const struct wk_file_store_calls wk_sim_bucket_calls = { .read_mark = bucket_read_mark,
                                                         .write_mark = bucket_write_mark,
                                                         .has_file = bucket_has_file,
                                                         .delete_file = bucket_delete,
                                                         .erase = bucket_erase };
