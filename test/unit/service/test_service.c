/* Whole services in one process, used through their HTTP ports on loopback. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <curl/curl.h>
#include <dlfcn.h>
#include <errno.h>
#include <event2/buffer.h>
#include <event2/event.h>
#include <event2/http.h>
#include <jansson.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>
#include <wkim/wkim.h>

#include "oom.h"
#include "tmpdir.h"

#define WAIT_MS 60000

enum { TCP, WS, API, MANAGER, DEMO, CLUSTER, HOOK, PORTS };

struct host {
    struct tmpdir dir;
    int port[PORTS], reservation[PORTS];
    wkim_config *config;
    wkim_service *service;
    int prepared, released, prepare_result;
    struct event_base *base; /* of the webhook receiver */
    struct evhttp *receiver;
    struct evbuffer *events; /* the bodies that it has received */
    char *token;             /* the one that the service had when it first served */
    char *answer;            /* body of the last HTTP response */
};

static atomic_int used_after_close;

/* Interposed, because libevent ignores EBADF.  The host may have reused a closed descriptor. */
__attribute__((visibility("default"))) int epoll_ctl(int epfd, int op, int fd,
                                                     struct epoll_event *event)
{
    int (*next)(int, int, int, struct epoll_event *);

    *(void **)&next = dlsym(RTLD_NEXT, "epoll_ctl");
    const int rc = next(epfd, op, fd, event);
    used_after_close += rc != 0 && errno == EBADF;
    return rc;
}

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

static void on_webhook(struct evhttp_request *r, void *user)
{
    evbuffer_add_buffer(user, evhttp_request_get_input_buffer(r));
    evhttp_send_reply(r, 200, "OK", NULL);
}

static void host_init(struct host *h)
{
    char path[600];

    tmpdir_new(&h->dir);
    for (int i = 0; i < PORTS; i++)
        h->port[i] = reserve_port(&h->reservation[i]);
    FILE *f = fopen(tmpdir_path(&h->dir, path, sizeof(path), "wk.yaml"), "w");
    assert_non_null(f);
    fprintf(f,
            "rootDir: %s/node\naddr: tcp://127.0.0.1:%d\nwsAddr: ws://127.0.0.1:%d\n"
            "httpAddr: 127.0.0.1:%d\nmanager: {addr: '127.0.0.1:%d'}\n"
            "demo: {addr: '127.0.0.1:%d'}\nwebhook: {httpAddr: 'http://127.0.0.1:%d/'}\n"
            "cluster: {slotCount: 4, addr: 'tcp://127.0.0.1:%d', serverAddr: '127.0.0.1:%d'}\n",
            h->dir.path, h->port[TCP], h->port[WS], h->port[API], h->port[MANAGER], h->port[DEMO],
            h->port[HOOK], h->port[CLUSTER], h->port[CLUSTER]);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(wkim_config_new(&h->config), WKIM_OK);
    assert_int_equal(wkim_config_load(h->config, path, 0, NULL, NULL), WKIM_OK);
    h->base = event_base_new();
    h->events = evbuffer_new();
    h->receiver = evhttp_new(h->base);
    evhttp_set_gencb(h->receiver, on_webhook, h->events);
    assert_int_equal(evhttp_bind_socket(h->receiver, "127.0.0.1", (uint16_t)h->port[HOOK]), 0);
}

static int setup(void **state)
{
    static struct host hosts[2];

    memset(hosts, 0, sizeof(hosts));
    host_init(&hosts[0]);
    host_init(&hosts[1]);
    *state = hosts;
    return 0;
}

static int teardown(void **state)
{
    for (struct host *h = *state; h < (struct host *)*state + 2; h++) {
        wkim_service_free(h->service);
        assert_int_equal(h->released, h->prepared);
        wkim_config_free(h->config);
        evhttp_free(h->receiver);
        evbuffer_free(h->events);
        event_base_free(h->base);
        free(h->answer);
        wkim_text_free(h->token);
        for (int i = 0; i < PORTS; i++)
            close(h->reservation[i]);
        tmpdir_remove(&h->dir);
    }
    assert_int_equal(oom_live(), 0);
    assert_int_equal(atomic_exchange(&used_after_close, 0), 0);
    return 0;
}

static void set(struct host *h, const char *key, const char *value)
{
    assert_int_equal(wkim_config_set(h->config, key, value, WKIM_SOURCE_FLAG, NULL), WKIM_OK);
}

static void set_address(struct host *h, const char *key, int port)
{
    char address[32];

    snprintf(address, sizeof(address), "127.0.0.1:%d", port);
    set(h, key, address);
}

static int on_prepare(void *user, wkim_node *node)
{
    struct host *h = user;

    assert_false(wkim_node_ready(node));
    assert_int_equal(wkim_node_check_ready(node), WKIM_EAGAIN);
    assert_string_equal(wkim_last_error()->text, "the node is starting");
    assert_int_equal(h->prepared++, h->released);
    return h->prepare_result;
}

static void on_release(void *user, wkim_node *node)
{
    struct host *h = user;

    assert_ptr_equal(node, wkim_service_node(h->service));
    h->released++;
}

static int start(struct host *h, int timeout_ms)
{
    const wkim_service_options options = {
        .size = sizeof(options), .prepare = on_prepare, .release = on_release, .user = h
    };

    if (!h->service)
        assert_int_equal(wkim_service_new(&h->service, h->config, &options), WKIM_OK);
    const int rc = wkim_service_start(h->service, timeout_ms);

    if (rc == WKIM_OK && !h->token)
        assert_int_equal(wkim_service_token(h->service, &h->token), WKIM_OK);
    return rc;
}

/* The HTTP status, or 0 if the port is closed. */
static long request(struct host *h, int port, const char *path, const char *body)
{
    CURL *curl = curl_easy_init();
    char url[200], field[100];
    long status = 0;
    size_t n;

    free(h->answer);
    FILE *out = open_memstream(&h->answer, &n);
    snprintf(url, sizeof(url), "http://127.0.0.1:%d%s", h->port[port], path);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)WAIT_MS);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, out);
    snprintf(field, sizeof(field), "token: %s", h->token ? h->token : "");
    struct curl_slist *fields = curl_slist_append(NULL, field);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, fields);
    if (body)
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
    const CURLcode rc = curl_easy_perform(curl);
    assert_true(rc == CURLE_OK || rc == CURLE_COULDNT_CONNECT);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_cleanup(curl);
    curl_slist_free_all(fields);
    assert_int_equal(fclose(out), 0);
    return status;
}

static long send_message(struct host *h, const char *number)
{
    char body[200];

    snprintf(body, sizeof(body),
             "{\"from_uid\":\"anna\",\"channel_id\":\"ben\",\"channel_type\":1,"
             "\"payload\":\"aGk=\",\"client_msg_no\":\"%s\"}",
             number);
    return request(h, API, "/message/send", body);
}

static bool was_notified(struct host *h, const char *number)
{
    return evbuffer_search(h->events, number, strlen(number), NULL).pos >= 0;
}

static void await_webhook(struct host *h, const char *number)
{
    for (int ms = 0; ms < WAIT_MS && !was_notified(h, number); ms += 20) {
        event_base_loopexit(h->base, &(struct timeval){ 0, 20000 });
        event_base_dispatch(h->base);
    }
    assert_true(was_notified(h, number));
}

static void two_services_have_their_own_http_and_webhooks(void **state)
{
    struct host *a = *state, *b = a + 1;

    assert_int_equal(start(a, WAIT_MS), WKIM_OK);
    assert_int_equal(start(b, WAIT_MS), WKIM_OK);
    assert_int_equal(send_message(a, "for-a"), 200);
    assert_int_equal(send_message(b, "for-b"), 200);
    await_webhook(a, "for-a");
    await_webhook(b, "for-b");
    assert_false(was_notified(a, "for-b") || was_notified(b, "for-a"));
    assert_int_equal(request(a, MANAGER, "/web/", NULL), 200);
    assert_int_equal(request(a, MANAGER, "/metrics", NULL), 200);
    assert_int_equal(request(a, API, "/cluster/nodes", NULL), 200);
    assert_int_equal(request(a, API, "/connz", NULL), 200);
    assert_int_equal(request(a, DEMO, "/", NULL), 0);

    assert_int_equal(wkim_service_stop(a->service, WAIT_MS), WKIM_OK);
    assert_int_equal(wkim_service_stop(a->service, WAIT_MS), WKIM_OK);
    assert_int_equal(start(a, 0), WKIM_ESTOPPED);
    assert_int_equal(wkim_service_reload(a->service, NULL), WKIM_ESTOPPED);
    assert_int_equal(request(a, API, "/health", NULL), 0);
    assert_int_equal(send_message(b, "alone"), 200);
    await_webhook(b, "alone");
}

static void a_joining_service_restarts_its_node_by_itself(void **state)
{
    struct host *seed = *state, *joiner = seed + 1;

    set(seed, "cluster.joinToken", "a-long-shared-secret");
    set(joiner, "cluster.joinToken", "a-long-shared-secret");
    set(joiner, "cluster.slotCount", "8");
    set_address(joiner, "cluster.seed", seed->port[CLUSTER]);
    assert_int_equal(start(joiner, 0), WKIM_EAGAIN);
    assert_int_equal(request(joiner, API, "/readyz", NULL), 503);
    set(joiner, "managerToken", "set-while-waiting");
    assert_int_equal(wkim_service_reload(joiner->service, joiner->config), WKIM_OK);

    assert_int_equal(start(seed, WAIT_MS), WKIM_OK);
    assert_int_equal(start(joiner, WAIT_MS), WKIM_OK);
    assert_in_range(joiner->prepared, 2, 3); /* for its id, and for the number of slots */
    uint32_t slots = 0;
    wkim_node_slots_ready(wkim_service_node(joiner->service), &slots);
    assert_int_equal(slots, 4);
    assert_string_equal(joiner->token, "set-while-waiting");
    assert_int_equal(send_message(joiner, "its-token"), 200);
}

static void the_generated_token_is_read_from_the_service_or_its_folder(void **state)
{
    struct host *a = *state, *b = a + 1;
    char *token;

    assert_int_equal(wkim_config_token(a->config, &token), WKIM_ENOTFOUND);
    assert_non_null(strstr(wkim_last_error()->text, "node/manager.token"));
    assert_int_equal(start(a, WAIT_MS), WKIM_OK);
    assert_int_equal(wkim_config_token(a->config, &token), WKIM_OK);
    assert_string_equal(token, a->token);
    b->token = token;
    assert_int_equal(start(b, WAIT_MS), WKIM_OK);
    assert_int_equal(send_message(b, "with-the-token-of-a"), 401);
    assert_int_equal(wkim_service_stop(a->service, WAIT_MS), WKIM_OK);
    assert_int_equal(wkim_service_token(a->service, &token), WKIM_ESTOPPED);
}

static void a_reload_adds_the_manager_token_but_never_drops_it(void **state)
{
    struct host *h = *state, *without_token = h + 1;

    assert_int_equal(start(h, WAIT_MS), WKIM_OK);
    set(h, "managerToken", "secret");
    assert_int_equal(send_message(h, "generated"), 200);
    assert_int_equal(wkim_service_reload(h->service, h->config), WKIM_OK);
    assert_int_equal(send_message(h, "closed"), 401);
    assert_int_equal(wkim_service_reload(h->service, without_token->config), WKIM_ECONFIG);
    assert_non_null(strstr(wkim_last_error()->text, "managerToken"));
    assert_int_equal(send_message(h, "still-closed"), 401);
}

static void a_previous_secret_needs_the_new_one(void **state)
{
    struct host *h = *state;

    assert_int_equal(start(h, WAIT_MS), WKIM_OK);
    set(h, "previousManagerToken", "old");
    assert_int_equal(wkim_service_reload(h->service, h->config), WKIM_ECONFIG);
    assert_non_null(strstr(wkim_last_error()->text, "needs the new token in managerToken"));
    assert_true(wkim_config_is_live("webhook.previousSecret"));
    assert_int_equal(wkim_node_configure(wkim_service_node(h->service), "webhook.secret", "new"),
                     WKIM_OK);
}

static void a_placeholder_stops_a_plain_node(void **state)
{
    struct host *h = *state;
    wkim_node *node;

    set(h, "managerToken", "${TOKEN}");
    assert_int_equal(wkim_config_check(h->config, NULL, NULL), 1);
    assert_int_equal(start(h, WAIT_MS), WKIM_ECONFIG);
    assert_int_equal(wkim_node_new(&node, h->config), WKIM_OK);
    assert_int_equal(wkim_node_start(node), WKIM_ECONFIG);
    assert_non_null(strstr(wkim_last_error()->text, "managerToken: is an unfilled placeholder"));
    assert_int_equal(wkim_node_configure(node, "managerToken", "real"), WKIM_OK);
    assert_int_equal(wkim_node_start(node), WKIM_OK);
    assert_int_equal(wkim_node_configure(node, "managerToken", "{{ token }}"), WKIM_ECONFIG);
    assert_int_equal(wkim_node_configure(node, "previousManagerToken", "\"\""), WKIM_ECONFIG);
    wkim_node_free(node);
}

static bool has_unfilled_secret(struct host *h)
{
    assert_int_equal(request(h, API, "/cluster/health", NULL), 200);
    return strstr(h->answer, "secret_unfilled") != NULL;
}

static void the_verdict_follows_a_secret_that_the_program_sets(void **state)
{
    struct host *h = *state;

    assert_int_equal(start(h, WAIT_MS), WKIM_OK);
    wkim_node *node = wkim_service_node(h->service);

    assert_false(has_unfilled_secret(h));
    assert_int_equal(wkim_node_configure(node, "webhook.secret", "$(NAME)"), WKIM_OK);
    assert_true(has_unfilled_secret(h));
    assert_int_equal(wkim_service_reload(h->service, h->config), WKIM_OK); /* changes no key */
    assert_true(has_unfilled_secret(h));
    assert_int_equal(wkim_node_configure(node, "webhook.secret", "real"), WKIM_OK);
    assert_false(has_unfilled_secret(h));
}

static void a_blank_variable_keeps_the_secret_whatever_the_order_of_the_calls(void **state)
{
    struct host *h = *state;

    assert_int_equal(wkim_config_set(h->config, "managerToken", " ", WKIM_SOURCE_ENV, NULL), 0);
    assert_int_equal(wkim_config_set(h->config, "managerToken", "real", WKIM_SOURCE_FILE, NULL), 0);
    assert_string_equal(wkim_config_get(h->config, "managerToken"), "real");
}

static void a_failed_start_names_its_cause_and_leaves_no_port_open(void **state)
{
    struct host *a = *state, *b = a + 1;

    set_address(a, "manager.addr", b->port[HOOK]);
    const int rc = start(a, WAIT_MS);
    assert_true(rc < 0 && rc != WKIM_EAGAIN);
    assert_int_equal(start(a, WAIT_MS), rc);
    assert_non_null(strstr(wkim_last_error()->text, "manager.addr"));
    assert_int_equal(request(a, API, "/health", NULL), 0);
    assert_int_equal(request(a, WS, "/", NULL), 0);

    b->prepare_result = WKIM_EDENIED;
    assert_int_equal(start(b, WAIT_MS), WKIM_EDENIED);
    assert_non_null(strstr(wkim_last_error()->text, "prepare"));
}

static void a_plain_node_opens_no_port_of_the_service(void **state)
{
    struct host *h = *state;
    wkim_node *node;

    assert_int_equal(wkim_node_new(&node, h->config), WKIM_OK);
    assert_int_equal(wkim_node_start(node), WKIM_OK);
    assert_int_equal(wkim_node_wait_ready(node, WAIT_MS), WKIM_OK);
    for (int port = TCP; port <= DEMO; port++)
        assert_int_equal(request(h, port, "/", NULL), 0);
    wkim_node_free(node);
}

static void expect_not_to_stop(wkim_node *n, const char *reason)
{
    wkim_queue *q;
    wkim_reply *r;

    assert_int_equal(wkim_queue_new(&q), WKIM_OK);
    assert_int_equal(wkim_node_may_stop(n, q, 0), WKIM_OK);
    assert_int_equal(wkim_queue_next(q, &r, WAIT_MS), WKIM_OK);
    assert_int_equal(wkim_reply_code(r), WKIM_OK);
    json_t *answer = json_loadb((const char *)wkim_reply_json(r).p, wkim_reply_json(r).n, 0, NULL);

    assert_true(json_is_false(json_object_get(answer, "may_stop")));
    assert_non_null(strstr(json_string_value(json_object_get(answer, "reason")), reason));
    json_decref(answer);
    wkim_reply_free(r);
    wkim_queue_free(q);
}

static wkim_node *remote_of(const struct host *first, const struct host *second)
{
    char urls[80];
    const int used = snprintf(urls, sizeof(urls), "http://127.0.0.1:%d", first->port[API]);
    char *token;
    wkim_node *n;

    assert_int_equal(wkim_service_token(first->service, &token), WKIM_OK);
    const wkim_remote_options options = { .size = sizeof(options), .urls = urls, .token = token };

    if (second)
        snprintf(urls + used, sizeof(urls) - (size_t)used, ",http://127.0.0.1:%d",
                 second->port[API]);
    assert_int_equal(wkim_remote_new(&n, &options), WKIM_OK);
    wkim_text_free(token);
    return n;
}

static void a_service_says_whether_it_may_stop_without_ports_and_remotely(void **state)
{
    struct host *silent = *state, *waiting = silent + 1;

    set(silent, "httpOn", "false");
    set(silent, "manager.on", "false");
    assert_int_equal(start(silent, WAIT_MS), WKIM_OK);
    assert_int_equal(request(silent, API, "/health", NULL), 0);
    expect_not_to_stop(wkim_service_node(silent->service), "no majority without it");

    set(waiting, "cluster.joinToken", "a-long-shared-secret");
    set_address(waiting, "cluster.seed", silent->port[CLUSTER]);
    assert_int_equal(start(waiting, 0), WKIM_EAGAIN);
    wkim_node *one = remote_of(waiting, NULL), *any = remote_of(waiting, silent);

    expect_not_to_stop(one, "has not joined a cluster");
    assert_int_equal(wkim_node_may_stop(any, NULL, 0), WKIM_EINVAL);
    assert_int_equal(wkim_node_verify(one, WKIM_VERIFY_START, NULL, 0), WKIM_EUNSUPPORTED);
    wkim_node_free(one);
    wkim_node_free(any);
}

static void bodies_are_bounded_without_replacing_the_json_allocator(void **state)
{
    static char body[3 << 20];
    struct host *h = *state;
    json_malloc_t allocate;
    json_free_t release;

    assert_int_equal(start(h, WAIT_MS), WKIM_OK);
    json_get_alloc_funcs(&allocate, &release);
    assert_true(allocate == malloc && release == free);
    for (size_t i = 0; i + 1 < sizeof(body); i++)
        body[i] = ",{}"[i % 3];
    body[0] = '[';
    /* The second request would get 503 if the first had kept its share of the budget. */
    assert_int_equal(request(h, API, "/message/send", body), 413);
    assert_int_equal(request(h, API, "/message/send", body), 413);
    /* Inside a string, the same bytes cost only their length. */
    body[0] = body[sizeof(body) - 2] = '"';
    assert_int_equal(request(h, API, "/message/send", body), 400);
}

static void loading_names_a_missing_file_and_showing_masks_secrets(void **state)
{
    struct host *h = *state;
    char path[600], *shown;

    tmpdir_path(&h->dir, path, sizeof(path), "absent.yaml");
    assert_int_equal(wkim_config_load(h->config, path, 0, NULL, NULL), WKIM_ECONFIG);
    assert_non_null(strstr(wkim_last_error()->text, "absent.yaml"));
    assert_int_equal(wkim_config_load(h->config, path, WKIM_LOAD_OPTIONAL, NULL, NULL), WKIM_OK);
    set(h, "auth.users", "anna:hunter2:*");
    assert_int_equal(wkim_config_show(h->config, "AUTH.USERS", &shown), WKIM_OK);
    assert_string_equal(shown, "anna:******:*");
    wkim_text_free(shown);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(two_services_have_their_own_http_and_webhooks),
        TEST(a_joining_service_restarts_its_node_by_itself),
        TEST(the_generated_token_is_read_from_the_service_or_its_folder),
        TEST(a_reload_adds_the_manager_token_but_never_drops_it),
        TEST(a_previous_secret_needs_the_new_one),
        TEST(a_placeholder_stops_a_plain_node),
        TEST(the_verdict_follows_a_secret_that_the_program_sets),
        TEST(a_blank_variable_keeps_the_secret_whatever_the_order_of_the_calls),
        TEST(a_failed_start_names_its_cause_and_leaves_no_port_open),
        TEST(a_plain_node_opens_no_port_of_the_service),
        TEST(a_service_says_whether_it_may_stop_without_ports_and_remotely),
        TEST(bodies_are_bounded_without_replacing_the_json_allocator),
        TEST(loading_names_a_missing_file_and_showing_masks_secrets),
    };

    oom_install();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
