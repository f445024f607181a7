/* What `compat` selects on a node, in the form that the verdict compares. */
#ifndef WK_NODE_SETTINGS_BEHAVIOUR_H
#define WK_NODE_SETTINGS_BEHAVIOUR_H
#include <jansson.h>
#include <wkim/config.h>

json_t *wk_report_behaviour(const wkim_config *cfg);
#endif
