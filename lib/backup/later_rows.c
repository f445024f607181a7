/* What later_erasures.c and later_files.c share. */
#include "backup/later.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>

#include "store/backend.h"
#include "store/txn.h"

#define ROW_FORMAT 1 /* wk_row_put writes this byte in front of a value. */

void wk_later_tell(const struct wk_later *l, const char *format, ...)
{
    char text[PATH_MAX + 400];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (l->o->note)
        l->o->note(l->o->user, text);
}

bool wk_later_next_row(uint8_t column, struct wk_cursor *rows, uint8_t *table, wkim_slice *key,
                       wkim_slice *value)
{
    while (column == WK_COLUMN_QUEUES && wk_cursor_left(rows) && !rows->bad) {
        struct wk_cursor name = wk_cursor(wk_cursor_str(rows));
        struct wk_cursor stored = wk_cursor(wk_cursor_str(rows));

        *table = wk_cursor_u8(&name);
        *key = wk_cursor_rest(&name);
        if (*table >= WK_TABLE_ROW_FIRST && wk_row_format(&stored, ROW_FORMAT)) {
            *value = wk_cursor_rest(&stored);
            return true;
        }
    }
    return false;
}

void wk_later_put_row(struct wk_buf *rows, uint8_t table, wkim_slice key, wkim_slice value)
{
    wk_buf_varint(rows, 1 + key.n);
    wk_buf_u8(rows, table);
    wk_buf_bytes(rows, key.p, key.n);
    wk_buf_varint(rows, 1 + value.n);
    wk_buf_u8(rows, ROW_FORMAT);
    wk_buf_bytes(rows, value.p, value.n);
}
