/* The topic of a reply: "re:" and the sequence number of its root, in plain decimals. */
#ifndef WK_PROTO_TOPIC_H
#define WK_PROTO_TOPIC_H
#include <wkim/types.h>

#define WK_TOPIC_REPLY "re:"

/* The root that the topic names.  0: it is another topic. */
uint64_t wk_topic_root(wkim_slice topic);
/* The setting with which a message is stored.  A binary RECV carries the topic only with
 * WKIM_SETTING_TOPIC, so a reply gets that bit even if its sender left it out. */
uint8_t wk_topic_setting(wkim_slice topic, uint8_t setting);
#endif
