/* Many logged-in sessions on one embedded node, through wkim/session.h.
 * usage: sessions DATA_DIR SESSIONS GROUP_MEMBERS [KEY=VALUE...]
 * Prints one "name value" line per figure.  Fails if a session is refused or closed, or if a
 * message does not arrive. */
#include <string.h>
#include <unistd.h>
#include "scale_client.h"

enum { WINDOW = 512, PAIRS_MAX = 10000, GROUP_MESSAGES = 5, SILENCE_MS = 60000, IDLE_S = 10 };
enum { FLOOD_S = 5 };

static wkim_node *node;
static wkim_queue *queue;
static wkim_session **sessions;
static bool encrypts;
static wkim_cipher *ciphers[PAIRS_MAX]; /* of the first users, who send */
static uint32_t n_sessions;
static uint64_t received[WKIM_PACKET_EVENT + 1]; /* by packet type */

static void report(const char *name, double value)
{
    printf("%s %.3f\n", name, value);
    (void)fflush(stdout);
}

static double node_cpu_s(void)
{
    return clock_s(CLOCK_PROCESS_CPUTIME_ID) - clock_s(CLOCK_THREAD_CPUTIME_ID);
}

static double resident_kib(void)
{
    char line[128];
    FILE *f = fopen("/proc/self/statm", "re");

    require(f && fgets(line, sizeof(line), f), "reading /proc/self/statm");
    (void)fclose(f);
    return strtod(line + strcspn(line, " "), NULL) * (double)sysconf(_SC_PAGESIZE) / 1024;
}

static void feed(uint64_t user, struct frame f)
{
    require(wkim_session_feed(sessions[user], f.bytes, f.n) == WKIM_OK, "feeding a session");
}

static void drain(uint64_t user)
{
    wkim_slice bytes;
    int rc;

    while ((rc = wkim_session_drain(sessions[user], &bytes, NULL)) == 1) {
        wkim_packet p = WKIM_INIT(wkim_packet);

        require(wkim_packet_decode(&p, bytes.p, bytes.n, PROTOCOL) > 0, "decoding a packet");
        if (p.type == WKIM_PACKET_CONNACK || p.type == WKIM_PACKET_SENDACK)
            require(p.reason == WKIM_REASON_SUCCESS, "a login or a message was refused");
        if (p.type == WKIM_PACKET_CONNACK && user < PAIRS_MAX)
            agree_on_key(ciphers[user], &p);
        if (p.type == WKIM_PACKET_RECV)
            feed(user, frame_recvack(&p));
        received[p.type]++;
    }
    require(rc == 0, "the node closed a session");
}

static void wait_for(int type, uint64_t count)
{
    wkim_reply *events[WINDOW];

    while (received[type] < count) {
        const wkim_ssize n = wkim_queue_take(queue, events, WINDOW, SILENCE_MS);

        require(n > 0, "the node went silent");
        for (wkim_ssize i = 0; i < n; i++) {
            const uint64_t user = wkim_reply_tag(events[i]);
            wkim_reply_free(events[i]);
            drain(user);
        }
    }
}

/* Runs `step` for each number, WINDOW at a time, each until a packet of the type has arrived. */
static void measure_steps(const char *name, uint32_t count, void (*step)(uint32_t), int type)
{
    const double began = now_s(), cpu = node_cpu_s();
    double slowest = 0;

    received[type] = 0;
    for (uint32_t i = 0; i < count;) {
        const double at = now_s();
        do
            step(i++);
        while (i < count && i % WINDOW);
        wait_for(type, i);
        const double took = now_s() - at;
        slowest = took > slowest ? took : slowest;
    }
    printf("%s_", name);
    report("per_s", count / (now_s() - began));
    printf("%s_", name);
    report("us_each", 1e6 * (node_cpu_s() - cpu) / count);
    printf("%s_", name);
    report("slowest_ms", 1e3 * slowest);
}

static void log_in(uint32_t user)
{
    const wkim_session_options options = { .size = sizeof(options), .queue = queue, .tag = user };

    require(wkim_session_open(&sessions[user], node, &options) == WKIM_OK, "opening a session");
    feed(user, frame_connect(user, encrypts && user < PAIRS_MAX ? &ciphers[user] : NULL));
}

static void ping(uint32_t user)
{
    feed(user, frame_of((wkim_packet){ .type = WKIM_PACKET_PING }));
}

static void chat(uint32_t pair)
{
    char name[NAME_BYTES];

    feed(pair, frame_send(ciphers[pair], uid_of(n_sessions - 1 - pair, name), WKIM_CHANNEL_PERSON,
                          "hello"));
}

/* A ping every 20 ms shows whether periodic work holds up the shard. */
static void measure_idle(void)
{
    const double began = now_s(), cpu = node_cpu_s();
    double slowest = 0;

    while (now_s() - began < IDLE_S) {
        const double at = now_s();
        ping(0);
        wait_for(WKIM_PACKET_PONG, received[WKIM_PACKET_PONG] + 1);
        const double took = now_s() - at;
        slowest = took > slowest ? took : slowest;
        usleep(20000);
    }
    report("idle_cpu_percent", 100 * (node_cpu_s() - cpu) / (now_s() - began));
    report("idle_slowest_ms", 1e3 * slowest);
}

static void measure_scrape(const char *name)
{
    const double began = now_s();
    char *text;

    require(wkim_node_metrics(node, &text) == WKIM_OK, "reading the metrics");
    report(name, 1e3 * (now_s() - began));
    wkim_text_free(text);
}

static void await_answer(int rc, wkim_queue *answers)
{
    wkim_reply *r = NULL;

    require(rc == WKIM_OK && wkim_queue_take(answers, &r, 1, SILENCE_MS) == 1, "a call");
    require(wkim_reply_code(r) == WKIM_OK, wkim_reply_error(r));
    wkim_reply_free(r);
}

static void measure_page(wkim_queue *answers)
{
    const wkim_conn_page page = { .size = sizeof(page), .limit = 20 };
    const double began = now_s();

    const int rc = wkim_node_connections_page(node, &page, answers, 0);
    ping(0);
    wait_for(WKIM_PACKET_PONG, received[WKIM_PACKET_PONG] + 1);
    report("ping_during_page_ms", 1e3 * (now_s() - began));
    await_answer(rc, answers);
    report("connection_page_ms", 1e3 * (now_s() - began));
}

/* One sender at window 4, and then the time until all that was acknowledged has arrived. */
static void measure_flood(wkim_slice group, uint32_t members)
{
    const double began = now_s();
    uint64_t sent = 0;
    char text[32];

    received[WKIM_PACKET_SENDACK] = received[WKIM_PACKET_RECV] = 0;
    while (now_s() - began < FLOOD_S) {
        for (int i = 0; i < 4; i++) {
            (void)snprintf(text, sizeof(text), "flood %llu", (unsigned long long)sent++);
            feed(0, frame_send(ciphers[0], group, WKIM_CHANNEL_GROUP, text));
        }
        wait_for(WKIM_PACKET_SENDACK, sent);
    }
    const double acknowledged = now_s();
    wait_for(WKIM_PACKET_RECV, sent * (members - 1));
    report("group_flood_drain_s", now_s() - acknowledged);
    report("group_flood_deliveries_per_s", (double)received[WKIM_PACKET_RECV] / (now_s() - began));
}

static void measure_group(uint32_t members, wkim_queue *answers)
{
    const wkim_slice group = wkim_str("everybody");
    char names[WINDOW][NAME_BYTES];
    wkim_slice uids[WINDOW];

    await_answer(wkim_channel_set(node, group, WKIM_CHANNEL_GROUP, 0, answers, 0), answers);
    for (uint32_t user = 0; user < members;) {
        size_t n = 0;
        for (; n < WINDOW && user < members; n++)
            uids[n] = uid_of(user++, names[n]);
        await_answer(wkim_channel_list_change(node, WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, group,
                                              WKIM_CHANNEL_GROUP, uids, n, answers, 0),
                     answers);
    }
    double began = now_s();
    for (int i = 0; i <= GROUP_MESSAGES; i++) {
        const char text[] = { (char)('a' + i), 0 };

        feed(0, frame_send(ciphers[0], group, WKIM_CHANNEL_GROUP, text));
        wait_for(WKIM_PACKET_RECV, received[WKIM_PACKET_RECV] + members - 1);
        if (i == 0) {
            report("group_first_ms", 1e3 * (now_s() - began));
            began = now_s();
        }
    }
    report("group_next_ms", 1e3 * (now_s() - began) / GROUP_MESSAGES);
    measure_flood(group, members);
}

static void measure_close(uint32_t count)
{
    const double began = now_s();
    wkim_node_stats stats = WKIM_INIT(wkim_node_stats);

    for (uint32_t i = 0; i < count; i++)
        wkim_session_close(sessions[i]);
    do {
        usleep(10000);
        require(wkim_node_stats_get(node, &stats) == WKIM_OK, "reading the counters");
        require(1e3 * (now_s() - began) < SILENCE_MS, "closing the sessions");
    } while (stats.connections || stats.users_online);
    report("close_all_s", now_s() - began);
}

static void start_node(const char *folder, char **settings)
{
    static const char *const lifted[][2] = { { "tokenAuthOn", "false" },
                                             { "limits.sendPerSecond", "0" },
                                             { "limits.sendPerSecondPerUser", "0" },
                                             { "clients.newChatsPerHour", "0" } };
    wkim_config *config;

    require(wkim_config_new(&config) == WKIM_OK, "creating a configuration");
    require(wkim_config_set(config, "dataDir", folder, WKIM_SOURCE_FLAG, NULL) == WKIM_OK, folder);
    for (size_t i = 0; i < sizeof(lifted) / sizeof(lifted[0]); i++)
        require(wkim_config_set(config, lifted[i][0], lifted[i][1], WKIM_SOURCE_FLAG, NULL) ==
                    WKIM_OK,
                lifted[i][0]);
    for (; *settings; settings++) {
        char *value = *settings;
        const char *key = strsep(&value, "=");
        require(value && wkim_config_set(config, key, value, WKIM_SOURCE_FLAG, NULL) == WKIM_OK,
                key);
    }
    require(wkim_node_new(&node, config) == WKIM_OK && wkim_node_start(node) == WKIM_OK &&
                wkim_node_wait_ready(node, SILENCE_MS) == WKIM_OK,
            "starting the node");
    encrypts = !wkim_config_int(config, "disableEncryption");
    wkim_config_free(config);
}

int main(int argc, char **argv)
{
    wkim_queue *answers = NULL;

    require(argc >= 4, "usage: sessions DATA_DIR SESSIONS GROUP_MEMBERS [KEY=VALUE...]");
    const uint32_t count = (uint32_t)strtoul(argv[2], NULL, 10);
    const uint32_t members = (uint32_t)strtoul(argv[3], NULL, 10);
    require(members >= 2 && members <= count, "GROUP_MEMBERS must be from 2 to SESSIONS");
    n_sessions = count;
    sessions = calloc(count, sizeof(wkim_session *));
    require(sessions && !wkim_queue_new(&queue) && !wkim_queue_new(&answers), "allocating memory");
    start_node(argv[1], argv + 4);

    measure_scrape("scrape_empty_ms");
    const double empty_kib = resident_kib();
    measure_steps("login", count, log_in, WKIM_PACKET_CONNACK);
    report("kib_each", (resident_kib() - empty_kib) / count);
    measure_idle();
    measure_scrape("scrape_ms");
    measure_page(answers);
    measure_steps("ping", count, ping, WKIM_PACKET_PONG);
    measure_steps("new_chat", count / 2 < PAIRS_MAX ? count / 2 : PAIRS_MAX, chat,
                  WKIM_PACKET_RECV);
    measure_group(members, answers);
    report("resident_mib", resident_kib() / 1024);
    measure_close(count);

    require(wkim_node_stop(node, SILENCE_MS) == WKIM_OK, "stopping the node");
    wkim_node_free(node);
    wkim_queue_free(answers);
    wkim_queue_free(queue);
    free(sessions);
    return 0;
}
