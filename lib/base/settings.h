/* Whether a user has set anything in a conversation. */
#ifndef WK_BASE_SETTINGS_H
#define WK_BASE_SETTINGS_H
#include <stdbool.h>

/* Rows, bundles and replies each hold the settings in a type of their own.  Give a new setting a
 * parameter here, and the compiler names every place that has to pass it.  One of those decides
 * whether an idle conversation's row is deleted. */
static inline bool wk_conversation_has_settings(bool muted, bool pinned, bool has_extra)
{
    return muted || pinned || has_extra;
}
#endif
