/* What a node tells people of its cluster. */
#include "node_test.h"
#include <jansson.h>
#include <malloc.h>
#include <unistd.h>
#include "node/node.h"

static struct test_node t;

static json_t *cluster(void)
{
    char *said = NULL;

    assert_int_equal(wkim_node_cluster(t.n, &said), WKIM_OK);
    json_t *j = json_loads(said, 0, NULL);
    assert_non_null(j);
    wkim_text_free(said);
    return j;
}

static int64_t number_of(const json_t *j, const char *name)
{
    return json_integer_value(json_object_get(j, name));
}

static void a_node_alone_is_a_cluster_of_one(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    node_start(&t, NULL);
    json_t *j = cluster();
    const json_t *nodes = json_object_get(j, "nodes"), *slots = json_object_get(j, "slots");
    assert_int_equal(json_array_size(nodes), 1);
    assert_int_equal(number_of(json_array_get(nodes, 0), "leads"), 8);
    assert_int_equal(json_array_size(slots), 8);
    assert_int_equal(number_of(json_array_get(slots, 7), "leader"), number_of(j, "node"));
    assert_int_equal(json_array_size(json_object_get(j, "waits")), 0);
    json_decref(j);
    node_stop(&t);
    tmpdir_remove(&t.dir);
}

static void set(wkim_config *cfg, const char *key, const char *value)
{
    assert_int_equal(wkim_config_set(cfg, key, value, WKIM_SOURCE_FLAG, NULL), WKIM_OK);
}

/* The only node of three that runs, in a network of its own. */
static void start_first_of_three(void)
{
    char at[32], addr[64], nodes[128], data[600];
    wkim_config *cfg;

    snprintf(at, sizeof(at), "127.%d.%d", 1 + getpid() / 256 % 254, getpid() % 256);
    snprintf(addr, sizeof(addr), "tcp://%s.1:25110", at);
    snprintf(nodes, sizeof(nodes), "1@%s.1:25110,2@%s.2:25110,3@%s.3:25110", at, at, at);
    assert_int_equal(wkim_config_new(&cfg), WKIM_OK);
    set(cfg, "cluster.nodeId", "1");
    set(cfg, "cluster.addr", addr);
    set(cfg, "cluster.initNodes", nodes);
    set(cfg, "cluster.joinToken", "secret of the test");
    set(cfg, "dataDir", tmpdir_path(&t.dir, data, sizeof(data), "data"));
    set(cfg, "limits.shards", "1");
    assert_int_equal(wkim_node_new(&t.n, cfg), WKIM_OK);
    wkim_config_free(cfg);
    assert_int_equal(wkim_node_start(t.n), WKIM_OK);
}

static bool is_told(const char *begins, const char *has)
{
    json_t *j = cluster(), *wait;
    bool found = false;
    size_t i;

    json_array_foreach (json_object_get(j, "waits"), i, wait) {
        const char *said = json_string_value(json_object_get(wait, "text"));
        found |= strncmp(said, begins, strlen(begins)) == 0 && strstr(said, has);
    }
    json_decref(j);
    return found;
}

static void who_cannot_be_reached_is_told_with_address_and_reason(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    start_first_of_three();
    for (unsigned i = 0; i < 20000 && !is_told("waits for node 3 at 127.", "refused"); i++)
        usleep(1000);
    assert_true(is_told("waits for node 3 at 127.", "refused"));
    assert_true(is_told("2 more of the nodes 2, 3 of cluster.initNodes", "have to answer"));
    assert_int_equal(wkim_node_stop(t.n, 10000), WKIM_OK);
    wkim_node_free(t.n);
    tmpdir_remove(&t.dir);
}

/* A node that others may join settles its deliveries by a timer. */
static void a_node_ends_with_deliveries_that_are_not_settled(void **state)
{
    const char *const others_may_join[] = { "cluster.joinToken", "secret", NULL };
    struct client a, b;
    (void)state;

    (void)mallopt(M_PERTURB, 0xa5); /* what is freed makes no sense any more */
    tmpdir_new(&t.dir);
    node_start(&t, others_may_join);
    client_login(&a, &t, "alice", "d", "");
    client_login(&b, &t, "bob", "d", "");
    assert_int_equal(client_send(&a, "bob", 1), WKIM_OK);
    client_expect(&b, WKIM_PACKET_RECV);
    (void)wkim_node_stop(t.n, 0); /* waits for nothing */
    usleep(200000);               /* the timer is due, and must not find a cluster that is gone */
    client_close(&a);
    client_close(&b);
    wkim_queue_free(t.q);
    wkim_node_free(t.n);
    tmpdir_remove(&t.dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_alone_is_a_cluster_of_one),
        cmocka_unit_test(who_cannot_be_reached_is_told_with_address_and_reason),
        cmocka_unit_test(a_node_ends_with_deliveries_that_are_not_settled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
