/* A newer export is a whole snapshot, numbered from 1.  Its numbers differ from the node's as soon
 * as a message was deleted in between, and the node's numbers can never be given out again.  So
 * each chat of the bundle is merged with the stored one, both in the order of time:
 *
 *   - a message that both have keeps its number, and is overwritten if its content differs;
 *   - a stored message that the export passes over is dropped;
 *   - at the first message that the node lacks, all later stored ones are dropped too, and the rest
 *     of the export is appended.  Usually there are no later ones.
 *
 * The result therefore has the export's order, whatever the node had.  The plan depends only on the
 * bundle and the store, and every state between two writes is one from which a new plan leads to
 * the same result.  That makes an interrupted import safe to repeat, and a dry run exact. */
#include "node/api/import_plan.h"

#include <inttypes.h>
#include <stdio.h>

#include "im/channel/roles.h"
#include "proto/topic.h"

#define BATCH_BYTES (256U << 10)
#define ID_OFFSETS (UINT64_C(1) << 22) /* the ids of one millisecond */

/* ---- chats ----------------------------------------------------------------------------------- */

static wkim_slice plan_name(struct import_plan *p, const struct wk_item *item)
{
    wk_buf_clear(&p->name);
    wk_buf_u8(&p->name, item->channel_type);
    wk_buf_bytes(&p->name, item->channel_id.p, item->channel_id.n);
    if (p->name.oom)
        p->i->rc = WKIM_ENOMEM;
    return wk_buf_slice(&p->name);
}

struct import_chat *import_chat_of(struct import_plan *p, const struct wk_item *item)
{
    struct wk_map_entry *e = wk_map_get(&p->chats, plan_name(p, item));

    return e ? WK_CONTAINER(e, struct import_chat, entry) : NULL;
}

struct import_chat *import_chat_next(const struct import_plan *p, struct import_chat *after)
{
    struct wk_map_entry *e = wk_map_next(&p->chats, after ? &after->entry : NULL);

    return e ? WK_CONTAINER(e, struct import_chat, entry) : NULL;
}

static int plan_want(struct import_plan *p, uint64_t fact)
{
    return import_seen_put(&p->wanted, fact, 1);
}

/* ---- numbers --------------------------------------------------------------------------------- */

uint64_t import_chat_seq(const struct import_chat *c, uint64_t bundle_seq)
{
    const struct import_run *runs = (const void *)c->runs.p;
    size_t low = 0, high = c->runs.n / sizeof(*runs);

    if (!bundle_seq || bundle_seq > c->read)
        return 0;
    WK_ASSERT(high && runs[0].from == 1);
    while (high - low > 1) {
        const size_t middle = (low + high) / 2;

        if (runs[middle].from <= bundle_seq)
            low = middle;
        else
            high = middle;
    }
    return runs[low].to + (bundle_seq - runs[low].from);
}

/* The next message of the bundle gets this number. */
static int plan_number(struct import_chat *c, uint64_t seq)
{
    const uint64_t before = import_chat_seq(c, c->read);
    const struct import_run run = { ++c->read, seq };

    WK_ASSERT(seq > before);
    if (!before || seq != before + 1)
        wk_buf_bytes(&c->runs, &run, sizeof(run));
    return c->runs.oom ? WKIM_ENOMEM : WKIM_OK;
}

static int plan_renumber_as(struct import_plan *p, const struct import_chat *c, uint64_t seq,
                            struct wk_item *message)
{
    const uint64_t root = wk_topic_root(message->topic);

    wk_buf_clear(&p->topic);
    wk_buf_clear(&p->payload);
    if (root && root < message->seq) {
        wk_buf_printf(&p->topic, WK_TOPIC_REPLY "%" PRIu64, import_chat_seq(c, root));
        message->topic = wk_buf_slice(&p->topic);
    }
    if (seq != message->seq)
        message->payload = import_move_files(&p->payload, message, message->payload, seq);
    message->seq = seq;
    return p->topic.oom || p->payload.oom ? WKIM_ENOMEM : WKIM_OK;
}

int import_renumber(struct import_plan *p, const struct import_chat *c, struct wk_item *message)
{
    return plan_renumber_as(p, c, import_chat_seq(c, message->seq), message);
}

/* ---- which messages are imported, and which are the same ------------------------------------- */

wkim_slice import_old_id(wkim_slice client_msg_no)
{
    size_t at = sizeof(IMPORT_NO_PREFIX) - 1;

    WK_ASSERT(client_msg_no.n > at);
    while (at < client_msg_no.n && client_msg_no.p[at] != '-')
        at++;
    return wk_slice(client_msg_no.p + at, client_msg_no.n - at);
}

/* No sender knows the id that its message is going to get, so nobody can send such a number. */
static bool plan_is_imported(wkim_slice client_msg_no, int64_t message_id)
{
    char prefix[40];
    const size_t n =
        (size_t)snprintf(prefix, sizeof(prefix), IMPORT_NO_PREFIX "%" PRIu64, (uint64_t)message_id);

    return client_msg_no.n >= n && memcmp(client_msg_no.p, prefix, n) == 0 &&
           (client_msg_no.n == n || client_msg_no.p[n] == '-');
}

/* An edit or recall on the node sets the digest, or raises the version 1 of an imported edit. */
static bool plan_was_changed(uint64_t version, wkim_slice original_digest)
{
    return version > 1 || original_digest.n;
}

static bool plan_is_same(const struct wk_record *r, const struct wk_item *message)
{
    const wkim_slice old_id = import_old_id(r->client_msg_no);

    return r->timestamp_ms == message->timestamp_ms &&
           wk_slice_eq(old_id, import_old_id(message->client_msg_no)) &&
           (old_id.n || wk_slice_eq(r->from_uid, message->from_uid));
}

static wkim_slice plan_from_mentions(wkim_slice payload)
{
    const wkim_slice name = WK_LIT("\"mention\"");
    const uint8_t *at = payload.n ? memmem(payload.p, payload.n, name.p, name.n) : NULL;

    return at ? wk_slice(at, payload.n - (size_t)(at - payload.p)) : WK_LIT("");
}

/* Overwriting a message removes none of its entries from the indexes of replies and mentions.  A
 * reply stays in its thread if the root is too old for the export. */
static bool plan_can_overwrite(const struct import_chat *c, const struct wk_record *r,
                               const struct wk_item *message)
{
    const uint64_t root = wk_topic_root(r->topic);
    const bool lacks_root = root && root <= c->kept_to && !message->topic.n;
    const wkim_slice mentions = plan_from_mentions(r->payload);

    return (lacks_root || wk_slice_eq(r->topic, message->topic)) &&
           (!mentions.n || wk_slice_eq(mentions, plan_from_mentions(message->payload)));
}

/* ---- the stored messages of the open chat ---------------------------------------------------- */

static int plan_collect(void *arg, uint64_t seq, wkim_slice record)
{
    struct import_plan *p = arg;

    wk_buf_str(&p->batch, record);
    p->next_seq = seq + 1;
    return p->batch.n >= BATCH_BYTES;
}

/* Shows the first stored message that is yet to be matched, and refuses the chat if it is not as an
 * import left it.  1; 0: there is none, or the chat is refused; an error. */
static int plan_peek(struct import_plan *p, struct wk_record *r)
{
    struct import_chat *c = p->open;

    if (!wk_cursor_left(&p->unmatched) && p->next_seq <= c->last && !c->refusal) {
        wk_buf_clear(&p->batch);
        const int rc = wk_message_scan(p->i->node->store, c->slot, &c->key, p->next_seq, c->last,
                                       false, plan_collect, p);
        if (rc < 0 || p->batch.oom)
            return rc < 0 ? rc : WKIM_ENOMEM;
        if (rc == 0)
            p->next_seq = c->last + 1;
        p->unmatched = wk_cursor(wk_buf_slice(&p->batch));
    }
    struct wk_cursor ahead = p->unmatched;
    if (!wk_cursor_left(&ahead) || c->refusal)
        return 0;
    if (wk_record_decode(r, wk_cursor_str(&ahead)) != WKIM_OK)
        return WKIM_ECORRUPT;
    c->has_messages = true;
    if (!plan_is_imported(r->client_msg_no, r->message_id))
        return import_chat_refuse(c, "somebody has written in it here", r->from_uid);
    if (plan_was_changed(r->version, r->original_digest))
        return import_chat_refuse(c, "a message was edited or recalled here", WK_LIT(""));
    return 1;
}

static void plan_note_loss(struct import_chat *c, const struct wk_record *r)
{
    struct wk_item message = import_chat_item(c, WK_ITEM_MESSAGE);

    message.seq = r->message_seq;
    c->loses_file = c->loses_file || import_names_file(&message, r->payload);
}

/* The export does not have r, the message that plan_peek has shown, in this place. */
static int plan_pass_over(struct import_plan *p, const struct wk_record *r)
{
    struct import_chat *c = p->open;
    const struct import_drop drop = { r->message_seq, wk_cursor_str(&p->unmatched).n };

    if (r->timestamp_ms < p->since_ms) {
        c->kept_to = r->message_seq;
        return WKIM_OK;
    }
    plan_note_loss(c, r);
    if (!c->drops.n)
        c->first_dropped_ms = r->timestamp_ms;
    c->last_dropped_ms = r->timestamp_ms;
    wk_buf_bytes(&c->drops, &drop, sizeof(drop));
    if (c->drops.oom)
        return WKIM_ENOMEM;
    if (!im_pins_has(&p->open_pins, r->message_seq))
        return WKIM_OK;
    c->pins--;
    return plan_want(p, import_fact(c, IMPORT_WAS_PINNED, r->timestamp_ms,
                                    import_old_id(r->client_msg_no), r->from_uid));
}

static int plan_pass_over_rest(struct import_plan *p)
{
    struct wk_record r;
    int rc;

    while ((rc = plan_peek(p, &r)) == 1 && (rc = plan_pass_over(p, &r)) == WKIM_OK)
        continue;
    return rc;
}

/* 1: the message keeps the place of r; 0: it cannot; an error. */
static int plan_keep(struct import_plan *p, const struct wk_record *r, struct wk_item message)
{
    struct import_chat *c = p->open;
    int rc = plan_renumber_as(p, c, r->message_seq, &message);

    if (rc != WKIM_OK || !plan_can_overwrite(c, r, &message))
        return rc;
    if (!wk_slice_eq(r->payload, message.payload) || !wk_slice_eq(r->from_uid, message.from_uid) ||
        r->version != message.version || (r->version && r->updated_ms != message.updated_ms)) {
        c->edited++;
        plan_note_loss(c, r);
        rc = plan_want(p, import_fact(c, IMPORT_EDITED, r->message_seq, WK_LIT(""), WK_LIT("")));
    }
    if (rc == WKIM_OK)
        rc = plan_number(c, r->message_seq);
    (void)wk_cursor_str(&p->unmatched);
    return rc == WKIM_OK ? 1 : rc;
}

static int plan_message(struct import_plan *p, const struct wk_item *message)
{
    struct import_chat *c = p->open;
    struct wk_record r;
    int rc;

    if (import_judge(message) || message->seq != c->read + 1 || message->expire_s ||
        !plan_is_imported(message->client_msg_no, message->message_id) || message->revoker.n ||
        plan_was_changed(message->version, message->original_digest))
        return import_chat_refuse(c, "the bundle's messages are not as wkim-convert writes them",
                                  WK_LIT(""));
    while ((rc = plan_peek(p, &r)) == 1 && r.timestamp_ms <= message->timestamp_ms) {
        rc = plan_is_same(&r, message) ? plan_keep(p, &r, *message) : 0;
        if (rc != 0)
            return rc < 0 ? rc : WKIM_OK;
        if ((rc = plan_pass_over(p, &r)) != WKIM_OK)
            return rc;
    }
    if (rc == 1 && r.timestamp_ms < p->since_ms)
        return import_chat_refuse(c,
                                  "the export has a message from before its --since that is "
                                  "missing here, and later ones are in its way",
                                  WK_LIT(""));
    if (rc >= 0)
        rc = plan_pass_over_rest(p);
    return rc == WKIM_OK ? plan_number(c, ++c->end) : rc;
}

/* ---- reading the bundle ---------------------------------------------------------------------- */

static int plan_close(struct import_plan *p)
{
    const int rc = p->open ? plan_pass_over_rest(p) : WKIM_OK;

    p->open = NULL;
    return rc;
}

static int plan_open(struct import_plan *p, const struct wk_item *log)
{
    const wkim_slice name = plan_name(p, log);
    struct import_chat *c = name.n ? wk_calloc(1, sizeof(*c) + name.n) : NULL;
    struct wk_row_channel row;

    if (!c)
        return WKIM_ENOMEM;
    memcpy(c->name, name.p, name.n);
    c->key = (struct wk_channel_key){ log->channel_type, wk_slice(c->name + 1, name.n - 1) };
    if (wk_map_put(&p->chats, &c->entry, wk_slice(c->name, name.n)) != WKIM_OK) {
        wk_free(c);
        return WKIM_ENOMEM;
    }
    if (import_judge(log))
        return import_chat_refuse(c, import_judge(log), WK_LIT(""));
    c->slot = import_slot(p->i->node, log);
    int rc = import_chat_row(p, c, &row);
    if (rc == WKIM_OK && p->i->node)
        rc = import_stored_last(p->i->node, log, &c->last);
    if (rc == WKIM_OK)
        rc = import_chat_pins(p, c, &p->open_pins);
    if (rc != WKIM_OK)
        return rc;
    c->end = c->last;
    c->pins = p->open_pins.n;
    p->open = c;
    p->unmatched = wk_cursor(WK_LIT(""));
    p->next_seq = row.retained_from ? row.retained_from : 1;
    return WKIM_OK;
}

/* A record that follows the messages of its chat. */
static int plan_note(struct import_plan *p, struct import_chat *c, const struct wk_item *item)
{
    const uint64_t seq = import_chat_seq(c, item->seq);
    const wkim_slice none = WK_LIT("");

    switch (item->kind) {
    case WK_ITEM_LOG: return import_chat_refuse(c, "the bundle has its log twice", none);
    case WK_ITEM_MEMBER: {
        const uint64_t fact = import_fact(c, IMPORT_MEMBER, 0, item->uid, none);

        if (item->list != WK_LIST_SUBSCRIBER || import_is_wanted(p, fact))
            return WKIM_OK;
        const int rc = import_chat_admit(p, c, item->uid);
        return rc == WKIM_OK ? plan_want(p, fact) : rc;
    }
    case WK_ITEM_REACTION:
        return plan_want(p, import_fact(c, IMPORT_REACTION, seq, item->uid, item->emoji));
    case WK_ITEM_PIN: return plan_want(p, import_fact(c, IMPORT_PINNED, seq, none, none));
    case WK_ITEM_GROUP:
        if (!im_roles_valid(item->channel_type, item->value))
            return import_chat_refuse(c, "the bundle's roles are invalid", none);
        wk_buf_clear(&c->roles);
        wk_buf_bytes(&c->roles, item->value.p, item->value.n);
        return c->roles.oom ? WKIM_ENOMEM : WKIM_OK;
    default: return WKIM_OK;
    }
}

int import_plan_item(struct import_plan *p, const struct wk_item *item)
{
    if (item->kind == WK_ITEM_MESSAGE) {
        if (item->timestamp_ms < p->first_ms)
            p->first_ms = item->timestamp_ms;
        if (item->timestamp_ms > p->last_ms)
            p->last_ms = item->timestamp_ms;
        return p->open && !p->open->refusal ? plan_message(p, item) : WKIM_OK;
    }
    const int rc = plan_close(p);
    struct import_chat *c = import_chat_of(p, item);
    if (rc != WKIM_OK || p->i->rc != WKIM_OK)
        return rc != WKIM_OK ? rc : p->i->rc;
    if (!c)
        return item->kind == WK_ITEM_LOG ? plan_open(p, item) : WKIM_OK;
    return c->refusal || import_judge(item) ? WKIM_OK : plan_note(p, c, item);
}

/* An export that does not say what it covers is believed only from its first message to its last.
 * Beyond those, it is more likely partial or outdated than the record of a deletion. */
static int plan_check_range(const struct import_plan *p, const struct import_chat *c,
                            wkim_error *err)
{
    if (p->has_since || c->refusal || !c->drops.n)
        return WKIM_OK;
    if (c->first_dropped_ms < p->first_ms)
        return wk_fail(err, WKIM_EINVAL,
                       "the node has messages from before the export's first one: convert with "
                       "--since and the day on which the export begins to keep them, or with "
                       "--since 0 to delete them");
    if (c->last_dropped_ms > p->last_ms)
        return wk_fail(err, WKIM_EINVAL,
                       "the node has messages from after the export's last one: take the newest "
                       "export, or convert this one with --since 0 to delete them");
    return WKIM_OK;
}

/* Unless the bundle has all files, a missing one is no sign that somebody has deleted it. */
static int plan_check_files(const struct import_plan *p, const struct import_chat *c,
                            wkim_error *err)
{
    if (c->refusal || !c->loses_file || wk_bundle_has_all_files(p->i->bundle))
        return WKIM_OK;
    return wk_fail(err, WKIM_EINVAL,
                   "the bundle lacks some files, so it may delete attachments of an earlier import "
                   "by mistake: convert with --files and all of them, or add --lossy to accept it");
}

int import_plan_init(struct import_plan *p, struct importing *i)
{
    uint64_t random = 0;
    const int rc = wk_random_bytes(&random, sizeof(random));

    /* The converter's ids are unique within one export only.  The offset keeps them so, and makes
     * one of an earlier export as unlikely to recur as a random number. */
    *p = (struct import_plan){ .i = i, .first_ms = UINT64_MAX };
    p->id_offset = i->fresh ? 0 : random % ID_OFFSETS;
    p->has_since = wk_bundle_since(i->bundle, &p->since_ms);
    wk_map_init(&p->chats, 0);
    return rc;
}

int import_plan_judge(struct import_plan *p, wkim_error *err)
{
    int rc = plan_close(p);

    for (struct import_chat *c = NULL; rc == WKIM_OK && (c = import_chat_next(p, c));) {
        rc = c->refusal || !p->i->node ? WKIM_OK : import_chat_judge(p, c);
        if (rc == WKIM_OK)
            rc = plan_check_range(p, c, err);
        if (rc == WKIM_OK)
            rc = plan_check_files(p, c, err);
    }
    return rc;
}

void import_plan_fini(struct import_plan *p)
{
    for (struct import_chat *c = import_chat_next(p, NULL), *next; c; c = next) {
        next = import_chat_next(p, c);
        wk_free(c->refusal);
        wk_buf_fini(&c->runs);
        wk_buf_fini(&c->drops);
        wk_buf_fini(&c->leavers);
        wk_buf_fini(&c->roles);
        wk_free(c);
    }
    wk_map_fini(&p->chats);
    import_seen_fini(&p->wanted);
    wk_buf_fini(&p->name);
    wk_buf_fini(&p->topic);
    wk_buf_fini(&p->payload);
    wk_buf_fini(&p->no);
    wk_buf_fini(&p->stored);
    wk_buf_fini(&p->batch);
}
