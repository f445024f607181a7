/* The tables of version 2 and the folders of its nodes; for lib/foreign only. */
#ifndef WK_FOREIGN_FOLDER_H
#define WK_FOREIGN_FOLDER_H
#include <jansson.h>
#include "foreign/foreign.h"
#include "foreign/internal.h"

/* First byte of a key.  Key = table, 1, part, 0, ...; part 1: rows, 2: indexes, 4: others. */
enum foreign_table_id {
    TABLE_MESSAGE = 0x01,
    TABLE_USER = 0x02,
    TABLE_DEVICE = 0x03,
    TABLE_SUBSCRIBER = 0x04,
    TABLE_CHANNEL = 0x06,
    TABLE_DENY = 0x07,
    TABLE_ALLOW = 0x08,
    TABLE_CONVERSATION = 0x09,
    TABLE_PLACEMENT = 0x0b,
    TABLE_SYSTEM_UID = 0x10,
    TABLE_PLUGIN = 0x15,
    TABLE_PLUGIN_USER = 0x16,
    TABLE_EVENT = 0x19
};

/* ---- rows.c: entries of a table -> rows ------------------------------------------------------ */
#define FOREIGN_COLUMNS 32
struct foreign_row {
    uint8_t key[16];             /* primary key */
    uint32_t has;                /* bits 1 << column */
    wkim_slice column[FOREIGN_COLUMNS];
};
static inline bool foreign_row_has(const struct foreign_row *r, unsigned column)
{
    return r->has & 1u << column;
}
struct foreign_rows {
    struct foreign_scan *scan;
    uint8_t prefix[12];          /* of the keys that are wanted */
    size_t prefix_n, key_n;      /* key_n: bytes of the primary key */
    bool held;                   /* key and value were read and not used */
    wkim_slice key, value;
    struct wk_buf bytes;
    struct foreign_row row;
};
int foreign_rows_init(struct foreign_rows *r, struct foreign_store *s);
void foreign_rows_fini(struct foreign_rows *r);
/* Rows of the table, of key_n bytes of primary key, that begin with `begin`, from `from` on. */
int foreign_rows_seek(struct foreign_rows *r, uint8_t table, size_t key_n, wkim_slice begin,
                      uint64_t from);
int foreign_rows_next(struct foreign_rows *r); /* 1: r->row, borrowed until the next call */
uint64_t foreign_number(wkim_slice s);         /* big endian, of any length */
static inline uint64_t foreign_column(const struct foreign_row *r, unsigned column)
{
    return foreign_number(r->column[column]); /* 0 where it is missing */
}

/* ---- ids.c: from the hash of a channel to its id --------------------------------------------- */
struct foreign_ids {
    struct foreign_id {
        uint64_t hash;
        uint32_t at, n;
        uint8_t type, state;
    } *slots;
    size_t cap, count, unknown;
    struct wk_buf texts;
};
uint64_t foreign_channel_hash(wkim_slice id, uint8_t type);
int foreign_ids_want(struct foreign_ids *ids, uint64_t hash);
void foreign_ids_offer(struct foreign_ids *ids, uint64_t hash, wkim_slice id, uint8_t type);
bool foreign_ids_get(const struct foreign_ids *ids, uint64_t hash, wkim_slice *id, uint8_t *type);
bool foreign_ids_asks(const struct foreign_ids *ids, size_t at); /* at < cap: it has no id yet */
void foreign_ids_fini(struct foreign_ids *ids);

/* ---- folder.c -------------------------------------------------------------------------------- */
struct foreign_shard {
    uint32_t number;
    struct foreign_store *store;
    struct foreign_rows rows;
    struct foreign_scan *look; /* for single keys beside the rows */
};
struct foreign_node {
    char *path;
    struct foreign_shard *shards;
    size_t n_shards;
    json_t *document; /* of the old cluster */
    json_t *pending;  /* conversations that were only in memory; NULL: no orderly stop wrote them */
    uint64_t *applied; /* by slot; NULL with one node */
};
struct wk_foreign {
    struct wk_foreign_options opt;
    struct foreign_node *nodes;
    size_t n_nodes;
    uint32_t slots;
    struct foreign_ids ids;
    double done; /* of the messages, 0 to 1 */
};
/* The value of one key: 1, 0 when there is none; borrowed until the next look. */
int foreign_look(struct foreign_shard *s, wkim_slice key, wkim_slice *value);

/* Rows of one table, of every node. */
struct foreign_rows_of {
    uint8_t table, key_n;
    bool first_shard; /* the others have no such rows that count */
    int (*each)(void *arg, size_t node, const struct foreign_row *r);
};
int foreign_each_row(struct wk_foreign *f, const struct foreign_rows_of *t, void *arg);

/* ---- complete.c: signs that data are missing.  Each returns what foreign_lost does ----------- */
/* Tells opt.lost and is WKIM_OK; without that WKIM_ECORRUPT. */
int foreign_lost(const struct wk_foreign *f, wkim_error *err, const char *path, const char *fmt,
                 ...) __attribute__((format(printf, 4, 5)));
struct foreign_sample { /* the hash that chose the shard of some key, and that shard */
    uint64_t hash;
    uint32_t shard;
};
/* last: the highest number of a shard in the folder `path`. */
int foreign_check_shard_count(const struct wk_foreign *f, const char *path, uint32_t last,
                              const struct wk_buf *samples, wkim_error *err);
int foreign_check_node(const struct wk_foreign *f, struct foreign_node *n, wkim_error *err);
/* newest: the node with the newest document. */
int foreign_check_cluster(const struct wk_foreign *f, const struct foreign_node *newest,
                          wkim_error *err);

/* ---- names.c: hashes -> ids ------------------------------------------------------------------ */
int foreign_resolve(struct wk_foreign *f);    /* hashes that are wanted */
int foreign_name_lists(struct wk_foreign *f); /* of all channels with members */
void foreign_name(const struct foreign_ids *ids, uint64_t hash, struct wk_item *item);

/* ---- read.c, messages.c, conversations.c ----------------------------------------------------- */
struct foreign_reading {
    struct wk_foreign *f;
    const struct wk_foreign_reader *r;
    struct wk_buf nameless; /* struct foreign_head: no message tells their channels */
};
struct foreign_head {
    uint64_t hash, last;
};
/* Whether the rows under the key (a uid, the id of a channel) are taken from this node: the one
 * that has most of what was decided about them.  Rows of several nodes are never united, or deleted
 * ones would return. */
bool foreign_is_source(const struct wk_foreign *f, size_t node, wkim_slice key);
int foreign_has_log(const struct wk_foreign *f, uint64_t hash); /* 1, 0, or why not known */
int foreign_read_logs(struct foreign_reading *g);
int foreign_read_conversations(struct foreign_reading *g);
#endif
