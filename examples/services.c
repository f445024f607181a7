/* Runs one whole service (client ports, HTTP API, console, webhooks) for each wk.yaml that it is
 * given, all in this process, until standard input ends.  The files may describe one cluster.
 *   cc services.c $(pkg-config --cflags --libs wkim) && ./a.out first.yaml second.yaml */
#include <stdio.h>
#include <wkim/wkim.h>

#define SERVICES_MAX 8

static void print_event(void *file, int level, const char *module, const char *event,
                        const char *fields)
{
    fprintf(level >= WKIM_LOG_WARN ? stderr : stdout, "%s: %s %s %s\n", (const char *)file, module,
            event, fields);
}

/* Admission, events and hooks would be set here, too. */
static int prepare(void *file, wkim_node *node)
{
    wkim_node_set_log(node, WKIM_LOG_WARN, print_event, file);
    return WKIM_OK;
}

static int create(wkim_service **out, char *file)
{
    const wkim_service_options options = { .size = sizeof(options),
                                           .prepare = prepare,
                                           .user = file };
    wkim_config *config = NULL;
    int rc = wkim_config_new(&config);

    if (rc == WKIM_OK)
        rc = wkim_config_load(config, file, 0, NULL, NULL);
    if (rc == WKIM_OK)
        rc = wkim_service_new(out, config, &options);
    wkim_config_free(config);
    return rc;
}

/* The nodes of a cluster wait for each other, so none may block the start of the next. */
static int start_all(wkim_service **services, int n)
{
    for (int ready = 0, i = 0; ready < n; i = (i + 1) % n) {
        const int rc = wkim_service_start(services[i], 100);

        if (rc != WKIM_OK && rc != WKIM_EAGAIN)
            return rc;
        ready = rc == WKIM_OK ? ready + 1 : 0;
    }
    return WKIM_OK;
}

int main(int argc, char **argv)
{
    wkim_service *services[SERVICES_MAX] = { 0 };
    const int n = argc - 1;
    int rc = WKIM_OK;

    if (n < 1 || n > SERVICES_MAX) {
        fprintf(stderr, "usage: %s WK_YAML... (at most %d)\n", argv[0], SERVICES_MAX);
        return 2;
    }
    for (int i = 0; rc == WKIM_OK && i < n; i++)
        rc = create(&services[i], argv[i + 1]);
    if (rc == WKIM_OK)
        rc = start_all(services, n);
    if (rc == WKIM_OK) {
        printf("%d services are ready; Ctrl-D stops them\n", n);
        (void)fflush(stdout);
        while (getchar() != EOF)
            continue;
    } else {
        fprintf(stderr, "%s\n", wkim_last_error()->text);
    }
    for (int i = 0; i < n; i++)
        wkim_service_free(services[i]);
    return rc == WKIM_OK ? 0 : 1;
}
