/* Which release's headers the program was built with, where its calls do not tell. */
#ifndef WK_NODE_HEADERS_H
#define WK_NODE_HEADERS_H

#include <stdbool.h>

/* Whether the program or one of its libraries imports a function of this symbol version, such as
 * "WKIM_0.3", and so was built with that release or a later one.  False in a static program. */
bool wk_program_imports(const char *version);

#endif
