/* Three whole nodes with clients: what every test of deliveries between nodes includes first. */
#ifndef TEST_IM_NODES_H
#define TEST_IM_NODES_H
#include "cluster/internal.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>
#include <wkim/channel.h>
#include "nodes.h"

#define OK WKIM_REASON_SUCCESS
#define PERSON WKIM_CHANNEL_PERSON
#define GROUP WKIM_CHANNEL_GROUP

static struct nodes n;

static inline int three(void **state)
{
    (void)state;
    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 8 }, 1);
    return 0;
}

static inline int gone(void **state)
{
    (void)state;
    nodes_free(&n);
    return 0;
}

static inline bool is_answered(struct nodes *all, void *arg)
{
    (void)all;
    return ((struct cl_conn *)arg)->answered;
}

/* The client connects to the node, whoever leads its slot. */
static inline int log_in(unsigned node, struct cl_conn *c, const char *uid)
{
    cl_login_begin(&n.node[node], c, uid, "d", 0, "");
    nodes_until(&n, is_answered, c);
    return c->login;
}

static inline uint32_t slot_of(const char *key)
{
    return cl_slot(&n.node[0], key);
}

static inline bool is_sent(struct nodes *all, void *arg)
{
    (void)all;
    return ((struct cl_call *)arg)->done;
}

/* By a back-end that asks this node.  The number of the message; 0: it was not stored. */
static inline uint64_t say(unsigned node, const char *from, uint8_t type, const char *to,
                           const char *text)
{
    struct cl_call call;

    cl_send_begin(&n.node[node], &call,
                  &(struct cl_send){ .from = from, .type = type, .to = to, .payload = text,
                                     .api = true });
    nodes_until(&n, is_sent, &call);
    struct cl_answer a = cl_take(&n.node[node], &call);
    cl_answer_fini(&a);
    return a.code == WKIM_OK ? a.number[1] : 0;
}

/* "one two": what the client got, each text once. */
static inline const char *got(const struct cl_conn *c)
{
    static char text[4096];
    size_t at = 0;

    text[0] = 0;
    for (size_t i = 0; i < c->n_pushes && at < sizeof(text) - 64; i++)
        at += (size_t)snprintf(text + at, sizeof(text) - at, "%s%s", at ? " " : "",
                               c->pushes[i].payload);
    return text;
}

/* Finds a name whose chat with "u" has another leader than "u" has; returns the chat's slot. */
static inline uint32_t chat_elsewhere(char from[2])
{
    for (from[0] = 'a', from[1] = 0; from[0] < 'u'; from[0]++) {
        uint64_t before[8];
        for (uint32_t i = 0; i < 8; i++)
            before[i] = wk_slot_mark(wk_cluster_slot(n.node[0].cluster, i));
        assert_true(say(0, from, PERSON, "u", "hello"));
        nodes_pass(&n, 3000);
        for (uint32_t i = 0; i < 8; i++)
            if (before[i] != wk_slot_mark(wk_cluster_slot(n.node[0].cluster, i)) &&
                nodes_leader(&n, i) != nodes_leader(&n, slot_of("u")))
                return i;
    }
    fail();
    return 0;
}

#define THREE(f) cmocka_unit_test_setup_teardown(f, three, gone)
#endif
