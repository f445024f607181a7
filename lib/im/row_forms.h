/* The form of the values in each table of tables.def (machine/row_forms.c).  Any thread. */
#ifndef WK_IM_ROW_FORMS_H
#define WK_IM_ROW_FORMS_H
#include "store/row_check.h"

/* The wk_row_test of every store that holds slots. */
bool im_row_decodes(wkim_slice key, wkim_slice value);
/* The same for a value that is about to be stored; see wk_row_form in store/row_decode.h. */
bool im_row_has_form(uint8_t table, wkim_slice key, wkim_slice value);
#endif
