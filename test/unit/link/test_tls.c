/* Links over TLS: both sides have a certificate of the same authority, or there is no link. */
#include "link_test.h"
#include <stdlib.h>
#include "certificate.h"

static struct host a, b;
static struct tmpdir dir;
static char ours_cert[600], ours_key[600], other_cert[600], other_key[600];

static int files(void **state)
{
    (void)state;
    tmpdir_new(&dir);
    certificate_new(&dir, ours_cert, ours_key, "ours");
    certificate_new(&dir, other_cert, other_key, "other");
    return 0;
}

static int no_files(void **state)
{
    (void)state;
    tmpdir_remove(&dir);
    return 0;
}

static int down(void **state)
{
    (void)state;
    host_down(&a);
    host_down(&b);
    return 0;
}

static void frames_arrive_in_order_under_tls(void **state)
{
    (void)state;
    const struct wk_link_certificates tls = { ours_cert, ours_cert, ours_key };

    host_up_with(&a, 1, "secret", 0, &tls);
    host_up_with(&b, 2, "secret", 0, &tls);
    host_knows(&a, &b);
    host_knows(&b, &a);
    HOST_WAIT(&a, link[2], 1);
    HOST_WAIT(&b, link[1], 1);
    for (uint32_t i = 0; i < 200; i++) {
        for (unsigned class = 0; class < WK_LINK_CLASSES; class ++) {
            host_send(&a, 2, class, i, class && i % 3 == 0 ? 90000 : 20);
            host_send(&b, 1, class, i, 50);
        }
    }
    HOST_WAIT(&b, frames[1], 800);
    HOST_WAIT(&a, frames[2], 800);
    assert_in_order(&a);
    assert_in_order(&b);
}

static void another_authority_is_refused(void **state)
{
    (void)state;
    const struct wk_link_certificates ours = { ours_cert, ours_cert, ours_key };
    const struct wk_link_certificates other = { ours_cert, other_cert, other_key };

    host_up_with(&a, 1, "secret", 0, &ours);
    host_up_with(&b, 2, "secret", 0, &other);
    host_knows(&a, &b);
    host_wait_why(&a, 2, "the certificate of the other side: self-signed certificate");
    host_knows(&b, &a);
    host_wait_why(&b, 1, "TLS: ");
    assert_int_equal(host_get(&a, &a.ups[2]) + host_get(&b, &b.ups[1]), 0);
}

static void a_node_without_tls_is_told(void **state)
{
    (void)state;
    const struct wk_link_certificates ours = { ours_cert, ours_cert, ours_key };

    host_up_with(&a, 1, "secret", 0, &ours);
    host_up(&b, 2, "secret", 0);
    host_knows(&a, &b);
    host_knows(&b, &a);
    host_wait_why(&a, 2, "is cluster.tls set on both or on none?");
    host_wait_why(&b, 1, "is cluster.tls set on both or on none?");
}

static void files_that_cannot_be_used_are_named(void **state)
{
    (void)state;
    const struct wk_link_certificates bad[] = { { "/nowhere", ours_cert, ours_key },
                                                { ours_cert, ours_key, ours_key },
                                                { ours_cert, ours_cert, other_key } };
    static const char *const keys[] = { "caFile", "certFile", "keyFile" };
    const struct wk_peer_hello hello = { .node = 3 };
    struct wkim_error err;
    struct wk_links *l;

    host_up(&a, 1, "", 0);
    for (unsigned i = 0; i < 3; i++) {
        const struct wk_link_options o = { .listen = "127.0.0.1:0",
                                           .hello = &hello,
                                           .tls = &bad[i],
                                           .shards = a.shards,
                                           .loops = a.loops,
                                           .n_shards = 1,
                                           .events = &host_events };
        assert_int_equal(wk_links_new(&l, &o, &err), WKIM_ECONFIG);
        assert_non_null(strstr(err.text, keys[i]));
    }
}

/* Renewed while the nodes run: the next connection uses it. */
static void a_new_certificate_counts_without_a_restart(void **state)
{
    (void)state;
    const struct wk_link_certificates old = { other_cert, other_cert, other_key };
    const struct wk_link_certificates ours = { ours_cert, ours_cert, ours_key };
    char command[2600];

    host_up_with(&a, 1, "secret", 0, &old);
    host_up_with(&b, 2, "secret", 0, &ours);
    host_knows(&b, &a);
    assert_int_equal(wk_links_peer(a.links, 2, wk_str("")), WKIM_OK);
    host_wait_why(&b, 1, "certificate");
    snprintf(command, sizeof(command), "cp '%s' '%s' && cp '%s' '%s'", ours_key, other_key,
             ours_cert, other_cert);
    assert_int_equal(system(command), 0);
    HOST_WAIT(&b, link[1], 1);
}

int main(void)
{
#define T(f) cmocka_unit_test_teardown(f, down)
    const struct CMUnitTest tests[] = {
        T(frames_arrive_in_order_under_tls),
        T(another_authority_is_refused),
        T(a_node_without_tls_is_told),
        T(files_that_cannot_be_used_are_named),
        T(a_new_certificate_counts_without_a_restart),
    };
    return cmocka_run_group_tests(tests, files, no_files);
}
