/* Equal paths do not mean one folder, and neither does equal content, since a folder can be copied.
 * Two nodes share a folder only if one can read what the other has just written.  So each node
 * keeps rewriting a beacon there, and tells its latest value to a peer that asks.  The peer then
 * expects that value, or a later one, in its own folder.
 *
 * A node that cannot be reached, or cannot use its folder, takes no uploads either.  It does not
 * count, so that the others go on without it.  dir.c gives the answers. */
#include "node/files/peers.h"

#include <errno.h>

#include "node/cluster.h"

#define ERASURE_POLL_MS 20

static int peers_list(wkim_node *n, struct wk_file_peers *out)
{
    struct wk_status *s = NULL;
    const int rc = n->links ? wk_node_status(n, &s) : WKIM_OK;

    out->n = 0;
    for (uint32_t i = 0; s && i < s->n_nodes; i++) {
        WK_ASSERT(out->n < WK_MEMBERS_NODES_MAX);
        if (s->nodes[i].linked && s->nodes[i].id != n->set.node_id)
            out->of[out->n++] = (struct wk_file_peer){ .node = s->nodes[i].id };
    }
    wk_status_free(s);
    return rc;
}

static int peers_send(struct wk_task *t, uint64_t node, const struct wk_file_question *q,
                      wkim_slice spared, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;

    wk_file_question_encode(&in, q);
    wk_buf_bytes(&in, spared.p, spared.n);
    const int rc = in.oom ? WKIM_ENOMEM
                          : wk_node_relay_send(t->node, WK_RELAY_FILES, node, wk_buf_slice(&in),
                                               t->queue, tag);

    wk_buf_fini(&in);
    return rc;
}

void wk_file_peers_ask(struct wk_task *t, struct wk_file_peers *out)
{
    (void)peers_list(t->node, out);
    for (size_t i = 0; i < out->n; i++)
        t->pending += peers_send(t, out->of[i].node, &(struct wk_file_question){ 0 }, WK_LIT(""),
                                 i) == WKIM_OK;
    for (wkim_reply *r; (r = wk_task_next(t));) {
        struct wk_file_answer a;
        struct wk_file_peer *peer = &out->of[wkim_reply_tag(r)];

        if (wkim_reply_code(r) == WKIM_OK &&
            wk_file_answer_decode(&a, wkim_reply_json(r)) == WKIM_OK) {
            peer->lacks_folder = !a.has_folder;
            peer->beacon = (struct wk_file_beacon){ a.run, a.count };
        }
        wkim_reply_free(r);
    }
}

struct wk_file_mismatch wk_file_peers_compare(const struct wk_file_peers *peers, const char *root)
{
    for (const struct wk_file_peer *p = peers->of; p < peers->of + peers->n; p++) {
        struct wk_file_beacon here;

        if (p->lacks_folder)
            return (struct wk_file_mismatch){ p->node, false };
        if (!p->beacon.count)
            continue;
        const int error = wk_layout_get_beacon(root, p->beacon.run, &here);
        const bool is_stale = here.run != p->beacon.run || here.count < p->beacon.count;

        if (error == ENOENT || (!error && is_stale))
            return (struct wk_file_mismatch){ p->node, true };
    }
    return (struct wk_file_mismatch){ 0 };
}

static int peers_erase_on(struct wk_task *t, uint64_t node, const struct wk_file_question *q,
                          wkim_slice spared, bool *any_folder)
{
    struct wk_buf bytes = WK_BUF_INIT;
    struct wk_file_answer a = { 0 };
    int rc;

    do {
        wk_task_note(t, peers_send(t, node, q, spared, 0));
        rc = wk_task_wait(t, &bytes);
        if (rc == WKIM_OK)
            rc = wk_file_answer_decode(&a, wk_buf_slice(&bytes));
    } while (rc == WKIM_OK && a.erasing == WK_ERASING_RUNS && wk_task_sleep(t, ERASURE_POLL_MS));
    wk_buf_fini(&bytes);
    *any_folder |= a.has_folder;
    if (t->stop)
        return WKIM_ESTOPPED;
    return rc == WKIM_OK && a.erasing != WK_ERASING_DONE ? WKIM_EIO : rc;
}

/* Every node is asked, because their folders may differ.  One at a time, because they may not. */
int wk_file_peers_erase(struct wk_task *t, const char *prefix, wkim_slice spared)
{
    const struct wk_file_question q = { .uploader = wk_slice(prefix, IM_FILE_PART),
                                        .until_ms = wk_clock_wall_ms(t->node->clock) };
    struct wk_file_peers peers;
    bool any_folder = false;
    int rc = peers_list(t->node, &peers);

    if (rc == WKIM_OK && t->node->file_dir)
        rc = peers_erase_on(t, t->node->set.node_id, &q, spared, &any_folder);
    for (size_t i = 0; rc == WKIM_OK && i < peers.n; i++)
        rc = peers_erase_on(t, peers.of[i].node, &q, spared, &any_folder);
    /* A URL is dated in seconds.  A new user of this uid must get a later one than the mark. */
    const uint64_t now_ms = wk_clock_wall_ms(t->node->clock);

    if (rc == WKIM_OK && any_folder && now_ms / 1000 == q.until_ms / 1000)
        (void)wk_task_sleep(t, 1000 - (int)(now_ms % 1000));
    return rc;
}
