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

/* Whether a long random test should make only a part of its trials. */
static inline bool test_short(void)
{
    return getenv("WKIM_TEST_SHORT") != NULL;
}

#endif
