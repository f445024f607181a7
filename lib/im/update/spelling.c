#include "im/update/spelling.h"

#include <stdlib.h>

#include "im/channel/revision.h"
#include "im/channel/revision_rows.h"

#define SELECTOR_BYTES 3

/* Skips U+FE0E and U+FE0F.  Apply depends on this, so it uses no Unicode tables. */
static size_t spelling_skip(wkim_slice s, size_t at)
{
    while (s.n - at >= SELECTOR_BYTES && s.p[at] == 0xef && s.p[at + 1] == 0xb8 &&
           (s.p[at + 2] | 1) == 0x8f)
        at += SELECTOR_BYTES;
    return at;
}

static bool spelling_same(wkim_slice a, wkim_slice b)
{
    for (size_t i = 0, k = 0;; i++, k++) {
        i = spelling_skip(a, i);
        k = spelling_skip(b, k);
        if (i == a.n || k == b.n || a.p[i] != b.p[k])
            return i == a.n && k == b.n;
    }
}

wkim_slice im_spelling_next(struct wk_cursor *counts, wkim_slice emoji)
{
    struct im_reaction_count listed;

    while (im_reaction_count_next(&listed, counts)) {
        if (spelling_same(listed.emoji, emoji))
            return listed.emoji;
    }
    return wk_slice(NULL, 0);
}

/* The blocks of emoji and of what joins them.  Letters in circles and squares are left out. */
static bool spelling_is_emoji(uint32_t code_point)
{
    static const uint32_t blocks[][2] = { { 0x200d, 0x200d },  { 0x20e3, 0x20e3 },
                                          { 0x2190, 0x21ff },  { 0x2300, 0x23ff },
                                          { 0x25a0, 0x27bf },  { 0x2b00, 0x2bff },
                                          { 0xfe0e, 0xfe0f },  { 0x1f300, 0x1faff },
                                          { 0xe0020, 0xe007f } };

    for (size_t i = 0; i < sizeof(blocks) / sizeof(blocks[0]); i++) {
        if (code_point >= blocks[i][0] && code_point <= blocks[i][1])
            return true;
    }
    return false;
}

bool im_spelling_is_words(wkim_slice reaction)
{
    size_t others = 0;

    for (size_t at = 0; at < reaction.n;) {
        const size_t length = wk_utf8_length(reaction.p + at, reaction.n - at);
        uint32_t code_point = length > 1 ? reaction.p[at] & (0x7fu >> length) : 0;

        for (size_t i = 1; i < length; i++)
            code_point = code_point << 6 | (reaction.p[at + i] & 0x3fu);
        others += !spelling_is_emoji(code_point);
        at += length ? length : 1;
    }
    return others > 2;
}

static int spelling_collect(void *arg, wkim_slice key, wkim_slice value)
{
    struct im_reactors *r = arg;
    struct im_update u;
    const int rc = im_update_of_row(&u, IM_TABLE_REACTION, key, value);

    if (rc != WKIM_OK)
        return rc;
    u.uid.p = wk_arena_dup(&r->arena, u.uid.p, u.uid.n);
    wk_buf_bytes(&r->memory, &u.uid, sizeof(u.uid));
    return u.uid.p && !r->memory.oom ? --r->left == 0 : WKIM_ENOMEM;
}

int im_reactors_load(struct im_reactors *out, struct im_slot *is, const struct wk_channel_key *key,
                     uint64_t seq, wkim_slice counts, wkim_slice emoji)
{
    struct wk_cursor c = wk_cursor(counts);
    struct wk_key prefix, from;
    int rc = WKIM_OK;

    for (wkim_slice spelling; rc >= 0 && (spelling = im_spelling_next(&c, emoji)).n;) {
        out->left = out->per_spelling;
        rc = wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_REACTION,
                         im_key_of_reaction(&prefix, key, seq, spelling, WK_LIT("")),
                         im_key_of_reaction(&from, key, seq, spelling, out->from), spelling_collect,
                         out);
    }
    const size_t n = rc >= 0 ? out->memory.n / sizeof(wkim_slice) : 0;
    out->uids = (void *)out->memory.p;
    if (n)
        qsort(out->uids, n, sizeof(wkim_slice), wk_slice_order);
    for (size_t i = 0; i < n; i++)
        if (!out->n || !wk_slice_eq(out->uids[i], out->uids[out->n - 1]))
            out->uids[out->n++] = out->uids[i];
    return rc < 0 ? rc : WKIM_OK;
}

void im_reactors_fini(struct im_reactors *r)
{
    wk_arena_fini(&r->arena);
    wk_buf_fini(&r->memory);
}
