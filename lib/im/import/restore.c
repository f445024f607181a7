#include "im/import/restore.h"
#include "im/user/user.h"
#include "store/browse.h"

/* After so many, the log drops what a replica that is down lacks.  A copy of the slot is no larger
 * than these entries, and needs no disk space here. */
#define RELEASE_BYTES (32u << 20)

static int restore_found(void *arg, const struct wk_browse_row *row)
{
    (void)arg;
    (void)row;
    return 1;
}

/* Data is what a bundle would carry.  1, 0 or an error. */
static int restore_has_data(struct wk_store *store, uint32_t slot)
{
    static const struct {
        uint8_t table;
        const char *kinds;
    } rules[] = {
#define ITEM(kind, fn) #kind
#define HISTORY ITEM
#define RULES(id, export, import, erasure, deletion, feed, end) { (id), "" COLUMN import },
#include "im/tables.def"
    };
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < sizeof(rules) / sizeof(*rules); i++) {
        if (*rules[i].kinds)
            rc = wk_browse_table(store, slot, rules[i].table, restore_found, NULL);
    }
    return rc;
}

static void restore_read_status(struct im_slot *is, struct wk_call *c)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const uint64_t now_ms = im_wall_ms(is->im);
    struct im_restore_state state;
    uint64_t epoch = 0;
    int rc = im_restored_get(store, c->slot, &state);

    if (rc == WKIM_OK)
        rc = im_epoch_get(store, c->slot, &epoch);
    if (rc == WKIM_OK && state.phase < IM_RESTORE_LOADING)
        rc = restore_has_data(store, c->slot);
    const struct im_restore_status status = {
        .slot_count = wk_cluster_slot_count(is->im->opt.cluster),
        .has_data = rc > 0,
        .next_epoch = now_ms > epoch ? now_ms : epoch + 1,
        .untold = (uint32_t)c->number[0],
    };
    im_restore_status_encode(&c->out, &status);
    im_restore_state_encode(&c->out, &state);
    c->code = rc < 0 ? rc : c->out.oom ? WKIM_ENOMEM : WKIM_OK;
}

enum wk_call_result im_restore_get_handle(struct im_slot *is, struct wk_call *c)
{
    c->number[0] = im_restore_news_untold(is);
    return im_read(is, c, restore_read_status);
}

static void restore_read_keys(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf keys = WK_BUF_INIT;
    struct im_restore_page page;
    int rc = im_restore_page_decode(&page, wk_blob_slice(c->in));
    struct wk_part p = { .column = page.column };

    wk_buf_bytes(&p.after, page.after.p, page.after.n);
    if (rc == WKIM_OK)
        rc = p.after.oom ? WKIM_ENOMEM : wk_part_read(&p, wk_slot_store(is->slot), c->slot);
    for (struct wk_cursor rows = wk_cursor(wk_buf_slice(&p.rows));
         rc == WKIM_OK && wk_cursor_left(&rows); (void)wk_cursor_str(&rows)) {
        const wkim_slice key = wk_cursor_str(&rows);

        if (im_restore_keeps(key))
            continue;
        wk_buf_str(&keys, key);
        wk_buf_str(&keys, WK_LIT(""));
    }
    page.more = wk_part_next(&p);
    page.column = p.column;
    page.after = wk_buf_slice(&p.after);
    page.rows = wk_buf_slice(&keys);
    im_restore_page_encode(&c->out, &page);
    c->code = keys.oom || c->out.oom ? WKIM_ENOMEM : rc;
    wk_buf_fini(&keys);
    wk_part_fini(&p);
}

enum wk_call_result im_restore_keys_handle(struct im_slot *is, struct wk_call *c)
{
    if (is->restored.state.phase == IM_RESTORE_LOADING)
        return im_read_slowly(is, c, restore_read_keys, NULL);
    c->code = WKIM_ECONFLICT;
    return WK_CALL_DONE;
}

static int restore_superseded(const struct im_command *cmd)
{
    if (cmd->call)
        cmd->call->code = WKIM_ECONFLICT;
    return WKIM_OK;
}

int im_restore_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    const struct im_restore_state *old = &is->restored.state;
    struct im_restore_state s;

    if (im_restore_state_decode(&s, cmd->in) != WKIM_OK || s.phase > IM_RESTORE_WHOLE ||
        s.skip > IM_SKIP_MAX || s.index_offset > IM_INDEX_OFFSET_MAX || s.serial > UINT32_MAX ||
        s.epoch > INT64_MAX)
        return WKIM_EPROTO;
    if (s.serial <= old->serial)
        return s.owner == old->owner ? WKIM_OK : restore_superseded(cmd);
    if (s.phase == IM_RESTORE_OPEN && s.epoch)
        im_epoch_put(txn, wk_slot_id(is->slot), s.epoch);
    if (s.phase == IM_RESTORE_OPEN) /* or a restart would replay the closed states */
        wk_cluster_log_release(wk_slot_cluster(is->slot));
    im_restored_save(is, txn, &s);
    is->restored.changed = true;
    wk_slot_end_round(is->slot);
    return WKIM_OK;
}

static bool restore_may_change(wkim_slice rows)
{
    struct wk_cursor c = wk_cursor(rows);

    for (; wk_cursor_left(&c) && !c.bad; (void)wk_cursor_str(&c)) {
        const wkim_slice key = wk_cursor_str(&c);

        if (!key.n || key.n > WK_KEY_BYTES_MAX - 2 || im_restore_keeps(key))
            return false;
    }
    return !c.bad;
}

int im_restore_part_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    const struct im_restore_state *s = &is->restored.state;
    struct im_restore_part r;

    if (im_restore_part_decode(&r, cmd->in) != WKIM_OK || !restore_may_change(r.rows))
        return WKIM_EPROTO;
    if (s->phase != IM_RESTORE_LOADING || s->fence != r.fence)
        return restore_superseded(cmd);
    const uint64_t before = atomic_fetch_add(&is->im->restore_bytes, r.rows.n);
    if (before % RELEASE_BYTES + r.rows.n >= RELEASE_BYTES)
        wk_cluster_log_release(wk_slot_cluster(is->slot));

    struct wk_part old = { .column = r.column };
    if (cmd->op == IM_RESTORE_DELETE) {
        wk_buf_bytes(&old.rows, r.rows.p, r.rows.n);
        r.rows = WK_LIT("");
    }
    const int rc = old.rows.oom
                       ? WKIM_ENOMEM
                       : wk_part_write(txn, wk_slot_id(is->slot), &old, WK_LIT(""), r.rows);
    wk_part_fini(&old);
    return rc;
}

/* They have seen an empty cluster, and were admitted without the backup's bans and revocations. */
void im_restore_close_clients(struct im_slot *is)
{
    for (struct wk_map_entry *e = wk_map_next(&is->users, NULL); e;) {
        const struct im_user *u = WK_CONTAINER(e, struct im_user, entry);
        const struct wk_list *next = u->logins.next;

        e = wk_map_next(&is->users, e);
        for (uint32_t left = u->n_logins; left;
             left--) { /* closing may free a login and its user */
            const struct im_login *l = WK_CONTAINER(next, struct im_login, link);

            next = next->next;
            im_login_close(is, l);
        }
    }
}
