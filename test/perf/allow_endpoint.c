/* A msg.before_send endpoint on loopback that allows every message, for moderation.py. */
#include <event2/buffer.h>
#include <event2/event.h>
#include <event2/http.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static void endpoint_allow(struct evhttp_request *request, void *user)
{
    static const char body[] = "{\"allow\":true}";

    (void)user;
    (void)evbuffer_add(evhttp_request_get_output_buffer(request), body, sizeof(body) - 1);
    evhttp_send_reply(request, HTTP_OK, "OK", NULL);
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        (void)fputs("usage: allow_endpoint PORT\n", stderr);
        return 2;
    }
    struct event_base *base = event_base_new();
    struct evhttp *http = base ? evhttp_new(base) : NULL;
    if (!http || evhttp_bind_socket(http, "127.0.0.1", (uint16_t)strtoul(argv[1], NULL, 10)) != 0) {
        perror("allow_endpoint");
        return 1;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    evhttp_set_gencb(http, endpoint_allow, NULL);
    return event_base_dispatch(base) != 0;
}
