/* What an event will read (cluster/prefetch.h): its message, its stream and its receivers. */
#include "im/event/internal.h"
#include "im/channel/load.h"
#include "im/channel/msgno.h"
#include "im/message/message.h"
#include "im/parent.h"

static void prefetch_stream(struct im_slot *is, const struct wk_channel_key *key, wkim_slice name)
{
    struct im_stream *st;

    if (im_stream_load(is, key, name, &st) == WKIM_OK)
        im_stream_free(st);
}

void im_event_prefetch(struct im_slot *is, wkim_slice in)
{
    uint8_t name[IM_STREAM_NAME_BYTES];
    struct im_event e;

    if (im_event_decode(&e, in) != WKIM_OK)
        return;
    const struct im_event_target t = im_event_target_of(&e);
    struct wk_thread_id room;
    const struct wk_channel_key chat = im_parent_key(&t.key, &room);
    const wkim_channel_id id = im_key_id(&chat);
    if (!wk_channel_id_fits(&id))
        return;
    (void)im_channel_want(is, &(struct wk_channel_key){ chat.type, id.base },
                          im_receiver_parts(is->im, chat.type));
    if (chat.type != t.key.type)
        (void)im_channel_want(is, &t.key, 0);
    if (im_cache_running(is, &t))
        return;
    prefetch_stream(is, &t.key, t.client_msg_no);
    struct im_channel *ch = im_channel_want(is, &t.key, IM_PART_MSGNOS);
    if (!ch || !ch->last_seq)
        return;
    const uint64_t seq = im_msgno_prefetch(is, ch, t.client_msg_no);
    im_msgno_prefetch_visit(is, ch, seq);
    if (seq || e.old_seq)
        prefetch_stream(is, &t.key, im_stream_name(name, seq ? seq : e.old_seq));
}
