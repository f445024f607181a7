/* The topic of a reply: "re:" and the sequence number of its root, in plain decimals. */
#ifndef WK_PROTO_TOPIC_H
#define WK_PROTO_TOPIC_H
#include <wkim/types.h>

#define WK_TOPIC_REPLY "re:"

/* The root that the topic names.  0: it is another topic. */
uint64_t wk_topic_root(wkim_slice topic);
#endif
