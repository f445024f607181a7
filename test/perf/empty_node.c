/* The smallest program with a node, for open_close.py: opens the folder, says so, and closes it at
 * SIGTERM. */
#include <signal.h>
#include <stdio.h>
#include <wkim/wkim.h>

static void print_warning(void *user, int level, const char *room, const char *event,
                          const char *fields)
{
    (void)user;
    (void)level;
    (void)fprintf(stderr, "warning: %s %s %s\n", room, event, fields);
}

static int open_node(wkim_node **node, const char *folder)
{
    wkim_config *config = NULL;
    int rc = wkim_config_new(&config);

    if (rc == WKIM_OK)
        rc = wkim_config_set(config, "dataDir", folder, WKIM_SOURCE_FLAG, NULL);
    if (rc == WKIM_OK)
        rc = wkim_node_new(node, config);
    wkim_config_free(config);
    wkim_node_set_log(*node, WKIM_LOG_WARN, print_warning, NULL);
    if (rc == WKIM_OK)
        rc = wkim_node_start(*node);
    return rc == WKIM_OK ? wkim_node_wait_ready(*node, 60000) : rc;
}

int main(int argc, char **argv)
{
    wkim_node *node = NULL;
    sigset_t term;
    int received = 0;

    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_BLOCK, &term, NULL);
    if (argc != 2 || open_node(&node, argv[1]) != WKIM_OK) {
        (void)fprintf(stderr, "usage: empty_node FOLDER: %s\n", wkim_last_error()->text);
        return 1;
    }
    (void)fputs("Server is ready\n", stderr);
    sigwait(&term, &received);
    const int rc = wkim_node_stop(node, 10000);
    wkim_node_free(node);
    return rc != WKIM_OK;
}
