/* Nothing stores who shares a chat with whom, because every change of a group would have to tell
 * all its members.  So the chats themselves are asked, and a user who is removed from one loses
 * its people at once.
 *
 * The first round asks the direct chats with the others, and the chats that the request names.
 * That settles a list of conversations and a room.  If somebody is still missing, their own list is
 * compared with the reader's, and the second round asks one chat that is in both.  That settles
 * the members of groups.  Only for the rest, who are strangers or have written in a chat without
 * being in it, does the last round ask all of the reader's chats.  people/company.c answers. */
#include "im/company.h"

#include <stdlib.h>
#include "cluster/scatter.h"
#include "im/internal.h"

size_t im_company_count(wkim_slice uids)
{
    size_t n = 0;

    for (struct wk_cursor c = wk_cursor(uids); wk_cursor_left(&c) && !c.bad; n++)
        (void)wk_cursor_str(&c);
    return n;
}

#define NO_SLOT UINT32_MAX
#define FEW_CHATS 16 /* Asking so many at once costs less than finding the shared ones. */

enum round { ROUND_NAMED, ROUND_SHARED, ROUND_ALL };

struct asking {
    struct wk_cluster *cluster;
    im_company_fn *done;
    void *user;
    enum round round;
    size_t n_chats;
    struct wk_buf chats; /* (key)*: the reader's list without direct chats, from ROUND_SHARED on */
    struct wk_buf
        slots;         /* (u32)*: in ROUND_SHARED, the slot that is asked about each missing one */
    wkim_slice reader; /* it lies behind `found` */
    wkim_slice others; /* likewise */
    struct wk_buf missing; /* (str uid)*: those of the others whom this round asks about */
    bool found[];
};

static void company_end(struct asking *a, int code)
{
    a->done(a->user, code, code == WKIM_OK ? a->found : NULL);
    wk_buf_fini(&a->missing);
    wk_buf_fini(&a->chats);
    wk_buf_fini(&a->slots);
    wk_free(a);
}

/* NULL: it has ended a. */
static struct wk_scatter *company_scatter(struct asking *a)
{
    struct wk_scatter *s;

    if (!a->missing.oom && !a->chats.oom && wk_scatter_new(&s, a->cluster, NULL) == WKIM_OK)
        return s;
    company_end(a, WKIM_ENOMEM);
    return NULL;
}

static void company_add_chat(const struct asking *a, struct wk_scatter *s, uint8_t type,
                             wkim_slice id)
{
    struct wk_buf *request = wk_scatter_request(s, im_channel_slot(a->cluster, type, id));
    const struct im_company head = { .reader = a->reader, .others = wk_buf_slice(&a->missing) };

    if (!request->n)
        im_company_encode(request, &head);
    im_channel_key_encode(request, type, id);
}

/* NULL if the slot was not asked, or has failed. */
static struct wk_cursor *company_answer_of(struct wk_scatter *s, uint32_t slot)
{
    return slot != NO_SLOT && wk_scatter_code_of(s, slot) == WKIM_OK ? wk_scatter_answer(s, slot)
                                                                     : NULL;
}

static bool company_take_flag(struct wk_scatter *s, uint32_t slot)
{
    struct wk_cursor *answer = company_answer_of(s, slot);

    return answer && wk_cursor_u8(answer) != 0;
}

/* Reads the next flag of each slot that was asked about the next of the missing ones. */
static bool company_next_is_found(const struct asking *a, struct wk_scatter *s,
                                  struct wk_cursor *slots)
{
    bool found = false;

    if (a->round == ROUND_SHARED)
        return company_take_flag(s, wk_cursor_u32(slots));
    for (uint32_t slot = 0; slot < wk_cluster_slot_count(a->cluster); slot++)
        found |= company_take_flag(s, slot);
    return found;
}

static int company_take_answers(struct asking *a, struct wk_scatter *s)
{
    struct wk_cursor others = wk_cursor(a->others), slots = wk_cursor(wk_buf_slice(&a->slots));

    for (uint32_t slot = 0; slot < wk_cluster_slot_count(a->cluster); slot++) {
        const int rc = wk_scatter_code_of(s, slot);

        if (rc != WKIM_OK)
            return rc;
    }
    wk_buf_clear(&a->missing);
    for (size_t i = 0; wk_cursor_left(&others); i++) {
        const wkim_slice uid = wk_cursor_str(&others);

        if (!a->found[i])
            a->found[i] = company_next_is_found(a, s, &slots);
        if (!a->found[i])
            wk_buf_str(&a->missing, uid);
    }
    return a->missing.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void company_got_answers(struct wk_scatter *s);

static void company_ask_all(struct asking *a)
{
    struct wk_scatter *s = company_scatter(a);
    struct wk_channel_key key;

    if (!s)
        return;
    a->round = ROUND_ALL;
    for (struct wk_cursor keys = wk_cursor(wk_buf_slice(&a->chats)); wk_cursor_left(&keys);) {
        im_channel_key_decode(&keys, &key);
        company_add_chat(a, s, key.type, key.id);
    }
    wk_scatter_send(s, IM_COMPANY, company_got_answers, a);
}

/* ---- the round of the shared chats ----------------------------------------------------------- */

/* Decodes the next key, and returns its bytes. */
static wkim_slice company_take_key(struct wk_cursor *keys, struct wk_channel_key *key)
{
    const uint8_t *start = keys->p;

    im_channel_key_decode(keys, key);
    return wk_slice(start, (size_t)(keys->p - start));
}

struct sharing {
    wkim_slice uid, key; /* key: of a chat that is in both lists, or empty */
    uint32_t slot;       /* of that chat, or NO_SLOT */
};

/* Fills one `sharing` for each of the missing.  A slot that has failed leaves its users to the last
 * round. */
static int company_match(const struct asking *a, struct wk_scatter *groups, struct sharing *out)
{
    wkim_slice *chats = wk_calloc(a->n_chats, sizeof(*chats));
    struct wk_channel_key key;
    size_t n = 0;

    if (!chats)
        return WKIM_ENOMEM;
    for (struct wk_cursor keys = wk_cursor(wk_buf_slice(&a->chats)); wk_cursor_left(&keys);)
        chats[n++] = company_take_key(&keys, &key);
    qsort(chats, n, sizeof(*chats), wk_slice_order);
    for (struct wk_cursor uids = wk_cursor(wk_buf_slice(&a->missing)); wk_cursor_left(&uids);
         out++) {
        *out = (struct sharing){ .uid = wk_cursor_str(&uids), .slot = NO_SLOT };
        struct wk_cursor *answer =
            company_answer_of(groups, wk_cluster_slot_of(a->cluster, out->uid));
        struct wk_cursor keys = wk_cursor(answer ? wk_cursor_str(answer) : WK_LIT(""));

        while (!out->key.n && wk_cursor_left(&keys) && !keys.bad) {
            const wkim_slice theirs = company_take_key(&keys, &key);

            if (!bsearch(&theirs, chats, n, sizeof(*chats), wk_slice_order))
                continue;
            out->key = theirs;
            out->slot = im_channel_slot(a->cluster, key.type, key.id);
        }
    }
    wk_free(chats);
    return WKIM_OK;
}

/* Writes the request to the slot of all[0], which names only the users whose chats are there. */
static void company_request_shared(const struct asking *a, struct wk_buf *request,
                                   const struct sharing *all, size_t n)
{
    struct wk_buf uids = WK_BUF_INIT;

    for (size_t i = 0; i < n; i++) {
        if (all[i].slot == all->slot)
            wk_buf_str(&uids, all[i].uid);
    }
    im_company_encode(request,
                      &(struct im_company){ .reader = a->reader, .others = wk_buf_slice(&uids) });
    request->oom |= uids.oom;
    wk_buf_fini(&uids);
    for (size_t i = 0; i < n; i++) {
        bool is_new = all[i].slot == all->slot;

        for (size_t before = 0; is_new && before < i; before++)
            is_new = !wk_slice_eq(all[before].key, all[i].key);
        if (is_new)
            wk_buf_bytes(request, all[i].key.p, all[i].key.n);
    }
}

static void company_got_groups(struct wk_scatter *groups)
{
    struct asking *a = wk_scatter_user(groups);
    const size_t n = im_company_count(wk_buf_slice(&a->missing));
    struct sharing *all = wk_calloc(n, sizeof(*all));
    struct wk_scatter *s = NULL;
    const int rc = all ? company_match(a, groups, all) : WKIM_ENOMEM;

    for (size_t i = 0; rc == WKIM_OK && i < n; i++)
        wk_buf_u32(&a->slots, all[i].slot);
    if (rc == WKIM_OK && !a->slots.oom)
        s = company_scatter(a);
    else
        company_end(a, WKIM_ENOMEM);
    for (size_t i = 0; s && i < n; i++) {
        struct wk_buf *request = all[i].key.n ? wk_scatter_request(s, all[i].slot) : NULL;

        if (request && !request->n)
            company_request_shared(a, request, all + i, n - i);
    }
    wk_free(all);
    wk_scatter_free(groups);
    if (s)
        wk_scatter_send(s, IM_COMPANY, company_got_answers, a);
}

static void company_ask_groups(struct asking *a)
{
    struct wk_scatter *s = company_scatter(a);

    if (!s)
        return;
    a->round = ROUND_SHARED;
    for (struct wk_cursor uids = wk_cursor(wk_buf_slice(&a->missing)); wk_cursor_left(&uids);) {
        const wkim_slice uid = wk_cursor_str(&uids);

        wk_buf_str(wk_scatter_request(s, wk_cluster_slot_of(a->cluster, uid)), uid);
    }
    wk_scatter_send(s, IM_GROUPS_OF, company_got_groups, a);
}

/* ---- from round to round --------------------------------------------------------------------- */

static void company_got_list(struct wk_scatter *list)
{
    struct asking *a = wk_scatter_user(list);
    struct wk_cursor *rows = wk_scatter_answer(list, wk_cluster_slot_of(a->cluster, a->reader));
    const int rc = wk_scatter_code(list);

    while (rc == WKIM_OK && wk_cursor_left(rows) && !rows->bad) {
        const wkim_slice id = wk_cursor_str(rows);
        const uint8_t type = (uint8_t)wk_cursor_u64(rows);

        (void)wk_cursor_bytes(rows, 2 * sizeof(uint64_t)); /* the rest of the row (im/answer.h) */
        if (!rows->bad && type != WKIM_CHANNEL_PERSON) {
            im_channel_key_encode(&a->chats, type, id);
            a->n_chats++;
        }
    }
    wk_scatter_free(list);
    if (rc != WKIM_OK)
        company_end(a, rc);
    else if (a->n_chats > FEW_CHATS)
        company_ask_groups(a);
    else
        company_ask_all(a);
}

static void company_ask_list(struct asking *a)
{
    struct wk_scatter *list = company_scatter(a);

    if (!list)
        return;
    wk_buf_str(wk_scatter_request(list, wk_cluster_slot_of(a->cluster, a->reader)), a->reader);
    wk_scatter_send(list, IM_CONV_CHANNELS, company_got_list, a);
}

static void company_got_answers(struct wk_scatter *s)
{
    struct asking *a = wk_scatter_user(s);
    const int rc = company_take_answers(a, s);

    wk_scatter_free(s);
    if (rc != WKIM_OK || !a->missing.n || a->round == ROUND_ALL)
        company_end(a, rc);
    else if (a->round == ROUND_SHARED)
        company_ask_all(a);
    else
        company_ask_list(a);
}

static void company_ask_named(struct asking *a, wkim_slice named)
{
    struct wk_scatter *s = company_scatter(a);
    struct wk_buf id = WK_BUF_INIT;
    struct wk_channel_key key;

    if (!s)
        return;
    for (struct wk_cursor others = wk_cursor(a->others); wk_cursor_left(&others) && !id.oom;) {
        wk_buf_clear(&id);
        wk_channel_id_put(&id, WKIM_CHANNEL_PERSON, wk_cursor_str(&others), a->reader, false);
        company_add_chat(a, s, WKIM_CHANNEL_PERSON, wk_buf_slice(&id));
    }
    for (struct wk_cursor keys = wk_cursor(named); wk_cursor_left(&keys) && !keys.bad;) {
        im_channel_key_decode(&keys, &key);
        company_add_chat(a, s, key.type, key.id);
    }
    const bool failed = id.oom;
    wk_buf_fini(&id);
    if (failed) {
        wk_scatter_free(s);
        company_end(a, WKIM_ENOMEM);
    } else {
        wk_scatter_send(s, IM_COMPANY, company_got_answers, a);
    }
}

bool im_company_matters(const struct im *im)
{
    return im->opt.clients.given_chats;
}

void im_company_ask(struct im *im, wkim_slice reader, wkim_slice others, wkim_slice named,
                    im_company_fn *done, void *user)
{
    const size_t n = im_company_count(others);
    struct asking *a = wk_calloc(1, sizeof(*a) + n * sizeof(bool) + reader.n + others.n);

    WK_ASSERT(reader.n && others.n);
    if (!a) {
        done(user, WKIM_ENOMEM, NULL);
        return;
    }
    uint8_t *text = (uint8_t *)(a->found + n);
    a->cluster = im->opt.cluster;
    a->done = done;
    a->user = user;
    a->reader = wk_slice(memcpy(text, reader.p, reader.n), reader.n);
    a->others = wk_slice(memcpy(text + reader.n, others.p, others.n), others.n);
    wk_buf_bytes(&a->missing, others.p, others.n);
    company_ask_named(a, named);
}
