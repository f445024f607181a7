/* Linked into wkim-server, this offers the record calls on the Unix socket records.sock in the
 * working directory.
 *
 * A connection carries one request, "OPERATION PARTITION VERSION VALUE", and one answer,
 * "CODE VERSION VALUE". */
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <wkim/service.h>
#include <wkim/store.h>

int real_start(wkim_service *s, int timeout_ms) __asm__("__real_wkim_service_start");
int wrapped_start(wkim_service *s, int timeout_ms) __asm__("__wrap_wkim_service_start");
void real_free(wkim_service *s) __asm__("__real_wkim_service_free");
void wrapped_free(wkim_service *s) __asm__("__wrap_wkim_service_free");

static wkim_node *node;
static wkim_queue *queue;
static pthread_t thread;
static atomic_bool stopping;

static void answer(int fd, int code, const wkim_record *record)
{
    const wkim_slice value = record ? record->value : wkim_str("");
    char line[200];

    snprintf(line, sizeof(line), "%d %" PRIu64 " %.*s", code, record ? record->version : 0,
             (int)value.n, value.p);
    (void)send(fd, line, strlen(line), MSG_NOSIGNAL);
    close(fd);
}

static int call(int fd)
{
    char line[200] = "", operation[16], name[32], digits[32], value[32];

    if (recv(fd, line, sizeof(line) - 1, 0) <= 0 ||
        sscanf(line, "%15s %31s %31s %31s", operation, name, digits, value) != 4)
        return WKIM_EPROTO;
    const wkim_slice partition = wkim_str(name), key = wkim_str("key");
    const uint64_t version = strtoull(digits, NULL, 10), tag = (uint64_t)fd;
    if (strcmp(operation, "put") == 0)
        return wkim_store_put(node, partition, key, wkim_str(value), queue, tag);
    if (strcmp(operation, "swap") == 0)
        return wkim_store_compare_and_swap(node, partition, key, version, wkim_str(value), queue,
                                           tag);
    if (strcmp(operation, "delete") == 0)
        return wkim_store_delete(node, partition, key, queue, tag);
    if (strcmp(operation, "delete_if") == 0)
        return wkim_store_compare_and_delete(node, partition, key, version, queue, tag);
    if (strcmp(operation, "scan") == 0)
        return wkim_store_scan(node, partition, key, wkim_str(""), 0, queue, tag);
    return wkim_store_get(node, partition, key, queue, tag);
}

static void *serve(void *unused)
{
    const struct sockaddr_un address = { .sun_family = AF_UNIX, .sun_path = "records.sock" };
    const int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0);
    struct pollfd fds[] = { { listener, POLLIN, 0 }, { wkim_queue_fd(queue), POLLIN, 0 } };

    unlink(address.sun_path);
    if (bind(listener, (const struct sockaddr *)&address, sizeof(address)) != 0 ||
        listen(listener, 128) != 0)
        abort();
    while (!stopping) {
        poll(fds, 2, -1);
        const int fd = accept(listener, NULL, NULL);
        const int rc = fd < 0 ? WKIM_OK : call(fd);
        if (rc != WKIM_OK)
            answer(fd, rc, NULL);
        for (wkim_reply *r; wkim_queue_next(queue, &r, 0) == WKIM_OK; wkim_reply_free(r))
            answer((int)wkim_reply_tag(r), wkim_reply_code(r), wkim_reply_record(r, 0));
    }
    close(listener);
    return unused;
}

int wrapped_start(wkim_service *s, int timeout_ms)
{
    const int rc = real_start(s, timeout_ms);

    if (rc != WKIM_OK || node)
        return rc;
    node = wkim_service_node(s);
    if (wkim_queue_new(&queue) != WKIM_OK || pthread_create(&thread, NULL, serve, NULL) != 0)
        abort();
    return rc;
}

void wrapped_free(wkim_service *s)
{
    if (node) {
        stopping = true;
        wkim_queue_wake(queue);
        pthread_join(thread, NULL);
        wkim_queue_free(queue);
    }
    real_free(s);
}
