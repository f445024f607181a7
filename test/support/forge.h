/* Signs any header and claims with HMAC-SHA-256, independently of lib/jwt. */
#ifndef TEST_FORGE_H
#define TEST_FORGE_H
#include <wkim/types.h>

#define FORGE_ROOM(bytes) (2 * (bytes) + 96) /* of out, for header and claims of so many bytes */
char *forge_jwt(char *out, wkim_slice header, wkim_slice claims, const char *secret);
#endif
