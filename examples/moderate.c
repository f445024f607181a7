/* A chat server with rules of its own: the token is "sesame", and nobody says "darn".
 *   cc moderate.c $(pkg-config --cflags --libs wkim) && ./a.out DATA_DIR ws://127.0.0.1:5200
 * Without an address it takes a free port and ends after a quiet second. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>
#include <wkim/wkim.h>

static int decide(wkim_reply *r)
{
    const wkim_offer *o = wkim_reply_offer(r);

    if (o->kind == WKIM_ADMIT_LOGIN && (o->token.n != 6 || memcmp(o->token.p, "sesame", 6) != 0))
        return wkim_admit_refuse(r, WKIM_REASON_AUTH_FAIL);
    if (o->kind == WKIM_ADMIT_SEND && memmem(o->payload.p, o->payload.n, "darn", 4))
        return wkim_admit_replace(r, wkim_str("{\"type\":1,\"content\":\"(removed)\"}"));
    return wkim_admit_accept(r);
}

int main(int argc, char **argv)
{
    wkim_config *cfg;
    wkim_node *node;
    wkim_queue *offers;
    wkim_reply *r;
    uint16_t port;

    if (argc < 2)
        return fprintf(stderr, "usage: %s DATA_DIR [ADDRESS]\n", argv[0]), 2;
    if (wkim_config_new(&cfg) != WKIM_OK || wkim_queue_new(&offers) != WKIM_OK ||
        wkim_config_set(cfg, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL) != WKIM_OK ||
        /* decide() checks the tokens, so the node needs none of its own. */
        wkim_config_set(cfg, "tokenAuthOn", "false", WKIM_SOURCE_FLAG, NULL) != WKIM_OK ||
        wkim_node_new(&node, cfg) != WKIM_OK || wkim_node_admit(node, offers, NULL) != WKIM_OK ||
        wkim_node_start(node) != WKIM_OK || wkim_node_wait_ready(node, 30000) != WKIM_OK ||
        wkim_node_listen(node, argc > 2 ? argv[2] : "ws://127.0.0.1:0", NULL, &port) != WKIM_OK)
        return fprintf(stderr, "start: %s\n", wkim_last_error()->text), 1;
    printf("listening on port %u\n", port);
    while (wkim_queue_next(offers, &r, argc > 2 ? -1 : 1000) == WKIM_OK) {
        if (decide(r) != WKIM_OK)
            fprintf(stderr, "%s\n", wkim_last_error()->text);
    }
    wkim_queue_free(offers);
    wkim_node_free(node);
    wkim_config_free(cfg);
    return 0;
}
