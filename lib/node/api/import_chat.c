/* Whether anybody has used an imported chat on this node.  Nothing records that a row was imported,
 * but the rows of an import differ from those of the API:
 *
 *   a message    has its own id in its client_msg_no (import_plan.c)
 *   a deletion   is noted as an expiry, while the API's is noted as a deletion
 *   a reaction   has the time of its message
 *   a member     has no join_seq
 *   the channel  was last updated when it was created
 *
 * Pins, roles, names and bans look the same either way.  import_continue.c reports their conflicts.
 */
#include "node/api/import_plan.h"

#include "base/hash.h"
#include "im/channel/revision.h"
#include "im/channel/roles.h"
#include "im/update/update.h"

struct wk_item import_chat_item(const struct import_chat *c, uint8_t kind)
{
    return (struct wk_item){ .kind = kind, .channel_type = c->key.type, .channel_id = c->key.id };
}

int import_chat_refuse(struct import_chat *c, const char *why, wkim_slice uid)
{
    struct wk_buf text = WK_BUF_INIT;

    if (c->refusal)
        return WKIM_OK;
    wk_buf_printf(&text, "the chat stays as it is: %s", why);
    if (uid.n && wk_slice_is_utf8(uid))
        wk_buf_printf(&text, " (%.*s)", (int)uid.n, (const char *)uid.p);
    c->refusal = text.oom ? NULL : wk_strdup_n((const char *)text.p, text.n);
    wk_buf_fini(&text);
    return c->refusal ? WKIM_OK : WKIM_ENOMEM;
}

uint64_t import_fact(const struct import_chat *c, enum import_fact kind, uint64_t number,
                     wkim_slice text, wkim_slice more)
{
    const uint64_t words[] = { c->entry.hash, kind, number, wk_hash64(text.p, text.n, 1),
                               wk_hash64(more.p, more.n, 2) };

    return wk_hash64(words, sizeof(words), 0);
}

/* ---- reading --------------------------------------------------------------------------------- */

static int chat_unless_absent(int rc)
{
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int import_chat_row(const struct import_plan *p, const struct import_chat *c,
                    struct wk_row_channel *out)
{
    *out = (struct wk_row_channel){ .exists = false };
    if (!p->i->node)
        return WKIM_OK;
    return chat_unless_absent(wk_channel_get(p->i->node->store, c->slot, &c->key, out));
}

static int chat_get(const struct import_plan *p, const struct import_chat *c, uint8_t table,
                    struct wk_buf *out)
{
    struct wk_key k;

    if (!p->i->node)
        return WKIM_OK;
    return chat_unless_absent(wk_row_get(p->i->node->store, c->slot, table,
                                         im_key_with_name(&k, &c->key, WK_LIT("")), out));
}

int import_chat_pins(const struct import_plan *p, const struct import_chat *c, struct im_pins *out)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = chat_get(p, c, IM_TABLE_PINS, &row);

    if (rc == WKIM_OK)
        rc = im_pins_decode(out, wk_buf_slice(&row));
    wk_buf_fini(&row);
    return rc;
}

int import_chat_roles(const struct import_plan *p, const struct import_chat *c, struct wk_buf *out)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = chat_get(p, c, IM_TABLE_GROUP, &row);

    if (rc == WKIM_OK && row.n)
        rc = im_roles_whole(p->i->node->store, c->slot, &c->key, wk_buf_slice(&row), out);
    wk_buf_fini(&row);
    return rc;
}

int import_chat_message(struct import_plan *p, const struct import_chat *c, uint64_t seq,
                        struct wk_record *out)
{
    wk_buf_clear(&p->stored);
    const int rc = wk_message_get(p->i->node->store, c->slot, &c->key, seq, &p->stored);

    if (rc != WKIM_OK)
        return rc;
    return wk_record_decode(out, wk_buf_slice(&p->stored)) == WKIM_OK ? WKIM_OK : WKIM_ECORRUPT;
}

int import_chat_scan(const struct import_plan *p, const struct import_chat *c, uint8_t table,
                     int (*each)(void *arg, wkim_slice key, wkim_slice value), void *arg)
{
    struct wk_key k;

    if (!p->i->node || !c->last)
        return WKIM_OK;
    const int rc = wk_row_scan(p->i->node->store, c->slot, table,
                               im_key_with_name(&k, &c->key, WK_LIT("")), WK_LIT(""), each, arg);
    return rc < 0 ? rc : WKIM_OK;
}

/* ---- judging --------------------------------------------------------------------------------- */

struct judging {
    struct import_plan *p;
    struct import_chat *c;
    struct wk_row_channel row;
};

/* Ends a scan. */
static int chat_refuse(const struct judging *j, const char *why, wkim_slice uid)
{
    const int rc = import_chat_refuse(j->c, why, uid);

    return rc == WKIM_OK ? 1 : rc;
}

static int chat_judge_hole(void *arg, wkim_slice key, wkim_slice value)
{
    const struct judging *j = arg;
    struct wk_buf *row = &j->p->stored;
    struct wk_cursor at = wk_cursor(key);
    struct wk_channel_key channel;
    struct wk_key k;
    (void)value;

    im_channel_key_decode(&at, &channel);
    const uint64_t seq = wk_cursor_u64(&at);
    if (seq < j->row.retained_from)
        return 0;
    wk_buf_clear(row);
    const int rc = chat_unless_absent(wk_row_get(j->p->i->node->store, j->c->slot, IM_TABLE_UPDATE,
                                                 im_key_with_number(&k, &channel, seq), row));
    struct im_update_row update;
    (void)im_update_row_decode(&update, wk_buf_slice(row));
    if (rc != WKIM_OK || (update.edits.n == 1 && update.edits.p[0] == WKIM_CHANGE_EXPIRED))
        return rc;
    return chat_refuse(j, "a message was deleted here, and the export might bring it back",
                       WK_LIT(""));
}

static int chat_judge_reaction(void *arg, wkim_slice key, wkim_slice value)
{
    const struct judging *j = arg;
    struct wk_record r;
    struct im_update u;
    int rc = im_update_of_row(&u, IM_TABLE_REACTION, key, value);

    if (rc != WKIM_OK || u.seq < j->row.retained_from)
        return rc;
    rc = import_chat_message(j->p, j->c, u.seq, &r);
    if (rc != WKIM_OK || r.timestamp_ms == u.now_ms)
        return chat_unless_absent(rc);
    return chat_refuse(j, "somebody has reacted to a message here", u.uid);
}

static int chat_judge_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    const struct judging *j = arg;

    if (import_is_wanted(j->p, import_fact(j->c, IMPORT_MEMBER, 0, uid, WK_LIT(""))))
        return 0;
    if (row->join_seq)
        return chat_refuse(j, "a member who was added here is not in the export", uid);
    if (import_covers_members(j->p, j->c))
        j->c->left++;
    else
        j->c->stayed++;
    wk_buf_str(&j->c->absent, uid);
    return j->c->absent.oom ? WKIM_ENOMEM : 0;
}

static int chat_judge_roles(const struct judging *j)
{
    struct wk_buf roles = WK_BUF_INIT;
    struct im_entry s;
    int rc = import_chat_roles(j->p, j->c, &roles);
    struct wk_cursor entries = wk_cursor(im_roles_from(wk_buf_slice(&roles)).entries);

    while (rc == WKIM_OK && im_entry_next(&s, &entries)) {
        if (im_is_muted(s, j->p->i->now_ms) || s.absent == IM_STAYS_OUT)
            rc = chat_refuse(j, "somebody is muted here, or has chosen to stay out", s.uid);
    }
    wk_buf_fini(&roles);
    return rc;
}

int import_chat_judge(struct import_plan *p, struct import_chat *c)
{
    struct judging j = { .p = p, .c = c };
    int rc = import_chat_row(p, c, &j.row);

    if (rc == WKIM_OK && j.row.disband && (c->stored || j.row.n_subscribers))
        rc = chat_refuse(&j, "it was deleted here, but not purged", WK_LIT(""));
    if (rc == WKIM_OK && j.row.holed_to)
        rc = import_chat_scan(p, c, IM_TABLE_HOLE, chat_judge_hole, &j);
    if (rc == WKIM_OK)
        rc = import_chat_scan(p, c, IM_TABLE_REACTION, chat_judge_reaction, &j);
    if (rc == WKIM_OK && j.row.has_roles)
        rc = chat_judge_roles(&j);
    if (rc == WKIM_OK && j.row.n_subscribers)
        rc = wk_member_scan(p->i->node->store, c->slot, &c->key, WK_LIST_SUBSCRIBER, WK_LIT(""),
                            chat_judge_member, &j);
    return rc < 0 ? rc : WKIM_OK;
}

int import_chat_admit(struct import_plan *p, struct import_chat *c, wkim_slice uid)
{
    struct wk_row_channel row;
    struct wk_row_member member;
    int rc = p->i->node ? wk_member_get(p->i->node->store, c->slot, &c->key, WK_LIST_SUBSCRIBER,
                                        uid, &member)
                        : WKIM_ENOTFOUND;

    if (rc != WKIM_ENOTFOUND)
        return rc;
    c->joined++;
    rc = import_chat_row(p, c, &row);
    if (rc != WKIM_OK || !c->stored || row.updated_ms == row.created_ms)
        return rc;
    return import_chat_refuse(c,
                              "its members or settings were changed here, and the export has a "
                              "member who is missing here, perhaps on purpose",
                              uid);
}
