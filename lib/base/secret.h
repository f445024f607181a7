/* The one reader of files that hold a secret or a key.  They are UTF-8.  Editors and shells add
 * byte order marks, blanks and line breaks, none of which may turn it into another secret. */
#ifndef WK_BASE_SECRET_H
#define WK_BASE_SECRET_H
#include "base/buf.h"

#define WK_SECRET_BYTES_MAX ((size_t)1 << 20)
#define WK_SECRET_WAIT_S 5 /* for the writer of a pipe */

struct wk_secret_file {
    wkim_slice raw;  /* the file as it is */
    wkim_slice text; /* without byte order mark and surrounding white space; not yet checked */
    struct wk_buf file;
};

/* Blocks.  False leaves the cause in errno: ETIME for a pipe whose writer has not come or finished
 * in time.  Call wk_secret_file_fini in either case. */
bool wk_secret_file_read(struct wk_secret_file *s, const char *path);
void wk_secret_file_fini(struct wk_secret_file *s); /* wipes the memory */

wkim_slice wk_secret_skip_bom(wkim_slice text); /* that of UTF-8 */
wkim_slice wk_secret_trim(wkim_slice text);     /* also drops surrounding white space */
/* NULL for UTF-8 text.  Otherwise the cause, which continues a sentence: "is not UTF-8 text". */
const char *wk_secret_text_problem(wkim_slice text);
/* The same, but the text must also be one line that is not empty. */
const char *wk_secret_line_problem(wkim_slice text);
#endif
