/* System accounts: rows in slot 0, a copy on every shard of every node.
 *
 * The leader of slot 0 tells each change to all nodes that it is linked with, and answers when they
 * have it.  A node with a new link, or one that did not answer, gets the whole list. */
#include "im/system_uids.h"
#include "im/user/user.h"

#define LOOK_MS 500 /* for nodes with a new link */

/* With a data source a removal is remembered while its answer is missing or names the uid. */
static void system_change_copy(const struct im *im, struct im_shard *sh, bool add, wkim_slice uid)
{
    struct wk_map_entry *e = wk_map_get(&sh->system_uids, uid);
    bool remember = !add && im->opt.source.system &&
                    (!sh->system_source || im_members_has(sh->system_source, uid));

    if (e && (add || remember)) {
        WK_CONTAINER(e, struct im_system_uid, entry)->removed = !add;
    } else if (e) {
        wk_map_remove(&sh->system_uids, e);
        wk_free(WK_CONTAINER(e, struct im_system_uid, entry));
    } else if (add || remember) {
        struct im_system_uid *s = wk_calloc(1, sizeof(*s) + uid.n + 1);
        if (!s)
            return;
        s->n = (uint16_t)uid.n;
        s->removed = !add;
        if (uid.n)
            memcpy(s->uid, uid.p, uid.n);
        if (wk_map_put(&sh->system_uids, &s->entry, wk_slice(s->uid, uid.n)) != WKIM_OK)
            wk_free(s);
    }
}

/* ---- to the shards of this node -------------------------------------------------------------- */

enum {
    SYSTEM_REMOVE, /* as in the log */
    SYSTEM_ADD,
    SYSTEM_ALL     /* these and no others */
};

struct publish {
    struct wk_post post;
    struct im *im;
    struct wk_blob *bytes;
};

static void system_forget_all(struct wk_map *uids)
{
    struct wk_map_entry *e;

    while ((e = wk_map_next(uids, NULL))) {
        wk_map_remove(uids, e);
        wk_free(WK_CONTAINER(e, struct im_system_uid, entry));
    }
}

static void system_take_publication(struct wk_shard *s, struct wk_post *p)
{
    struct publish *pub = WK_CONTAINER(p, struct publish, post);
    struct im_shard *sh = &pub->im->shards[s->index];
    struct wk_cursor c = wk_cursor(wk_blob_slice(pub->bytes));
    const uint8_t how = wk_cursor_u8(&c);

    if (how == SYSTEM_ALL)
        system_forget_all(&sh->system_uids);
    while (wk_cursor_left(&c) && !c.bad) {
        wkim_slice uid = wk_cursor_str(&c);
        if (wk_uid_fits(uid)) /* others have no row either */
            system_change_copy(pub->im, sh, how != SYSTEM_REMOVE, uid);
    }
    wk_blob_unref(pub->bytes);
    wk_free(pub);
}

/* bytes: of IM_SYSTEM_NEWS.  Every shard is told. */
static int system_publish(struct im *im, struct wk_blob *bytes)
{
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct publish *p = wk_calloc(1, sizeof(*p));
        if (!p)
            return WKIM_ENOMEM;
        p->im = im;
        p->bytes = wk_blob_ref(bytes);
        p->post.run = system_take_publication;
        if (wk_shard_is_owner(&im->opt.shards[i]))
            system_take_publication(&im->opt.shards[i], &p->post);
        else
            wk_shard_post(&im->opt.shards[i], &p->post);
    }
    return WKIM_OK;
}

enum wk_call_result im_system_news_handle(struct im *im, struct wk_call *c)
{
    c->code = c->in->n ? system_publish(im, c->in) : WKIM_EPROTO;
    return WK_CALL_DONE;
}

/* ---- to other nodes: @shard of slot 0, on its leader ----------------------------------------- */

/* A change that waits until the nodes have it. */
struct change {
    struct wk_list link;  /* im_system.changes */
    struct wk_call *call; /* NULL: it is answered */
    uint32_t left;
};

struct im_system {
    struct im *im;
    const struct im_slot *is; /* slot 0 while this node leads it */
    struct wk_timer look;
    struct wk_list changes;
    uint32_t told[WK_NODES_MAX]; /* the link over which a node got all that there is; 0: none */
};

struct telling {
    struct wk_call call;
    struct im_system *system;
    struct change *change; /* NULL: nobody waits */
    uint32_t link;
};

static int system_collect_str(void *arg, wkim_slice uid)
{
    wk_buf_str(arg, uid);
    return 0;
}

static struct wk_blob *system_list(const struct im_slot *is)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, SYSTEM_ALL);
    const int rc =
        wk_system_uid_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), system_collect_str, &b);
    struct wk_blob *all = rc == WKIM_OK && !b.oom ? wk_blob_copy(b.p, b.n) : NULL;
    wk_buf_fini(&b);
    return all;
}

/* True: nobody has to be waited for. */
static bool system_count_off(struct change *c)
{
    if (--c->left)
        return false;
    wk_list_remove(&c->link);
    return true;
}

static void system_told(struct wk_call *call)
{
    struct telling *t = WK_CONTAINER(call, struct telling, call);
    struct change *c = t->change;

    if (call->code != WKIM_OK && t->system->told[call->node] == t->link)
        t->system->told[call->node] = 0;
    if (c && system_count_off(c)) {
        if (c->call)
            wk_call_finish(c->call);
        wk_free(c);
    }
    wk_call_fini(call);
    wk_free(t);
}

static void system_tell(struct im_system *sy, uint16_t node, uint32_t link, struct wk_blob *bytes,
                        struct change *c)
{
    struct telling *t = bytes ? wk_calloc(1, sizeof(*t)) : NULL;

    sy->told[node] = t ? link : 0;
    if (!t)
        return; /* at the next look */
    wk_call_init(&t->call, IM_SYSTEM_NEWS, wk_blob_ref(bytes), system_told);
    t->call.origin = wk_slot_shard(sy->is->slot);
    t->system = sy;
    t->change = c;
    t->link = link;
    if (c)
        c->left++;
    wk_call_send_node(sy->im->opt.cluster, &t->call, node);
}

/* bytes: the change for those who have all before it; NULL: there is none.  With a data source the
 * rows are not the whole truth, and only changes are told. */
static void system_tell_all(struct im_system *sy, struct wk_blob *bytes, struct change *c)
{
    const bool lists = !sy->im->opt.source.system;
    struct wk_blob *all = NULL;

    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        const uint32_t link = wk_cluster_member_link(sy->im->opt.cluster, node);
        const bool lacks = lists && link != sy->told[node];
        if (!link || (!lacks && !bytes))
            continue;
        if (lacks && !all)
            all = system_list(sy->is);
        system_tell(sy, node, link, lacks ? all : bytes, c);
    }
    wk_blob_unref(all);
}

static void system_look(struct wk_timer *t)
{
    struct im_system *sy = WK_CONTAINER(t, struct im_system, look);
    struct wk_shard *s = wk_slot_shard(sy->is->slot);

    system_tell_all(sy, NULL, NULL);
    (void)wk_timer_arm(&s->timers, t, s->now_ms + LOOK_MS);
}

void im_system_lead(struct im_slot *is)
{
    struct im_system *sy = is->im->system;
    struct wk_blob *all = is->im->opt.source.system ? NULL : system_list(is);

    if (!is->im->opt.source.system && (!all || system_publish(is->im, all) != WKIM_OK))
        wk_log(is->im->opt.log, WK_LOG_ERROR, "im", "system_accounts_not_loaded", "slot=0");
    wk_blob_unref(all);
    if (!sy)
        return;
    sy->is = is;
    memset(sy->told, 0, sizeof(sy->told));
    system_look(&sy->look);
}

void im_system_unlead(struct im_slot *is)
{
    struct im_system *sy = is->im->system;
    struct wk_list *n;

    if (!sy || !sy->is)
        return;
    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &sy->look);
    sy->is = NULL;
    while ((n = wk_list_pop(&sy->changes))) { /* they are stored; the next leader tells all nodes */
        struct change *c = WK_CONTAINER(n, struct change, link);
        wk_call_finish(c->call);
        c->call = NULL;
    }
}

/* ---- changes --------------------------------------------------------------------------------- */

int im_system_change_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    bool add = wk_cursor_u8(&c);

    while (wk_cursor_left(&c) && !c.bad) {
        wkim_slice uid = wk_cursor_str(&c);
        if (c.bad || !wk_uid_fits(uid))
            continue;
        if (add)
            wk_system_uid_put(txn, wk_slot_id(is->slot), uid);
        else
            wk_system_uid_delete(txn, wk_slot_id(is->slot), uid);
    }
    return c.bad ? WKIM_EPROTO : WKIM_OK;
}

bool im_system_change_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_system *sy = is->im->system;
    struct wk_blob *bytes = wk_blob_copy(cmd->in.p, cmd->in.n);
    struct change *c = sy && sy->is ? wk_calloc(1, sizeof(*c)) : NULL;

    cmd->call->code = bytes ? system_publish(is->im, bytes) : WKIM_ENOMEM;
    if (c) {
        c->left = 1; /* answers that come at once do not end it */
        wk_list_push(&sy->changes, &c->link);
        system_tell_all(sy, bytes, c);
    }
    wk_blob_unref(bytes);
    if (c && !system_count_off(c)) {
        c->call = cmd->call;
        return false;
    }
    wk_free(c);
    return true;
}

static int system_collect_row(void *arg, wkim_slice uid)
{
    im_row_a(arg, uid, 0, 0, 0);
    return 0;
}

enum wk_call_result im_system_list_handle(struct im_slot *is, struct wk_call *c)
{
    c->code = wk_system_uid_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), system_collect_row,
                                 &c->out);
    if (c->out.oom)
        c->code = WKIM_ENOMEM;
    return WK_CALL_DONE;
}

int im_system_new(struct im *im)
{
    if (im->alone)
        return WKIM_OK;
    im->system = wk_calloc(1, sizeof(*im->system));
    if (!im->system)
        return WKIM_ENOMEM;
    im->system->im = im;
    im->system->look.fire = system_look;
    wk_list_init(&im->system->changes);
    return WKIM_OK;
}

void im_system_free(struct im *im)
{
    for (uint32_t i = 0; im->shards && i < im->opt.n_shards; i++) {
        system_forget_all(&im->shards[i].system_uids);
        wk_map_fini(&im->shards[i].system_uids);
    }
    wk_free(im->system);
}
