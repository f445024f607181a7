/* What nodes tell people, before there is a cluster and afterwards. */
#include "world.h"
#include <jansson.h>

static int gone(void **state)
{
    (void)state;
    nodes_free(&n);
    return 0;
}

static json_t *parsed(struct wk_buf *b)
{
    json_t *j = json_loadb((const char *)b->p, b->n, 0, NULL);

    assert_non_null(j);
    wk_buf_fini(b);
    return j;
}

static json_t *waits(unsigned node)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, '[');
    wk_control_waits(n.node[node].beside, &b);
    wk_buf_u8(&b, ']');
    return parsed(&b);
}

static json_t *status(unsigned node)
{
    struct wk_buf b = WK_BUF_INIT;
    const struct wk_control_view view = { .cluster = n.node[node].cluster,
                                          .m = world_document(node),
                                          .self = (uint16_t)(node + 1),
                                          .control = WK_SLOT_CONTROL };
    struct wk_status *s = wk_control_status(&view);

    wk_buf_u8(&b, '{');
    wk_status_json(s, &b);
    wk_status_free(s);
    wk_buf_u8(&b, '}');
    return parsed(&b);
}

static int64_t number_of(const json_t *j, const char *name)
{
    return json_integer_value(json_object_get(j, name));
}

static void is_first(unsigned node, const char *key, const char *text)
{
    json_t *all = waits(node);
    const json_t *first = json_array_get(all, 0);

    assert_non_null(first);
    assert_string_equal(json_string_value(json_object_get(first, "key")), key);
    assert_string_equal(json_string_value(json_object_get(first, "text")), text);
    json_decref(all);
}

static void three_up(void)
{
    world_new(3, 4);
    world_list(3);
    for (unsigned i = 0; i < 3; i++)
        nodes_start(&n, i);
    world_settle();
}

static void who_waits_for_founders_names_them(void **state)
{
    (void)state;
    world_new(3, 4);
    world_list(3);
    nodes_start(&n, 1);
    nodes_pass(&n, 1000);
    is_first(1, "founding_waits_for_nodes",
             "2 more of the nodes 1, 3 of cluster.initNodes have to answer to found the cluster: "
             "start them.  If this node had data, mount its disk and restart it.  To create a new "
             "cluster without them, run `wkim-server proceed`");
}

static void nodes_and_slots_are_told(void **state)
{
    int64_t led = 0;
    (void)state;

    three_up();
    world_add(2, 5);
    nodes_pass(&n, 1000);
    json_t *j = status(1);
    const json_t *nodes = json_object_get(j, "nodes"), *slots = json_object_get(j, "slots");
    assert_int_equal(number_of(j, "controller"), nodes_leader(&n, WK_SLOT_CONTROL) + 1);
    assert_int_equal(json_array_size(nodes), 3);
    for (size_t i = 0; i < 3; i++) {
        const json_t *one = json_array_get(nodes, i);
        assert_int_equal(number_of(one, "id"), i + 1);
        assert_int_equal(number_of(one, "replicas"), 4);
        assert_true(json_is_true(json_object_get(one, "linked")));
        led += number_of(one, "leads");
    }
    assert_int_equal(led, 4);
    assert_int_equal(json_array_size(slots), 4);
    for (uint32_t i = 0; i < 4; i++) {
        const json_t *one = json_array_get(slots, i);
        assert_int_equal(number_of(one, "leader"), nodes_leader(&n, i) + 1);
        assert_int_equal(json_array_size(json_object_get(one, "replicas")), 3);
        assert_true(number_of(one, "applied") > 0 && number_of(one, "term") > 0);
    }
    json_decref(j);
    j = waits(1);
    assert_int_equal(json_array_size(j), 0);
    json_decref(j);
}

/* Its leader reports a moment later than it serves; what is told is a second old at most. */
static void a_slot_that_is_served_has_a_leader(void **state)
{
    (void)state;
    world_new(1, 4);
    world_list(1);
    nodes_start(&n, 0);
    nodes_until(&n, world_settled, NULL);
    nodes_pass(&n, 1000);
    for (unsigned ms = 0; ms < 3000; ms += 100) {
        json_t *j = waits(0);
        assert_int_equal(json_array_size(j), 0);
        json_decref(j);
        nodes_pass(&n, 100);
    }
}

static void every_node_tells_who_is_silent(void **state)
{
    (void)state;
    three_up();
    const unsigned leader = (unsigned)nodes_leader(&n, WK_SLOT_CONTROL);
    const unsigned away = (leader + 1) % 3, other = (leader + 2) % 3;
    char text[64];
    nodes_kill(&n, away, false);
    nodes_pass(&n, 8000);
    snprintf(text, sizeof(text), "node %u does not answer", away + 1);
    is_first(leader, "node_silent", text);
    is_first(other, "node_silent", text);
    nodes_kill(&n, leader, false);
    nodes_pass(&n, 8000);
    is_first(other, "controller_leaderless",
             "the cluster cannot change or repair itself: most of the nodes 1, 2, 3 have to "
             "answer");
}

#define W(f) cmocka_unit_test_teardown(f, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        W(who_waits_for_founders_names_them),
        W(nodes_and_slots_are_told),
        W(a_slot_that_is_served_has_a_leader),
        W(every_node_tells_who_is_silent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
