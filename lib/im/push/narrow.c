/* The channel's slot knows the members, and only their own slots know who has a device.  Asking
 * about each member would cost a read for each.  So the channel's leader remembers the members with
 * a device (channel/subset.h), and a mark for each slot.  Before a selection it asks the slots for
 * their news since the mark, and about the members who have joined.
 *
 * A slot that does not know the mark lists all its users with a device.  If they are too many for
 * a group of this size, a second question names the members instead.
 *
 * For each slot with a mark, the subset has every member who had a device at that mark.  It may
 * have others too, whom the filter drops. */
#include "im/push/narrow.h"
#include "im/channel/subset.h"
#include "im/deliver/deliver.h"
#include "im/push/push.h"

#define MEMBERS_PER_SLOT_MIN 16 /* a question costs as much as reading several rows */
#define LISTED_PER_MEMBER 2     /* listing a row is several times cheaper than looking one up */

struct im_narrowing {
    struct im_slot *is;
    struct im_subset subset;
    struct wk_scatter *questions;
    bool *failed;
    bool complete;
    uint64_t marks[]; /* by slot; 0: nothing is known of it */
};

bool im_narrowing_pays(const struct im *im, const struct im_members *members)
{
    return members->n > IM_LONG_MEMBERS && members->n / im->n_owners >= MEMBERS_PER_SLOT_MIN;
}

static struct wk_buf *narrow_question(struct im_narrowing *n, uint32_t slot, uint64_t limit)
{
    struct wk_buf *question = wk_scatter_request(n->questions, slot);

    if (!question->n)
        im_push_registered_encode(
            question, &(struct im_push_registered){ .mark = n->marks[slot], .limit = limit });
    return question;
}

static uint64_t narrow_limit(const struct im_narrowing *n)
{
    return (uint64_t)LISTED_PER_MEMBER * n->subset.all->n / n->subset.n_marks;
}

static void narrow_ask_about_newcomer(void *arg, const struct im_member *m, wkim_slice uid)
{
    struct im_narrowing *n = arg;

    if (!n->failed[m->slot])
        wk_buf_str(narrow_question(n, m->slot, narrow_limit(n)), uid);
}

static int narrow_new_questions(struct im_narrowing *n)
{
    return wk_scatter_new(&n->questions, wk_slot_cluster(n->is->slot), n->subset.shard);
}

struct im_narrowing *im_narrowing_new(struct im_slot *is, struct wk_channel_key channel,
                                      const struct im_members *members, bool *failed)
{
    const uint32_t slots = is->im->n_owners;
    struct im_narrowing *n = wk_calloc(1, sizeof(*n) + slots * sizeof(n->marks[0]));

    if (!n)
        return NULL;
    n->is = is;
    n->failed = failed;
    n->subset = (struct im_subset){
        .im = is->im, .shard = wk_slot_shard(is->slot), .marks = n->marks, .n_marks = slots
    };
    if (narrow_new_questions(n) != WKIM_OK ||
        im_subset_find(&n->subset, IM_SUBSET_REGISTERED, channel, members,
                       narrow_ask_about_newcomer, n) != WKIM_OK) {
        im_narrowing_free(n);
        return NULL;
    }
    for (uint32_t slot = 0; slot < slots; slot++) {
        if (!failed[slot])
            (void)narrow_question(n, slot, narrow_limit(n));
    }
    return n;
}

void im_narrowing_keep(const struct im_narrowing *n)
{
    if (n->complete)
        im_subset_keep(&n->subset);
}

void im_narrowing_free(struct im_narrowing *n)
{
    if (!n)
        return;
    im_subset_fini(&n->subset);
    wk_scatter_free(n->questions);
    wk_free(n);
}

bool im_narrowing_has_questions(const struct im_narrowing *n)
{
    return !n->complete;
}

void im_narrowing_ask(struct im_narrowing *n, void (*done)(struct wk_scatter *s), void *user)
{
    wk_scatter_send(n->questions, IM_PUSH_REGISTERED, done, user);
}

/* ---- on a reader thread ---------------------------------------------------------------------- */

/* True: the slot has too many users to list. */
static bool narrow_take_answer(struct im_narrowing *n, uint32_t slot, struct wk_cursor *answer)
{
    struct im_push_registered_head head;
    struct im_push_news news;

    if (!im_push_registered_head_next(&head, answer)) {
        n->failed[slot] = true;
        return false;
    }
    n->marks[slot] = head.too_many ? 0 : head.mark;
    while (im_push_news_next(&news, answer)) {
        if (im_members_has(n->subset.all, news.uid))
            im_subset_set(&n->subset, news.uid, news.has_device);
    }
    n->failed[slot] |= answer->bad;
    return head.too_many;
}

/* Names all members of the slots that have answered without a list. */
static int narrow_ask_about_members(struct im_narrowing *n)
{
    struct im_members_at at = { 0 };
    const struct im_member *m;
    wkim_slice uid;

    wk_scatter_free(n->questions);
    n->questions = NULL;
    const int rc = narrow_new_questions(n);
    while (rc == WKIM_OK && (m = im_members_next(n->subset.all, &at, &uid))) {
        if (!n->marks[m->slot] && !n->failed[m->slot])
            wk_buf_str(narrow_question(n, m->slot, 0), uid);
    }
    return rc;
}

int im_narrowing_read(struct im_narrowing *n)
{
    bool any_unlisted = false;

    for (uint32_t slot = 0; slot < n->subset.n_marks; slot++) {
        struct wk_cursor *answer = wk_scatter_answer(n->questions, slot);

        n->failed[slot] |= wk_scatter_code_of(n->questions, slot) != WKIM_OK;
        if (answer && !n->failed[slot])
            any_unlisted |= narrow_take_answer(n, slot, answer);
        if (n->failed[slot])
            n->marks[slot] = 0; /* its newcomers are not checked */
    }
    if (n->subset.failed)
        return WKIM_ENOMEM;
    n->complete = !any_unlisted;
    return any_unlisted ? narrow_ask_about_members(n) : WKIM_OK;
}

const struct im_members *im_narrowing_result(const struct im_narrowing *n)
{
    WK_ASSERT(n->complete);
    return n->subset.some;
}
