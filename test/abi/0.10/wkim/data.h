#ifndef WKIM_DATA_H
#define WKIM_DATA_H
#include <wkim/error.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef void (*wkim_data_fn)(void *user, const char *text);
WKIM_API int wkim_data_check(const char *data_dir, wkim_data_fn tell, void *user);
WKIM_API int wkim_data_repair(const char *data_dir, wkim_data_fn tell, void *user);
WKIM_API int wkim_data_repair_lossy(const char *data_dir, wkim_data_fn tell, void *user);
#ifdef __cplusplus
}
#endif
#endif
