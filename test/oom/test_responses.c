/* Responses that read many large messages: how much memory a refused one takes, and that one which
 * runs out of memory is refused and ends nothing else. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <curl/curl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <wkim/wkim.h>

#include "oom.h"
#include "tmpdir.h"

#define WAIT_MS 60000
#define MESSAGE_BYTES 600000 /* a multiple of three, so that its base64 has no padding */
#define MESSAGES 3
#define MIB ((size_t)1 << 20)
#define CHAT "\"channel_id\":\"ben\",\"channel_type\":1"

enum { TCP, WS, API, CLIENT, MANAGER, CLUSTER, PORTS };

static struct {
    struct tmpdir dir;
    int port[PORTS], reservation[PORTS];
    wkim_config *config;
    wkim_service *service;
    size_t bytes; /* of the last response */
} host;

/* A bound socket that does not listen keeps the port from other tests. */
static int reserve_port(int *fd)
{
    struct sockaddr_in sa = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t n = sizeof(sa);

    *fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)), 0);
    assert_int_equal(bind(*fd, (struct sockaddr *)&sa, n), 0);
    assert_int_equal(getsockname(*fd, (struct sockaddr *)&sa, &n), 0);
    return ntohs(sa.sin_port);
}

static size_t count_bytes(void *bytes, size_t size, size_t n, void *user)
{
    (void)bytes;
    *(size_t *)user += size * n;
    return size * n;
}

/* Posts as the back-end, or as anna on the client port.  Returns the status. */
static long post(int port, const char *path, const char *body)
{
    CURL *curl = curl_easy_init();
    struct curl_slist *fields = curl_slist_append(NULL, "Authorization: Bearer t");
    char url[200];
    long status = 0;

    fields = curl_slist_append(fields, "token: back-end");
    fields = curl_slist_append(fields, "X-WK-Uid: anna");
    fields = curl_slist_append(fields, "X-WK-Device-Flag: 1");
    (void)snprintf(url, sizeof(url), "http://127.0.0.1:%d%s", host.port[port], path);
    host.bytes = 0;
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)WAIT_MS);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, fields);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, count_bytes);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &host.bytes);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
    assert_int_equal(curl_easy_perform(curl), CURLE_OK);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_cleanup(curl);
    curl_slist_free_all(fields);
    return status;
}

/* Posts head, `count` times item with `between` them, and tail. */
static long post_list(int port, const char *path, const char *const parts[4], size_t count)
{
    char *body;
    size_t n;
    FILE *out = open_memstream(&body, &n);

    (void)fputs(parts[0], out);
    for (size_t i = 0; i < count; i++)
        (void)fprintf(out, "%s%s", i ? parts[2] : "", parts[1]);
    (void)fputs(parts[3], out);
    assert_int_equal(fclose(out), 0);
    const long status = post(port, path, body);
    free(body);
    return status;
}

static long send_message(size_t bytes)
{
    static const char *const parts[] = { "{" CHAT
                                         ",\"from_uid\":\"anna\",\"wait\":1,\"payload\":\"",
                                         "YWJj", "", "\"}" };

    return post_list(API, "/message/send", parts, bytes / 3);
}

static int setup(void **state)
{
    char path[600];
    (void)state;

    tmpdir_new(&host.dir);
    for (int i = 0; i < PORTS; i++)
        host.port[i] = reserve_port(&host.reservation[i]);
    FILE *f = fopen(tmpdir_path(&host.dir, path, sizeof(path), "wk.yaml"), "w");
    assert_non_null(f);
    (void)fprintf(
        f,
        "rootDir: %s/node\naddr: tcp://127.0.0.1:%d\nwsAddr: ws://127.0.0.1:%d\n"
        "httpAddr: 127.0.0.1:%d\nclientApi: {addr: '127.0.0.1:%d', requestsPerSecond: 0}\n"
        "manager: {addr: '127.0.0.1:%d'}\ndemo: {on: false}\nmanagerToken: back-end\n"
        "cluster: {slotCount: 2, addr: 'tcp://127.0.0.1:%d'}\nstorage: {sync: false}\n"
        "limits: {maxHttpBody: 4MiB, maxHttpMemory: 64MiB}\n",
        host.dir.path, host.port[TCP], host.port[WS], host.port[API], host.port[CLIENT],
        host.port[MANAGER], host.port[CLUSTER]);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(wkim_config_new(&host.config), WKIM_OK);
    assert_int_equal(wkim_config_load(host.config, path, 0, NULL, NULL), WKIM_OK);
    if (wkim_service_new(&host.service, host.config, NULL) != WKIM_OK ||
        wkim_service_start(host.service, WAIT_MS) != WKIM_OK)
        fail_msg("%s", wkim_last_error()->text);
    assert_int_equal(
        post(API, "/user/token", "{\"uid\":\"anna\",\"token\":\"t\",\"device_flag\":1}"), 200);
    for (int i = 0; i < MESSAGES; i++)
        assert_int_equal(send_message(MESSAGE_BYTES), 200);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    oom_fail_at(0);
    wkim_service_free(host.service);
    wkim_config_free(host.config);
    for (int i = 0; i < PORTS; i++)
        close(host.reservation[i]);
    tmpdir_remove(&host.dir);
    assert_int_equal(oom_live(), 0);
    return 0;
}

static const struct route {
    const char *path, *parts[4];
} routes[] = {
    { "/channel/messagesyncbatch",
      { "{\"login_uid\":\"anna\",\"items\":[", "{" CHAT ",\"start_message_seq\":1,\"limit\":1}",
        ",", "]}" } },
    { "/channel/messagesyncbatch",
      { "{\"login_uid\":\"anna\",\"items\":[",
        "{" CHAT ",\"start_message_seq\":1,\"limit\":1,\"view\":\"main\"}", ",", "]}" } },
    { "/messages", { "{\"login_uid\":\"anna\"," CHAT ",\"message_seqs\":[", "1", ",", "]}" } },
};
#define ROUTES_END (routes + sizeof(routes) / sizeof(*routes))

/* The whole response would have 160 MB.  This allocator copies a block to grow it. */
static void a_refused_response_is_not_built_first(void **state)
{
    (void)state;
    for (const struct route *r = routes; r < ROUTES_END; r++) {
        const size_t before = oom_live_bytes();

        (void)oom_peak_bytes();
        assert_int_equal(post_list(CLIENT, r->path, r->parts, 200), 413);
        assert_in_range(oom_peak_bytes() - before, MESSAGE_BYTES, 24 * MIB);
    }
}

static void a_response_up_to_the_limit_is_given_and_a_back_end_has_none(void **state)
{
    const size_t fitting = 8 * MIB / (MESSAGE_BYTES / 3 * 4);
    (void)state;

    for (const struct route *r = routes; r < ROUTES_END; r++) {
        assert_int_equal(post_list(CLIENT, r->path, r->parts, fitting), 200);
        assert_true(host.bytes > fitting * MESSAGE_BYTES / 3 * 4);
        assert_int_equal(post_list(CLIENT, r->path, r->parts, fitting + 1), 413);
        assert_int_equal(post_list(API, r->path, r->parts, fitting + 1), 200);
        assert_true(host.bytes > 8 * MIB);
    }
}

/* Only large allocations fail, so that the failure is the request's and not that of a slot's
 * background work.  An item of a batch may carry the error instead. */
static void without_memory_only_the_request_fails(void **state)
{
    (void)state;
    for (const struct route *r = routes; r < ROUTES_END; r++) {
        for (int port = API; port <= CLIENT; port++) {
            unsigned refused = 0;
            bool hit = true;

            for (uint64_t n = 1; hit; n++) {
                oom_fail_large_from(n, MESSAGE_BYTES);
                const long status = post_list(port, r->path, r->parts, 3);
                hit = oom_hit();
                oom_fail_at(0);
                assert_true(status == 200 || (hit && status == 503));
                assert_true(hit || host.bytes > (size_t)3 * MESSAGE_BYTES);
                refused += status == 503;
            }
            assert_true(refused > 0);
            assert_int_equal(send_message(3), 200);
        }
    }
    assert_true(wkim_node_ready(wkim_service_node(host.service)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refused_response_is_not_built_first),
        cmocka_unit_test(a_response_up_to_the_limit_is_given_and_a_back_end_has_none),
        cmocka_unit_test(without_memory_only_the_request_fails),
    };

    oom_install();
    return cmocka_run_group_tests(tests, setup, teardown);
}
