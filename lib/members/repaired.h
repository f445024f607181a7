/* How nodes tell each other that a log is shorter than they may remember. */
#ifndef WK_MEMBERS_REPAIRED_H
#define WK_MEMBERS_REPAIRED_H

/* Instead of a log position, in the hello of a node whose log `repair-data` has written anew.  Its
 * replicas are marked as lossy, so it need not be excluded like a restored copy.  No log has this
 * position. */
#define WK_MEMBERS_LOG_REPAIRED 1U

/* Every refusal of restored data has these words, by which the verdict recognizes it. */
#define WK_MEMBERS_OLD_COPY "an old copy of"
/* Every release refuses a directory that a recovery has given up with these words. */
#define WK_MEMBERS_GIVEN_UP "`wkim-server recover` has given up this data"
#endif
