/* The keys and values of a parsed YAML document. */
#ifndef WK_CONFIG_LOAD_DOCUMENT_H
#define WK_CONFIG_LOAD_DOCUMENT_H

#include <yaml.h>

#include "config/load/problems.h"

#define WK_YAML_DEPTH_MAX 16
#define WK_YAML_NODES_MAX 100000
#define WK_YAML_TOO_LARGE "too large with aliases expanded (limit: 100000 keys and values, 50 MB)"

/* Sets them in cfg.  `file` is the name used in messages. */
void wk_config_document(wkim_config *cfg, yaml_document_t *document, const char *file,
                        struct wk_problems *p);

#endif
