/* Providers of a program, by the public interface alone. */
#include "node_test.h"
#include <pthread.h>
#include <unistd.h>
#include <wkim/discovery.h>

#define UNTIL(condition)                                                                           \
    for (unsigned waited = 0; !(condition); waited++) {                                            \
        assert_true(waited < 120000);                                                              \
        usleep(1000);                                                                              \
    }

static struct test_node first, second;

/* What the provider says: the nodes 1 to `count`. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct directory {
    int code;
    unsigned count;
    bool with_ids;
} directory;

static void say(struct directory d)
{
    pthread_mutex_lock(&lock);
    directory = d;
    pthread_mutex_unlock(&lock);
}

/* Addresses that no other run of this test has. */
static const char *host(char out[64], const char *before, unsigned node, const char *behind)
{
    snprintf(out, 64, "%.8s127.%d.%d.%u%.8s", before, 1 + getpid() / 256 % 254, getpid() % 256,
             node, behind);
    return out;
}

static int list_directory(void *user, wkim_discovery_list *list)
{
    char address[64];
    int rc = WKIM_OK;

    (void)user;
    pthread_mutex_lock(&lock);
    const struct directory d = directory;
    pthread_mutex_unlock(&lock);
    for (unsigned i = 1; rc == WKIM_OK && i <= d.count; i++)
        rc = wkim_discovery_add(list, d.with_ids ? i : 0, host(address, "", i, ""));
    return rc == WKIM_OK ? d.code : rc;
}

static void add_directory(wkim_node *n)
{
    assert_int_equal(wkim_node_discovery(n, "directory", list_directory, NULL), WKIM_OK);
}

/* Node 1 founds, others join. */
static void start(struct test_node *t, unsigned id, const char *refresh, void (*add)(wkim_node *n))
{
    char number[12], addr[64], self[64];

    snprintf(number, sizeof(number), "%u", id);
    tmpdir_new(&t->dir);
    t->before_start = add;
    node_start(t, (const char *const[]){ "cluster.nodeId", number, "cluster.joinToken", "secret",
                                         "cluster.addr", host(addr, "tcp://", id, ":11111"),
                                         "cluster.discovery.refresh", refresh,
                                         id == 1 ? "cluster.initNodes" : NULL,
                                         host(self, "1@", 1, ""), NULL });
}

static void end(struct test_node *t)
{
    node_stop(t);
    tmpdir_remove(&t->dir);
}

static wkim_discovery_info info(const struct test_node *t)
{
    wkim_discovery_info out = { .size = sizeof(out) };

    assert_int_equal(wkim_node_discovery_info(t->n, 0, &out), WKIM_OK);
    return out;
}

static void a_node_joins_those_that_a_provider_of_the_program_lists(void **state)
{
    (void)state;
    for (int with_ids = 0; with_ids < 2; with_ids++) {
        say((struct directory){ .count = 3, .with_ids = with_ids });
        start(&first, 1, "10s", NULL);
        start(&second, 2, "10s", add_directory);
        assert_string_equal(info(&first).name, "static");
        for (uint64_t seq = 1; seq <= 2; seq++) {
            struct test_node *t = seq == 1 ? &first : &second;
            assert_int_equal(call_send(t, "a", "b", seq == 1 ? "1" : "2", NULL), WKIM_OK);
            wkim_reply *r = take_reply(t->q);
            assert_int_equal(wkim_reply_code(r), WKIM_OK);
            assert_int_equal(wkim_reply_sent(r)->message_seq, seq);
            wkim_reply_free(r);
        }
        assert_int_equal(wkim_node_report(second.n, 1, second.q, 0), WKIM_OK);
        assert_int_equal(take_code(second.q), WKIM_EUNSUPPORTED); /* its program has none */
        end(&second);
        end(&first);
    }
}

static void unknown_and_empty_are_told_apart_and_remove_nothing(void **state)
{
    (void)state;
    say((struct directory){ .count = 3 });
    start(&first, 1, "20ms", add_directory);
    UNTIL(info(&first).addresses == 3);
    say((struct directory){ .count = 5, .code = WKIM_ETIMEOUT });
    UNTIL(strstr(info(&first).warning, wkim_strerror(WKIM_ETIMEOUT)));
    assert_int_equal(info(&first).addresses, 3);
    say((struct directory){ .count = 0 });
    const uint64_t lists = info(&first).lists;
    UNTIL(info(&first).lists > lists + 5 && strstr(info(&first).warning, "its list is empty"));
    assert_int_equal(info(&first).addresses, 3);
    assert_true(wkim_node_ready(first.n));
    say((struct directory){ .count = 4 }); /* nobody tells: it is asked again by itself */
    UNTIL(info(&first).addresses == 4 && !info(&first).stale);
    end(&first);
}

static uint64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static void a_change_is_listed_at_once_and_the_loss_of_most_only_when_confirmed(void **state)
{
    (void)state;
    say((struct directory){ .count = 8 });
    start(&first, 1, "60s", add_directory);
    UNTIL(info(&first).addresses == 8);
    uint64_t began_ms = now_ms();
    say((struct directory){ .count = 4 });
    wkim_node_discovery_changed(first.n);
    UNTIL(info(&first).addresses == 4);
    assert_int_equal(info(&first).lists, 2);
    assert_true(now_ms() < began_ms + 45000); /* not by the refresh */
    began_ms = now_ms();
    say((struct directory){ .count = 1 });
    wkim_node_discovery_changed(first.n);
    UNTIL(info(&first).lists >= 3);
    wkim_node_discovery_changed(first.n); /* too soon to confirm it */
    UNTIL(info(&first).addresses == 1);
    assert_true(now_ms() >= began_ms + 5000);
    end(&first);
}

/* WKIM_OK: all was refused as it should be. */
static int list_nonsense(void *user, wkim_discovery_list *list)
{
    static const char *const bad[] = { "", "a b", "a:x", "a\":1", "tcp://a:1", ":1", NULL };
    bool refused = wkim_discovery_add(list, 1024, "a") == WKIM_EINVAL;
    char address[64], port[12];

    (void)user;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        refused &= wkim_discovery_add(list, 0, bad[i]) == WKIM_EINVAL;
    for (unsigned i = 0; i <= 256; i++) {
        snprintf(port, sizeof(port), ":%u", 12000 + i);
        refused &= wkim_discovery_add(list, 0, host(address, "", 9, port)) ==
                   (i < 256 ? WKIM_OK : WKIM_ETOOBIG);
    }
    return refused ? WKIM_OK : WKIM_EPROTO;
}

static void add_nonsense(wkim_node *n)
{
    assert_int_equal(wkim_node_discovery(n, "a\"", list_nonsense, NULL), WKIM_EINVAL);
    assert_int_equal(wkim_node_discovery(n, "dns", list_nonsense, NULL), WKIM_EINVAL);
    assert_int_equal(wkim_node_discovery(n, "a", list_nonsense, NULL), WKIM_OK);
    assert_int_equal(wkim_node_discovery(n, "a", list_nonsense, NULL), WKIM_EINVAL);
}

static void names_and_addresses_are_checked(void **state)
{
    (void)state;
    start(&first, 1, "60s", add_nonsense);
    UNTIL(info(&first).lists > 0);
    assert_int_equal(info(&first).code, WKIM_OK);
    assert_int_equal(info(&first).addresses, 256);
    assert_int_equal(wkim_node_discovery(first.n, "late", list_nonsense, NULL), WKIM_EINVAL);
    end(&first);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_joins_those_that_a_provider_of_the_program_lists),
        cmocka_unit_test(unknown_and_empty_are_told_apart_and_remove_nothing),
        cmocka_unit_test(a_change_is_listed_at_once_and_the_loss_of_most_only_when_confirmed),
        cmocka_unit_test(names_and_addresses_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
