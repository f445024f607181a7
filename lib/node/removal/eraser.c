#include "node/removal/eraser.h"
#include "base/json.h"
#include "im/erasure/erasure.h"
#include "im/restored.h"
#include "node/files/deleter.h"
#include "node/jobs/runner.h"
#include "node/reply.h"
#include <stdio.h>
#include <wkim/file.h>

#define CALLS_AT_ONCE 256

struct erasing {
    struct wk_buf uid, position;
    struct im_erasure state; /* its position is borrowed from `position` */
    bool is_in_step;
    bool has_no_rows; /* Only the files are left. */
};

struct wk_eraser {
    wkim_node *node;
    struct wk_task *task; /* of the step */
    struct wk_buf answer;
    struct erasing batch[IM_ERASURES_AT_ONCE]; /* the tasks that share a scan, oldest first */
    size_t n_batch;
    struct wk_buf queue_at; /* the key of the queue from which on tasks may still join them */
    uint32_t slots_done;    /* of the last step */
    struct wk_buf new_from; /* The tasks before this key wait only for their files. */
    bool is_stalled;        /* A slot has failed, so new tasks wait for the retry too. */
};

static struct wk_buf eraser_request(wkim_slice uid, bool start, const struct im_erasure *state)
{
    struct wk_buf in = WK_BUF_INIT;

    wk_buf_str(&in, uid);
    wk_buf_u8(&in, start);
    im_erasure_encode(&in, state);
    return in;
}

static int eraser_save(wkim_node *n, wkim_slice uid, const struct im_erasure *state, wkim_queue *q)
{
    struct wk_buf in = eraser_request(uid, false, state);

    return wk_api_send(n, IM_ERASURE_PUT, IM_ERASURE_SLOT, &in, WK_REPLY_NONE, NULL,
                       wk_slice(NULL, 0), q, 0);
}

/* The call's text is its audit entry, which gets the status that the route would have had.  It is
 * written before the reply, and also if nobody takes one. */
static void eraser_on_started(struct wk_call *c)
{
    static const int statuses[] = { [WKIM_OUTCOME_DONE] = 202,
                                    [WKIM_OUTCOME_REFUSED] = 400,
                                    [WKIM_OUTCOME_RETRY] = 503,
                                    [WKIM_OUTCOME_UNKNOWN] = 504 };
    const struct wk_api_call *a = WK_CONTAINER(c, struct wk_api_call, call);
    json_t *entry = wk_json_load(wk_buf_slice(&a->text), 0, NULL);

    (void)json_object_set_new(entry, "status",
                              json_integer(statuses[wkim_err_outcome(c->code, c->reason)]));
    const int error = wk_audit_append(a->node, WK_AUDIT_ACTIONS, entry);
    if (error)
        wk_log(&a->node->log, WK_LOG_ERROR, "node", "audit_not_written", "reason=\"%s\"",
               strerror(error));
    wk_api_done(c);
}

static void eraser_describe(struct wk_buf *entry, wkim_slice uid, const char *actor,
                            const char *address)
{
    wk_buf_printf(entry, "{\"actor\":");
    wk_json_quote(entry, wk_str(actor), WK_JSON_PLAIN);
    wk_buf_printf(entry, ",\"address\":");
    wk_json_quote(entry, wk_str(address), WK_JSON_PLAIN);
    wk_buf_printf(entry, ",\"action\":\"wkim_user_erase\",\"details\":{\"uid\":");
    wk_json_quote(entry, uid, WK_JSON_PLAIN);
    wk_buf_printf(entry, "}}");
}

int wk_eraser_start(wkim_node *n, wkim_slice uid, const char *actor, const char *address,
                    wkim_queue *q, uint64_t tag)
{
    struct wk_buf entry = WK_BUF_INIT;
    struct wk_api_call *a = NULL;

    if (wk_api_check_given("uid", uid.p, uid.n) != WKIM_OK)
        return WKIM_EINVAL;
    /* A uid with a separator could name the channel of two other users. */
    if (wkim_uid_check(uid) != WKIM_ID_FINE)
        return wk_refuse(WKIM_EINVAL, "uid is blank, too long, reserved, or has one of @ # &");
    int rc = wk_api_started(n);
    if (rc != WKIM_OK)
        return rc;
    if (n->world) /* It has no audit log. */
        actor = NULL;
    const struct im_erasure state = { .started_ms = wk_clock_wall_ms(n->clock) };
    struct wk_buf in = eraser_request(uid, true, &state);
    if (actor)
        eraser_describe(&entry, uid, actor, address);
    in.oom |= entry.oom;
    rc = wk_api_prepare(&a, n, IM_ERASURE_PUT, IM_ERASURE_SLOT, &in, wk_buf_slice(&entry), q, tag);
    wk_buf_fini(&entry);
    if (!a)
        return rc;
    if (actor)
        a->call.done = eraser_on_started;
    wk_call_send(n->cluster, &a->call);
    return WKIM_OK;
}

int wkim_user_erase(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid);
    return wk_eraser_start(n, uid, "(library)", "", q, tag);
}

static void eraser_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    struct im_erasure s = { 0 };

    if (r->code == WKIM_OK)
        wk_reply_result(r, im_erasure_decode(&s, wk_buf_slice(&r->bytes)), 0);
    if (r->code == WKIM_ENOTFOUND)
        (void)snprintf(r->text, sizeof(r->text), "this user has not been erased");
    if (r->code == WKIM_OK)
        WK_REPLY_ANSWER(r, ERASURE, erasure, .started_ms = s.started_ms,
                        .finished_ms = s.finished_ms, .messages = s.messages,
                        .memberships = s.memberships, .slots_done = s.slots_done,
                        .slots_total = wk_cluster_slot_count(a->node->cluster));
}

int wkim_user_erasure(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&uid);
    struct wk_buf in = WK_BUF_INIT;
    const int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    return wk_api_send(n, IM_ERASURE_GET, IM_ERASURE_SLOT, &in, WK_REPLY_NONE, eraser_fill,
                       wk_slice(NULL, 0), q, tag);
}

const wkim_erasure *wkim_reply_erasure(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_ERASURE ? &r->u.erasure : NULL;
}

static bool eraser_is_in_charge(const struct wkim_node *n)
{
    return wk_cluster_leader(n->cluster, IM_ERASURE_SLOT) == n->set.node_id;
}

/* Ends the connections, and revokes the tokens and the rights of a system account. */
static int eraser_sign_out(struct wk_task *t, wkim_slice uid)
{
    struct wk_buf kick = WK_BUF_INIT, in = WK_BUF_INIT;

    wk_buf_str(&kick, uid);
    wk_task_send(t, IM_ERASED_KICK, wk_api_slot(t->node, uid), &kick);
    (void)wk_task_wait(t, NULL); /* The sign-out below reaches whom this has missed. */
    wk_task_note(t, wkim_user_kick(t->node, uid, -1, t->queue, 0));
    wk_buf_u8(&in, 0);
    wk_buf_str(&in, uid);
    wk_task_send(t, IM_SYSTEM_CHANGE, 0, &in);
    return wk_task_wait(t, NULL);
}

/* ---- a batch of tasks ------------------------------------------------------------------------ */

static int eraser_set_position(struct erasing *u, wkim_slice position)
{
    wk_buf_clear(&u->position);
    wk_buf_bytes(&u->position, position.p, position.n);
    u->state.position = wk_buf_slice(&u->position);
    return u->position.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void eraser_drop_newest(struct wk_eraser *e)
{
    struct erasing *u = &e->batch[--e->n_batch];

    wk_buf_fini(&u->uid);
    wk_buf_fini(&u->position);
    *u = (struct erasing){ .uid = WK_BUF_INIT, .position = WK_BUF_INIT };
}

static void eraser_end_batch(struct wk_eraser *e)
{
    while (e->n_batch)
        eraser_drop_newest(e);
}

static int eraser_load(struct wk_eraser *e, struct erasing *u)
{
    struct wk_buf in = WK_BUF_INIT;

    wk_buf_str(&in, wk_buf_slice(&u->uid));
    wk_task_send(e->task, IM_ERASURE_GET, IM_ERASURE_SLOT, &in);
    int rc = wk_task_wait(e->task, &e->answer);
    if (rc == WKIM_OK)
        rc = im_erasure_decode(&u->state, wk_buf_slice(&e->answer));
    return rc == WKIM_OK ? eraser_set_position(u, u->state.position) : rc;
}

/* Adds the next tasks of the queue, with their saved progress. */
static int eraser_admit(struct wk_eraser *e)
{
    int rc = WKIM_OK;

    while (rc == WKIM_OK && e->n_batch < IM_ERASURES_AT_ONCE) {
        struct erasing *u = &e->batch[e->n_batch++];

        rc = im_erasure_next(e->node->store, &e->queue_at, &u->uid);
        if (rc == WKIM_ENOTFOUND) {
            eraser_drop_newest(e);
            return WKIM_OK;
        }
        if (rc == WKIM_OK)
            rc = eraser_load(e, u);
        if (rc == WKIM_OK && u->state.finished_ms) /* This replica was behind. */
            eraser_drop_newest(e);
        else if (rc == WKIM_OK)
            rc = eraser_sign_out(e->task, wk_buf_slice(&u->uid));
    }
    return rc;
}

/* Stages run in the order of their numbers. */
static int eraser_compare_progress(const struct im_erasure *a, const struct im_erasure *b)
{
    if (a->slots_done != b->slots_done)
        return a->slots_done < b->slots_done ? -1 : 1;
    if (a->stage != b->stage)
        return a->stage < b->stage ? -1 : 1;
    return wk_slice_cmp(a->position, b->position);
}

/* Marks the tasks of the next step, and returns the first of them, or NULL if no rows are left.
 * Those that are furthest behind go on, so they catch up with the others and then share their scan.
 * A user's own rows are in the user's slot, so each task removes them alone. */
static struct erasing *eraser_choose(struct wk_eraser *e)
{
    struct erasing *const end = e->batch + e->n_batch;
    struct erasing *first = NULL;

    for (struct erasing *u = e->batch; u < end; u++) {
        if (!u->has_no_rows && (!first || eraser_compare_progress(&u->state, &first->state) < 0))
            first = u;
    }
    const bool is_shared =
        first && first->state.slots_done < wk_cluster_slot_count(e->node->cluster);

    for (struct erasing *u = e->batch; u < end; u++)
        u->is_in_step =
            u == first || (is_shared && eraser_compare_progress(&u->state, &first->state) == 0);
    return first;
}

static struct erasing *eraser_find_in_step(struct wk_eraser *e, wkim_slice uid)
{
    for (struct erasing *u = e->batch; u < e->batch + e->n_batch; u++) {
        if (u->is_in_step && wk_slice_eq(wk_buf_slice(&u->uid), uid))
            return u;
    }
    return NULL;
}

/* Runs the commands that a step has found.  They begin with those for `u`. */
static int eraser_delete(struct wk_eraser *e, struct erasing *u, uint32_t slot,
                         struct wk_cursor *commands)
{
    int rc = WKIM_OK;

    while (rc == WKIM_OK && u && wk_cursor_left(commands) && !commands->bad) {
        const uint16_t op = wk_cursor_u16(commands);
        const wkim_slice request = wk_cursor_str(commands);
        struct wk_buf in = WK_BUF_INIT;

        if (op == IM_ERASURE_FIND) {
            u = eraser_find_in_step(e, request);
            continue;
        }
        wk_buf_bytes(&in, request.p, request.n);
        wk_task_send(e->task, op, slot, &in);
        u->state.messages += op == IM_DROP;
        u->state.memberships += op == IM_LIST_CHANGE || op == IM_SOURCE_SET;
        if (e->task->pending == CALLS_AT_ONCE)
            rc = wk_task_wait(e->task, NULL);
    }
    if (rc == WKIM_OK)
        rc = wk_task_wait(e->task, NULL);
    return commands->bad || !u ? WKIM_EPROTO : rc;
}

/* Moves the tasks of a step to where it has ended.  The last stage is saved with the files. */
static int eraser_advance(struct wk_eraser *e, wkim_slice position, bool has_found)
{
    struct wk_task *t = e->task;
    const uint32_t slots = wk_cluster_slot_count(t->node->cluster);
    const uint32_t level = wkim_node_level(t->node);

    for (struct erasing *u = e->batch; u < e->batch + e->n_batch; u++) {
        if (!u->is_in_step)
            continue;
        const uint32_t slots_done = u->state.slots_done;
        const int rc = eraser_set_position(u, position);

        u->has_no_rows = !position.n && !im_erasure_advance(&u->state, slots, level);
        if (rc != WKIM_OK)
            wk_task_note(t, rc);
        else if (!u->has_no_rows && (has_found || position.n || u->state.slots_done != slots_done))
            wk_task_note(t, eraser_save(t->node, wk_buf_slice(&u->uid), &u->state, t->queue));
    }
    return wk_task_wait(t, NULL);
}

static int eraser_step(struct wk_eraser *e, struct erasing *first)
{
    struct wk_task *t = e->task;
    const struct im_erasure *s = &first->state;
    const wkim_slice uid = wk_buf_slice(&first->uid);
    const uint32_t slots = wk_cluster_slot_count(t->node->cluster);
    const uint32_t slot = s->slots_done < slots ? s->slots_done : wk_api_slot(t->node, uid);
    struct wk_buf in = WK_BUF_INIT;

    e->slots_done = s->slots_done;
    wk_buf_str(&in, uid);
    wk_buf_u8(&in, s->stage);
    wk_buf_str(&in, s->position);
    for (const struct erasing *u = first + 1; u < e->batch + e->n_batch; u++) {
        if (u->is_in_step)
            wk_buf_str(&in, wk_buf_slice(&u->uid));
    }
    wk_task_send(t, IM_ERASURE_FIND, slot, &in);
    int rc = wk_task_wait(t, &e->answer);
    if (rc != WKIM_OK)
        return rc;
    struct wk_cursor found = wk_cursor(wk_buf_slice(&e->answer));
    const wkim_slice position = wk_cursor_str(&found);
    const bool has_found = wk_cursor_left(&found) != 0;
    rc = eraser_delete(e, first, slot, &found);
    return rc == WKIM_OK ? eraser_advance(e, position, has_found) : rc;
}

/* Takes a batch from e->queue_at on, which is empty at the end of the queue, and removes its users'
 * rows.  Later tasks join until it has scanned half as many slots as there are.  So they delay the
 * first one by less than one scan.  WKIM_ENOTFOUND: another node is in charge now. */
static int eraser_remove_rows(struct wk_eraser *e)
{
    uint32_t slots_to_join = wk_cluster_slot_count(e->node->cluster) / 2;

    eraser_end_batch(e);
    int rc = eraser_admit(e);
    for (struct erasing *first; rc == WKIM_OK && (first = eraser_choose(e));) {
        rc = eraser_is_in_charge(e->node) ? eraser_step(e, first) : WKIM_ENOTFOUND;
        if (rc == WKIM_OK && slots_to_join && first->state.slots_done != e->slots_done) {
            slots_to_join--;
            rc = eraser_admit(e);
        }
    }
    return rc;
}

/* Removes the rows of all users who wait for their erasure, and leaves their files for later. */
static int eraser_remove_all_rows(struct wk_eraser *e)
{
    int rc;

    wk_buf_clear(&e->queue_at);
    do {
        rc = eraser_remove_rows(e);
    } while (rc == WKIM_OK && e->n_batch);
    return rc == WKIM_OK && !eraser_is_in_charge(e->node) ? WKIM_ENOTFOUND : rc;
}

/* Files come last, so that a folder in trouble does not keep the user's messages. */
static int eraser_finish(struct wk_eraser *e, struct erasing *u, struct wk_job_step *step,
                         bool *stops_all)
{
    struct wk_task *t = e->task;
    char prefix[WKIM_FILE_PREFIX_BYTES];

    WK_ASSERT(u->has_no_rows);
    wkim_file_prefix(wk_buf_slice(&u->uid), prefix);
    int rc = wk_file_deleter_erase(step, prefix, stops_all);
    if (rc != WKIM_OK)
        return rc;
    u->state.finished_ms = wk_clock_wall_ms(t->node->clock);
    wk_task_note(t, eraser_save(t->node, wk_buf_slice(&u->uid), &u->state, t->queue));
    rc = wk_task_wait(t, NULL);
    *stops_all = rc != WKIM_OK;
    if (rc == WKIM_OK)
        wk_log(&t->node->log, WK_LOG_INFO, "node", "user_erased", "messages=%llu memberships=%llu",
               (unsigned long long)u->state.messages, (unsigned long long)u->state.memberships);
    return rc;
}

/* ---- the job --------------------------------------------------------------------------------- */

static bool eraser_get_awaiting_restore(const wkim_node *n, struct im_restore_state *out)
{
    return im_is_restoring(n->im) && im_restored_get(n->store, IM_ERASURE_SLOT, out) == WKIM_OK &&
           im_restore_is_erasing(out);
}

bool wk_eraser_is_awaited(const wkim_node *n)
{
    return eraser_get_awaiting_restore(n, &(struct im_restore_state){ 0 });
}

static int eraser_set_restore(struct wk_task *t, const struct im_restore_state *s,
                              uint32_t from_slot, uint32_t end_slot)
{
    for (uint32_t slot = from_slot; slot < end_slot; slot++) {
        struct wk_buf request = WK_BUF_INIT;

        im_restore_state_encode(&request, s);
        wk_task_send(t, IM_RESTORE_SET, slot, &request);
    }
    return wk_task_wait(t, NULL);
}

/* Removes the waiting users' rows, and opens the slots, slot 0 last.  The program that has restored
 * them may have ended before it told the other slots. */
static int eraser_end_restore(struct wk_eraser *e, struct im_restore_state *restore)
{
    struct wk_task *t = e->task;
    const uint32_t slots = wk_cluster_slot_count(t->node->cluster);
    int rc = eraser_set_restore(t, restore, 1, slots);

    if (rc == WKIM_OK)
        rc = eraser_remove_all_rows(e);
    if (rc != WKIM_OK)
        return rc;
    restore->phase = IM_RESTORE_OPEN;
    restore->serial++;
    rc = eraser_set_restore(t, restore, 1, slots);
    return rc == WKIM_OK ? eraser_set_restore(t, restore, 0, 1) : rc;
}

/* Finishes the tasks of the batch, and returns the last failure. */
static int eraser_finish_batch(struct wk_eraser *e, struct wk_job_step *step, bool *stops_all)
{
    int failure = WKIM_OK;

    for (size_t i = 0; i < e->n_batch && !*stops_all && eraser_is_in_charge(e->node); i++) {
        const int rc = eraser_finish(e, &e->batch[i], step, stops_all);

        if (rc != WKIM_OK)
            failure = rc;
    }
    return failure;
}

/* Goes through the queue: all of it for a retry, and otherwise the new tasks.  Files may wait for
 * an hour, or for the operator, and the messages of later users must not. */
static int eraser_run(void *eraser, struct wk_job_step *step)
{
    struct wk_eraser *e = eraser;
    struct im_restore_state restore;
    int rc = eraser_is_in_charge(e->node) ? WKIM_OK : WKIM_ENOTFOUND, of_files = WKIM_OK;
    bool files_wait = false;

    e->task = step->task;
    step->problem = WK_JOB_REPORTED_ELSEWHERE; /* A slot that does not serve is. */
    if (rc == WKIM_OK && eraser_get_awaiting_restore(e->node, &restore))
        rc = eraser_end_restore(e, &restore);
    wk_buf_fini(&e->queue_at);
    if (!step->turn.retries)
        wk_buf_bytes(&e->queue_at, e->new_from.p, e->new_from.n);
    while (rc == WKIM_OK && (rc = eraser_remove_rows(e)) == WKIM_OK && e->n_batch) {
        const int finished = eraser_finish_batch(e, step, &files_wait);

        if (finished != WKIM_OK)
            of_files = finished;
    }
    eraser_end_batch(e);
    e->is_stalled = rc != WKIM_OK && rc != WKIM_ENOTFOUND;
    wk_buf_fini(&e->new_from);
    if (rc == WKIM_OK && (of_files != WKIM_OK || !step->turn.retries))
        wk_buf_bytes(&e->new_from, e->queue_at.p, e->queue_at.n);
    if (!e->is_stalled)
        return of_files;
    const bool is_damaged = rc == WKIM_ECORRUPT || rc == WKIM_EIO || rc == WKIM_EPROTO;

    step->problem = is_damaged ? WK_PROBLEM_JOB_DELAYED : WK_JOB_REPORTED_ELSEWHERE;
    return wk_fail(&step->failure, rc, "after %u slots: %s", e->slots_done, wkim_strerror(rc));
}

static bool eraser_has_task_from(const wkim_node *n, wkim_slice key)
{
    struct wk_buf from = WK_BUF_INIT, uid = WK_BUF_INIT;

    wk_buf_bytes(&from, key.p, key.n);
    const bool has_task = im_erasure_next(n->store, &from, &uid) != WKIM_ENOTFOUND;

    wk_buf_fini(&from);
    wk_buf_fini(&uid);
    return has_task;
}

static enum wk_job_work eraser_poll(void *eraser, bool is_idle)
{
    struct wk_eraser *e = eraser;
    const wkim_node *n = e->node;

    if (!is_idle)
        return WK_JOB_HAS_OLD;
    const bool is_awaited = wk_eraser_is_awaited(n);

    if (!eraser_is_in_charge(n) || !(is_awaited || eraser_has_task_from(n, WK_LIT("")))) {
        wk_buf_fini(&e->new_from);
        e->is_stalled = false;
        return WK_JOB_HAS_NONE;
    }
    const bool has_new = is_awaited || eraser_has_task_from(n, wk_buf_slice(&e->new_from));

    return has_new && !e->is_stalled ? WK_JOB_HAS_NEW : WK_JOB_HAS_OLD;
}

static void eraser_free(void *eraser)
{
    struct wk_eraser *e = eraser;

    wk_buf_fini(&e->queue_at);
    wk_buf_fini(&e->new_from);
    wk_buf_fini(&e->answer);
    wk_free(e);
}

int wk_eraser_add(wkim_node *n)
{
    static const struct wk_job_calls calls = { eraser_run, eraser_poll, eraser_free };
    struct wk_eraser *e = wk_calloc(1, sizeof(*e));

    if (!e)
        return WKIM_ENOMEM;
    e->node = n;
    wk_job_add(n, WK_JOB_ERASURE, &calls, e);
    return WKIM_OK;
}
