/* Log events of the node and the server: JSON lines in info.log, warn.log and error.log under
 * logger.dir, rotated by size, and readable lines on standard output.
 *
 * Threads: events from any thread; they are copied into a bounded buffer and written by a thread
 * for each output, so that no caller waits for a disk or a pipe.  When a buffer is full, lines are
 * dropped, and log_lines_dropped tells how many. */
#ifndef WK_SERVER_LOG_FILE_H
#define WK_SERVER_LOG_FILE_H

#include <wkim/node.h>

struct wk_log_file;

/* WKIM_OK, or an error with err filled (folder or file cannot be made).  Owned: wk_log_file_close,
 * which writes what is left, but waits only two seconds for each output. */
int wk_log_file_open(struct wk_log_file **out, const wkim_config *cfg, int no_stdout,
                     wkim_error *err);
void wk_log_file_close(struct wk_log_file *l);
void wk_log_file_reopen(struct wk_log_file *l); /* after the files were moved away */
int wk_log_file_level(const struct wk_log_file *l);
void wk_log_file_set_level(struct wk_log_file *l, int level); /* any time */
int wk_log_file_level_of(const wkim_config *cfg);
/* A wkim_log_fn; user is the wk_log_file. */
void wk_log_file_event(void *user, int level, const char *room, const char *event,
                       const char *fields);
void wk_log_file_say(struct wk_log_file *l, int level, const char *event, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

#endif
