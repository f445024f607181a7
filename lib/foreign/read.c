/* Tables of version 2 -> records: users, devices, channels, lists, plugins, events. */
#include "foreign/folder.h"


static bool read_flag(const struct foreign_row *r, unsigned column)
{
    return foreign_column(r, column) != 0;
}

/* Nanoseconds; 0 where the column is missing. */
static void read_times(struct wk_item *item, const struct foreign_row *r, unsigned made,
                       unsigned changed)
{
    item->created_ms = foreign_column(r, made) / 1000000;
    item->updated_ms = foreign_column(r, changed) / 1000000;
}

static int read_tell(const struct foreign_reading *g, const struct wk_item *item)
{
    return g->r->each(g->r->user, item);
}

/* ---- one function for each table ------------------------------------------------------------- */

static int read_user(void *arg, size_t node, const struct foreign_row *r)
{
    const struct foreign_reading *g = arg;
    struct wk_item item = { .kind = WK_ITEM_USER, .uid = r->column[1] };

    if (!foreign_is_source(g->f, node, item.uid))
        return WKIM_OK;
    read_times(&item, r, 9, 10);
    return read_tell(g, &item);
}

static int read_device(void *arg, size_t node, const struct foreign_row *r)
{
    const struct foreign_reading *g = arg;
    struct wk_item item = { .kind = WK_ITEM_DEVICE,
                            .uid = r->column[1],
                            .token = r->column[2],
                            .device_flag = foreign_column(r, 3),
                            .level = (uint8_t)foreign_column(r, 4) };

    if (!foreign_is_source(g->f, node, item.uid))
        return WKIM_OK;
    read_times(&item, r, 5, 6);
    return read_tell(g, &item);
}

/* A row without an id only counts the members of a list: there is no such channel. */
static int read_channel(void *arg, size_t node, const struct foreign_row *r)
{
    const struct foreign_reading *g = arg;
    struct wk_item item = { .kind = WK_ITEM_CHANNEL,
                            .channel_id = r->column[2],
                            .channel_type = (uint8_t)foreign_column(r, 3),
                            .ban = read_flag(r, 4),
                            .large = read_flag(r, 5),
                            .disband = read_flag(r, 6),
                            .send_ban = read_flag(r, 12),
                            .allow_stranger = read_flag(r, 13) };

    if (!foreign_row_has(r, 2) || !foreign_is_source(g->f, node, item.channel_id))
        return WKIM_OK;
    read_times(&item, r, 10, 11);
    return read_tell(g, &item);
}

static int read_member(const struct foreign_reading *g, size_t node, const struct foreign_row *r,
                       uint8_t list)
{
    struct wk_item item = { .kind = WK_ITEM_MEMBER, .list = list, .uid = r->column[1] };

    foreign_name(&g->f->ids, foreign_number(wk_slice(r->key, 8)), &item);
    if (!foreign_is_source(g->f, node, item.channel_id))
        return WKIM_OK;
    read_times(&item, r, 2, 3);
    return read_tell(g, &item);
}

/* Numbers as in the store (enum wk_list_kind). */
static int read_subscriber(void *arg, size_t node, const struct foreign_row *r)
{
    const struct foreign_reading *g = arg;
    return read_member(g, node, r, 1);
}

static int read_allowed(void *arg, size_t node, const struct foreign_row *r)
{
    const struct foreign_reading *g = arg;
    return read_member(g, node, r, 2);
}

static int read_denied(void *arg, size_t node, const struct foreign_row *r)
{
    const struct foreign_reading *g = arg;
    return read_member(g, node, r, 3);
}

static int read_system_uid(void *arg, size_t node, const struct foreign_row *r)
{
    const struct foreign_reading *g = arg;
    const struct wk_item item = { .kind = WK_ITEM_SYSTEM_UID, .uid = r->column[1] };

    return foreign_is_source(g->f, node, wk_slice(NULL, 0)) ? read_tell(g, &item) : WKIM_OK;
}

/* Each node has its own. */
static int read_plugin(void *arg, size_t node, const struct foreign_row *r)
{
    const struct foreign_reading *g = arg;
    const struct wk_item item = { .kind = WK_ITEM_PLUGIN, .plugin_no = r->column[1],
                                  .document = r->column[10] };
    (void)node;

    return item.plugin_no.n ? read_tell(g, &item) : WKIM_OK;
}

static int read_plugin_user(void *arg, size_t node, const struct foreign_row *r)
{
    const struct foreign_reading *g = arg;
    struct wk_item item = { .kind = WK_ITEM_PLUGIN_USER, .plugin_no = r->column[1],
                            .uid = r->column[2] };

    if (!foreign_is_source(g->f, node, item.uid))
        return WKIM_OK;
    read_times(&item, r, 3, 4);
    return read_tell(g, &item);
}

/* ---- events are documents -------------------------------------------------------------------- */

static int read_event(struct foreign_reading *g, size_t node, wkim_slice text)
{
    json_error_t why;
    json_t *doc = json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL, &why);
    const json_t *id = json_object_get(doc, "channel_id");
    const struct wk_item item = { .kind = WK_ITEM_EVENT,
                                  .document = text,
                                  .channel_id = wk_slice(json_string_value(id),
                                                         json_string_length(id)),
                                  .channel_type = (uint8_t)json_integer_value(
                                      json_object_get(doc, "channel_type")) };
    int rc = json_is_object(doc) && json_object_size(doc) ? WKIM_OK : WKIM_ECORRUPT;

    if (rc == WKIM_OK && foreign_is_source(g->f, node, item.channel_id))
        rc = read_tell(g, &item);
    json_decref(doc);
    return rc;
}

static int read_events(struct foreign_reading *g, size_t node, struct foreign_shard *s)
{
    static const uint8_t head[] = { TABLE_EVENT, 1, 1, 0 };
    wkim_slice key, value;
    int rc = foreign_scan_seek(s->look, wk_slice(head, sizeof(head)));

    while (rc == WKIM_OK && (rc = foreign_scan_next(s->look, &key, &value)) == 1) {
        if (key.n < sizeof(head) || memcmp(key.p, head, sizeof(head)) != 0)
            return WKIM_OK;
        rc = read_event(g, node, value);
    }
    return rc;
}

static const struct foreign_rows_of tables[] = { { TABLE_USER, 8, false, read_user },
                                       { TABLE_DEVICE, 8, false, read_device },
                                       { TABLE_SYSTEM_UID, 8, true, read_system_uid },
                                       { TABLE_PLUGIN, 8, true, read_plugin },
                                       { TABLE_PLUGIN_USER, 8, true, read_plugin_user },
                                       { TABLE_CHANNEL, 8, false, read_channel },
                                       { TABLE_SUBSCRIBER, 16, false, read_subscriber },
                                       { TABLE_DENY, 16, false, read_denied },
                                       { TABLE_ALLOW, 16, false, read_allowed } };
#define N(array) (sizeof(array) / sizeof((array)[0]))

/* ---- everything ------------------------------------------------------------------------------ */

static int read_small_tables(struct foreign_reading *g)
{
    int rc = foreign_name_lists(g->f);

    for (size_t i = 0; rc == WKIM_OK && i < sizeof(tables) / sizeof(tables[0]); i++)
        rc = foreign_each_row(g->f, &tables[i], g);
    return rc;
}

static int read_all_events(struct foreign_reading *g)
{
    int rc = WKIM_OK;

    for (size_t i = 0; i < g->f->n_nodes; i++) {
        for (size_t k = 0; rc == WKIM_OK && k < g->f->nodes[i].n_shards; k++)
            rc = read_events(g, i, &g->f->nodes[i].shards[k]);
    }
    return rc;
}

static void read_name_damage(const struct foreign_store *s, int rc, wkim_error *err)
{
    for (size_t l = 0; s && l < s->n_levels; l++)
        for (size_t t = 0; t < s->levels[l].n; t++)
            if (s->levels[l].tables[t].damaged)
                wk_fail(err, rc, "%.300s/%06llu.sst: %s", s->path,
                        (unsigned long long)s->levels[l].tables[t].number, wkim_strerror(rc));
}

/* Names the file, where it is known. */
static int read_fails(const struct wk_foreign *f, int rc, wkim_error *err)
{
    wk_fail(err, rc, "%.300s%s: %s", f->nodes[0].path, f->n_nodes > 1 ? " or another folder" : "",
            wkim_strerror(rc));
    for (size_t n = 0; n < f->n_nodes; n++)
        for (size_t i = 0; i < f->nodes[n].n_shards; i++)
            read_name_damage(f->nodes[n].shards[i].store, rc, err);
    return rc;
}

int wk_foreign_read(struct wk_foreign *f, const struct wk_foreign_reader *r, wkim_error *err)
{
    struct foreign_reading g = { .f = f, .r = r };
    const bool all = !f->opt.messages_only;
    int rc = all ? read_small_tables(&g) : WKIM_OK;

    if (rc == WKIM_OK)
        rc = foreign_read_logs(&g);
    if (rc == WKIM_OK && all)
        rc = foreign_read_conversations(&g);
    if (rc == WKIM_OK && all)
        rc = read_all_events(&g);
    wk_buf_fini(&g.nameless);
    return rc == WKIM_OK ? rc : read_fails(f, rc, err);
}
