/* Tells a mistake in the name of a key from a key of a later release or of another program.
 *
 * The first must stop the start, because its author believes that it applies.  The others only
 * warn, so that a rollback starts.  Case and separators never count, and a final `enabled` equals
 * `on`.  A name that resembles a key without effect is no mistake, since nothing is lost. */
#ifndef WK_CONFIG_SPELLING_H
#define WK_CONFIG_SPELLING_H
#include <stdbool.h>

/* The key that an unknown name misspells, or nullptr.  The name may be a variable without WK_. */
const char *wk_spelling_typo_of(const char *name);
/* The same for a file, where a key may also be abbreviated, or be indented wrongly. */
const char *wk_spelling_meant(const char *name);
/* If the name is that of a section, this returns its first key, and otherwise nullptr. */
const char *wk_spelling_first_of_section(const char *name);
/* Whether the name is that of the section, or lies in it. */
bool wk_spelling_is_within(const char *name, const char *section);
#endif
