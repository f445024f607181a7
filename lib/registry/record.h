/* A node's entry in etcd or ZooKeeper: <directory>/<host:port>, with a JSON value for operators. */
#ifndef WK_REGISTRY_RECORD_H
#define WK_REGISTRY_RECORD_H

#include "registry/driver.h"

#define WK_RECORD_DIRECTORY_BYTES 256
#define WK_RECORD_BYTES 600

struct wk_registration {
    char key[WK_RECORD_BYTES]; /* empty: the node does not know its address yet */
    char value[WK_RECORD_BYTES];
    bool complete; /* the node has an address and belongs to a cluster */
};

/* Reads the directory from a configuration key and removes trailing slashes. */
int wk_record_directory(char out[WK_RECORD_DIRECTORY_BYTES], const wkim_config *config,
                        const char *key);
int wk_record_make(struct wk_registration *out, const struct wk_registry_host *host,
                   const char *directory);
/* The time until the registration has to be renewed or completed. */
uint64_t wk_record_renew_ms(const struct wk_registration *record, const wkim_config *config);
/* Appends the name of an entry to the array if it has the form host:port. */
int wk_record_collect(json_t *addresses, const char *name);

#endif
