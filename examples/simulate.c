/* Test your code against faults: three nodes on virtual time, of which one loses power during a
 * send.  Take the client_msg_no out of notify(), and a seed shows a message stored twice.
 *   cc simulate.c $(pkg-config --cflags --libs wkim) && ./a.out */
#include <stdio.h>
#include <stdlib.h>
#include <wkim/sys/sim.h>
#include <wkim/wkim.h>

/* The code under test, the same as with a real node. */
static int notify(wkim_node *node, wkim_queue *queue, const char *order)
{
    wkim_send send = WKIM_INIT(wkim_send);

    send.from_uid = wkim_str("shop");
    send.channel_id = wkim_str("anna");
    send.client_msg_no = wkim_str(order); /* makes it safe to repeat */
    send.payload = wkim_str("Your order is on its way");
    return wkim_message_send(node, &send, queue, 0);
}

static void must(int rc)
{
    if (rc != WKIM_OK) {
        fprintf(stderr, "%s: %s\n", wkim_strerror(rc), wkim_last_error()->text);
        exit(1);
    }
}

/* How often the message is stored. */
static unsigned play(unsigned seed, const wkim_config *cfg, wkim_queue *queue)
{
    wkim_sim *sim;
    wkim_node *node[3];
    wkim_reply *reply;
    unsigned stored = 0;

    must(wkim_sim_new(&sim, seed, 3));
    for (uint32_t i = 0; i < 3; i++) {
        must(wkim_sim_node_new(&node[i], sim, i + 1, cfg));
        must(wkim_node_start(node[i]));
    }
    must(wkim_node_wait_ready(node[0], 60000));
    must(notify(node[0], NULL, "order-17"));
    wkim_sim_run(sim, wkim_sim_random(sim, 10));
    must(wkim_sim_fault(sim, 1, WKIM_SIM_POWER_CUT, 0));
    for (int tries = 0; !stored && tries < 20; tries++) { /* another node takes over */
        must(notify(node[1], queue, "order-17"));
        must(wkim_sim_next(sim, queue, &reply, 60000));
        if (wkim_reply_code(reply) == WKIM_OK)
            stored = (unsigned)wkim_reply_sent(reply)->message_seq;
        wkim_reply_free(reply);
    }
    wkim_sim_free(sim);
    return stored;
}

int main(void)
{
    wkim_config *cfg;
    wkim_queue *queue;
    unsigned seed = 0, stored = 1;

    must(wkim_config_new(&cfg));
    must(wkim_config_set(cfg, "cluster.slotCount", "4", WKIM_SOURCE_FLAG, NULL));
    must(wkim_queue_new(&queue));
    while (stored == 1 && seed < 20)
        stored = play(++seed, cfg, queue);
    if (stored == 1)
        printf("%u seeds: always stored once\n", seed);
    else
        printf("seed %u: stored %u times\n", seed, stored);
    wkim_queue_free(queue);
    wkim_config_free(cfg);
    return stored != 1;
}
