/* Cuts the values of rows in half in the store of a stopped server.  The tables stay intact.
 *
 *   spoil_row STATE_DIR TABLE TEXT
 *
 * Spoils each row of the table whose key has this text, and prints their number. */
#include <stdio.h>
#include <stdlib.h>

#include "store/part.h"
#include "store/txn.h"

struct spoiling {
    struct wk_txn *txn;
    uint8_t table;
    wkim_slice text;
    unsigned rows;
};

static void spoil_part(struct spoiling *s, uint32_t slot, const struct wk_part *part)
{
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&part->rows)); wk_cursor_left(&c);) {
        const wkim_slice key = wk_cursor_str(&c), value = wk_cursor_str(&c);
        struct wk_key k;

        if (key.p[0] != s->table || !memmem(key.p, key.n, s->text.p, s->text.n))
            continue;
        wk_key_init(&k, slot, s->table);
        wk_key_tail(&k, wk_slice(key.p + 1, key.n - 1));
        wk_buf_bytes(wk_txn_put_begin(s->txn, part->column, &k, value.n), value.p, value.n / 2);
        wk_txn_put_end(s->txn);
        s->rows++;
    }
}

static int spoil_slot(struct spoiling *s, struct wk_store *store, uint32_t slot)
{
    struct wk_part part = { .column = 0 };
    struct wk_store *rows = NULL;
    int rc = wk_store_cut(&rows, store, slot);

    for (bool more = true; rc == WKIM_OK && more; more = wk_part_next(&part)) {
        rc = wk_part_read(&part, rows, slot);
        spoil_part(s, slot, &part);
    }
    wk_part_fini(&part);
    wk_store_close(rows);
    return rc;
}

int main(int argc, char **argv)
{
    struct wk_store *store = NULL;
    wkim_error err = { 0 };
    uint32_t slots = 0;

    if (argc != 4)
        return 2;
    struct spoiling s = { .table = (uint8_t)strtoul(argv[2], NULL, 10), .text = wk_str(argv[3]) };
    int rc = wk_store_open(&store, argv[1], NULL, &err);

    if (rc == WKIM_OK)
        rc = wk_slot_count_get(store, &slots);
    if (rc == WKIM_OK)
        rc = wk_txn_new(&s.txn, store);
    for (uint32_t slot = 0; rc == WKIM_OK && slot < slots; slot++)
        rc = spoil_slot(&s, store, slot);
    if (rc == WKIM_OK)
        rc = wk_txn_commit(s.txn, &err);
    if (rc == WKIM_OK)
        rc = wk_store_flush(store, &err);
    wk_txn_free(s.txn);
    wk_store_close(store);
    if (rc == WKIM_OK)
        printf("%u\n", s.rows);
    else
        (void)fprintf(stderr, "%s %s\n", wkim_strerror(rc), err.text);
    return rc != WKIM_OK;
}
