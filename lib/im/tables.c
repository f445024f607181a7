/* Compile-time checks of tables.def: no empty column, no number twice, no store table left out. */
#include "im/internal.h"
#include "store/key.h"

#define STATED(rule) (sizeof(rule) > 1)
#define STORE_TABLE(name, export, import, erasure, deletion, feed, end)                            \
    _Static_assert(STATED(#export) && STATED(#import) && STATED(#erasure) && STATED(#deletion) &&  \
                       STATED(#feed) && STATED(#end),                                              \
                   #name " lacks a rule");
#define IM_TABLE(name, number, export, import, erasure, deletion, feed, end)                       \
    enum { TABLE_NUMBER_##number };                                                                \
    _Static_assert(STATED(#export) && STATED(#import) && STATED(#erasure) && STATED(#deletion) &&  \
                       STATED(#feed) && STATED(#end),                                              \
                   #name " lacks a rule");
#include "im/tables.def"

#pragma GCC diagnostic error "-Wswitch"
__attribute__((unused)) static void tables_cover_the_store(enum wk_table table)
{
    switch (table) {
#define IM_TABLE(...)
#define STORE_TABLE(name, ...) case WK_TABLE_##name:
#include "im/tables.def"
    case WK_TABLE_ROW_FIRST: break;
    }
}
