#ifndef NODES_REFUSALS_H
#define NODES_REFUSALS_H
#include "book.h"

void refusals_watch(struct book *b); /* one at a time; NULL: none */
#endif
