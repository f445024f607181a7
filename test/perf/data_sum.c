/* Prints the number of messages of a stopped node and a checksum over all of its rows, but for
 * those that depend on how often it was started.
 *
 * usage: data_sum DATA_DIR */
#include <inttypes.h>
#include <stdio.h>
#include "base/hash.h"
#include "im/internal.h"
#include "node/data.h"
#include "store/txn.h"

struct sum {
    uint64_t messages, hash;
    int lacks;
};

static void on_lack(void *user, const char *text)
{
    ((struct sum *)user)->lacks = 1;
    fprintf(stderr, "data_sum: %s\n", text);
}

static int add_row(void *arg, wkim_slice key, wkim_slice value)
{
    const uint8_t table = key.p[WK_KEY_HEAD_BYTES - 1];
    struct sum *s = arg;

    s->messages += table == WK_TABLE_MESSAGE;
    if (table != WK_TABLE_APPLIED && table != WK_TABLE_VALUE && table != IM_TABLE_DELIVERED)
        s->hash += wk_hash64(value.p, value.n, wk_hash64(key.p, key.n, 0));
    return WKIM_OK;
}

static int add_all(void *user, const struct wk_data_rows *d)
{
    struct wk_key lo, hi;
    int rc = WKIM_OK;

    wk_key_init(&lo, 0, 1);
    wk_key_init(&hi, d->slots, 0);
    const struct wk_range all = { wk_key_slice(&lo), wk_key_slice(&hi), false, false };
    for (int c = 0; rc == WKIM_OK && c < WK_COLUMN_COUNT; c++)
        rc = d->store->ops->scan(d->store->self, (enum wk_column)c, &all, add_row, user);
    return rc;
}

int main(int argc, char **argv)
{
    wkim_error err = { 0 };
    struct sum s = { 0 };

    if (argc != 2) {
        fprintf(stderr, "usage: data_sum DATA_DIR\n");
        return 2;
    }
    const int rc = wk_data_read(argv[1], on_lack, add_all, &s, &err);
    if (rc != WKIM_OK)
        on_lack(&s, err.code ? err.text : wkim_strerror(rc));
    printf("%" PRIu64 " %016" PRIx64 "\n", s.messages, s.hash);
    return s.lacks;
}
