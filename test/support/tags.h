/* Which tagged tests run: see "Tags" in test/README. */
#ifndef WK_TEST_TAGS_H
#define WK_TEST_TAGS_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static inline bool test_tagged(const char *tag)
{
    const char *tags = getenv("WKIM_TEST_TAGS");

    return strstr(tags ? tags : "privileged", tag) != NULL;
}

#endif
