/* A newer export is a snapshot, numbered from 1.  Its numbers differ from the node's as soon
 * as a message was deleted in between, and the node's numbers can never be given out again.  So
 * each chat of the bundle is merged with the stored one, both in the order of time:
 *
 *   - a message that both have keeps its number, and is overwritten if its content differs;
 *   - a stored message that the export passes over is dropped if that proves its deletion
 *     (import_cover.c), and is otherwise kept;
 *   - from the first message that the node lacks, the rest of the export is appended.  Later stored
 *     ones move, which drops them from their places.  Usually there are none.  A kept one cannot
 *     move, because an interruption would lose it, so its chat is refused.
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
#define TIE_IS_TAKEN UINT64_MAX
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

static int plan_remember(struct import_plan *p, enum import_fact kind, uint64_t number,
                         uint64_t value)
{
    return import_seen_put(&p->wanted, import_fact(p->open, kind, number, WK_LIT(""), WK_LIT("")),
                           value);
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

bool import_chat_keeps(const struct import_chat *c, uint64_t seq)
{
    const struct import_kept *kept = (const void *)c->kept.p;

    for (size_t low = 0, high = c->kept.n / sizeof(*kept); low < high;) {
        const size_t middle = (low + high) / 2;

        if (seq < kept[middle].first)
            high = middle;
        else if (seq > kept[middle].last)
            low = middle + 1;
        else
            return true;
    }
    return false;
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
    uint64_t root = wk_topic_root(message->topic);

    wk_buf_clear(&p->topic);
    wk_buf_clear(&p->payload);
    root = root < message->seq ? import_chat_seq(c, root) : 0;
    if (!message->topic.n && c->n_kept)
        root = import_value(p, c, IMPORT_ROOT, message->seq);
    if (root) {
        wk_buf_printf(&p->topic, WK_TOPIC_REPLY "%" PRIu64, root);
        message->topic = wk_buf_slice(&p->topic);
        message->setting |= WKIM_SETTING_TOPIC;
    }
    if (seq != message->seq)
        message->payload = import_move_files(&p->payload, message, message->payload, seq);
    message->seq = seq;
    return p->topic.oom || p->payload.oom ? WKIM_ENOMEM : WKIM_OK;
}

int import_renumber(struct import_plan *p, const struct import_chat *c, struct wk_item *message)
{
    const uint64_t seq = import_chat_seq(c, message->seq);
    const uint64_t at = p->carried.n ? import_value(p, c, IMPORT_PAYLOAD, seq) : 0;

    if (at) {
        struct wk_cursor rest = wk_cursor(wk_slice(p->carried.p + at - 1, p->carried.n - at + 1));

        message->payload = wk_cursor_str(&rest);
    }
    return plan_renumber_as(p, c, seq, message);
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

/* The message's id in the old system, or nothing.  The converter of 0.8.0 left MongoDB's
 * ObjectId(...) around it. */
static wkim_slice plan_id(wkim_slice client_msg_no)
{
    const wkim_slice id = import_old_id(client_msg_no), wrap = WK_LIT("-ObjectId(");

    if (id.n > wrap.n && memcmp(id.p, wrap.p, wrap.n) == 0 && id.p[id.n - 1] == ')')
        return wk_slice(id.p + wrap.n, id.n - wrap.n - 1);
    return id.n ? wk_slice(id.p + 1, id.n - 1) : id;
}

/* One stage may have ids and another none, as when 0.7.0 has ignored the column _id. */
static bool plan_is_same(const struct wk_record *r, const struct wk_item *message)
{
    const wkim_slice ours = plan_id(r->client_msg_no), theirs = plan_id(message->client_msg_no);

    if (r->timestamp_ms != message->timestamp_ms)
        return false;
    if (ours.n && theirs.n)
        return wk_slice_eq(ours, theirs);
    return wk_slice_eq(r->from_uid, message->from_uid);
}

static wkim_slice plan_from_mentions(wkim_slice payload)
{
    const wkim_slice name = WK_LIT("\"mention\"");
    const uint8_t *at = payload.n ? memmem(payload.p, payload.n, name.p, name.n) : NULL;

    return at ? wk_slice(at, payload.n - (size_t)(at - payload.p)) : WK_LIT("");
}

/* Overwriting a message adds entries to the indexes of replies and mentions, but removes none. */
static bool plan_can_overwrite(const struct wk_record *r, const struct wk_item *message)
{
    const wkim_slice mentions = plan_from_mentions(r->payload);

    return (!r->topic.n || wk_slice_eq(r->topic, message->topic)) &&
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
    if (!plan_is_imported(r->client_msg_no, r->message_id))
        return import_chat_refuse(c, "somebody has written in it here", r->from_uid);
    if (plan_was_changed(r->version, r->original_digest))
        return import_chat_refuse(c, "a message was edited or recalled here", WK_LIT(""));
    return 1;
}

/* Passes the message that plan_peek has shown, and returns its size. */
static size_t plan_take(struct import_plan *p)
{
    p->open->stored++;
    return wk_cursor_str(&p->unmatched).n;
}

static wkim_slice plan_file_of(const struct import_chat *c, const struct wk_record *r)
{
    struct wk_item message = import_chat_item(c, WK_ITEM_MESSAGE);

    message.seq = r->message_seq;
    return import_file_named(&message, r->payload);
}

static int plan_drop(struct import_plan *p, const struct wk_record *r)
{
    struct import_chat *c = p->open;
    const struct import_drop drop = { r->message_seq, plan_take(p) };

    c->pins -= im_pins_has(&p->open_pins, r->message_seq);
    wk_buf_bytes(&c->drops, &drop, sizeof(drop));
    return c->drops.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* ---- stored messages that the export lacks --------------------------------------------------- */

static int plan_refuse_move(struct import_chat *c)
{
    return import_chat_refuse(c,
                              "its messages have to be renumbered, and the export lacks later ones "
                              "or their files: take a complete export, and convert with --since 0",
                              WK_LIT(""));
}

static int plan_keep_absent(struct import_plan *p, const struct wk_record *r)
{
    struct import_chat *c = p->open;
    const struct import_kept kept = { r->message_seq, r->message_seq };
    struct import_kept *last = c->kept.n ? (void *)(c->kept.p + c->kept.n - sizeof(kept)) : NULL;
    const wkim_slice id = plan_id(r->client_msg_no);

    if (c->end > c->last)
        return plan_refuse_move(c);
    (void)plan_take(p);
    c->n_kept++;
    if (last && last->last + 1 == kept.first)
        last->last = kept.last;
    else
        wk_buf_bytes(&c->kept, &kept, sizeof(kept));
    if (c->kept.oom)
        return WKIM_ENOMEM;
    if (!id.n)
        return WKIM_OK;
    return import_seen_put(&p->passed, import_fact(c, IMPORT_KEPT_ID, 0, id, WK_LIT("")),
                           r->message_seq);
}

static uint64_t plan_tie(const struct import_chat *c, uint64_t ms, wkim_slice id, wkim_slice sender)
{
    return import_fact(c, IMPORT_TIE, ms, id, id.n ? WK_LIT("") : sender);
}

/* wkim-convert gives a reply of Slack the topic's setting even if it does not have the root. */
static bool plan_is_rootless(wkim_slice topic, uint32_t setting)
{
    return !topic.n && (setting & WKIM_SETTING_TOPIC);
}

/* The export does not have r, the message that plan_peek has shown, in this place.  `next` is the
 * export's next message in the chat, or NULL. */
static int plan_pass_over(struct import_plan *p, const struct wk_record *r,
                          const struct wk_item *next)
{
    struct import_chat *c = p->open;
    const uint64_t ms = r->timestamp_ms;
    const struct import_gap gap = { .has_before = c->read > 0,
                                    .before_ms = c->last_ms,
                                    .has_after = next != NULL,
                                    .after_ms = next ? next->timestamp_ms : 0 };
    const bool has_file = plan_file_of(c, r).n > 0;
    const bool is_hidden_file = has_file && p->previous_hides_file && ms == c->last_ms;
    const bool lacks_root =
        plan_is_rootless(r->topic, r->setting) || import_chat_keeps(c, wk_topic_root(r->topic));
    const bool is_covered = import_covers(p, ms, lacks_root, gap);

    if (ms >= p->coverage.since_ms)
        c->last_absent_ms = ms;
    if (next && next->timestamp_ms == ms &&
        import_seen_put(&p->passed, plan_tie(c, ms, plan_id(r->client_msg_no), r->from_uid),
                        r->message_seq) != WKIM_OK)
        return WKIM_ENOMEM;
    c->lost_files += has_file && is_covered;
    if (!is_covered || is_hidden_file)
        return plan_keep_absent(p, r);
    c->lost++;
    return plan_drop(p, r);
}

/* ---- messages of the export ------------------------------------------------------------------ */

/* A reply stays in its thread, or joins it, if the root is on the node and not in the export.  r is
 * its stored form, or NULL. */
static int plan_find_root(struct import_plan *p, const struct wk_item *message,
                          const struct wk_record *r)
{
    const struct import_chat *c = p->open;
    uint64_t root = r ? wk_topic_root(r->topic) : 0;

    if (message->topic.n || !c->n_kept)
        return WKIM_OK;
    if (!root && message->root_id.n)
        root = import_seen_last(&p->passed,
                                import_fact(c, IMPORT_KEPT_ID, 0, message->root_id, WK_LIT("")));
    return import_chat_keeps(c, root) ? plan_remember(p, IMPORT_ROOT, message->seq, root) : WKIM_OK;
}

/* Whether the stored payload says more about a file than the export's.  An edit or a newly
 * attached file counts for more.  Slack bundles of 0.8.0 do not mark hidden files. */
static bool plan_knows_more(const struct import_plan *p, const struct wk_record *r,
                            const struct wk_item *message)
{
    const wkim_slice ours = plan_file_of(p->open, r);
    const wkim_slice theirs = import_file_named(message, message->payload);

    if (p->coverage.days == WK_BUNDLE_UNSTATED_DAYS && ours.n && wk_slice_eq(ours, theirs))
        return true;
    if (!message->file_hidden || (theirs.n && !ours.n))
        return false;
    return r->version == message->version && (!r->version || r->updated_ms == message->updated_ms);
}

/* Keeps r's payload for `message`, with the file id that it would have in the bundle. */
static int plan_carry(struct import_plan *p, const struct wk_record *r,
                      const struct wk_item *message)
{
    struct import_chat *c = p->open;
    struct wk_item stored = import_chat_item(c, WK_ITEM_MESSAGE);
    const size_t at = p->carried.n;

    if (!wk_slice_eq(plan_file_of(c, r), import_file_named(message, message->payload)))
        return plan_refuse_move(c);
    stored.seq = r->message_seq;
    wk_buf_clear(&p->payload);
    wk_buf_str(&p->carried, import_move_files(&p->payload, &stored, r->payload, message->seq));
    if (p->carried.oom || p->payload.oom)
        return WKIM_ENOMEM;
    return plan_remember(p, IMPORT_PAYLOAD, c->end, at + 1);
}

/* Where the export does not list all users of an emoji, r's reactions with it belong to `seq`. */
static int plan_keep_reactions(struct import_plan *p, const struct wk_record *r,
                               const struct wk_item *message, uint64_t seq)
{
    const wkim_slice list = message->partial_reactions;
    int rc = WKIM_OK;

    for (size_t at = 0; rc == WKIM_OK && at < list.n;) {
        const uint8_t *space = memchr(list.p + at, ' ', list.n - at);
        const wkim_slice emoji =
            wk_slice(list.p + at, (space ? (size_t)(space - list.p) : list.n) - at);

        rc = import_seen_put(
            &p->wanted, import_fact(p->open, IMPORT_PARTIAL, r->message_seq, emoji, WK_LIT("")),
            seq);
        at += emoji.n + 1;
    }
    return rc;
}

/* Appends the message.  r is its stored form, which has been dropped, or NULL. */
static int plan_append(struct import_plan *p, const struct wk_item *message,
                       const struct wk_record *r)
{
    struct import_chat *c = p->open;
    int rc = plan_number(c, ++c->end);

    if (rc == WKIM_OK)
        rc = plan_find_root(p, message, r);
    if (rc != WKIM_OK || !r)
        return rc;
    rc = plan_keep_reactions(p, r, message, c->end);
    if (rc == WKIM_OK && im_pins_has(&p->open_pins, r->message_seq))
        rc = plan_remember(p, IMPORT_WAS_PINNED, c->end, 1);
    if (rc == WKIM_OK && plan_file_of(c, r).n)
        rc = plan_remember(p, IMPORT_FILE_FROM, c->end, r->message_seq);
    return rc == WKIM_OK && plan_knows_more(p, r, message) ? plan_carry(p, r, message) : rc;
}

static bool plan_loses_file(const struct import_chat *c, const struct wk_record *r,
                            const struct wk_item *message)
{
    return plan_file_of(c, r).n && !import_file_named(message, message->payload).n;
}

/* r, which plan_peek has shown, is the stored form of the message. */
static int plan_match(struct import_plan *p, const struct wk_record *r,
                      const struct wk_item *message)
{
    struct import_chat *c = p->open;
    struct wk_item here = *message;
    int rc = plan_find_root(p, message, r);

    c->lost_files += plan_loses_file(c, r, message);
    if (rc == WKIM_OK)
        rc = plan_renumber_as(p, c, r->message_seq, &here);
    if (rc != WKIM_OK)
        return rc;
    const bool knows_more = plan_knows_more(p, r, message);
    const bool has_other_topic = !wk_slice_eq(r->topic, here.topic);
    if (c->end > c->last || !plan_can_overwrite(r, &here) || (knows_more && has_other_topic)) {
        rc = plan_drop(p, r);
        return rc == WKIM_OK ? plan_append(p, message, r) : rc;
    }
    const bool differs = has_other_topic || !wk_slice_eq(r->payload, here.payload) ||
                         !wk_slice_eq(r->from_uid, here.from_uid) || r->version != here.version ||
                         (r->version && r->updated_ms != here.updated_ms);
    const bool gains_setting =
        plan_is_rootless(here.topic, here.setting) && !plan_is_rootless(r->topic, r->setting);
    if ((differs || gains_setting) && !knows_more) {
        c->edited += differs;
        rc = plan_remember(p, IMPORT_EDITED, r->message_seq, 1);
    }
    if (rc == WKIM_OK)
        rc = plan_keep_reactions(p, r, message, r->message_seq);
    (void)plan_take(p);
    return rc == WKIM_OK ? plan_number(c, r->message_seq) : rc;
}

/* No stored message is left for it.  But the order within one millisecond may have changed, so that
 * it was passed over and has only seemed to be lost. */
static int plan_add(struct import_plan *p, const struct wk_item *message)
{
    struct import_chat *c = p->open;
    const uint64_t ms = message->timestamp_ms;
    const uint64_t ties[] = { plan_tie(c, ms, plan_id(message->client_msg_no), message->from_uid),
                              plan_tie(c, ms, WK_LIT(""), message->from_uid) };
    const uint64_t tie = import_seen_last(&p->passed, ties[0]) ? ties[0] : ties[1];
    const uint64_t seq = import_seen_last(&p->passed, tie);
    struct wk_record r;

    if (!seq || seq == TIE_IS_TAKEN)
        return plan_append(p, message, NULL);
    if (import_chat_keeps(c, seq))
        return plan_refuse_move(c);
    int rc = import_seen_put(&p->passed, tie, TIE_IS_TAKEN);
    if (rc == WKIM_OK)
        rc = import_chat_message(p, c, seq, &r);
    if (rc != WKIM_OK) /* retention may have removed it meanwhile */
        return rc == WKIM_ENOTFOUND ? plan_append(p, message, NULL) : rc;
    WK_ASSERT(c->lost);
    c->lost--;
    c->lost_files -= plan_file_of(c, &r).n && !plan_loses_file(c, &r, message);
    return plan_append(p, message, &r);
}

static int plan_merge(struct import_plan *p, const struct wk_item *message)
{
    struct wk_record r;
    int rc;

    while ((rc = plan_peek(p, &r)) == 1 && r.timestamp_ms <= message->timestamp_ms) {
        if (plan_is_same(&r, message))
            return plan_match(p, &r, message);
        if ((rc = plan_pass_over(p, &r, message)) != WKIM_OK)
            return rc;
    }
    if (rc < 0)
        return rc;
    return p->open->refusal ? WKIM_OK : plan_add(p, message);
}

static int plan_message(struct import_plan *p, const struct wk_item *message)
{
    struct import_chat *c = p->open;

    if (import_judge(message) || message->seq != c->read + 1 || message->expire_s ||
        !plan_is_imported(message->client_msg_no, message->message_id) || message->revoker.n ||
        plan_was_changed(message->version, message->original_digest))
        return import_chat_refuse(c, "the bundle's messages are not as wkim-convert writes them",
                                  WK_LIT(""));
    const int rc = plan_merge(p, message);
    p->previous_hides_file =
        message->file_hidden || (p->previous_hides_file && c->last_ms == message->timestamp_ms);
    c->last_ms = message->timestamp_ms;
    if (rc != WKIM_OK || p->coverage.members != WK_BUNDLE_UNSTATED_MEMBERS)
        return rc;
    c->has_notices |= wk_slice_eq(message->from_uid, WK_LIT(WKIM_SYSTEM_UID));
    return plan_want(p, import_fact(c, IMPORT_WRITER, 0, message->from_uid, WK_LIT("")));
}

/* ---- reading the bundle ---------------------------------------------------------------------- */

static int plan_close(struct import_plan *p)
{
    struct wk_record r;
    int rc = WKIM_OK;

    while (p->open && rc == WKIM_OK && (rc = plan_peek(p, &r)) == 1)
        rc = plan_pass_over(p, &r, NULL);
    import_seen_fini(&p->passed);
    p->open = NULL;
    p->previous_hides_file = false;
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
        if (!import_is_wanted(p, import_fact(c, IMPORT_WRITER, 0, item->uid, none)))
            c->has_silent_member = true;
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

int import_plan_init(struct import_plan *p, struct importing *i, wkim_error *err)
{
    uint64_t random = 0;
    const int rc = wk_random_bytes(&random, sizeof(random));

    /* The converter's ids are unique within one export only.  The offset keeps them so, and makes
     * one of an earlier export as unlikely to recur as a random number. */
    *p = (struct import_plan){ .i = i };
    p->id_offset = i->fresh ? 0 : random % ID_OFFSETS;
    wk_map_init(&p->chats, 0);
    return rc == WKIM_OK ? wk_bundle_coverage(i->bundle, &p->coverage, err) : rc;
}

int import_plan_judge(struct import_plan *p)
{
    struct wk_item group = { .channel_type = WKIM_CHANNEL_GROUP };
    int rc = plan_close(p);

    for (size_t n = 0; (group.channel_id = wk_bundle_unlisted(p->i->bundle, n)).n; n++) {
        struct import_chat *c = import_chat_of(p, &group);

        if (c)
            c->is_unlisted = true;
    }
    if (rc == WKIM_OK)
        rc = p->i->rc;
    for (struct import_chat *c = NULL; rc == WKIM_OK && (c = import_chat_next(p, c));)
        rc = c->refusal || !p->i->node ? WKIM_OK : import_chat_judge(p, c);
    return rc;
}

void import_plan_fini(struct import_plan *p)
{
    for (struct import_chat *c = import_chat_next(p, NULL), *next; c; c = next) {
        next = import_chat_next(p, c);
        wk_free(c->refusal);
        wk_buf_fini(&c->runs);
        wk_buf_fini(&c->drops);
        wk_buf_fini(&c->kept);
        wk_buf_fini(&c->absent);
        wk_buf_fini(&c->moved);
        wk_buf_fini(&c->roles);
        wk_free(c);
    }
    wk_map_fini(&p->chats);
    import_seen_fini(&p->wanted);
    import_seen_fini(&p->passed);
    wk_buf_fini(&p->carried);
    wk_buf_fini(&p->name);
    wk_buf_fini(&p->topic);
    wk_buf_fini(&p->payload);
    wk_buf_fini(&p->no);
    wk_buf_fini(&p->stored);
    wk_buf_fini(&p->batch);
}
