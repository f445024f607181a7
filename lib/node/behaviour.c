#include "node/behaviour.h"

#include "config/compat.h"

json_t *wk_report_behaviour(const wkim_config *cfg)
{
    json_t *switches = json_object();

    for (enum wk_compat i = 0; i < WK_COMPAT_SWITCHES; i++)
        json_object_set_new(switches, wk_compat_name(i), json_boolean(wk_compat(cfg, i)));
    /* Unlike the other presets, these have effects that are not switches. */
    for (enum wk_preset i = WK_PRESET_V0_5; i <= WK_PRESET_V0_6; i++)
        json_object_set_new(switches, wk_preset_name(i), json_boolean(wk_preset(cfg, i)));
    return json_pack("{s:s, s:o}", "defaults", wkim_config_get(cfg, "defaults"), "switches",
                     switches);
}
