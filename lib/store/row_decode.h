/* The store's part of a wk_row_test (row_check.h).  Any thread. */
#ifndef WK_STORE_ROW_DECODE_H
#define WK_STORE_ROW_DECODE_H
#include "store/row_check.h"

/* Whether a value that the store passes on without understanding it has the form of its table: a
 * message record, the body of an outbox row, or a generic row.  The key is without slot and table,
 * and the value is without the store's format byte. */
typedef bool (*wk_row_form)(uint8_t table, wkim_slice key, wkim_slice value);

bool wk_row_decodes(wk_row_form form, wkim_slice key, wkim_slice value);
#endif
