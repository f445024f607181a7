/* What IM_CONV_SYNC and its kin share with their callers. */
#ifndef WK_IM_SYNC_REQUESTS_H
#define WK_IM_SYNC_REQUESTS_H

/* A bit of the byte only_unread, from feature level 6: conversations whose slot does not answer are
 * left out, and number[1] of the answer is 1 if there were any. */
#define IM_SYNC_PARTIAL 0x80U
#endif
