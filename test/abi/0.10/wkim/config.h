#ifndef WKIM_CONFIG_H
#define WKIM_CONFIG_H
#include <wkim/error.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_config wkim_config;
enum wkim_config_source {
    WKIM_SOURCE_DEFAULT = 0,
    WKIM_SOURCE_FILE = 1,
    WKIM_SOURCE_ENV = 2,
    WKIM_SOURCE_FLAG = 3
};
WKIM_API int wkim_config_new(wkim_config **out);
WKIM_API void wkim_config_free(wkim_config *c);
WKIM_API int wkim_config_set(wkim_config *c, const char *key, const char *value, int source,
                             const char *where);
WKIM_API int wkim_config_add(wkim_config *c, const char *key, const char *item, int source,
                             const char *where);
WKIM_API const char *wkim_config_get(const wkim_config *c, const char *key);
WKIM_API int64_t wkim_config_int(const wkim_config *c, const char *key);
WKIM_API size_t wkim_config_list(const wkim_config *c, const char *key, size_t i,
                                 const char **item);
WKIM_API int wkim_config_is_set(const wkim_config *c, const char *key);
WKIM_API int wkim_config_check(const wkim_config *c,
                               void (*report)(void *user, int level, const char *text), void *user);
WKIM_API int wkim_config_key(size_t i, const char **key, const char **type, const char **def,
                             const char **text, int *effect);
enum wkim_config_load_flag {
    WKIM_LOAD_ENV = 1,
    WKIM_LOAD_OPTIONAL = 2,
    WKIM_LOAD_NO_CERTIFICATES = 4,
    WKIM_LOAD_ALL_CERTIFICATES = 8,
    WKIM_LOAD_FOR_SERVER = 16
};
typedef void (*wkim_config_report_fn)(void *user, int level, const char *text);
WKIM_API int wkim_config_load(wkim_config *c, const char *path, uint32_t flags,
                              wkim_config_report_fn report, void *user);
WKIM_API int wkim_config_show(const wkim_config *c, const char *key, char **out);
WKIM_API int wkim_password_hash(wkim_slice password, char **out);
#ifdef __cplusplus
}
#endif
#endif
