/* Rows in the first formats of each table, some of which no release writes any more, must be read
 * for ever.  What a format lacks is 0 in the row.  test/layouts records what is written today. */
#include "store/txn.h"
#include "fixture.h"

#define SLOT 5
#define UID WK_LIT("u")
static const struct wk_channel_key g1 = { 2, { (const uint8_t *)"g1", 2 } };

/* One table of the store: its rows in the order of their formats, from 1 on. */
struct table {
    const char *name;
    const char *const *bytes; /* recorded, hex */
    size_t n, row_bytes;
    const void *rows;         /* what the bytes mean */
    void (*put)(struct wk_txn *t, const void *row);
    int (*get)(struct wk_store *s, void *row);
};
#define TABLE(name) \
    { #name, name##_bytes, sizeof(name##_bytes) / sizeof(name##_bytes[0]), sizeof(name##_rows[0]), \
      name##_rows, put_##name, get_##name }

/* ---- channels -------------------------------------------------------------------------------- */

static const struct wk_row_channel channel_rows[] = {
    { .ban = true, .exists = true, .last_seq_floor = 1000, .retained_from = 301, .erased_to = 300,
      .members_version = 4, .n_subscribers = 5, .n_allow = 6, .n_deny = 7, .created_ms = 8,
      .updated_ms = UINT64_MAX },
    { .ban = true, .exists = true, .last_seq_floor = 1000, .retained_from = 301, .erased_to = 200,
      .members_version = 4, .n_subscribers = 5, .n_allow = 6, .n_deny = 7, .created_ms = 8,
      .updated_ms = UINT64_MAX, .holed_to = 400, .sized_to = 500, .sized_bytes = 60000,
      .keep = { .set = WK_KEEP_AGE | WK_KEEP_BYTES, .age_s = 86400, .bytes = 70000 } },
    { .history = 1, .renewed = true },
    { .history = 1, .has_roles = true },
    { .history = 1, .folded_revision = 300, .has_sleepers = true },
    { .history = 1, .send_bans_lifted = 300, .send_ban_direct = true },
    { .history = 1, .open = true, .slow_mode_s = 0x01000001 },
    { .history = 1, .hidden_to = { 300, 2 } },
};
static const char *const channel_bytes[] = {
    "0121e807ad020405060708ffffffffffffffffff01",
    "0221e807ad020405060708ffffffffffffffffff01c8019003f403e0d4030580a30500f0a204",
    "0300000000000000000000000000000000000101",
    "040000000000000000000000000000000000010001",
    "050000000000000000000000000000000000010000ac0201",
    "0600000000000000000000000000000000000100000000ac0201",
    "070000000000000000000000000000000000010000000000000101000001",
    "080000000000000000000000000000000000010000000000000000000000ac0202",
};

static void put_channel(struct wk_txn *t, const void *row)
{
    wk_channel_put(t, SLOT, &g1, row);
}

static int get_channel(struct wk_store *s, void *row)
{
    return wk_channel_get(s, SLOT, &g1, row);
}

/* ---- members --------------------------------------------------------------------------------- */

static const struct wk_row_member member_rows[] = {
    { .id = 1, .created_ms = 2, .updated_ms = 3, .join_seq = 300 },
};
static const char *const member_bytes[] = { "01010203ac02" };

static void put_member(struct wk_txn *t, const void *row)
{
    wk_member_put(t, SLOT, &g1, WK_LIST_SUBSCRIBER, UID, row);
}

static int get_member(struct wk_store *s, void *row)
{
    return wk_member_get(s, SLOT, &g1, WK_LIST_SUBSCRIBER, UID, row);
}

/* ---- devices --------------------------------------------------------------------------------- */

static const struct wk_row_device device_rows[] = {
    { .flag = 1, .level = 1, .token = { (const uint8_t *)"token", 5 }, .created_ms = 5,
      .updated_ms = 600 },
    { .flag = 1, .level = 1, .token = { (const uint8_t *)"token", 5 }, .created_ms = 5,
      .updated_ms = 600, .expires_ms = 700 },
};
static const char *const device_bytes[] = { "010105d80405746f6b656e",
                                            "020105d80405746f6b656ebc05" };

static void put_device(struct wk_txn *t, const void *row)
{
    wk_device_put(t, SLOT, UID, row);
}

static int get_device(struct wk_store *s, void *row)
{
    static struct wk_buf token;
    return wk_device_get(s, SLOT, UID, 1, row, &token);
}

/* ---- conversations --------------------------------------------------------------------------- */

static const struct wk_row_conversation conversation_rows[] = {
    { .kind = 1, .deleted = true, .read_seq = 300, .deleted_seq = 2, .join_seq = 3,
      .unread_shift = -4, .created_ms = 5, .updated_ms = 6, .activated = true },
    { .read_seq = 1, .state_ms = 7, .mute_until = -1, .pinned = true, .has_extra = true },
    { .read_seq = 1, .dormancy = { .generation = 9, .state = 3, .rank_ms = 5, .changed_ms = 6 } },
};
static const char *const conversation_bytes[] = { "010103ac020203070506",
                                                  "020000010000000000070103",
                                                  "03000001000000000000000009030506" };

static void put_conversation(struct wk_txn *t, const void *row)
{
    wk_conversation_put(t, SLOT, UID, &g1, row);
}

static int get_conversation(struct wk_store *s, void *row)
{
    return wk_conversation_get(s, SLOT, UID, &g1, row);
}

/* ---- progress of a slot, last numbers of senders --------------------------------------------- */

static const struct wk_row_applied applied_rows[] = {
    { .index = 3000, .term = 4 },
    { .index = 3000, .term = 4, .mark = 5 },
};
static const char *const applied_bytes[] = {
    "010000000000000bb80000000000000004",
    "020000000000000bb800000000000000040000000000000005",
};

static void put_applied(struct wk_txn *t, const void *row)
{
    wk_applied_put(t, SLOT, row);
}

static int get_applied(struct wk_store *s, void *row)
{
    return wk_applied_get(s, SLOT, row);
}

static const uint64_t sent_rows[] = { 300 };
static const char *const sent_bytes[] = { "01ac02" };

static void put_sent(struct wk_txn *t, const void *row)
{
    wk_sent_put(t, SLOT, &g1, UID, *(const uint64_t *)row);
}

static int get_sent(struct wk_store *s, void *row)
{
    return wk_sent_get(s, SLOT, &g1, UID, row);
}

/* ---- values: the slot count stands for all of them ------------------------------------------- */

static const uint32_t slot_count_rows[] = { 64, 64 };
static const char *const slot_count_bytes[] = { "0100000040", "0200000040" };

static void put_slot_count(struct wk_txn *t, const void *row)
{
    wk_slot_count_put(t, *(const uint32_t *)row);
}

static int get_slot_count(struct wk_store *s, void *row)
{
    return wk_slot_count_get(s, row);
}

/* ---- all of them ----------------------------------------------------------------------------- */

static const struct table tables[] = { TABLE(channel),      TABLE(member),  TABLE(device),
                                       TABLE(conversation), TABLE(applied), TABLE(sent),
                                       TABLE(slot_count) };

static const void *row_of(const struct table *t, size_t form)
{
    return (const uint8_t *)t->rows + form * t->row_bytes;
}

/* The bytes that the row is written as today, hex. */
static void write_row(struct fixture *f, const struct table *t, const void *row, char *out,
                      size_t cap)
{
    wkim_slice key, value = { NULL, 0 };
    struct wk_op op;

    t->put(f->txn, row);
    wkim_slice ops = wk_buf_slice(&f->txn->ops);
    assert_true(wk_op_next(&ops, &op, &key, &value));
    assert_true(value.n * 2 < cap);
    out[0] = '\0';
    for (size_t i = 0; i < value.n; i++)
        snprintf(out + i * 2, 3, "%02x", value.p[i]);
    wk_txn_clear(f->txn);
}

/* Puts the recorded bytes where the row belongs. */
static void store_bytes(struct fixture *f, const struct table *t, size_t form)
{
    struct wk_buf ops = WK_BUF_INIT;
    const char *hex = t->bytes[form];
    wkim_slice key = { NULL, 0 }, value;
    struct wk_op op;

    t->put(f->txn, row_of(t, form));
    wkim_slice in = wk_buf_slice(&f->txn->ops);
    assert_true(wk_op_next(&in, &op, &key, &value));
    op.value_bytes = (uint32_t)strlen(hex) / 2;
    wk_buf_bytes(&ops, &op, sizeof(op));
    wk_buf_bytes(&ops, key.p, key.n);
    for (unsigned v; *hex && sscanf(hex, "%2x", &v) == 1; hex += 2)
        wk_buf_u8(&ops, (uint8_t)v);
    assert_false(ops.oom);
    wk_txn_clear(f->txn);
    assert_int_equal(f->store->ops->write(f->store->self, f->txn->batch, wk_buf_slice(&ops), NULL),
                     WKIM_OK);
    wk_buf_fini(&ops);
}

static void rows_of_every_format_are_read(void **state)
{
    struct fixture *f = *state;
    uint64_t got[64];
    char is[512], should[512];

    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
        const struct table *t = &tables[i];
        for (size_t form = 0; form < t->n; form++) {
            assert_true(t->row_bytes <= sizeof(got));
            memset(got, 0xa5, sizeof(got)); /* what the format lacks must be written, too */
            store_bytes(f, t, form);
            assert_int_equal(t->get(f->store, got), WKIM_OK);
            write_row(f, t, got, is, sizeof(is));
            write_row(f, t, row_of(t, form), should, sizeof(should));
            assert_string_equal(is, should);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(rows_of_every_format_are_read),
    };
    return cmocka_run_group_tests_name("row forms", tests, NULL, NULL);
}
