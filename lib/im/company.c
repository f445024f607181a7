/* Nothing stores who shares a chat with whom, because every change of a group would have to tell
 * all its members.  So the chats themselves are asked, and a user who is removed from one loses
 * its people at once.
 *
 * The first round asks the direct chats with the others, and the chats that the request names.
 * That settles a list of conversations and a room.  Only if somebody is still missing does the
 * second round ask all chats in the reader's list.  people/company.c answers. */
#include "im/company.h"

#include "cluster/scatter.h"
#include "im/internal.h"

size_t im_company_count(wkim_slice uids)
{
    size_t n = 0;

    for (struct wk_cursor c = wk_cursor(uids); wk_cursor_left(&c) && !c.bad; n++)
        (void)wk_cursor_str(&c);
    return n;
}

struct asking {
    struct wk_cluster *cluster;
    im_company_fn *done;
    void *user;
    bool has_list;         /* the second round has begun */
    wkim_slice reader;     /* it lies behind `found` */
    wkim_slice others;     /* likewise */
    struct wk_buf missing; /* (str uid)*: those of the others whom this round asks about */
    bool found[];
};

static void company_end(struct asking *a, int code)
{
    a->done(a->user, code, code == WKIM_OK ? a->found : NULL);
    wk_buf_fini(&a->missing);
    wk_free(a);
}

/* NULL: it has ended a. */
static struct wk_scatter *company_scatter(struct asking *a)
{
    struct wk_scatter *s;

    if (!a->missing.oom && wk_scatter_new(&s, a->cluster, NULL) == WKIM_OK)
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

/* Reads the next flag of each answer. */
static bool company_next_is_found(const struct asking *a, struct wk_scatter *s)
{
    bool found = false;

    for (uint32_t slot = 0; slot < wk_cluster_slot_count(a->cluster); slot++) {
        struct wk_cursor *answer = wk_scatter_answer(s, slot);

        if (answer && wk_scatter_code_of(s, slot) == WKIM_OK)
            found |= wk_cursor_u8(answer) != 0;
    }
    return found;
}

static int company_take_answers(struct asking *a, struct wk_scatter *s)
{
    struct wk_cursor others = wk_cursor(a->others);

    for (uint32_t slot = 0; slot < wk_cluster_slot_count(a->cluster); slot++) {
        const int rc = wk_scatter_code_of(s, slot);

        /* A leader of the previous release cannot tell, so its chats show nobody. */
        if (rc != WKIM_OK && rc != WKIM_EUNSUPPORTED)
            return rc;
    }
    wk_buf_clear(&a->missing);
    for (size_t i = 0; wk_cursor_left(&others); i++) {
        const wkim_slice uid = wk_cursor_str(&others);

        if (!a->found[i])
            a->found[i] = company_next_is_found(a, s);
        if (!a->found[i])
            wk_buf_str(&a->missing, uid);
    }
    return a->missing.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void company_got_answers(struct wk_scatter *s);

static void company_got_list(struct wk_scatter *list)
{
    struct asking *a = wk_scatter_user(list);
    struct wk_cursor *rows = wk_scatter_answer(list, wk_cluster_slot_of(a->cluster, a->reader));
    const int rc = wk_scatter_code(list);
    struct wk_scatter *s = NULL;

    if (rc == WKIM_OK)
        s = company_scatter(a);
    else
        company_end(a, rc);
    while (s && wk_cursor_left(rows) && !rows->bad) {
        const wkim_slice id = wk_cursor_str(rows);
        const uint8_t type = (uint8_t)wk_cursor_u64(rows);

        (void)wk_cursor_bytes(rows, 2 * sizeof(uint64_t)); /* the rest of the row (im/answer.h) */
        if (!rows->bad && type != WKIM_CHANNEL_PERSON)
            company_add_chat(a, s, type, id);
    }
    wk_scatter_free(list);
    if (s)
        wk_scatter_send(s, IM_COMPANY, company_got_answers, a);
}

static void company_got_answers(struct wk_scatter *s)
{
    struct asking *a = wk_scatter_user(s);
    const int rc = company_take_answers(a, s);

    wk_scatter_free(s);
    if (rc != WKIM_OK || !a->missing.n || a->has_list) {
        company_end(a, rc);
        return;
    }
    struct wk_scatter *list = company_scatter(a);
    if (!list)
        return;
    a->has_list = true;
    wk_buf_str(wk_scatter_request(list, wk_cluster_slot_of(a->cluster, a->reader)), a->reader);
    wk_scatter_send(list, IM_CONV_CHANNELS, company_got_list, a);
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
