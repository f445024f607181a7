/* The controller's group: commands of its log change the document.  @home */
#include "control/internal.h"
#include "control/survivor.h"

/* A controller's own state, stored with what is applied.  Others get copies (document.c). */
static int machine_read(struct wk_control *k)
{
    struct wk_buf b = WK_BUF_INIT;
    struct wk_members m = { 0 };
    int rc = wk_value_get(k->opt.store, WK_SLOT_CONTROL, WK_LIT("document"), &b);

    if (rc == WKIM_OK)
        rc = wk_members_decode(&m, NULL, wk_buf_slice(&b), NULL);
    else if (rc == WKIM_ENOTFOUND)
        rc = WKIM_OK;
    wk_buf_fini(&b);
    if (rc != WKIM_OK)
        return rc == WKIM_ENOMEM ? rc : WKIM_ECORRUPT;
    wk_members_fini(&k->state);
    k->state = m;
    k->state_changed = wk_members_founded(&m);
    return WKIM_OK;
}

static int machine_open(void *user, struct wk_slot *slot)
{
    wk_slot_set_state(slot, user);
    return machine_read(user);
}

static void machine_close(void *user, struct wk_slot *slot)
{
    struct wk_control *k = user;

    wk_slot_set_state(slot, NULL);
    wk_members_fini(&k->state);
}

static void machine_lead(void *user, struct wk_slot *slot)
{
    struct wk_control *k = user;
    (void)slot;

    k->leads = true;
    k->planning = false;
    k->leads_ms = k->home->now_ms;
}

static void machine_unlead(void *user, struct wk_slot *slot)
{
    struct wk_control *k = user;
    (void)slot;

    k->leads = false;
    wk_control_answer_waiting(k);
}

/* Commands come as calls to the node (ask.c), and from the leader itself. */
static enum wk_call_result machine_handle(void *user, struct wk_slot *slot, struct wk_call *c)
{
    struct wkim_error err = { 0 };
    (void)slot;

    c->code = c->op == WK_CONTROL_CHANGE ? wk_control_permit(user, wk_blob_slice(c->in), &err)
                                         : WKIM_EUNSUPPORTED;
    if (c->code == WKIM_OK)
        return WK_CALL_PROPOSE;
    wk_buf_bytes(&c->out, err.text, strlen(err.text));
    return WK_CALL_DONE;
}

static enum wk_call_result machine_node_handle(void *user, struct wk_slot *slot, struct wk_call *c)
{
    (void)slot;
    if (c->op == WK_CONTROL_PULSE)
        return wk_control_pulsed(user, c);
    if (c->op == WK_CONTROL_ASK || c->op == WK_CONTROL_CHANGE)
        return wk_control_asked(user, c);
    if (c->op == WK_CONTROL_RECOVER)
        return wk_survivor_handle(user, c);
    c->code = WKIM_EUNSUPPORTED;
    return WK_CALL_DONE;
}

/* Who is refused hears why: the text is the answer. */
static int machine_apply(void *user, struct wk_slot *slot, struct wk_txn *txn, uint64_t id,
                         uint16_t op, wkim_slice bytes, struct wk_call *call)
{
    struct wk_control *k = user;
    const uint64_t version = k->state.version;
    struct wk_buf b = WK_BUF_INIT;
    struct wkim_error err;
    (void)slot, (void)id;

    if (op != WK_CONTROL_CHANGE)
        return WKIM_EVERSION;
    const int rc = wk_members_apply(&k->state, bytes, &err);
    if (rc == WKIM_EVERSION || rc == WKIM_ENOMEM)
        return rc;
    if (call) {
        call->code = rc;
        wk_buf_bytes(&call->out, err.text, rc == WKIM_OK ? 0 : strlen(err.text));
    }
    if (k->state.version == version)
        return WKIM_OK;
    k->state_changed = true;
    wk_members_encode(&k->state, 0, &b);
    const bool oom = b.oom;
    wk_value_put(txn, WK_SLOT_CONTROL, WK_LIT("document"), wk_buf_slice(&b));
    wk_buf_fini(&b);
    return oom ? WKIM_ENOMEM : WKIM_OK;
}

static bool machine_applied(void *user, struct wk_slot *slot, uint64_t id, uint16_t op,
                            wkim_slice bytes, struct wk_call *call)
{
    (void)user, (void)slot, (void)id, (void)op, (void)bytes;
    return call != NULL;
}

static void machine_batch_end(void *user, struct wk_slot *slot, struct wk_txn *txn)
{
    (void)user, (void)slot, (void)txn;
}

static void machine_round_end(void *user, struct wk_slot *slot)
{
    struct wk_control *k = user;
    struct wk_members copy;
    (void)slot;

    if (!k->state_changed || wk_members_copy(&copy, &k->state) != WKIM_OK)
        return; /* without memory: with the next change, or from another controller */
    k->state_changed = false;
    wk_control_adopt(k, &copy);
    wk_control_hurry(k);
}

/* The stored document is as old as what is applied: it is read again before the next command. */
static void machine_undo(void *user, struct wk_slot *slot)
{
    struct wk_control *k = user;

    if (machine_read(k) == WKIM_OK)
        return;
    wk_log(k->opt.log, WK_LOG_ERROR, "control", "document_unreadable",
           "text=\"this controller stands still until its state can be read\"");
    machine_close(k, slot);
}

static bool machine_frees(uint16_t op, wkim_slice in)
{
    (void)in;
    (void)op;
    return false;
}

static const char *machine_name(uint16_t op)
{
    return op == WK_CONTROL_CHANGE ? "DOCUMENT_CHANGE" : "unknown";
}

static bool machine_admits(void *user, const struct wk_slot *slot, uint16_t node)
{
    const struct wk_control *k = user;
    const struct wk_members *m = wk_control_m(k);
    (void)slot;

    return (m && wk_members_node(m, node)) || wk_found_admits(k->found, node);
}

void wk_control_machine_init(struct wk_control *k)
{
    wk_list_init(&k->waiting);
    k->machine = (struct wk_slot_machine){ .open = machine_open,
                                           .close = machine_close,
                                           .lead = machine_lead,
                                           .unlead = machine_unlead,
                                           .handle = machine_handle,
                                           .node_handle = machine_node_handle,
                                           .apply = machine_apply,
                                           .applied = machine_applied,
                                           .batch_end = machine_batch_end,
                                           .round_end = machine_round_end,
                                           .undo = machine_undo,
                                           .frees = machine_frees,
                                           .name = machine_name,
                                           .admits = machine_admits,
                                           .user = k };
}
