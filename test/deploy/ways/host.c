/* Runs a node or a service with no settings but a node's folder, until it is killed.
 * usage: host node|service */
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <wkim/wkim.h>

static int host_node(wkim_config *config)
{
    wkim_node *node = NULL;

    return wkim_config_set(config, "dataDir", "data", WKIM_SOURCE_FLAG, NULL) ||
           wkim_node_new(&node, config) || wkim_node_start(node) ||
           wkim_node_wait_ready(node, 60000) ||
           wkim_node_listen(node, "ws://0.0.0.0:5200", NULL, NULL) ||
           wkim_node_listen(node, "tcp://0.0.0.0:5100", NULL, NULL) ||
           wkim_user_token_set(node, wkim_str("anna"), wkim_str("of-anna"), 0, 0, NULL, 0) ||
           wkim_user_token_set(node, wkim_str("ben"), wkim_str("of-ben"), 0, 0, NULL, 0);
}

static int host_service(const wkim_config *config)
{
    wkim_service *service = NULL;

    return wkim_service_new(&service, config, NULL) || wkim_service_start(service, -1);
}

int main(int argc, char **argv)
{
    wkim_config *config = NULL;

    if (argc != 2)
        return 2;
    if (wkim_config_new(&config) ||
        (strcmp(argv[1], "node") == 0 ? host_node(config) : host_service(config))) {
        puts(wkim_last_error()->text);
        return 1;
    }
    return pause();
}
