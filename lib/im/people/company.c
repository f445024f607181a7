/* Answers IM_COMPANY, which im/company.c asks.  A chat counts only if the access rule lets the
 * reader read it, since users can put anything into their lists.  Its people are those whom its id
 * names, its members, and whoever has written in it. */
#include "im/people/people.h"

#include <stdlib.h>
#include "im/channel/bounds.h"
#include "im/company.h"
#include "im/message/check.h"

#define QUICK_PAIRS_MAX 1024     /* of a chat and a user; more are a slow read */
#define SCAN_NAMES_MIN 16        /* For fewer, looking each of them up costs less than a scan. */
#define SCAN_BYTES_PER_NAME 1024 /* of messages that are read to spare one look-up */
#define GROUPS_BYTES_MAX 8192    /* of one user's keys in the answer of IM_GROUPS_OF: about 200 */

/* What the access rule has said about a chat. */
enum access {
    ACCESS_NONE,
    ACCESS_WRITERS, /* its members are an audience, or a data source has named them already */
    ACCESS_MEMBERS
};

struct looking {
    struct im_company request; /* borrows from the call */
    size_t n_others, n_missing;
    uint8_t *found;      /* a flag for each of the others; it lies behind them */
    uint8_t *access;     /* enum access, for each key; likewise */
    wkim_slice others[]; /* sorted */
};

/* The same for each copy of a uid; n_others if it is not among them. */
static size_t company_index_of(const struct looking *l, wkim_slice uid)
{
    const wkim_slice *other = bsearch(&uid, l->others, l->n_others, sizeof(uid), wk_slice_order);

    return other ? (size_t)(other - l->others) : l->n_others;
}

static bool company_is_missing(const struct looking *l, size_t i)
{
    return i < l->n_others && !l->found[i];
}

static void company_mark(struct looking *l, size_t i)
{
    if (company_is_missing(l, i)) {
        l->found[i] = 1;
        l->n_missing--;
    }
}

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

/* One chat, in which the missing users are looked for. */
struct chat {
    struct looking *looking;
    struct wk_store *store;
    uint32_t slot;
    struct wk_channel_key key;
    wkim_channel_id id;
    uint64_t messages; /* that the scan has seen */
    size_t room;       /* that it has left: members, or bytes of messages */
};

/* For a user whom the id names, only company_has_begun decides. */
static bool company_is_sought(const struct chat *chat, size_t i)
{
    bool is_sought = company_is_missing(chat->looking, i);

    for (uint8_t n = 0; is_sought && n < chat->id.n_uids; n++)
        is_sought = !wk_slice_eq(chat->id.uids[n], chat->looking->others[i]);
    return is_sought;
}

/* These two return an error or WKIM_OK. */
static int company_look_up_member(const struct chat *chat, size_t i)
{
    struct wk_row_member member;
    const int rc =
        company_found(wk_member_get(chat->store, chat->slot, &chat->key, WK_LIST_SUBSCRIBER,
                                    chat->looking->others[i], &member));

    if (rc > 0)
        company_mark(chat->looking, i);
    return rc < 0 ? rc : WKIM_OK;
}

static int company_look_up_writer(const struct chat *chat, size_t i)
{
    uint64_t seq;
    const int rc = company_found(
        wk_sent_get(chat->store, chat->slot, &chat->key, chat->looking->others[i], &seq));

    if (rc > 0)
        company_mark(chat->looking, i);
    return rc < 0 ? rc : WKIM_OK;
}

static int company_look_up_all(const struct chat *chat,
                               int (*look_up)(const struct chat *chat, size_t i))
{
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < chat->looking->n_others; i++) {
        if (company_is_sought(chat, i))
            rc = look_up(chat, i);
    }
    return rc;
}

static int company_take_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct chat *chat = arg;
    const size_t i = company_index_of(chat->looking, uid);
    (void)row;

    if (company_is_sought(chat, i))
        company_mark(chat->looking, i);
    return --chat->room == 0;
}

/* A short list is read, and a long one is asked for each user. */
static int company_find_members(struct chat *chat)
{
    int rc = 1;

    chat->room = chat->looking->n_missing;
    if (chat->room >= SCAN_NAMES_MIN)
        rc = wk_member_scan(chat->store, chat->slot, &chat->key, WK_LIST_SUBSCRIBER, WK_LIT(""),
                            company_take_member, chat);
    return rc > 0 ? company_look_up_all(chat, company_look_up_member) : rc;
}

static int company_take_message(void *arg, uint64_t seq, wkim_slice record)
{
    struct chat *chat = arg;
    struct wk_record r;
    (void)seq;

    if (record.n > chat->room)
        return 1;
    if (wk_record_decode(&r, record) != WKIM_OK)
        return WKIM_ECORRUPT;
    chat->room -= record.n;
    chat->messages++;
    const size_t i = company_index_of(chat->looking, r.from_uid);
    return company_is_sought(chat, i) ? company_look_up_writer(chat, i) : WKIM_OK;
}

/* Nothing lists the writers of a chat.  A short history names them, unless it has lost a message.
 */
static int company_find_writers(struct im_slot *is, struct chat *chat)
{
    const size_t n_missing = chat->looking->n_missing;
    struct im_bounds bounds = { .last = UINT64_MAX };
    int rc = n_missing >= SCAN_NAMES_MIN ? im_bounds_get(is, &chat->key, &bounds) : WKIM_OK;

    chat->room = n_missing * SCAN_BYTES_PER_NAME;
    if (rc == WKIM_OK && bounds.last && bounds.last <= n_missing)
        rc = wk_message_scan(chat->store, chat->slot, &chat->key, 1, bounds.last, false,
                             company_take_message, chat);
    if (rc < 0)
        return rc;
    return chat->messages == bounds.last ? WKIM_OK
                                         : company_look_up_all(chat, company_look_up_writer);
}

static int company_find_in(struct im_slot *is, struct chat *chat, enum access access)
{
    struct looking *l = chat->looking;
    int rc = WKIM_OK;

    for (uint8_t n = 0; rc >= 0 && n < chat->id.n_uids; n++) {
        const size_t i = company_index_of(l, chat->id.uids[n]);

        if (company_is_missing(l, i) && (rc = company_has_begun(is, &chat->key)) > 0)
            company_mark(l, i);
    }
    if (rc < 0 || chat->key.type == WKIM_CHANNEL_PERSON)
        return rc < 0 ? rc : WKIM_OK;
    rc = access == ACCESS_MEMBERS ? company_find_members(chat) : WKIM_OK;
    return rc == WKIM_OK ? company_find_writers(is, chat) : rc;
}

/* Reader thread */
static void company_read(struct im_slot *is, struct wk_call *c)
{
    struct looking *l = c->mark;
    const uint8_t *access = l->access;

    for (struct wk_cursor keys = wk_cursor(l->request.keys);
         c->code == WKIM_OK && l->n_missing && wk_cursor_left(&keys); access++) {
        struct chat chat = { .looking = l,
                             .store = wk_slot_store(is->slot),
                             .slot = wk_slot_id(is->slot) };

        im_channel_key_decode(&keys, &chat.key);
        chat.id = im_key_id(&chat.key);
        if (*access != ACCESS_NONE)
            c->code = company_find_in(is, &chat, *access);
    }
}

static void company_answer(struct im_slot *is, struct wk_call *c)
{
    struct looking *l = c->mark;
    const bool sees_all = im_is_system(is->im, wk_slot_shard(is->slot)->index, l->request.reader);
    struct wk_cursor others = wk_cursor(l->request.others);

    for (size_t i = 0; c->code == WKIM_OK && i < l->n_others; i++)
        wk_buf_u8(&c->out, sees_all || l->found[company_index_of(l, wk_cursor_str(&others))]);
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
    for (size_t i = 0; i < l->n_others; i++) {
        if (im_members_has(v->from_source, l->others[i]))
            company_mark(l, i);
    }
    return ACCESS_WRITERS;
}

static void company_checked(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                            size_t n)
{
    struct wk_channel_key key;
    struct im_company r;

    (void)im_company_decode(&r, wk_blob_slice(c->in));
    const size_t n_others = im_company_count(r.others);
    struct looking *l = c->mark =
        wk_calloc(1, sizeof(*l) + n_others * (sizeof(wkim_slice) + 1) + n);
    if (!l) {
        c->code = WKIM_ENOMEM;
        wk_call_finish(c);
        return;
    }
    l->request = r;
    l->n_others = l->n_missing = n_others;
    l->found = (uint8_t *)(l->others + n_others);
    l->access = l->found + n_others;
    struct wk_cursor keys = wk_cursor(r.keys), others = wk_cursor(r.others);
    for (size_t i = 0; i < n_others; i++)
        l->others[i] = wk_cursor_str(&others);
    qsort(l->others, n_others, sizeof(*l->others), wk_slice_order);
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
