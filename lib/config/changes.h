/* What is different for a configuration that was written for 0.9.0 or for WuKongIM. */
#ifndef WK_CONFIG_CHANGES_H
#define WK_CONFIG_CHANGES_H
#include <stdbool.h>
#include <wkim/config.h>

/* The key that selected the behaviour of 0.9.0. */
#define WK_CHANGES_KEY "defaults"

/* Whether the configuration leaves this key to a default that 0.9.0 did not give it. */
bool wk_changes_default_is_new(const wkim_config *c, const char *key);
/* Reports, as notes, each result that is no longer what it was, and how to keep the old one. */
void wk_changes_report(const wkim_config *c, wkim_config_report_fn report, void *user);
/* Reports what the built-in files.deleteAfter, which 0.10.0 lacked, will do to attachments. */
void wk_changes_report_files(const wkim_config *c, wkim_config_report_fn report, void *user);
/* Likewise, for the rules that the dialects have gained since 0.10.0. */
void wk_changes_report_dialect(const wkim_config *c, wkim_config_report_fn report, void *user);
/* Reports, as notes, the keys that are set to what used to be their default. */
void wk_changes_report_old_values(const wkim_config *c, wkim_config_report_fn report, void *user);
#endif
