#ifndef WK_SERVER_VERIFY_H
#define WK_SERVER_VERIFY_H
#include <jansson.h>

/* One line for each node on its verification and its disk's days left, from /cluster/health. */
void wk_verify_print(const json_t *health);
#endif
