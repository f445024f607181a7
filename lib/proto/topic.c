#include "proto/topic.h"

#include <string.h>

uint64_t wk_topic_root(wkim_slice topic)
{
    const size_t start = sizeof(WK_TOPIC_REPLY) - 1;
    uint64_t root = 0;

    if (topic.n <= start || memcmp(topic.p, WK_TOPIC_REPLY, start) != 0 || topic.p[start] == '0')
        return 0;
    for (size_t i = start; i < topic.n; i++) {
        const unsigned digit = topic.p[i] - (unsigned)'0';

        if (digit > 9 || root > (UINT64_MAX - digit) / 10)
            return 0;
        root = root * 10 + digit;
    }
    return root;
}
