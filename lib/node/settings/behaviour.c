#include "node/settings/behaviour.h"

#include "config/changes.h"
#include "config/compat.h"

json_t *wk_report_behaviour(const wkim_config *cfg)
{
    json_t *switches = json_object();

    for (enum wk_compat i = 0; i < WK_COMPAT_SWITCHES; i++)
        json_object_set_new(switches, wk_compat_name(i), json_boolean(wk_compat(cfg, i)));
    json_object_set_new(switches, wk_preset_name(WK_PRESET_WUKONGIM2),
                        json_boolean(wk_preset(cfg, WK_PRESET_WUKONGIM2)));
    /* A node of 0.9.0 compares all of this with its own. */
    return json_pack("{s:s, s:o}", WK_CHANGES_KEY, "0.7", "switches", switches);
}
