/* Prints the number of each table of a stopped node that has rows, and how many it has.
 *
 * usage: data_rows DATA_DIR */
#include <inttypes.h>
#include <stdio.h>
#include "node/data.h"
#include "store/txn.h"

struct counts {
    uint64_t rows[UINT8_MAX + 1];
    uint32_t problems, elsewhere; /* each slot that only other nodes have is reported as one */
};

static void on_problem(void *user, const char *text)
{
    ((struct counts *)user)->problems++;
    fprintf(stderr, "data_rows: %s\n", text);
}

static int count_row(void *user, wkim_slice key, wkim_slice value)
{
    (void)value;
    ((struct counts *)user)->rows[key.p[WK_KEY_HEAD_BYTES - 1]]++;
    return WKIM_OK;
}

static int count_all(void *user, const struct wk_data_rows *d)
{
    struct wk_key lo, hi;
    int rc = WKIM_OK;

    ((struct counts *)user)->elsewhere = d->elsewhere;
    wk_key_init(&lo, 0, 1);
    wk_key_init(&hi, d->slots, 0);
    const struct wk_range all = { .lo = wk_key_slice(&lo), .hi = wk_key_slice(&hi) };
    for (int c = 0; rc == WKIM_OK && c < WK_COLUMN_COUNT; c++)
        rc = d->store->ops->scan(d->store->self, (enum wk_column)c, &all, count_row, user);
    return rc;
}

int main(int argc, char **argv)
{
    wkim_error err = { 0 };
    struct counts counts = { 0 };

    if (argc != 2) {
        fprintf(stderr, "usage: data_rows DATA_DIR\n");
        return 2;
    }
    const int rc = wk_data_read(argv[1], on_problem, count_all, &counts, &err);
    if (rc != WKIM_OK)
        on_problem(&counts, err.code ? err.text : wkim_strerror(rc));
    for (unsigned table = 0; table <= UINT8_MAX; table++)
        if (counts.rows[table])
            printf("%u %" PRIu64 "\n", table, counts.rows[table]);
    return counts.problems > counts.elsewhere;
}
