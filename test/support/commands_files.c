/* Commands about a few files of the group g0, which its messages and edits name now and then. */
#include "commands.h"

#include <stdio.h>

#include "im/files/file_records.h"
#include "proto/routing.h"
#include "proto/thread_id.h"

#define FILES 6
#define STEPS_MAX 4

static const struct wk_channel_key group = { WKIM_CHANNEL_GROUP, { (const uint8_t *)"g0", 2 } };

static wkim_slice files_id(char id[IM_FILE_ID_BYTES + 1], uint64_t number)
{
    im_file_uploader_part(id, number % 2 ? WK_LIT("u1") : WK_LIT("u0"));
    id[IM_FILE_PART] = '/';
    im_file_channel_part(id + IM_FILE_CHANNEL_AT, &group);
    (void)snprintf(id + IM_FILE_RANDOM_AT - 1, IM_FILE_PART + 2, "/%032x",
                   (unsigned)number % FILES);
    return wk_slice(id, IM_FILE_ID_BYTES);
}

static void files_payload(uint64_t number, struct wk_buf *out)
{
    char id[IM_FILE_ID_BYTES + 1];

    for (uint64_t i = 0; i <= number % 2; i++)
        wk_buf_printf(out, "%s ", (const char *)files_id(id, number / 2 + i).p);
}

void commands_send_encode(const struct commands *c, struct wk_buf *out, struct im_send_head h,
                          struct wk_record r)
{
    struct wk_buf files = WK_BUF_INIT, routing = WK_BUF_INIT;
    struct wk_thread_name thread;

    if (c->threads && r.message_id % 5 == 0) {
        h.in_thread = true;
        h.root_seq = 1 + (uint64_t)r.message_id * 7 % 79; /* It also serves as the root's id. */
        r.channel_type = WKIM_CHANNEL_THREAD;
        r.channel_id = wk_thread_id_write(&thread, group.type, group.id, h.root_seq);
    }
    if (r.channel_type == WKIM_CHANNEL_AGENT_GROUP && r.message_id % 4) {
        wk_routing_encode(&routing,
                          &(struct wk_routing){ .turn = WK_TURN_AGENT, .reports_loop = true });
        r.routing = wk_buf_slice(&routing);
    }
    if (r.message_id % 16 == 3 || r.message_id % 16 == 6) {
        files_payload((uint64_t)r.message_id / 16, &files);
        r.payload = wk_buf_slice(&files);
    }
    im_send_encode(out, &h, &r);
    wk_buf_fini(&routing);
    wk_buf_fini(&files);
}

void commands_edit_payload(uint64_t number, struct wk_buf *out)
{
    if (number % 3)
        files_payload(number / 3, out);
    else
        wk_buf_printf(out, "{\"mention\":{\"all\":1}}");
}

void commands_file_add(struct commands *c, struct wk_buf *out)
{
    char id[IM_FILE_ID_BYTES + 1];
    struct im_file_add add = { .key = group, .bytes = 5, .created_ms = c->now_ms };

    add.id = files_id(id, commands_roll(c, FILES));
    add.state = (uint8_t)(commands_roll(c, 3) ? 1 + commands_roll(c, 2) : commands_roll(c, 9));
    add.content_type = commands_roll(c, 2) ? WK_LIT("image/png") : WK_LIT("a/b");
    add.upload_until_ms = commands_roll(c, 4) ? 0 : c->now_ms + 1000;
    add.seq = commands_roll(c, 2) * commands_roll(c, 20);
    im_file_add_encode(out, &add);
}

void commands_file_end(struct commands *c, struct wk_buf *out)
{
    char id[IM_FILE_ID_BYTES + 1];
    struct im_file_end end = { .id = files_id(id, commands_roll(c, FILES)) };

    end.erased = commands_roll(c, 2);
    im_file_end_encode(out, &end);
}

struct steps {
    struct commands *c;
    struct wk_buf *out;
    unsigned n;
};

static int files_add_step(void *arg, wkim_slice key, wkim_slice value)
{
    struct steps *s = arg;
    struct im_file_step step = { .entry = key, .now_ms = s->c->now_ms };
    struct wk_buf bytes = WK_BUF_INIT;
    (void)value;

    step.action = (uint8_t)commands_roll(s->c, 10);
    step.seq = commands_roll(s->c, 20);
    im_file_step_encode(&bytes, &step);
    wk_buf_str(s->out, wk_buf_slice(&bytes));
    wk_buf_fini(&bytes);
    return ++s->n == STEPS_MAX;
}

void commands_file_steps(struct commands *c, struct wk_buf *out)
{
    const uint8_t queue = (uint8_t)commands_roll(c, IM_FILE_QUEUES);

    if (c->store)
        (void)wk_row_scan(c->store, 0, IM_TABLE_FILE_QUEUE, WK_LIT(""), wk_slice(&queue, 1),
                          files_add_step, &(struct steps){ c, out, 0 });
}
