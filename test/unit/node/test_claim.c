/* An exhaustive model of two clusters that share a folder or bucket, with the real claim.c.
 *
 * The original owns the place.  The other cluster is its restored backup, a copy of its data
 * directory, a stranger, or a clone of its whole disk.  The search tries every order of their
 * looks, restarts and silences, with a few faults and choices of the operator.  It ends because
 * random ids count only by which are equal, and a lead of over GAP_MAX renewals counts as GAP_MAX.
 *
 * In every state that it reaches:
 *   - The two cannot delete in turns.  Clones have one id, so they can until the renewals of one
 *     have passed the other's count.  A write that fails or is late can give that count a lead.
 *   - The second cluster, unless it is a clone, deletes only after a lease of silence or a choice.
 *   - A cluster that has learnt that it is a copy deletes again only after a choice.
 *
 * WK_FAULTS and WK_CHOICES raise the bounds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <cmocka.h>

#include "base/hash.h"
#include "node/files/claim.h"

#define GAP_MAX 2
#define FRESH 100 /* Canonical ids are below this. */
#define KEY_BYTES 96

enum origin { RESTORED, MOVED, STRANGER, CLONED };
enum silence { SHORT, A_PERIOD, A_LEASE };
enum writing { LANDS, FAILS, IS_LATE };

/* What owner.c keeps, and what the rules above need to know. */
struct cluster {
    struct im_tenure record;
    uint64_t epoch, held_id, watched_id, watched_beat;
    uint8_t silence;
    bool is_moved, has_renewed;
    bool is_writing; /* Its write of `late` has yet to arrive. */
    struct wk_owner_mark late;
    bool may_delete;
};

struct world {
    struct cluster of[2];
    bool has_mark;
    struct wk_owner_mark mark;
    uint8_t faults, choices; /* So many are left. */
};

static struct {
    enum origin origin;
    struct wk_buf queue; /* (struct world)* */
    uint8_t (*keys)[KEY_BYTES];
    size_t n_keys, capacity;
    unsigned seen[WK_CLAIM_REHEARSAL + 1][2];
} search;

/* ---- what a cluster does --------------------------------------------------------------------- */

static struct wk_claim_facts gather(struct world *w, struct cluster *c, uint64_t fresh)
{
    const uint64_t silent_s[] = { 0, WK_CLAIM_LEASE_S - 1, WK_CLAIM_LEASE_S };
    const uint64_t beat = w->has_mark ? w->mark.beat : 0;
    const bool is_same =
        c->watched_id == c->record.id && c->record.id && c->record.epoch == c->epoch;
    const bool was_renewed = is_same && c->watched_beat && beat != c->watched_beat;

    if (!is_same || beat != c->watched_beat)
        c->silence = SHORT;
    c->watched_id = c->record.id;
    c->watched_beat = beat;
    return (struct wk_claim_facts){ .record = c->record,
                                    .epoch = c->epoch,
                                    .level = WK_MARK_PROMISING_LEVEL,
                                    .has_records = true,
                                    .is_moved = c->is_moved,
                                    .held_id = c->held_id,
                                    .fresh = { fresh, fresh + 1, fresh + 2 },
                                    .has_mark = w->has_mark,
                                    .mark = w->mark,
                                    .silent_ms = silent_s[c->silence] * 1000,
                                    .was_renewed = was_renewed,
                                    .renews_now = !c->has_renewed };
}

static void land(struct world *w, struct cluster *c, const struct wk_owner_mark *mark)
{
    w->has_mark = c->has_renewed = true;
    w->mark = *mark;
    if (c->watched_beat != mark->beat)
        c->silence = SHORT;
    c->watched_beat = mark->beat;
}

static struct wk_claim look(struct world *w, int i, bool is_chosen, enum writing how,
                            uint64_t fresh)
{
    struct cluster *c = &w->of[i];
    struct wk_claim_facts f = gather(w, c, fresh);

    f.is_chosen = is_chosen;
    const struct wk_claim claim = wk_claim_decide(&f);
    const bool has_waited = c->silence == A_LEASE && c->record.role == IM_TENURE_WATCHES;

    c->may_delete =
        (c->may_delete || is_chosen || has_waited) && claim.record.role == IM_TENURE_OWNS;
    assert_true(claim.state != WK_CLAIM_OWNER || c->may_delete);
    search.seen[claim.state][i]++;
    c->record = claim.record;
    c->is_moved = false;
    if (c->watched_id != c->record.id)
        c->silence = SHORT;
    c->watched_id = c->record.id;
    if (c->record.role == IM_TENURE_OWNS)
        c->held_id = c->record.id;
    if (claim.writes_mark && how == LANDS)
        land(w, c, &claim.mark);
    if (claim.writes_mark && how == IS_LATE) {
        c->is_writing = true;
        c->late = claim.mark;
    }
    return claim;
}

static void pass(struct world *w, enum silence silence)
{
    for (int i = 0; i < 2; i++) {
        if (w->of[i].watched_beat && w->of[i].silence < silence)
            w->of[i].silence = (uint8_t)silence;
    }
}

static void check_turns(struct world w, int first)
{
    bool all_delete = !w.of[0].is_writing && !w.of[1].is_writing;
    const int turns = search.origin == CLONED ? 4 + 2 * GAP_MAX : 3;

    for (int turn = 0; all_delete && turn < turns; turn++) {
        if (search.origin == CLONED)
            pass(&w, A_PERIOD);
        const uint64_t fresh = FRESH + 3 * (uint64_t)turn;

        all_delete = look(&w, (first + turn) % 2, false, LANDS, fresh).state == WK_CLAIM_OWNER;
    }
    assert_false(all_delete);
}

/* ---- the search ------------------------------------------------------------------------------ */

static void rename_id(uint64_t *id, uint8_t names[FRESH + 3], uint8_t *next)
{
    if (*id <= WK_MARK_DAMAGED || *id == UINT64_MAX)
        return;
    if (!names[*id])
        names[*id] = (*next)++;
    *id = names[*id];
}

static void close_gaps(uint64_t *const *counts, size_t n)
{
    uint64_t taken = 0;
    uint8_t closed[64], next = 0;

    for (size_t i = 0; i < n; i++)
        taken |= UINT64_C(1) << *counts[i];
    for (unsigned count = 0, gap = GAP_MAX; taken >> count; count++) {
        gap = taken >> count & 1 ? 0 : gap + 1;
        closed[count] = next;
        next = (uint8_t)(next + (gap < GAP_MAX));
    }
    for (size_t i = 0; i < n; i++)
        *counts[i] = closed[*counts[i]];
}

#define MARK_IDS(m) &(m).place, &(m).owner, &(m).beat, &(m).rival, &(m).dismissed
#define CLUSTER_IDS(c)                                                                             \
    &(c).record.id, &(c).record.former, &(c).record.place, &(c).record.replaces,                   \
        &(c).record.dismisses, &(c).held_id, &(c).watched_id, &(c).watched_beat,                   \
        MARK_IDS((c).late)
#define COUNT(array) (sizeof(array) / sizeof(*(array)))

/* Gives the world its canonical ids and counts, and returns them as a key. */
static void make_canonical(struct world *w, uint8_t key[KEY_BYTES])
{
    uint64_t *const ids[] = { MARK_IDS(w->mark), CLUSTER_IDS(w->of[0]), CLUSTER_IDS(w->of[1]) };
    uint64_t *const counts[] = { &w->mark.renewals, &w->of[0].record.renewals,
                                 &w->of[1].record.renewals, &w->of[0].late.renewals,
                                 &w->of[1].late.renewals };
    uint8_t names[FRESH + 3] = {}, next = WK_MARK_DAMAGED + 1, *at = key;

    *at++ = (uint8_t)(1 + w->has_mark); /* So no key is all zeros. */
    *at++ = w->faults;
    *at++ = w->choices;
    close_gaps(counts, COUNT(counts));
    for (size_t i = 0; i < COUNT(ids); i++) {
        rename_id(ids[i], names, &next);
        *at++ = (uint8_t)*ids[i];
    }
    for (size_t i = 0; i < COUNT(counts); i++)
        *at++ = (uint8_t)*counts[i];
    for (const struct cluster *c = w->of; c < w->of + 2; c++) {
        const uint8_t rest[] = { c->record.role, c->record.is_marked, (uint8_t)c->record.epoch,
                                 c->silence,     c->is_moved,         c->has_renewed,
                                 c->is_writing,  c->may_delete };

        at = mempcpy(at, rest, sizeof(rest));
    }
}

static void visit(struct world w)
{
    uint8_t key[KEY_BYTES] = {};

    make_canonical(&w, key);
    size_t at = wk_hash64(key, sizeof(key), 1) % search.capacity;

    for (; search.keys[at][0]; at = (at + 1) % search.capacity) {
        if (memcmp(search.keys[at], key, sizeof(key)) == 0)
            return;
    }
    memcpy(search.keys[at], key, sizeof(key));
    assert_true(++search.n_keys < search.capacity / 10 * 9);
    wk_buf_bytes(&search.queue, &w, sizeof(w));
    check_turns(w, 0);
    check_turns(w, 1);
}

static void visit_looks(const struct world *from, int i, bool is_chosen)
{
    for (enum writing how = LANDS; how <= (from->faults ? IS_LATE : LANDS); how++) {
        struct world w = *from;

        w.choices = (uint8_t)(w.choices - is_chosen);
        w.faults = (uint8_t)(w.faults - (how != LANDS));
        const bool writes = look(&w, i, is_chosen, how, FRESH).writes_mark;

        visit(w);
        if (!writes)
            return;
    }
}

static void visit_moves_of(const struct world *from, int i)
{
    struct world w = *from;
    struct cluster *c = &w.of[i];

    if (c->is_writing) {
        land(&w, c, &c->late);
        c->is_writing = false;
        c->late = (struct wk_owner_mark){};
        visit(w);
        return;
    }
    visit_looks(from, i, false);
    if (w.choices)
        visit_looks(from, i, true);
    /* It restarts. */
    c->held_id = c->watched_id = c->watched_beat = 0;
    c->silence = SHORT;
    c->has_renewed = false;
    visit(w);
}

static void visit_moves(const struct world *from)
{
    struct world w = *from;

    visit_moves_of(from, 0);
    visit_moves_of(from, 1);
    for (enum silence silence = A_PERIOD; silence <= A_LEASE; silence++) {
        pass(&w, silence);
        visit(w);
    }
    if (from->faults && from->has_mark) { /* Somebody removes the mark. */
        w = *from;
        w.faults--;
        w.has_mark = false;
        w.mark = (struct wk_owner_mark){};
        visit(w);
    }
}

static uint8_t bound(const char *name, uint8_t usual)
{
    return getenv(name) ? (uint8_t)strtoul(getenv(name), NULL, 10) : usual;
}

static void explore(enum origin origin)
{
    const struct im_tenure record = {
        .format = IM_TENURE_FORMAT, .role = IM_TENURE_OWNS, .id = 2, .place = 3, .is_marked = true
    };
    struct world w = {
        .of = { { .record = record, .may_delete = true },
                { .record = origin == STRANGER ? (struct im_tenure){} : record,
                  .epoch = origin == RESTORED,
                  .is_moved = origin == MOVED,
                  .may_delete = origin == CLONED } },
        .has_mark = true,
        .mark = { .place = 3,
                  .owner = 2,
                  .beat = 4,
                  .lease_s = WK_CLAIM_LEASE_S,
                  .level = WK_MARK_PROMISING_LEVEL },
        .faults = bound("WK_FAULTS", 1),
        .choices = bound("WK_CHOICES", 1),
    };

    memset(&search, 0, sizeof(search));
    search.origin = origin;
    search.capacity = (size_t)1 << (12 + 3 * (w.faults + w.choices));
    search.keys = calloc(search.capacity, KEY_BYTES);
    visit(w);
    while (search.queue.n) {
        search.queue.n -= sizeof(w);
        memcpy(&w, search.queue.p + search.queue.n, sizeof(w));
        visit_moves(&w);
    }
    print_message("%zu states\n", search.n_keys);
    assert_false(search.queue.oom);
    for (int i = 0; i < 2; i++) {
        assert_true(search.seen[WK_CLAIM_OWNER][i] && search.seen[WK_CLAIM_DISPUTED][i] &&
                    search.seen[WK_CLAIM_COPY][i]);
    }
    free(search.keys);
    wk_buf_fini(&search.queue);
}

static void an_original_and_its_restored_backup_never_both_delete(void **state)
{
    (void)state;
    explore(RESTORED);
}

static void nor_with_a_copy_of_its_data_directory(void **state)
{
    (void)state;
    explore(MOVED);
}

static void nor_with_a_stranger(void **state)
{
    (void)state;
    explore(STRANGER);
}

static void nor_with_a_clone_after_a_few_renewals(void **state)
{
    (void)state;
    explore(CLONED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_original_and_its_restored_backup_never_both_delete),
        cmocka_unit_test(nor_with_a_copy_of_its_data_directory),
        cmocka_unit_test(nor_with_a_stranger),
        cmocka_unit_test(nor_with_a_clone_after_a_few_renewals),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
