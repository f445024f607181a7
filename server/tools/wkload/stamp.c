#include "wkload.h"

#include <string.h>

static const char digits[] = "0123456789abcdef";

static void put(uint8_t *out, uint64_t v, uint32_t chars)
{
    while (chars-- > 0) {
        out[chars] = (uint8_t)digits[v & 15u];
        v >>= 4;
    }
}

static int get(const uint8_t *in, uint32_t chars, uint64_t *v)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < chars; i++) {
        uint8_t c = in[i];
        if (c >= '0' && c <= '9')
            sum = sum << 4 | (uint64_t)(c - '0');
        else if (c >= 'a' && c <= 'f')
            sum = sum << 4 | (uint64_t)(c - 'a' + 10);
        else
            return -1;
    }
    *v = sum;
    return 0;
}

void stamp_write(const struct stamp *s, uint8_t out[STAMP_CHARS])
{
    put(out, s->run, 6);
    put(out + 6, s->sender, 8);
    put(out + 14, s->counter, 8);
    put(out + 22, s->intended_us, 10);
}

int stamp_read(struct stamp *s, wkim_slice text)
{
    uint64_t run, sender, counter, intended;

    if (text.n != STAMP_CHARS || get(text.p, 6, &run) || get(text.p + 6, 8, &sender) ||
        get(text.p + 14, 8, &counter) || get(text.p + 22, 10, &intended))
        return -1;
    s->run = (uint32_t)run;
    s->sender = (uint32_t)sender;
    s->counter = (uint32_t)counter;
    s->intended_us = intended;
    return 0;
}

/* Neighbouring messages start at different places of the pool, so that storage cannot compress one
 * by another. */
static const uint8_t *stamp_filler(const struct load *l, const struct stamp *s)
{
    uint32_t at = (s->counter * 2654435761u + s->sender * 40503u) >> 16;

    return l->filler + at % FILLER_BYTES;
}

/* Eight words of five letters, out of 16,384.  As in a language, a word's frequency falls with its
 * rank, which decides what indexing costs. */
static uint8_t *stamp_words(const struct stamp *s, uint8_t *out)
{
    uint64_t x = (uint64_t)s->sender << 32 | s->counter;

    for (int word = 0; word < 8; word++) {
        x = (x ^ x >> 29) * 6364136223846793005u + 1442695040888963407u;
        const uint32_t rank = (uint32_t)(x >> 50) >> (x >> 32) % 14;
        uint32_t letters = rank * 2654435761u;

        if (word)
            *out++ = ' ';
        for (int i = 0; i < 5; i++, letters /= 26)
            *out++ = (uint8_t)('a' + letters % 26);
    }
    return out;
}

void stamp_payload(const struct load *l, const struct stamp *s, uint8_t *out)
{
    static const char head[] = "{\"type\":1,\"content\":\"", middle[] = "\",\"filler\":\"";
    const uint32_t size = l->options.size;

    stamp_write(s, out);
    memcpy(out + STAMP_CHARS, stamp_filler(l, s), size - STAMP_CHARS);
    if (!l->options.text)
        return;
    memcpy(out, head, sizeof(head) - 1);
    memcpy(stamp_words(s, out + sizeof(head) - 1), middle, sizeof(middle) - 1);
    out[size - 2] = '"';
    out[size - 1] = '}';
}
