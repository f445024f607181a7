/* Notes for people, and what a cluster waits for. */
#include "fixture.h"

static void is_text(const struct wk_note *n, const char *text, const char *json)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_note_text(&b, n);
    assert_int_equal(b.n, strlen(text));
    assert_memory_equal(b.p, text, b.n);
    wk_buf_clear(&b);
    wk_note_json(&b, n);
    assert_int_equal(b.n, strlen(json));
    assert_memory_equal(b.p, json, b.n);
    wk_buf_fini(&b);
}

static void a_note_is_a_line_or_json(void **state)
{
    (void)state;
    is_text(&(struct wk_note){ .kind = WK_NOTE_SLOT_COPIES, .node = 3, .slot = 7, .n = 42 },
            "node 3 copies slot 7, 42 % are there",
            "{\"key\":\"slot_copies\",\"node\":3,\"slot\":7,\"n\":42,"
            "\"text\":\"node 3 copies slot 7, 42 % are there\"}");
    is_text(
        &(struct wk_note){
            .kind = WK_NOTE_SLOT_LEADERLESS, .slot = 7, .n_nodes = 3, .nodes = { 1, 2, 3 } },
        "slot 7 has no leader: most of the nodes 1, 2, 3 have to answer",
        "{\"key\":\"slot_leaderless\",\"slot\":7,\"nodes\":[1,2,3],\"text\":\"slot 7 has no "
        "leader: most of the nodes 1, 2, 3 have to answer\"}");
}

static void every_text_is_fit_for_json(void **state)
{
    (void)state;
    for (uint8_t k = 0; k < WK_NOTE_KINDS; k++) {
        struct wk_buf b = WK_BUF_INIT;
        wk_note_text(&b, &(struct wk_note){ .kind = k });
        for (size_t i = 0; i < b.n; i++)
            assert_true(b.p[i] >= 0x20 && b.p[i] < 0x7f && !strchr("\"\\{}", b.p[i]));
        wk_buf_fini(&b);
    }
}

static void what_waits_is_told_as_far_as_there_is_room(void **state)
{
    static struct view view;
    struct wk_note p[4];
    struct wk_notes out = { .p = p, .max = 4 };
    struct wk_members m;
    (void)state;

    found(&m, 3, 12, 3);
    view_settled(&view, &m);
    assert_true(plan_once(&m, &view));
    wk_members_waits(&m, &view.v, &out);
    assert_int_equal(out.n, 0);
    view.nodes[1].answers = false;
    for (uint32_t i = 0; i < 12; i++)
        view.slots[i].leads = false;
    wk_members_waits(&m, &view.v, &out);
    assert_int_equal(out.n, 4);
    assert_int_equal(p[0].kind, WK_NOTE_NODE_SILENT);
    assert_int_equal(p[0].node, 2);
    assert_int_equal(p[1].kind, WK_NOTE_SLOT_LEADERLESS);
    assert_int_equal(p[3].kind, WK_NOTE_SLOTS_MORE);
    assert_int_equal(p[3].n, 10);
    wk_members_fini(&m);
}

static void a_plan_and_a_change_of_the_controller_are_waited_for(void **state)
{
    static struct view view;
    struct wk_note p[4];
    struct wk_members m;
    (void)state;

    found(&m, 3, 12, 3);
    view_settled(&view, &m);
    for (int planning = 0; planning < 2; planning++) {
        struct wk_notes out = { .p = p, .max = 4 };
        view.v.planning = planning;
        view.v.control.busy = !planning;
        wk_members_waits(&m, &view.v, &out);
        assert_int_equal(out.n, 1);
        assert_int_equal(p[0].kind, WK_NOTE_CONTROLLER_CHANGES);
    }
    wk_members_fini(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_note_is_a_line_or_json),
        cmocka_unit_test(every_text_is_fit_for_json),
        cmocka_unit_test(what_waits_is_told_as_far_as_there_is_room),
        cmocka_unit_test(a_plan_and_a_change_of_the_controller_are_waited_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
