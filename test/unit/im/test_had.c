/* What a node remembers of the messages that its clients were given. */
#include "base/hash.h"
#include "im/internal.h"
#include "im_test.h"

static int one_shard(void **state)
{
    (void)state;
    cl_new(&c, &(struct cl_options){ .shards = 1, .slots = 2 });
    return 0;
}

static bool had(uint32_t from, uint64_t id, wkim_slice channel)
{
    struct im_had *h = &c.im->shards[0].had;
    const struct wk_record r = { .channel_type = WKIM_CHANNEL_INFO, .channel_id = channel };
    const struct im_had_message m = im_had_message(h, from, id, &r);

    return im_had(h, &m, 0, 1000);
}

static void no_name_of_a_channel_silences_another(void **state)
{
    const wkim_slice news = WK_LIT("news-of-the-day-for-everybody-01");
    const wkim_slice twin = WK_LIT("news-of-the-day-\xdd\xfb\x96\xd3\x15\xb8\x75\x45"
                                   "\x99\x89\xde\x09\xf6\x19\xb8\xd1");
    (void)state;

    assert_true(wk_hash64(news.p, news.n, WKIM_CHANNEL_INFO) ==
                wk_hash64(twin.p, twin.n, WKIM_CHANNEL_INFO));
    assert_false(had(1, 900, twin));
    assert_false(had(0, 20, news));
    assert_true(had(0, 20, news));
    assert_true(had(0, 10, news)); /* older than one of its own channel */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_name_of_a_channel_silences_another, one_shard, gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
