/* The version of these headers.  The library tells its own with wkim_version(). */
#ifndef WKIM_VERSION_H
#define WKIM_VERSION_H

#define WKIM_VERSION_MAJOR 0
#define WKIM_VERSION_MINOR 11
#define WKIM_VERSION_PATCH 0
/* Grows with every version: #if WKIM_VERSION_NUMBER >= 10203 asks for 1.2.3. */
#define WKIM_VERSION_NUMBER \
    (WKIM_VERSION_MAJOR * 10000 + WKIM_VERSION_MINOR * 100 + WKIM_VERSION_PATCH)
/* The highest feature level that this version supports; see wkim_node_level. */
#define WKIM_FEATURE_LEVEL 10

#endif
