/* Runs the service of ./wk.yaml until standard input ends. */
#include <stdio.h>
#include <wkim/wkim.h>

int main(void)
{
    wkim_config *config = NULL;
    wkim_service *service = NULL;
    const int failed =
        wkim_config_new(&config) || wkim_config_load(config, "wk.yaml", 0, NULL, NULL) ||
        wkim_service_new(&service, config, NULL) || wkim_service_start(service, 60000);

    puts(failed ? wkim_last_error()->text : "ready");
    fflush(stdout);
    getchar();
    wkim_service_free(service);
    wkim_config_free(config);
    return failed;
}
