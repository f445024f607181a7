/* The sources that wkim_config_load reads. */
#ifndef WK_SERVER_CONFIG_LOAD_H
#define WK_SERVER_CONFIG_LOAD_H

#include <stdbool.h>

#include "config/load/problems.h"

/* load.c: all sources in their order, and the checks of wkim_config_load that need no service. */
void wk_config_load(wkim_config *cfg, const char *path, uint32_t flags, struct wk_problems *p);
/* yaml.c and env.c: one source each */
void wk_config_file(wkim_config *cfg, const char *path, int ignore_missing, struct wk_problems *p);
void wk_config_env(wkim_config *cfg, char *const *environment, struct wk_problems *p);
/* env_v3.c: applies NAME=value or warns of it.  False: it still counts as unknown. */
bool wk_config_env_v3(wkim_config *cfg, const char *entry, struct wk_problems *p);
/* Whether WK_NAME=value is a variable of WuKongIM 3 that has a counterpart here. */
bool wk_config_env_is_v3(const char *entry);

#endif
