/* The keys of rows that belong to a channel. */
#include "im/channel/revision.h"

/* The prefix has the bytes of im_channel_key_encode; the length needs two bytes at most. */
wkim_slice im_key_with_name(struct wk_key *k, const struct wk_channel_key *ch, wkim_slice name)
{
    k->n = 0;
    k->rc = WKIM_OK;
    wk_key_u8(k, ch->type);
    if (ch->id.n >= 0x80)
        wk_key_u8(k, (uint8_t)(ch->id.n | 0x80));
    wk_key_u8(k, (uint8_t)(ch->id.n >= 0x80 ? ch->id.n >> 7 : ch->id.n));
    wk_key_tail(k, ch->id);
    wk_key_tail(k, name);
    return wk_key_slice(k);
}

wkim_slice im_key_with_number(struct wk_key *k, const struct wk_channel_key *ch, uint64_t number)
{
    const uint64_t bytes = htobe64(number);

    return im_key_with_name(k, ch, wk_slice(&bytes, sizeof(bytes)));
}

wkim_slice im_key_of_reaction(struct wk_key *k, const struct wk_channel_key *ch, uint64_t seq,
                              wkim_slice emoji, wkim_slice uid)
{
    (void)im_key_with_number(k, ch, seq);
    wk_key_u8(k, (uint8_t)emoji.n);
    wk_key_tail(k, emoji);
    wk_key_tail(k, uid);
    return wk_key_slice(k);
}
