/* IM_REVISED: in which channels stored messages have changed since some time.  Reader thread. */
#include "im/history/history.h"
#include "im/channel/expiring.h"
#include "im/channel/revision.h"

#define CELLS 8192
#define DUE_MAX 10000

/* Channels with messages that have expired but are still stored, as a set of hashes.  A false match
 * only repeats a conversation. */
enum cell { UNASKED, ASKED, DUE };
struct due {
    uint64_t now_ms;
    uint32_t rows, asked;
    uint8_t cells[CELLS];
};

static uint8_t *revised_cell(struct due *d, const struct wk_channel_key *key)
{
    return &d->cells[wk_hash64(key->id.p, key->id.n, key->type) % CELLS];
}

static int revised_note_due(void *arg, wkim_slice key, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(key);
    struct wk_channel_key channel;
    struct due *d = arg;
    (void)value;

    if (wk_cursor_u64(&c) > d->now_ms)
        return 1;
    im_channel_key_decode(&c, &channel);
    uint8_t *cell = revised_cell(d, &channel);
    if (*cell == ASKED) {
        *cell = DUE;
        d->asked--;
    }
    return !d->asked || ++d->rows == DUE_MAX;
}

/* Reads the slot's expiry index only while one of the channels may still be in it. */
static int revised_find_due(struct im_slot *is, const struct im_revised *r, struct due *due)
{
    const uint64_t from = htobe64(r->since_ms);

    for (struct wk_cursor keys = wk_cursor(r->keys); wk_cursor_left(&keys);) {
        struct wk_channel_key key;
        im_channel_key_decode(&keys, &key);
        if (keys.bad)
            return WKIM_EPROTO;
        uint8_t *cell = revised_cell(due, &key);
        if (*cell == UNASKED && im_expiring_from(is, &key) <= due->now_ms) {
            *cell = ASKED;
            due->asked++;
        }
    }
    if (!due->asked)
        return WKIM_OK;
    return wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_EXPIRY, WK_LIT(""),
                       wk_slice(&from, sizeof(from)), revised_note_due, due);
}

/* 1, 0 or an error. */
static int revised_since(struct im_slot *is, const struct im_revised *r,
                         const struct wk_channel_key *key)
{
    struct wk_row_channel row = { 0 };
    uint64_t revision = 0;
    int rc = im_revision_stored(is, key, &revision);

    if (rc == WKIM_OK && r->with_settings)
        rc = wk_channel_get(wk_slot_store(is->slot), wk_slot_id(is->slot), key, &row);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    return revision / 1000 >= r->since_ms || row.updated_ms >= r->since_ms;
}

int im_revised_read(struct im_slot *is, const struct im_revised *r, struct wk_buf *out)
{
    struct due due = { .now_ms = im_wall_ms(is->im) };
    int rc = revised_find_due(is, r, &due);

    for (struct wk_cursor keys = wk_cursor(r->keys); rc >= 0 && wk_cursor_left(&keys);) {
        struct wk_channel_key key;
        im_channel_key_decode(&keys, &key);
        rc = keys.bad ? WKIM_EPROTO : revised_since(is, r, &key);
        const uint8_t cell = *revised_cell(&due, &key);
        wk_buf_u8(out, rc > 0 || cell == DUE || (cell == ASKED && due.rows == DUE_MAX));
    }
    return rc < 0 ? rc : WKIM_OK;
}

static void revised_read(struct im_slot *is, struct wk_call *c)
{
    struct im_revised r;

    c->code = im_revised_decode(&r, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        c->code = im_revised_read(is, &r, &c->out);
}

enum wk_call_result im_revised_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, revised_read);
}
