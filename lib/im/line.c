#include "im/line.h"
#include "im/internal.h"

/* What came from a shard of another node, or of this one. */
struct line_key {
    uint32_t slot;
    uint16_t node, op;
};
struct line_in {
    struct wk_map_entry entry; /* im_shard.lines */
    struct im_line line;
    struct line_key key;
};

void im_line_begin(struct im_line *l, uint64_t wall_ms)
{
    *l = (struct im_line){ .row = wall_ms << 16 };
}

void im_line_put(struct wk_buf *request, struct im_line *l)
{
    wk_buf_u64(request, l->row);
    wk_buf_u64(request, l->next++);
}

static struct im_line *line_of(struct im_shard *sh, const struct wk_call *c)
{
    const struct line_key key = { c->slot, c->node, c->op };
    struct wk_map_entry *e = wk_map_get(&sh->lines, wk_slice(&key, sizeof(key)));
    struct line_in *in = e ? WK_CONTAINER(e, struct line_in, entry) : wk_calloc(1, sizeof(*in));

    if (!e && in) {
        in->key = key;
        if (wk_map_put(&sh->lines, &in->entry, wk_slice(&in->key, sizeof(in->key))) != WKIM_OK) {
            wk_free(in);
            return NULL;
        }
    }
    return in ? &in->line : NULL;
}

struct im_line *im_line_take(struct im *im, const struct wk_call *c, struct wk_cursor *cur)
{
    struct im_shard *sh =
        &im->shards[wk_cluster_shard_of(im->opt.cluster, c->slot)->index];
    const uint64_t row = wk_cursor_u64(cur), number = wk_cursor_u64(cur);
    struct im_line *l = cur->bad ? NULL : line_of(sh, c);

    if (!l)
        return NULL;
    if (row != l->row && number == 0)
        *l = (struct im_line){ .row = row };
    if (row != l->row || number != l->next)
        return NULL;
    l->next++;
    return l;
}

void im_lines_free(struct im *im)
{
    for (uint32_t i = 0; im->shards && i < im->opt.n_shards; i++) {
        struct wk_map *m = &im->shards[i].lines;
        struct wk_map_entry *e;
        while ((e = wk_map_next(m, NULL))) {
            wk_map_remove(m, e);
            wk_free(WK_CONTAINER(e, struct line_in, entry));
        }
        wk_map_fini(m);
    }
}
