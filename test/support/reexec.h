#ifndef TEST_REEXEC_H
#define TEST_REEXEC_H

/* Replaces this process with its own program, under $EMULATOR if that is set.  `arguments` follow
 * the program's name and end with NULL.  Returns only if it fails. */
void test_reexec(const char *const arguments[]);
#endif
