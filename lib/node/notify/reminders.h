/* The job that makes the reminders of unread chats (im/remind/README). */
#ifndef WK_NODE_NOTIFY_REMINDERS_H
#define WK_NODE_NOTIFY_REMINDERS_H
#include <wkim/node.h>

int wk_reminders_add(wkim_node *n); /* WKIM_OK or WKIM_ENOMEM */
#endif
