/* An upgrade must not surprise the owner of a configuration.
 *
 * 0.9.0 had WuKongIM's open and unlimited values unless the key `defaults` asked for others.  A
 * file that relies on them gets other results now.  A file that spells them out, as the installed
 * one did, keeps them although nobody chose them.  Both are found from the table below.  The key
 * `defaults` selects nothing here: it is the record of what the node did before. */
#include "config/changes.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "config/compat.h"
#include "config/config.h"
#include "config/doors.h"

static const struct change {
    const char *key;
    const char *old;    /* the built-in value of 0.9.0 */
    const char *since;  /* the first value of `defaults` that gave today's; NULL: none */
    const char *effect; /* of today's value */
} changes[] = {
    { "tokenAuthOn", "false", "0.6", "a login needs its token, once all nodes ask for one" },
    { "customerService.visitorsOn", "true", "0.6", "visitors need a token too" },
    { "event.pushPrivate", "true", "0.7", "a stream's private lanes reach only its sender" },
    { "demo.on", "true", "0.6", "the demo is not served" },
    { "proxyProtocol.trusted", "", "0.6", "other addresses cannot send a PROXY header" },
    { "limits.maxConnectionsPerUser", "0", "0.6", "further connections are refused" },
    { "limits.maxConnectionsPerIp", "0", "0.6", "a public address gets no more connections" },
    { "limits.sendPerSecond", "0", "0.6", "faster sends are refused" },
    { "limits.sendPerSecondPerUser", "0", "0.6", "faster sends are refused" },
    { "clients.channelTypes", "", "0.6", "clients cannot write to other types of channels" },
    { "clients.systemContent", "true", "0.6", "clients cannot send commands or system notices" },
    { "clients.newChatsPerHour", "0", "0.6", "a user cannot start more chats" },
    { "clients.groupAddsPerHour", "0", "0.6", "a user cannot add more people to groups" },
    { "clients.emptyChatsPerHour", "0", "0.6", "a user cannot keep settings for more empty chats" },
    { "clients.adminsModerate", "false", "0.6", "a group's admins can mute members and lift bans" },
    { "conversation.countQuiet", "true", "0.6", "no message without red_dot counts as unread" },
    { "streamCache.chunkInactivityTimeout", "0", "0.6", "a stream that pauses for longer ends" },
    { "files.bytesPerDay", "0", "0.6", "a user cannot upload more" },
    { "manager.allUsers", "false", "0.6", "the console also lists users without a stored token" },
    { "retention.keepAbuseRecords", "false", "0.6", "an erasure keeps reports, blocks and bans" },
    { "retention.forgetAfter", "0", "0.6",
      "dead letters and the traces of removed data are deleted after that time, counted from this "
      "release's first start" },
    { "retention.on", "false", NULL,
      "expired messages are deleted, and a channel's limits apply once they are set again" },
    { NULL, NULL, NULL, NULL }
};

static void changes_say(wkim_config_report_fn report, void *user, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
static void changes_say(wkim_config_report_fn report, void *user, const char *fmt, ...)
{
    char text[512];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    report(user, -1, text);
}

static bool changes_had_defaults(const wkim_config *c, const char *release)
{
    return wkim_config_is_set(c, WK_CHANGES_KEY) &&
           strcmp(wkim_config_get(c, WK_CHANGES_KEY), release) >= 0;
}

static bool changes_has_old_value(const wkim_config *c, const struct change *row)
{
    return strcmp(wkim_config_get(c, row->key), row->old) == 0;
}

static bool changes_row_is_new(const wkim_config *c, const struct change *row)
{
    const bool had_it = row->since && changes_had_defaults(c, row->since);

    return !wkim_config_is_set(c, row->key) && !had_it && !changes_has_old_value(c, row);
}

bool wk_changes_default_is_new(const wkim_config *c, const char *key)
{
    const struct change *row = changes;

    while (row->key && strcmp(row->key, key) != 0)
        row++;
    return row->key && changes_row_is_new(c, row);
}

static const char *changes_shown(const char *value)
{
    return *value ? value : "[]";
}

void wk_changes_report(const wkim_config *c, wkim_config_report_fn report, void *user)
{
    const bool has_sample = *wkim_config_get(c, "managerToken") && wk_door_api_lacks_token(c);

    if (has_sample && !wkim_config_int(c, "httpOpen"))
        changes_say(report, user,
                    "upgrade: the HTTP API serves only this machine, and no proxy, published port "
                    "or page of another origin. Set a random managerToken, or open it to everybody "
                    "with httpOpen: true (WK_HTTPOPEN=true)");
    if (wk_door_cluster_needs_token(c))
        changes_say(report, user,
                    "upgrade: a node without data does not start until the cluster has a "
                    "cluster.joinToken, or it has cluster.joinTokenOptional: true");
    for (const struct change *row = changes; row->key; row++)
        if (changes_row_is_new(c, row))
            changes_say(report, user, "upgrade: %s is not set, and is now %s instead of %s: %s",
                        row->key, changes_shown(wkim_config_get(c, row->key)),
                        changes_shown(row->old), row->effect);
    if (!changes_had_defaults(c, "0.6") && !wk_preset(c, WK_PRESET_WUKONGIM2) &&
        !wk_preset(c, WK_PRESET_WUKONGIM3))
        changes_say(report, user,
                    "upgrade: compat: [wukongim2] (WK_COMPAT=wukongim2) keeps WuKongIM's limits, "
                    "channel types and demo, and lets /channel overwrite omitted flags. It opens "
                    "no door, since each has its own key (docs/operations/dialects.md)");
    if (!changes_had_defaults(c, "0.7"))
        changes_say(report, user,
                    "upgrade: the node behaves as 0.9.0 did with defaults: 0.7. CHANGELOG.md lists "
                    "the results that differ, and the steps for each kind of server");
}

void wk_changes_report_files(const wkim_config *c, wkim_config_report_fn report, void *user)
{
    const bool has_files =
        *wkim_config_get(c, "files.dir") || *wkim_config_get(c, "files.s3.publicUrl");

    if (has_files && !wkim_config_is_set(c, "files.deleteAfter"))
        changes_say(report, user,
                    "upgrade: files.deleteAfter is not set, and is now %s instead of 0: files that "
                    "have ended are deleted after that time, counted from this release's first "
                    "start, and an erasure deletes in a bucket too. Set it to 0 to keep them",
                    wkim_config_get(c, "files.deleteAfter"));
}

static void changes_say_switch(const wkim_config *c, enum wk_compat which, const char *effect,
                               wkim_config_report_fn report, void *user)
{
    const char *name = wk_compat_name(which);

    if (wk_compat(c, which))
        changes_say(report, user,
                    "upgrade: compat has the switch %s: %s. To turn it off, list -%s, and remove "
                    "that before you go back to 0.10.0",
                    name, effect, name);
}

void wk_changes_report_dialect(const wkim_config *c, wkim_config_report_fn report, void *user)
{
    const bool signs =
        *wkim_config_get(c, "webhook.secret") || *wkim_config_get(c, "webhook.before_send.secret");

    if (signs)
        changes_say_switch(c, WK_COMPAT_TIMED_SIGNATURE,
                           "X-WK-Signature also covers X-WK-Timestamp, so first have your "
                           "receivers accept both signatures",
                           report, user);
    changes_say_switch(c, WK_COMPAT_MUTING_DENY_LIST,
                       "members on a deny list receive and read messages, so first remove those "
                       "from their groups who must not",
                       report, user);
    changes_say_switch(c, WK_COMPAT_UNCHECKED_EDITS,
                       "/message/update checks no author and asks no moderator unless it has "
                       "enforce",
                       report, user);
    changes_say_switch(c, WK_COMPAT_STREAM_EVENTS_ONLY,
                       "/message/event takes only stream.* events, from the sender of a stream",
                       report, user);
    changes_say_switch(c, WK_COMPAT_BOUND_COMMANDS,
                       "/message/sync has only the commands of channels that /message/cmd/bind "
                       "has bound",
                       report, user);
    if (wk_preset(c, WK_PRESET_WUKONGIM3) && !wkim_config_list(c, "clients.channelTypes", 0, NULL))
        changes_say(report, user,
                    "upgrade: with wukongim3, any user may write to the channel types 3 to 7 and "
                    "9, and clients have no limits. clients.channelTypes: [1, 2, 9] requires a "
                    "membership again (docs/operations/dialects.md#wukongim3)");
}

/* Whether a dialect would give the key this value too. */
static bool changes_dialect_agrees(const wkim_config *c, const struct change *row)
{
    for (const struct wk_compat_value *value = wk_compat_values; value->key; value++)
        for (enum wk_preset preset = 0; preset < WK_PRESETS; preset++)
            if (strcmp(value->key, row->key) == 0 && wk_preset(c, preset) &&
                strcmp(value->selector, wk_preset_name(preset)) == 0)
                return true;
    return false;
}

void wk_changes_report_old_values(const wkim_config *c, wkim_config_report_fn report, void *user)
{
    for (const struct change *row = changes; row->key; row++) {
        const int i = wk_config_find(row->key, NULL);
        const struct wk_config_entry *e = &c->entries[i];
        const bool is_spelt_out =
            e->source == WKIM_SOURCE_FILE && e->text && strcmp(e->text, row->old) == 0;

        if (is_spelt_out && !changes_dialect_agrees(c, row))
            changes_say(report, user,
                        "upgrade: %s: %s is the former default, which the wk.yaml of 0.9.0 spelt "
                        "out. Unless you chose it, remove that line to get %s: %s [%.100s]",
                        row->key, changes_shown(row->old), wk_config_keys[i].def, row->effect,
                        wk_config_where(c, i));
    }
}
