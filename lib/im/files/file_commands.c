/* The commands that change the record of a file (file_records.h).  Each can be repeated. */
#include "im/files/file_links.h"

#define TIME_MAX ((uint64_t)INT64_MAX)

static bool commands_add_is_valid(const struct im_file_add *add)
{
    char channel[IM_FILE_PART];

    im_file_channel_part(channel, &add->key);
    if (!im_is_file_id(add->id))
        return false;
    const bool deletes_stray = !add->key.id.n && add->state == IM_FILE_DELETING && !add->seq;
    const bool is_avatar = im_is_avatar_id(add->id) && wk_slice_eq(add->key.id, add->id);
    const bool is_in_channel = memcmp(add->id.p + IM_FILE_CHANNEL_AT, channel, IM_FILE_PART) == 0;

    return (deletes_stray || is_avatar || is_in_channel) && add->state <= IM_FILE_ERASED &&
           add->content_type.n <= IM_FILE_TYPE_BYTES_MAX && add->created_ms <= TIME_MAX &&
           add->ended_ms <= TIME_MAX;
}

static struct im_file commands_new_record(const struct im_file_add *add)
{
    struct im_file f = { .format = IM_FILE_FORMAT,
                         .key = add->key,
                         .state = add->state,
                         .bytes = add->bytes,
                         .content_type = add->content_type,
                         .created_ms = add->created_ms,
                         .upload_until_ms = add->upload_until_ms };

    if (add->state == IM_FILE_ENDED)
        f.since_ms = add->ended_ms;
    /* It is carried once a message of the bundle has been found here.  Without one it has ended.
     * An avatar waits for its profile, which may come much later. */
    if (add->state == IM_FILE_CARRIED)
        f.state = im_is_avatar_id(add->id) ? IM_FILE_UPLOADED : IM_FILE_ENDED;
    /* The file has had a message, although no number is known, so a quote must not bring it back.
     */
    if (f.state == IM_FILE_ENDED)
        f.last_seq = UINT64_MAX;
    return f;
}

int im_file_add_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_file_add add;
    struct im_file before;

    if (im_file_add_decode(&add, cmd->in) != WKIM_OK || !commands_add_is_valid(&add))
        return WKIM_EPROTO;
    int rc = im_file_current(is, add.id, &row, &before);
    const bool is_stray =
        rc == WKIM_OK && im_file_is_stray(&before) && before.state == IM_FILE_UPLOADED;

    if (add.state && (rc == WKIM_ENOTFOUND || is_stray)) {
        const struct im_file f = commands_new_record(&add);

        rc = im_file_save(is, txn, add.id, is_stray ? &before : NULL, &f);
        if (rc == WKIM_OK)
            rc = im_file_follow_holds(is, txn, add.id);
    }
    wk_buf_fini(&row);
    if (rc == WKIM_ENOTFOUND)
        return WKIM_OK;
    return rc == WKIM_OK && add.seq ? im_file_link(is, txn, &add.key, add.id, add.seq) : rc;
}

int im_file_end_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_file_end end;
    struct im_file before;

    if (im_file_end_decode(&end, cmd->in) != WKIM_OK || !im_is_file_id(end.id))
        return WKIM_EPROTO;
    int rc = im_file_current(is, end.id, &row, &before);

    if (rc == WKIM_OK && before.state != IM_FILE_DELETING && before.state != IM_FILE_DELETED) {
        struct im_file f = before;

        f.state = end.erased ? IM_FILE_ERASED : IM_FILE_DELETING;
        f.since_ms = 0;
        rc = im_file_save(is, txn, end.id, &before, &f);
    }
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* ---- steps ----------------------------------------------------------------------------------- */

struct step {
    struct im_slot *is;
    struct wk_txn *txn;
    struct im_file_step asked;
    struct im_file_entry entry;
    struct im_file file;
};

/* The queue row is about a message with a time limit. */
static int commands_step_message(const struct step *s)
{
    struct im_file f = s->file;

    im_file_entry_delete(s->is, s->txn, &s->entry);
    if (s->asked.action == IM_FILE_STEP_RELEASE)
        return im_files_forget(s->is, s->txn, &f.key, s->entry.seq, s->entry.seq);
    if (s->asked.action != IM_FILE_STEP_KEEP)
        return WKIM_OK;
    f.carried_until_ms = UINT64_MAX;
    return im_file_save(s->is, s->txn, s->entry.id, &s->file, &f);
}

/* The queue row is the record's own, so its queue tells which states the record can have. */
static int commands_step_record(const struct step *s)
{
    const uint8_t action = s->asked.action, queue = s->entry.queue;
    struct im_file f = s->file;

    if (action == IM_FILE_STEP_LINK)
        return im_file_link(s->is, s->txn, &f.key, s->entry.id, s->asked.seq);
    if (action == IM_FILE_STEP_END && queue == IM_FILE_QUEUE_TIMERS) {
        f.state = IM_FILE_ENDED;
        f.since_ms = s->asked.now_ms;
    } else if (action == IM_FILE_STEP_DELETE &&
               (queue == IM_FILE_QUEUE_ENDED || queue == IM_FILE_QUEUE_ERASED)) {
        f.state = IM_FILE_DELETING;
        f.since_ms = 0;
    } else if (action == IM_FILE_STEP_DELETED && queue == IM_FILE_QUEUE_DELETIONS) {
        if (s->asked.now_ms >= f.upload_until_ms)
            return im_file_save(s->is, s->txn, s->entry.id, &s->file, NULL);
        f.state = IM_FILE_DELETED;
    } else if (action == IM_FILE_STEP_FAILED && queue == IM_FILE_QUEUE_DELETIONS) {
        f.since_ms = s->asked.now_ms;
    } else {
        return WKIM_OK;
    }
    return im_file_save(s->is, s->txn, s->entry.id, &s->file, &f);
}

static bool commands_step_next(struct step *s, struct wk_cursor *steps)
{
    if (!wk_cursor_left(steps))
        return false;
    const bool valid = im_file_step_decode(&s->asked, wk_cursor_str(steps)) == WKIM_OK &&
                       im_file_entry_parse(&s->entry, s->asked.entry) == WKIM_OK &&
                       s->asked.now_ms && s->asked.now_ms <= TIME_MAX;

    steps->bad |= !valid;
    return !steps->bad;
}

int im_file_steps_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor steps = wk_cursor(cmd->in);
    struct step s = { .is = is, .txn = txn };
    struct wk_buf row = WK_BUF_INIT;
    int rc = WKIM_OK;

    while (commands_step_next(&s, &steps))
        continue;
    if (steps.bad)
        return WKIM_EPROTO;
    for (steps = wk_cursor(cmd->in); rc == WKIM_OK && commands_step_next(&s, &steps);) {
        rc = im_file_current(is, s.entry.id, &row, &s.file);
        if (rc == WKIM_OK && s.entry.seq) {
            rc = commands_step_message(&s);
        } else if (rc == WKIM_OK && im_file_entry_is_current(&s.entry, &s.file)) {
            rc = commands_step_record(&s);
        } else if (rc == WKIM_OK || rc == WKIM_ENOTFOUND) {
            im_file_entry_delete(is, txn, &s.entry);
            rc = WKIM_OK;
        }
    }
    wk_buf_fini(&row);
    return rc;
}
