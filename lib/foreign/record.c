/* Record files: blocks of 32 KiB with chunks, each with a checksum; a record is one chunk or
 * several in a row.
 *
 * chunk = crc u32 | length u16 | type u8 | [types 5 to 8: number of the log u32] | data; little
 * endian.  Types 1 and 5: a whole record, 2 and 6: its first part, 3 and 7: one between, 4 and 8:
 * the last one. */
#include "foreign/internal.h"
#include "base/hash.h"

#define BLOCK 32768u
#define HEAD 7u
#define HEAD_NUMBERED 11u

enum record_part { PART_WHOLE = 1, PART_FIRST = 2, PART_MIDDLE = 3, PART_LAST = 0 };

struct chunk {
    uint8_t part; /* enum record_part */
    size_t data, n;
};

static uint32_t record_u32(const uint8_t *p)
{
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

static uint32_t record_sum(const uint8_t *p, size_t n)
{
    const uint32_t c = wk_crc32c(0, p, n);
    return (c >> 15 | c << 17) + 0xa282ead8u;
}

/* The chunk at `at`, which has its head in the file; false: there is none. */
static bool record_chunk(const struct foreign_records *r, size_t at, struct chunk *out)
{
    const uint8_t *p = r->p + at;
    const size_t left = BLOCK - at % BLOCK, n = (size_t)p[4] | (size_t)p[5] << 8;
    const uint8_t kind = p[6];
    const size_t head = kind > 4 ? HEAD_NUMBERED : HEAD;

    if (kind == 0 || kind > 8 || head + n > left || head + n > r->n - at)
        return false;
    if (record_u32(p) != record_sum(p + 6, head + n - 6))
        return false;
    if (kind > 4 && r->numbered && record_u32(p + HEAD) != r->number)
        return false;
    *out = (struct chunk){ kind % 4, at + head, n };
    return true;
}

/* What a crash left half written has nothing behind it. */
static bool record_goes_on(const struct foreign_records *r, size_t at)
{
    struct chunk c;

    for (at = (at / BLOCK + 1) * BLOCK; r->n >= HEAD && at <= r->n - HEAD; at += BLOCK) {
        if (record_chunk(r, at, &c))
            return true;
    }
    return false;
}

/* An empty chunk without a checksum that has the number of the next log. */
static bool record_is_end_mark(const struct foreign_records *r)
{
    static const uint8_t head[HEAD] = { [6] = 5 };

    return r->n - r->at >= HEAD_NUMBERED && memcmp(r->p + r->at, head, HEAD) == 0 &&
           record_u32(r->p + r->at + HEAD) == r->number + 1;
}

/* To the next chunk; false: the file ends. */
static bool record_skip_rest(struct foreign_records *r)
{
    for (;;) {
        const size_t left = BLOCK - r->at % BLOCK;
        if (r->at >= r->n || r->n - r->at < HEAD)
            return false;
        if (left >= HEAD_NUMBERED || (left >= HEAD && r->p[r->at + 6] != 0))
            return true;
        r->at += left;
    }
}

bool foreign_records_next(struct foreign_records *r, wkim_slice *out)
{
    size_t start = 0, n = 0;
    struct chunk c;

    for (bool open = false; record_skip_rest(r);) {
        const bool whole = record_chunk(r, r->at, &c);
        if (!whole || open != (c.part == PART_MIDDLE || c.part == PART_LAST)) {
            r->closed = !open && record_is_end_mark(r);
            r->damaged = record_goes_on(r, r->at);
            break;
        }
        r->at = c.data + c.n;
        if (!open)
            start = c.data;
        else if (c.n)
            memmove(r->p + start + n, r->p + c.data, c.n);
        n += c.n;
        if (c.part == PART_WHOLE || c.part == PART_LAST) {
            *out = wk_slice(r->p + start, n);
            return true;
        }
        open = true;
    }
    r->at = r->n;
    return false;
}
