/* The configuration of a process: file, environment and flags read into one wkim_config. */
#ifndef WK_SERVER_CONFIG_LOAD_H
#define WK_SERVER_CONFIG_LOAD_H

#include "config/load/problems.h"
#include "options.h"

/* Reads every source and checks the result.  *out is owned even when there are problems; it is NULL
 * only without memory. */
void wk_config_load(wkim_config **out, const struct wk_options *o, struct wk_problems *p);
/* Every key with its value on standard output, secrets masked. */
void wk_config_print(const wkim_config *cfg);

/* yaml.c and env.c: one source each */
void wk_config_file(wkim_config *cfg, const char *path, int ignore_missing, struct wk_problems *p);
void wk_config_env(wkim_config *cfg, char *const *environment, struct wk_problems *p);

#endif
