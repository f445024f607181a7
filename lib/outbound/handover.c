#include "outbound/handover.h"

#include <sys/eventfd.h>

#include "base/clock.h"
#include "base/cursor.h"
#include "base/level.h"
#include "base/mem.h"
#include "node/cluster.h"
#include "node/peers/relay.h"
#include "outbound/dead_line.h"

#define BATCH_LETTERS 256
#define BATCH_BYTES (256u << 10)
#define ANSWER_MS 30000
#define WARNING_MS 60000

struct request {
    struct wk_list link;
    wkim_slice letters;
    struct wk_relayed *handle;
};

/* ---- the leaving node ------------------------------------------------------------------------ */

static int handover_encode(struct wk_buf *out, struct wk_dead *dead, struct wk_dead_item *letter)
{
    char *body = NULL;
    const int rc = wk_dead_get(dead, letter->id, letter, &body);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc; /* replayed or dropped meanwhile */
    wk_buf_u64(out, letter->time_s);
    wk_buf_u8(out, (uint8_t)letter->target);
    wk_buf_u32(out, letter->attempts);
    wk_buf_u32(out, letter->items);
    wk_buf_str(out, wk_str(letter->event));
    wk_buf_str(out, wk_str(letter->delivery));
    wk_buf_str(out, wk_slice(body, letter->bytes));
    wk_free(body);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

static int handover_ask(const struct wk_letter_handover *h, uint16_t to, wkim_slice letters)
{
    const uint64_t deadline = wk_now_ms() + ANSWER_MS;
    wkim_queue *queue = NULL;
    wkim_reply *reply = NULL;
    int rc = wkim_queue_new(&queue);

    if (rc == WKIM_OK)
        rc = wk_node_relay_send(h->node, WK_RELAY_LETTERS, to, letters, queue, 0);
    while (rc == WKIM_OK && wkim_queue_next(queue, &reply, 100) != WKIM_OK)
        if (h->stop || wk_now_ms() > deadline)
            rc = WKIM_ETIMEOUT;
    if (rc == WKIM_OK) {
        rc = wkim_reply_code(reply);
        wkim_reply_free(reply);
    }
    wkim_queue_free(queue);
    return rc;
}

/* Moves the oldest letters.  Returns how many, or an error. */
static int handover_batch(const struct wk_letter_handover *h, uint16_t to)
{
    struct wk_dead_item letters[BATCH_LETTERS];
    struct wk_buf batch = WK_BUF_INIT;
    bool more;
    const int listed = (int)wk_dead_list(h->dead, 0, "", letters, BATCH_LETTERS, &more);
    int rc = listed < 0 ? listed : WKIM_OK, n = 0;

    while (rc == WKIM_OK && n < listed && batch.n < BATCH_BYTES)
        rc = handover_encode(&batch, h->dead, &letters[n++]);
    if (rc == WKIM_OK && batch.n)
        rc = handover_ask(h, to, wk_buf_slice(&batch));
    for (int i = 0; rc == WKIM_OK && i < n; i++)
        if (wk_dead_remove(h->dead, letters[i].id) == WKIM_EIO)
            rc = WKIM_ECORRUPT;
    wk_buf_fini(&batch);
    return rc == WKIM_OK ? n : rc;
}

static int handover_to(struct wk_letter_handover *h, uint16_t to)
{
    int rc = WKIM_ESTOPPED, moved = 0;

    while (!h->stop && (rc = handover_batch(h, to)) > 0)
        moved += rc;
    if (moved)
        wk_service_logf(h->log, WK_LOG_INFO, "webhook_dead_letters_moved", "letters=%d to=%u",
                        moved, to);
    h->unwritable = rc == WKIM_ECORRUPT;
    return rc > 0 ? WKIM_ESTOPPED : rc;
}

/* Returns why letters stay, or NULL. */
static const char *handover_all(struct wk_letter_handover *h, const struct wk_status *s)
{
    for (uint32_t i = 0; i < s->n_nodes && !h->unwritable; i++) {
        const struct wk_status_node *to = &s->nodes[i];

        if (to->linked && to->member->state == WK_MEMBERS_ACTIVE && !handover_to(h, to->id))
            return NULL;
    }
    return h->unwritable ? "webhook-dead cannot be written"
                         : "no active node with a webhook has room in webhook.deadMaxBytes";
}

/* False: the node is leaving, and letters stay. */
static bool handover_if_leaving(struct wk_letter_handover *h)
{
    struct wk_dead_stats stats;
    struct wk_status *s;

    wk_dead_stats_get(h->dead, &stats);
    if (!stats.letters || wk_node_status(h->node, &s) != WKIM_OK)
        return !stats.letters;
    const struct wk_status_node *self = wk_status_node(s, s->node);
    const char *why = self && self->member->state == WK_MEMBERS_LEAVING ? handover_all(h, s) : NULL;
    wk_status_free(s);
    if (why && !h->stop && wk_now_ms() >= h->next_warning_ms) {
        h->next_warning_ms = wk_now_ms() + WARNING_MS;
        wk_service_logf(h->log, WK_LOG_WARN, "webhook_dead_letters_stay", "reason=\"%s\"", why);
    }
    return !why;
}

/* ---- the node that is asked ------------------------------------------------------------------ */

/* Refuses a batch that would displace older letters. */
static int handover_store(const struct wk_letter_handover *h, wkim_slice letters)
{
    const size_t heads = (size_t)BATCH_LETTERS * WK_DEAD_HEAD_MAX;
    struct wk_dead_stats stats;

    pthread_mutex_lock(h->writing);
    wk_dead_stats_get(h->dead, &stats);
    int rc = stats.bytes + letters.n + heads > h->bytes_max ? WKIM_ENOSPC : WKIM_OK;
    for (struct wk_cursor c = wk_cursor(letters); rc == WKIM_OK && wk_cursor_left(&c);) {
        const uint64_t time_s = wk_cursor_u64(&c);
        wkim_hook_request r = { .target = wk_cursor_u8(&c) };

        r.attempt = wk_cursor_u32(&c);
        r.items = wk_cursor_u32(&c);
        r.event = wk_cursor_str(&c);
        r.delivery = wk_cursor_str(&c);
        r.body = wk_cursor_str(&c);
        rc = c.bad ? WKIM_EPROTO : wk_dead_add(h->dead, &r, time_s);
    }
    const int synced = wk_dead_sync(h->dead);
    pthread_mutex_unlock(h->writing);
    return rc == WKIM_OK ? synced : rc;
}

static int handover_receive(void *user, wkim_slice letters, struct wk_relayed *handle)
{
    struct wk_letter_handover *h = user;
    struct request *r = wk_malloc(sizeof(*r));

    if (!r)
        return WKIM_ENOMEM;
    *r = (struct request){ .letters = letters, .handle = handle };
    pthread_mutex_lock(&h->lock);
    wk_list_push(&h->requests, &r->link);
    pthread_mutex_unlock(&h->lock);
    (void)eventfd_write(h->wake_fd, 1);
    return WKIM_OK;
}

void wk_handover_run(struct wk_letter_handover *h)
{
    struct wk_list requests;

    wk_list_init(&requests);
    pthread_mutex_lock(&h->lock);
    wk_list_move(&h->requests, &requests);
    pthread_mutex_unlock(&h->lock);
    const int verdict = handover_if_leaving(h) ? WKIM_OK : WKIM_ECONFLICT;
    for (struct wk_list *next; (next = wk_list_pop(&requests));) {
        struct request *r = WK_CONTAINER(next, struct request, link);

        wk_node_relay_answer(r->handle, r->letters.n ? handover_store(h, r->letters) : verdict,
                             WK_LIT(""));
        wk_free(r);
    }
}

void wk_handover_open(struct wk_letter_handover *h)
{
    pthread_mutex_init(&h->lock, NULL);
    wk_list_init(&h->requests);
    wk_node_relay_serve(h->node, WK_RELAY_LETTERS, handover_receive, h);
}

void wk_handover_close(struct wk_letter_handover *h)
{
    wk_node_relay_serve(h->node, WK_RELAY_LETTERS, NULL, NULL);
    wk_handover_run(h);
    pthread_mutex_destroy(&h->lock);
}
