/* Refuses every offer, and prints their number and the result of an enforced edit.
 * usage: edit_offers DATA_DIR */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <wkim/wkim.h>

static atomic_int offers;

static void must(int rc)
{
    if (rc != WKIM_OK) {
        fprintf(stderr, "%s: %s\n", wkim_strerror(rc), wkim_last_error()->text);
        exit(1);
    }
}

static void on_offer(wkim_reply *offer)
{
    offers++;
    must(wkim_admit_refuse(offer, 0));
}

static wkim_reply *answer(int rc, wkim_queue *q)
{
    wkim_reply *r = NULL;

    must(rc);
    must(wkim_queue_next(q, &r, 60000));
    return r;
}

int main(int argc, char **argv)
{
    const wkim_admit_options options = { .size = sizeof(options), .on_offer = on_offer };
    wkim_config *config = NULL;
    wkim_node *node = NULL;
    wkim_queue *q = NULL;

    if (argc != 2)
        return 2;
    must(wkim_config_new(&config));
    must(wkim_config_set(config, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL));
    must(wkim_config_set(config, "cluster.slotCount", "1", WKIM_SOURCE_FLAG, NULL));
    must(wkim_queue_new(&q));
    must(wkim_node_new(&node, config));
    must(wkim_node_admit(node, NULL, &options));
    must(wkim_node_start(node));
    must(wkim_node_wait_ready(node, 60000));
    const wkim_send send = { .size = sizeof(send),
                             .from_uid = wkim_str("ann"),
                             .channel_id = wkim_str("bob"),
                             .channel_type = WKIM_CHANNEL_PERSON,
                             .payload = wkim_str("helo") };
    wkim_reply *sent = answer(wkim_message_send(node, &send, q, 0), q);
    const wkim_edit edit = { .size = sizeof(edit),
                             .login_uid = send.from_uid,
                             .channel_id = send.channel_id,
                             .channel_type = send.channel_type,
                             .message_id = wkim_reply_sent(sent)->message_id,
                             .payload = wkim_str("hello"),
                             .enforce = 1 };
    wkim_reply *edited = answer(wkim_message_edit(node, &edit, q, 0), q);

    printf("%d %s\n", offers, wkim_err_name(wkim_reply_code(edited)));
    wkim_reply_free(edited);
    wkim_reply_free(sent);
    wkim_queue_free(q);
    wkim_node_free(node);
    wkim_config_free(config);
    return 0;
}
