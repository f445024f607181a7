/* The table in which the pages of a catch-up leave their bookmarks (bookmark.c). */
#ifndef WK_IM_CONVERSATION_BOOKMARK_H
#define WK_IM_CONVERSATION_BOOKMARK_H

#define IM_BOOKMARKS_BYTES (16U << 20) /* of a node: about 80,000 pages, the oldest first out */
#endif
