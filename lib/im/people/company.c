/* Answers IM_COMPANY, which im/company.c asks.  A chat counts only if the access rule lets the
 * reader read it, since users can put anything into their lists.  Its people are those whom its id
 * names, its members, and whoever has written in it. */
#include "im/people/people.h"

#include "im/channel/bounds.h"
#include "im/company.h"
#include "im/message/check.h"

#define QUICK_PAIRS_MAX 1024 /* of a chat and a user; more are a slow read */
#define GROUPS_BYTES_MAX 8192 /* of one user's keys in the answer of IM_GROUPS_OF: about 200 */

/* What the access rule has said about a chat. */
enum access {
    ACCESS_NONE,
    ACCESS_WRITERS, /* its members are an audience, or a data source has named them already */
    ACCESS_MEMBERS
};

struct looking {
    struct im_company request; /* borrows from the call */
    size_t n_others;
    uint8_t *found;   /* a flag for each of the others; it lies behind `access` */
    uint8_t access[]; /* enum access, for each key */
};

/* 1 if a row was found, 0 if not, or an error. */
static int company_found(int rc)
{
    if (rc == WKIM_ENOTFOUND)
        return 0;
    return rc == WKIM_OK ? 1 : rc;
}

/* For a chat whose id names its users.  Returns as company_found. */
static int company_has_begun(struct im_slot *is, const struct wk_channel_key *key)
{
    struct wk_row_channel row = { 0 };
    struct im_bounds bounds;
    int rc =
        company_found(wk_channel_get(wk_slot_store(is->slot), wk_slot_id(is->slot), key, &row));

    if (rc >= 0)
        rc = im_bounds_get(is, key, &bounds);
    return rc < 0 ? rc : im_chat_has_begun(&row, row.n_subscribers, bounds.last);
}

/* Returns as company_found. */
static int company_is_in(struct im_slot *is, const struct wk_channel_key *key, enum access access,
                         wkim_slice uid)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    const wkim_channel_id id = im_key_id(key);
    struct wk_row_member member;
    uint64_t seq;
    int rc = 0;

    for (uint8_t i = 0; i < id.n_uids; i++) {
        if (wk_slice_eq(id.uids[i], uid))
            return company_has_begun(is, key);
    }
    if (key->type == WKIM_CHANNEL_PERSON)
        return 0;
    if (access == ACCESS_MEMBERS)
        rc = company_found(wk_member_get(store, slot, key, WK_LIST_SUBSCRIBER, uid, &member));
    return rc ? rc : company_found(wk_sent_get(store, slot, key, uid, &seq));
}

/* Reader thread */
static void company_read(struct im_slot *is, struct wk_call *c)
{
    struct looking *l = c->mark;
    const uint8_t *access = l->access;
    struct wk_channel_key key;

    for (struct wk_cursor keys = wk_cursor(l->request.keys); wk_cursor_left(&keys); access++) {
        struct wk_cursor others = wk_cursor(l->request.others);

        im_channel_key_decode(&keys, &key);
        for (size_t i = 0; *access != ACCESS_NONE && i < l->n_others; i++) {
            const wkim_slice uid = wk_cursor_str(&others);
            const int rc = l->found[i] ? 1 : company_is_in(is, &key, *access, uid);

            if (rc < 0) {
                c->code = rc;
                return;
            }
            l->found[i] = (uint8_t)rc;
        }
    }
}

static void company_answer(struct im_slot *is, struct wk_call *c)
{
    struct looking *l = c->mark;
    const bool sees_all = im_is_system(is->im, wk_slot_shard(is->slot)->index, l->request.reader);

    for (size_t i = 0; c->code == WKIM_OK && i < l->n_others; i++)
        wk_buf_u8(&c->out, sees_all || l->found[i]);
    if (c->out.oom)
        c->code = WKIM_ENOMEM;
    wk_free(l);
    wk_call_finish(c);
}

/* Takes what is needed of a verdict, which is only borrowed. */
static enum access company_take_verdict(struct looking *l, uint8_t type, const struct im_verdict *v)
{
    if (v->code != WKIM_OK)
        return ACCESS_NONE;
    if (v->open || type == WKIM_CHANNEL_INFO)
        return ACCESS_WRITERS;
    if (!v->from_source)
        return ACCESS_MEMBERS;
    struct wk_cursor others = wk_cursor(l->request.others);
    for (size_t i = 0; i < l->n_others; i++)
        l->found[i] |= im_members_has(v->from_source, wk_cursor_str(&others));
    return ACCESS_WRITERS;
}

static void company_checked(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                            size_t n)
{
    struct wk_channel_key key;
    struct im_company r;

    (void)im_company_decode(&r, wk_blob_slice(c->in));
    const size_t n_others = im_company_count(r.others);
    struct looking *l = c->mark = wk_calloc(1, sizeof(*l) + n + n_others);
    if (!l) {
        c->code = WKIM_ENOMEM;
        wk_call_finish(c);
        return;
    }
    l->request = r;
    l->n_others = n_others;
    l->found = l->access + n;
    struct wk_cursor keys = wk_cursor(r.keys);
    for (size_t i = 0; i < n; i++) {
        im_channel_key_decode(&keys, &key);
        l->access[i] = (uint8_t)company_take_verdict(l, key.type, &v[i]);
        if (v[i].code != WKIM_OK && v[i].code != WKIM_EDENIED)
            c->code = v[i].code;
    }
    const bool is_long = n * n_others > QUICK_PAIRS_MAX;
    if (c->code != WKIM_OK ||
        im_read_for_user(is, c, r.reader, is_long, company_read, company_answer) == WK_CALL_DONE)
        company_answer(is, c);
}

enum wk_call_result im_company_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_channel_key key;
    struct im_company r;

    c->code = im_company_decode(&r, wk_blob_slice(c->in));
    struct im_check check = { .uid = r.reader, .keys = r.keys, .then = company_checked };
    for (struct wk_cursor keys = wk_cursor(r.keys); wk_cursor_left(&keys) && !keys.bad;) {
        im_channel_key_decode(&keys, &key);
        check.n_keys++;
    }
    if (!check.n_keys)
        c->code = WKIM_EPROTO;
    return c->code == WKIM_OK ? im_check_start(is, c, &check) : WK_CALL_DONE;
}

/* ---- IM_GROUPS_OF ---------------------------------------------------------------------------- */

static int company_take_group(void *keys, const struct wk_channel_key *key,
                              const struct wk_row_conversation *row)
{
    struct wk_buf *out = keys;

    if (row->kind == 0)
        im_channel_key_encode(out, key->type, key->id);
    return out->oom ? WKIM_ENOMEM : out->n >= GROUPS_BYTES_MAX;
}

/* Reader thread */
static void company_read_groups(struct im_slot *is, struct wk_call *c)
{
    const struct wk_channel_key after_persons = { .type = WKIM_CHANNEL_PERSON + 1 };
    struct wk_buf keys = WK_BUF_INIT;
    int rc = WKIM_OK;

    for (struct wk_cursor in = wk_cursor(wk_blob_slice(c->in)); rc >= 0 && wk_cursor_left(&in);) {
        const wkim_slice uid = wk_cursor_str(&in);

        wk_buf_clear(&keys);
        rc = in.bad ? WKIM_EPROTO
                    : wk_conversation_scan_after(wk_slot_store(is->slot), wk_slot_id(is->slot), uid,
                                                 &after_persons, company_take_group, &keys);
        wk_buf_str(&c->out, wk_buf_slice(&keys));
    }
    wk_buf_fini(&keys);
    if (c->out.oom)
        rc = WKIM_ENOMEM;
    c->code = rc < 0 ? rc : WKIM_OK;
}

enum wk_call_result im_groups_of_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, company_read_groups);
}
