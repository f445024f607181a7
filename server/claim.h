/* `init` creates the data folder of a single node, with the file that lets the node begin there. */
#ifndef WK_SERVER_CLAIM_H
#define WK_SERVER_CLAIM_H
#include <stdbool.h>

/* The path is absolute.  Returns false after printing why the folder cannot be used. */
bool wk_claim_data_folder(const char *path);
#endif
