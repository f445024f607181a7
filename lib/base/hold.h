/* Lets a test of a whole server hold background work, so that it happens when the test says.
 *
 * The environment variable WKIM_TEST_HOLD names a folder.  Work is held while that folder has a
 * file with its name.  Held work stays due, and runs at its next turn after the file has gone.
 * Without the variable nothing is held.  Any thread. */
#ifndef WK_BASE_HOLD_H
#define WK_BASE_HOLD_H

#include <stdbool.h>

/* test/api/server.py lists the names. */
bool wk_is_held(const char *work);

#endif
