/* The slots refuse calls by themselves.  Nodes need the state for their readiness and for the
 * content epoch, also those without a replica, and those that were away. */
#include "im/import/restore.h"

#define CLOSED_LOOK_MS 50 /* for nodes with a new link */
#define OPEN_LOOK_MS 500

struct im_restore_news {
    struct wk_timer look;
    struct im_slot *is;
    struct told {
        uint64_t serial; /* 0: it failed */
        uint32_t link;
        bool pending;
    } nodes[WK_NODES_MAX];
};

static void news_answered(struct wk_call *c)
{
    struct told *t = c->mark;

    t->pending = false;
    if (c->code != WKIM_OK)
        t->serial = 0;
    wk_call_free(c);
}

static bool news_is_due(const struct im_restore_news *news, uint16_t node)
{
    const uint32_t link = wk_cluster_member_link(news->is->im->opt.cluster, node);
    const struct told *t = &news->nodes[node];

    return link && (t->pending || t->link != link || t->serial != news->is->restored.state.serial);
}

static void news_tell(struct im_restore_news *news, uint16_t node)
{
    const struct im_slot *is = news->is;
    struct wk_buf b = WK_BUF_INIT;

    im_restore_state_encode(&b, &is->restored.state);
    struct wk_call *c =
        wk_call_new(IM_RESTORE_NEWS, wk_blob_take(&b), wk_slot_shard(is->slot), news_answered);
    if (!c)
        return;
    news->nodes[node] = (struct told){ is->restored.state.serial,
                                       wk_cluster_member_link(is->im->opt.cluster, node), true };
    c->mark = &news->nodes[node];
    wk_call_send_node(is->im->opt.cluster, c, node);
}

static void news_look(struct wk_timer *t)
{
    struct im_restore_news *news = WK_CONTAINER(t, struct im_restore_news, look);
    struct wk_shard *s = wk_slot_shard(news->is->slot);
    const bool open = news->is->restored.state.phase == IM_RESTORE_OPEN;

    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        if (!news->nodes[node].pending && news_is_due(news, node))
            news_tell(news, node);
    }
    (void)wk_timer_arm(&s->timers, t, s->now_ms + (open ? OPEN_LOOK_MS : CLOSED_LOOK_MS));
}

void im_restore_news_start(struct im_slot *is)
{
    struct im *im = is->im;

    if (wk_slot_id(is->slot) != 0 || im->alone || !is->restored.state.serial)
        return;
    if (!im->restore_news)
        im->restore_news = wk_calloc(1, sizeof(*im->restore_news));
    if (!im->restore_news)
        return;
    im->restore_news->is = is;
    im->restore_news->look.fire = news_look;
    news_look(&im->restore_news->look);
}

void im_restore_news_stop(struct im_slot *is)
{
    if (wk_slot_id(is->slot) == 0 && is->im->restore_news)
        wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &is->im->restore_news->look);
}

uint32_t im_restore_news_untold(const struct im_slot *is)
{
    const struct im_restore_news *news = wk_slot_id(is->slot) == 0 ? is->im->restore_news : NULL;
    uint32_t count = 0;

    for (uint16_t node = 0; news && news->is == is && node < WK_NODES_MAX; node++)
        count += news_is_due(news, node);
    return count;
}

enum wk_call_result im_restore_news_handle(struct im *im, struct wk_call *c)
{
    struct im_restore_state s;

    c->code = im_restore_state_decode(&s, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        im_restore_note(im, 0, &s);
    return WK_CALL_DONE;
}
