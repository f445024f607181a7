/* A growing array of bytes. It starts zeroed, and its owner frees `bytes`. */
#ifndef WKIM_MIRROR_BUFFER_H
#define WKIM_MIRROR_BUFFER_H

#include <endian.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

struct buffer {
    char *bytes;
    size_t size, capacity;
};

/* Exits if an allocation failed; the next start resumes from the stored cursors. */
void *allocated(void *pointer);

/* Adds `size` bytes for the caller to fill. Earlier pointers into the buffer become invalid. */
static inline void *buffer_extend(struct buffer *b, size_t size)
{
    if (size >= b->capacity - b->size) {
        b->capacity = 2 * (b->size + size) + 256;
        b->bytes = allocated(realloc(b->bytes, b->capacity));
    }
    b->size += size;
    return b->bytes + b->size - size;
}

static inline void buffer_put(struct buffer *b, const void *bytes, size_t size)
{
    memcpy(buffer_extend(b, size), bytes, size);
}

/* Appends the lowest `size` bytes of the number, most significant first. */
static inline void buffer_put_number(struct buffer *b, uint64_t number, size_t size)
{
    const uint64_t bytes = htobe64(number);
    buffer_put(b, (const char *)&bytes + sizeof(bytes) - size, size);
}

#endif
