/* Edits, recalls, reactions and receipts on acknowledged messages, in every fourth run. */
#ifndef NODES_UPDATES_H
#define NODES_UPDATES_H
#include "book.h"
#include "proto/record.h"

void updates_begin(struct node *n, struct message *m);
/* Whether the payload is the one that belongs to the record's version. */
bool updates_explain(const struct wk_record *r);
#endif
