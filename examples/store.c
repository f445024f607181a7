/* Counts visits in a record with compare-and-swap, then lists all records of the stopped node.
 *   cc store.c $(pkg-config --cflags --libs wkim) && ./a.out DATA_DIR */
#include <stdio.h>
#include <stdlib.h>
#include <wkim/wkim.h>

static int check(int rc)
{
    if (rc < 0) {
        fprintf(stderr, "%s: %s\n", wkim_strerror(rc), wkim_last_error()->text);
        exit(1);
    }
    return rc;
}

/* Returns WKIM_ECONFLICT if somebody else wrote the record in between. */
static int count_visit(wkim_node *node, wkim_queue *queue, wkim_slice uid)
{
    const wkim_slice key = wkim_str("visits");
    char visits[24] = "0";
    uint64_t version = 0; /* the record must not exist */
    wkim_reply *reply;

    check(wkim_store_get(node, uid, key, queue, 0));
    check(wkim_queue_next(queue, &reply, -1));
    if (wkim_reply_code(reply) != WKIM_ENOTFOUND) {
        check(wkim_reply_code(reply));
        const wkim_record *record = wkim_reply_record(reply, 0);
        snprintf(visits, sizeof(visits), "%.*s", (int)record->value.n, record->value.p);
        version = record->version;
    }
    wkim_reply_free(reply);

    snprintf(visits, sizeof(visits), "%lu", strtoul(visits, NULL, 10) + 1);
    check(wkim_store_compare_and_swap(node, uid, key, version, wkim_str(visits), queue, 0));
    check(wkim_queue_next(queue, &reply, -1));
    const int code = wkim_reply_code(reply);
    wkim_reply_free(reply);
    return code;
}

static void list_records(const char *dir)
{
    wkim_store *store;
    wkim_store_cursor *cursor;

    check(wkim_store_open(&store, dir, NULL));
    check(wkim_store_cursor_open(&cursor, store, WKIM_STORE_RECORDS, wkim_str(""), 0));
    while (check(wkim_store_cursor_next(cursor))) {
        const wkim_record *r = wkim_store_cursor_record(cursor);
        printf("%.*s %.*s = %.*s\n", (int)r->partition.n, r->partition.p, (int)r->key.n, r->key.p,
               (int)r->value.n, r->value.p);
    }
    wkim_store_cursor_close(cursor);
    wkim_store_close(store);
}

int main(int argc, char **argv)
{
    wkim_config *config;
    wkim_node *node;
    wkim_queue *queue;
    int rc;

    if (argc != 2) {
        fprintf(stderr, "usage: %s DATA_DIR\n", argv[0]);
        return 2;
    }
    check(wkim_config_new(&config));
    check(wkim_config_set(config, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL));
    check(wkim_node_new(&node, config));
    wkim_config_free(config);
    check(wkim_queue_new(&queue));
    check(wkim_node_start(node));
    check(wkim_node_wait_ready(node, 10000));
    do
        rc = count_visit(node, queue, wkim_str("alice"));
    while (rc == WKIM_ECONFLICT);
    check(rc);
    check(wkim_node_stop(node, 10000));
    wkim_queue_free(queue);
    wkim_node_free(node);

    list_records(argv[1]);
    return 0;
}
