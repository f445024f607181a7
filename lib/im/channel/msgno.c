/* client_msg_no -> message_seq without an index row per message.
 *
 * A channel's messages have one 32-bit fingerprint of their client_msg_no each. The newest ones are
 * in memory with the channel object (WINDOW, the span in which a resend is recognised); every BLOCK
 * of them is also one row, written together with the last message of the block, so that any older
 * message can be found by reading 4 bytes per message. A fingerprint that matches is a candidate:
 * the stored message decides.
 *
 * What a row lacks is read from the messages themselves, on every replica. So a long
 * message writes the row as far as it goes: only short ones are left to read.  checkpoint.c keeps
 * them few.
 *
 * Measured: a row per message under a random key cost a fifth of the server's CPU, most of it
 * sorting at flush. */
#include "im/channel/msgno.h"
#include "im/channel/before_skip.h"
#include "im/channel/bounds.h"
#include "im/channel/load.h"
#include "im/channel/revision.h"
#include "im/channel/tail.h"
#include "im/log_time.h"
#include "im/skipped.h"
#include "store/txn.h"

#define BLOCK 128u
#define WINDOW IM_MSGNO_WINDOW /* a repeat is looked for among exactly so many numbers */
#define SLACK 2048u   /* beyond them in memory, dropped from the front at once */
#define LONG_RECORD_BYTES 2048 /* decides which rows there are: the same on all replicas */
#define BLOCK_COST 8u /* taking in a block costs as much as reading so many times its bytes */
#define IN_VAIN_MAX 64 /* messages of non-owners that a look-up reads in vain; then it has none */
#define PREFETCH_BYTES 65536u /* of candidates: apply compares at least so many */
#define FILTER_BITS 16u /* per entry: a new number is nearly always known to be new at once */

uint32_t im_msgno_fingerprint(wkim_slice client_msg_no)
{
    if (client_msg_no.n == 0)
        return 0;
    uint32_t h = (uint32_t)wk_hash64(client_msg_no.p, client_msg_no.n, 0x776b696d);
    return h ? h : 1;
}

static void msgno_block_key(struct wk_buf *out, const struct wk_channel_key *key, uint64_t block)
{
    im_channel_key_encode(out, key->type, key->id);
    wk_buf_u64(out, block);
}

/* Fingerprints from the block's first message on: all, some or none. */
static int msgno_block_get(struct im_slot *is, const struct wk_channel_key *key, uint64_t block,
                           struct wk_buf *row)
{
    struct wk_buf k = WK_BUF_INIT;

    msgno_block_key(&k, key, block);
    const int rc = k.oom ? WKIM_ENOMEM
                         : wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_MSGNO,
                                      wk_buf_slice(&k), row);
    wk_buf_fini(&k);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

uint64_t im_msgno_block_last(uint64_t block, wkim_slice row)
{
    return block * BLOCK + row.n / 4;
}

static uint64_t msgno_block_end(uint64_t block, uint64_t last)
{
    return last / BLOCK > block ? (block + 1) * BLOCK : last;
}

/* ---- the window in memory -------------------------------------------------------------------- */

static uint32_t msgno_filter_words(const struct im_msgnos *m)
{
    return m->cap * FILTER_BITS / 64;
}

/* Two bits in one word: a look-up touches one line of the cache, and a number that is new passes
 * once in some hundred times. */
static uint64_t msgno_filter_bits(uint32_t fp)
{
    return 1ull << (fp >> 20 & 63) | 1ull << (fp >> 26);
}

static void msgno_filter_add(struct im_msgnos *m, uint32_t fp)
{
    m->filter[fp & (msgno_filter_words(m) - 1)] |= msgno_filter_bits(fp);
}

static bool msgno_filter_has(const struct im_msgnos *m, uint32_t fp)
{
    const uint64_t bits = msgno_filter_bits(fp);
    return m->cap && (m->filter[fp & (msgno_filter_words(m) - 1)] & bits) == bits;
}

static void msgno_filter_rebuild(struct im_msgnos *m)
{
    memset(m->filter, 0, msgno_filter_words(m) * sizeof(*m->filter));
    for (uint32_t i = 0; i < m->n; i++)
        msgno_filter_add(m, m->fp[i]);
}

size_t im_msgnos_bytes(const struct im_msgnos *m)
{
    return m->cap * (sizeof(*m->fp) + FILTER_BITS / 8) + im_before_skip_bytes(m->before_skip);
}

static int msgno_grow(struct im_msgnos *m)
{
    uint32_t cap = m->cap ? m->cap * 2 : 16; /* a power of two: the filter's mask needs it */
    uint64_t *filter = wk_malloc(cap * FILTER_BITS / 8);
    uint32_t *v = filter ? wk_realloc(m->fp, cap * sizeof(*v)) : NULL;

    if (!v) {
        wk_free(filter);
        return WKIM_ENOMEM;
    }
    wk_free(m->filter);
    m->fp = v;
    m->filter = filter;
    m->is->msgno_bytes -= im_msgnos_bytes(m);
    m->cap = cap;
    m->is->msgno_bytes += im_msgnos_bytes(m);
    msgno_filter_rebuild(m);
    return WKIM_OK;
}

static int msgno_append(struct im_msgnos *m, uint32_t fp)
{
    if (m->n == WINDOW + SLACK) {
        memmove(m->fp, m->fp + SLACK, (m->n - SLACK) * sizeof(*m->fp));
        m->n -= SLACK;
        m->first_seq += SLACK;
        msgno_filter_rebuild(m);
    }
    if (m->n == m->cap && msgno_grow(m) != WKIM_OK)
        return WKIM_ENOMEM;
    m->fp[m->n++] = fp;
    msgno_filter_add(m, fp);
    return WKIM_OK;
}

/* Fingerprints up to, not including, seq are known; gaps (deleted messages) have none.  Of a gap
 * longer than the window only whole blocks at its end are filled. */
static int msgno_fill(struct im_msgnos *m, uint64_t seq)
{
    int rc = WKIM_OK;

    if (seq > m->first_seq + m->n + 2 * WINDOW) {
        m->first_seq = (seq - WINDOW) / BLOCK * BLOCK + 1;
        m->n = 0;
        if (m->cap)
            msgno_filter_rebuild(m);
    }
    while (rc == WKIM_OK && m->first_seq + m->n < seq)
        rc = msgno_append(m, 0);
    return rc;
}

static int msgno_take_message(void *arg, uint64_t seq, wkim_slice record)
{
    struct im_msgnos *m = arg;
    struct wk_record r;
    int rc = msgno_fill(m, seq);

    im_count_read(m->is, record.n);
    if (rc == WKIM_OK && m->first_seq + m->n == seq)
        rc = msgno_append(
            m, wk_record_decode(&r, record) == WKIM_OK ? im_msgno_fingerprint(r.client_msg_no) : 0);
    return rc;
}

static int msgno_load_messages(struct im_msgnos *m, const struct wk_channel_key *key, uint64_t from,
                               uint64_t to)
{
    const struct im_tail *t = m->is->tail;
    const uint64_t unknown_to = t && t->last >= to && t->last - t->n < to ? t->last - t->n : to;
    int rc = from > unknown_to ? WKIM_OK
                               : im_tail_scan(m->is, key, from, unknown_to, msgno_take_message, m);

    for (uint64_t seq = unknown_to + 1; rc == WKIM_OK && t && seq <= to; seq++) {
        rc = msgno_fill(m, seq);
        if (rc == WKIM_OK && m->first_seq + m->n == seq)
            rc = msgno_append(m, t->fingerprints[seq % IM_TAIL_MAX]);
    }
    return rc;
}

/* Its row, and the messages up to `last` that the row lacks. */
static int msgno_load_block(struct im_msgnos *m, const struct wk_channel_key *key, uint64_t block,
                            uint64_t last)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = msgno_block_get(m->is, key, block, &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    const uint64_t rest = block * BLOCK + 1 + row.n / 4;

    im_count_read(m->is, row.n * BLOCK_COST);
    if (rc == WKIM_OK)
        rc = msgno_fill(m, block * BLOCK + 1);
    while (rc == WKIM_OK && wk_cursor_left(&c) >= 4)
        rc = msgno_append(m, wk_cursor_u32(&c));
    wk_buf_fini(&row);
    if (rc == WKIM_OK)
        rc = msgno_load_messages(m, key, rest, msgno_block_end(block, last));
    m->saved_seq = rest - 1;
    return rc;
}

static bool msgno_in_window(const struct im_channel *ch, uint64_t seq)
{
    return seq && seq <= ch->last_seq && ch->last_seq - seq < WINDOW;
}

static int msgno_take_tombstone(void *arg, wkim_slice key, wkim_slice value)
{
    struct im_msgnos *m = arg;
    struct im_tombstone t;
    (void)key;

    if (im_tombstone_decode(&t, value) == WKIM_OK && t.seq - m->first_seq < m->n) {
        m->fp[t.seq - m->first_seq] = t.fingerprint;
        msgno_filter_add(m, t.fingerprint);
    }
    return WKIM_OK;
}

/* No message before this range is in the window, which therefore needs no memory for it. */
static bool msgno_restarts_after(struct im_skip skip)
{
    return skip.first == 1 || skip.last - skip.first >= WINDOW;
}

/* Gives the blocks of the window before the channel's last skip to before_skip.c. */
static int msgno_read_before_skip(struct im_slot *is, struct im_channel *ch,
                                  const struct im_skips *skips)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const struct im_skip skip = skips->ranges[skips->n - 1];
    const uint64_t last = skip.first - 1;
    struct im_msgnos one = { .is = is };
    uint64_t seq = im_skips_back(skips, last, WINDOW);
    int rc = WKIM_OK;

    while (rc == WKIM_OK && (seq = im_skips_forward(skips, seq, 1)) <= last) {
        const uint64_t block = (seq - 1) / BLOCK;

        one.first_seq = block * BLOCK + 1;
        one.n = 0;
        rc = msgno_load_block(&one, &key, block, last);
        if (rc == WKIM_OK)
            rc = im_before_skip_add(&ch->msgnos, &one, last);
        seq = (block + 1) * BLOCK;
    }
    is->msgno_bytes -= im_msgnos_bytes(&one);
    im_msgnos_fini(&one);
    if (rc == WKIM_OK && last && (ch->row.holed_to || ch->row.retained_from))
        rc = im_before_skip_add_tombstones(ch, last);
    im_before_skip_seal(&ch->msgnos, skips, skip);
    return rc;
}

int im_msgnos_read(struct im_slot *is, struct im_channel *ch)
{
    struct im_msgnos *m = &ch->msgnos;
    const struct wk_channel_key key = im_channel_key(ch);
    uint64_t block = ch->last_seq > WINDOW ? (ch->last_seq - WINDOW) / BLOCK : 0;
    struct wk_key k;
    struct im_skips skips;
    int rc = im_skips_get(is->slot, &key, &skips);

    for (const struct im_skip *s = skips.ranges; s < skips.ranges + skips.n; s++) {
        if (msgno_restarts_after(*s) && s->last < ch->last_seq && s->last / BLOCK > block)
            block = s->last / BLOCK;
    }
    m->is = is;
    m->first_seq = block * BLOCK + 1;
    m->n = 0;
    if (is->original) /* a dry run does without fingerprints */
        (void)im_dry_run_want(is, &key, IM_PART_MSGNOS);
    for (; rc == WKIM_OK && !is->original && block * BLOCK < ch->last_seq; block++)
        rc = msgno_load_block(m, &key, block, ch->last_seq);
    if (rc == WKIM_OK)
        rc = msgno_fill(m, ch->last_seq + 1);
    if (rc == WKIM_OK && !is->original &&
        (ch->row.holed_to >= m->first_seq || ch->row.retained_from > m->first_seq))
        rc = wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_TOMBSTONE,
                         im_key_with_name(&k, &key, WK_LIT("")), WK_LIT(""), msgno_take_tombstone,
                         m);
    if (rc == WKIM_OK && !is->original && skips.n &&
        ch->last_seq < skips.ranges[skips.n - 1].last + WINDOW)
        rc = msgno_read_before_skip(is, ch, &skips);
    m->loaded = rc == WKIM_OK;
    return rc;
}

static int msgno_ensure(struct im_slot *is, struct im_channel *ch)
{
    return ch->msgnos.loaded ? WKIM_OK : im_msgnos_read(is, ch);
}

int im_msgno_skip(struct im_slot *is, struct im_channel *ch, uint64_t count)
{
    const struct im_skip skip = { ch->last_seq + 1, ch->last_seq + count };
    int rc = msgno_ensure(is, ch);

    if (rc == WKIM_OK)
        rc = im_before_skip_keep(ch, skip);
    if (rc == WKIM_OK && msgno_restarts_after(skip)) {
        ch->msgnos.first_seq = skip.last / BLOCK * BLOCK + 1;
        ch->msgnos.n = 0;
    }
    return rc;
}

void im_msgnos_fini(struct im_msgnos *m)
{
    wk_free(m->fp);
    wk_free(m->filter);
    wk_free(m->before_skip);
    *m = (struct im_msgnos){ 0 };
}

int im_msgno_find(struct im_slot *is, struct im_channel *ch, wkim_slice client_msg_no,
                  int (*each)(void *arg, uint64_t seq), void *arg)
{
    struct im_msgnos *m = &ch->msgnos;
    uint32_t want = im_msgno_fingerprint(client_msg_no);
    int rc = msgno_ensure(is, ch), tries = 0;

    if (rc == WKIM_OK)
        rc = msgno_fill(m, ch->last_seq + 1); /* an import may have left out numbers */
    if (rc == WKIM_OK && !msgno_filter_has(m, want))
        return WKIM_OK;
    /* How much lies in memory depends on when the channel came there: that must decide nothing. */
    const uint32_t end = m->n > WINDOW ? m->n - WINDOW : 0;
    for (uint32_t i = m->n; rc == WKIM_OK && want && i > end && tries < IM_MSGNO_TRIES; i--) {
        if (m->fp[i - 1] != want)
            continue;
        rc = each(arg, m->first_seq + i - 1);
        if (rc == WKIM_ENOTFOUND) { /* deleted: one replica may still know it, another not */
            m->fp[i - 1] = 0;
            rc = WKIM_OK;
        } else {
            tries++;
        }
    }
    return rc;
}

int im_msgno_find_early(struct im_slot *is, struct im_channel *ch, wkim_slice client_msg_no,
                        int (*each)(void *arg, uint64_t seq), void *arg)
{
    const int rc = im_msgno_find(is, ch, client_msg_no, each, arg);

    return rc ? rc : im_before_skip_find(ch, im_msgno_fingerprint(client_msg_no), each, arg);
}

/* A tombstone or a floor as this round has left it.  Their keys differ in length. */
static int msgno_row_get(struct im_slot *is, uint8_t table, wkim_slice key, struct wk_buf *row,
                         wkim_slice *value)
{
    int rc = im_round_get(is, IM_ROUND_TOMBSTONE, key, value);

    if (rc == WKIM_ENOTFOUND) {
        rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), table, key, row);
        *value = wk_buf_slice(row);
    }
    return rc;
}

int im_msgno_floor(struct im_slot *is, const struct im_channel *ch, uint64_t *seq)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const uint64_t stored_from = ch->row.erased_to + 1;
    struct wk_buf k = WK_BUF_INIT, row = WK_BUF_INIT;
    wkim_slice value = WK_LIT("");

    *seq = ch->row.retained_from;
    if (stored_from >= *seq)
        return WKIM_OK;
    im_channel_key_encode(&k, key.type, key.id);
    const int rc =
        k.oom ? WKIM_ENOMEM : msgno_row_get(is, IM_TABLE_ERASE, wk_buf_slice(&k), &row, &value);
    if (rc == WKIM_OK && value.n) {
        struct wk_cursor c = wk_cursor(value);
        const uint64_t from = wk_cursor_u64(&c);

        *seq = from > stored_from ? from : stored_from;
    }
    wk_buf_fini(&k);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_msgno_trim(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_buf k = WK_BUF_INIT;
    uint64_t from = 0, log_ms = 0; /* the log has a time from level 3 on */

    im_channel_key_encode(&k, key.type, key.id);
    int rc = k.oom ? WKIM_ENOMEM : im_log_time(is, &log_ms);
    if (rc == WKIM_OK)
        rc = im_msgno_floor(is, ch, &from);
    if (rc == WKIM_OK) {
        const uint64_t bytes = htobe64(from);
        const wkim_slice value = wk_slice(&bytes, log_ms ? sizeof(bytes) : 0);

        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_ERASE, wk_buf_slice(&k), value);
        rc = im_round_put(is, IM_ROUND_TOMBSTONE, wk_buf_slice(&k), value);
    }
    wk_buf_fini(&k);
    return rc;
}

/* The row of the newest block, as far as it goes. */
static int msgno_block_put(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch)
{
    struct im_msgnos *m = &ch->msgnos;
    const struct wk_channel_key key = im_channel_key(ch);
    const uint64_t last = m->first_seq + m->n - 1, block = (last - 1) / BLOCK;
    struct wk_buf k = WK_BUF_INIT, row = WK_BUF_INIT;
    uint64_t from = ch->row.retained_from;
    int rc = block * BLOCK + 1 < from ? im_msgno_floor(is, ch, &from) : WKIM_OK;

    m->saved_seq = last;
    msgno_block_key(&k, &key, block);
    for (uint64_t seq = block * BLOCK + 1; seq <= last; seq++) /* whoever knows erased ones still */
        wk_buf_u32(&row, seq < from ? 0 : m->fp[seq - m->first_seq]);
    rc = k.oom || row.oom ? WKIM_ENOMEM : rc;
    if (rc == WKIM_OK)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_MSGNO, wk_buf_slice(&k), wk_buf_slice(&row));
    wk_buf_fini(&k);
    wk_buf_fini(&row);
    return rc;
}

int im_msgno_add(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t seq,
                 wkim_slice client_msg_no, size_t record_bytes)
{
    struct im_msgnos *m = &ch->msgnos;
    int rc = msgno_ensure(is, ch);

    if (rc == WKIM_OK)
        rc = msgno_fill(m, seq);
    if (rc == WKIM_OK)
        rc = msgno_append(m, im_msgno_fingerprint(client_msg_no));
    if (rc == WKIM_OK && (seq % BLOCK == 0 || record_bytes > LONG_RECORD_BYTES))
        rc = msgno_block_put(is, txn, ch);
    return rc;
}

int im_msgno_save(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch)
{
    if (ch->last_seq % BLOCK == 0 || ch->last_seq < ch->row.retained_from)
        return WKIM_OK;
    int rc = msgno_ensure(is, ch);
    if (rc == WKIM_OK)
        rc = msgno_fill(&ch->msgnos, ch->last_seq + 1);
    return rc == WKIM_OK ? msgno_block_put(is, txn, ch) : rc;
}

/* The rows form a ring, so a channel never has more than WINDOW of them. */
static wkim_slice msgno_tombstone_key(struct wk_key *k, const struct im_channel *ch, uint64_t seq)
{
    const struct wk_channel_key key = im_channel_key(ch);

    return im_key_with_number(k, &key, seq % WINDOW);
}

int im_msgno_bury(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                  const struct im_tombstone *t)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;

    if (!t->fingerprint || !msgno_in_window(ch, t->seq))
        return WKIM_OK;
    const wkim_slice key = msgno_tombstone_key(&k, ch, t->seq);
    im_tombstone_encode(&row, t);
    int rc = row.oom ? WKIM_ENOMEM : msgno_ensure(is, ch);
    if (rc == WKIM_OK)
        rc = msgno_fill(&ch->msgnos, ch->last_seq + 1);
    if (rc == WKIM_OK) {
        (void)msgno_take_tombstone(&ch->msgnos, key, wk_buf_slice(&row));
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_TOMBSTONE, key, wk_buf_slice(&row));
        rc = im_round_put(is, IM_ROUND_TOMBSTONE, key, wk_buf_slice(&row));
    }
    wk_buf_fini(&row);
    return rc;
}

int im_msgno_tombstone(struct im_slot *is, const struct im_channel *ch, uint64_t seq,
                       struct im_tombstone *out)
{
    struct wk_buf row = WK_BUF_INIT;
    wkim_slice value = { NULL, 0 };
    struct wk_key k;
    int rc = msgno_row_get(is, IM_TABLE_TOMBSTONE, msgno_tombstone_key(&k, ch, seq), &row, &value);

    if (rc == WKIM_OK && (im_tombstone_decode(out, value) != WKIM_OK || out->seq != seq))
        rc = WKIM_ENOTFOUND;
    wk_buf_fini(&row);
    return rc;
}

int im_msgno_forget(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t seq)
{
    struct im_msgnos *m = &ch->msgnos;
    int rc = msgno_ensure(is, ch);

    if (rc == WKIM_OK)
        rc = msgno_fill(m, ch->last_seq + 1);
    if (rc != WKIM_OK || seq < m->first_seq || seq > ch->last_seq)
        return rc;
    struct im_tombstone t;
    if ((rc = im_msgno_tombstone(is, ch, seq, &t)) != WKIM_ENOTFOUND)
        return rc;
    m->fp[seq - m->first_seq] = 0;
    /* This row will be written again, also by a replica that has loaded it meanwhile. */
    return seq > ch->last_seq / BLOCK * BLOCK ? msgno_block_put(is, txn, ch) : WKIM_OK;
}

void im_msgno_erase(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t from,
                    uint64_t to)
{
    struct wk_channel_key key = im_channel_key(ch);
    struct wk_buf k = WK_BUF_INIT;

    /* Blocks whose last message is among them; what came before has gone earlier. */
    for (uint64_t block = (from - 1) / BLOCK; block < to / BLOCK; block++) {
        wk_buf_clear(&k);
        msgno_block_key(&k, &key, block);
        if (k.oom)
            wk_txn_fail(txn, WKIM_ENOMEM);
        else
            wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_MSGNO, wk_buf_slice(&k));
    }
    wk_buf_fini(&k);
}

/* ---- look-ups in the history, from the store only -------------------------------------------- */

struct lookup {
    struct im_slot *is;
    const struct wk_channel_key *key;
    wkim_slice no;
    uint32_t want;
    struct wk_buf *out;
    bool found;
    uint64_t now_ms, first;
    uint64_t match; /* among messages that no row has: the last so far */
    bool oldest;
    bool owners_only, passed_other;
    uint32_t in_vain; /* of IN_VAIN_MAX */
    im_msgno_each each;
    void *arg;
};

static bool msgno_is_wanted(struct lookup *l, wkim_slice record)
{
    struct wk_record r;

    if (wk_record_decode(&r, record) != WKIM_OK || !wk_slice_eq(r.client_msg_no, l->no) ||
        im_hidden(l->is->im, &r, l->now_ms))
        return false;
    if (l->each)
        return l->each(l->arg, &r, record);
    if (!l->owners_only || im_owns_msgno(l->is->im, r.from_uid))
        return true;
    l->passed_other = true;
    return false;
}

static int msgno_take_if_same(struct lookup *l, uint64_t seq)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_record r;

    if (seq < l->first || l->in_vain == IN_VAIN_MAX)
        return WKIM_OK;
    int rc = wk_message_get(wk_slot_store(l->is->slot), wk_slot_id(l->is->slot), l->key, seq, &row);
    if (rc == WKIM_OK && msgno_is_wanted(l, wk_buf_slice(&row))) {
        if (l->out)
            wk_buf_str(l->out, wk_buf_slice(&row));
        l->found = true;
    } else if (rc == WKIM_OK && wk_record_decode(&r, wk_buf_slice(&row)) == WKIM_OK) {
        l->in_vain += !im_owns_msgno(l->is->im, r.from_uid);
    }
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int msgno_scan_tail(void *arg, uint64_t seq, wkim_slice record)
{
    struct lookup *l = arg;

    if (!msgno_is_wanted(l, record))
        return 0;
    l->match = seq;
    return l->oldest;
}

static int msgno_look_in_tail(struct lookup *l, uint64_t from, uint64_t last)
{
    l->match = 0;
    int rc = wk_message_scan(wk_slot_store(l->is->slot), wk_slot_id(l->is->slot), l->key,
                             from > l->first ? from : l->first, last, false, msgno_scan_tail, l);
    return rc >= 0 && l->match ? msgno_take_if_same(l, l->match) : rc < 0 ? rc : WKIM_OK;
}

static int msgno_look_in_block(struct lookup *l, uint64_t block, uint64_t last)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = msgno_block_get(l->is, l->key, block, &row);
    const uint64_t known = row.n / 4, first = block * BLOCK + 1;

    if (rc == WKIM_OK && !l->oldest)
        rc = msgno_look_in_tail(l, first + known, last);
    for (uint64_t n = 0; rc == WKIM_OK && !l->found && n < known; n++) {
        const uint64_t i = l->oldest ? n : known - 1 - n;
        struct wk_cursor c = wk_cursor(wk_slice(row.p + i * 4, 4));
        if (wk_cursor_u32(&c) == l->want)
            rc = msgno_take_if_same(l, first + i);
    }
    if (rc == WKIM_OK && l->oldest && !l->found)
        rc = msgno_look_in_tail(l, first + known, last);
    wk_buf_fini(&row);
    return rc;
}

static int msgno_look_in_all(struct lookup *l, uint64_t last)
{
    const uint64_t low = (l->first - 1) / BLOCK, end = (last + BLOCK - 1) / BLOCK;
    struct im_skips skips;
    int rc = im_skips_get(l->is->slot, l->key, &skips);

    for (uint64_t n = low; rc == WKIM_OK && !l->found && l->in_vain < IN_VAIN_MAX && n < end; n++) {
        const uint64_t block = l->oldest ? n : end - 1 - (n - low);
        const struct im_skip *s = im_skips_from(&skips, (block + 1) * BLOCK);

        if (s && s->first <= block * BLOCK + 1) /* on to its last whole block */
            n += l->oldest ? s->last / BLOCK - 1 - block : block - (s->first + BLOCK - 2) / BLOCK;
        else
            rc = msgno_look_in_block(l, block, msgno_block_end(block, last));
    }
    return rc;
}

int im_msgno_lookup(struct im_slot *is, const struct wk_channel_key *key, wkim_slice client_msg_no,
                    enum im_msgno_which which, uint64_t now_ms, struct wk_buf *out)
{
    struct lookup l = { .is = is,
                        .key = key,
                        .no = client_msg_no,
                        .out = out,
                        .want = im_msgno_fingerprint(client_msg_no),
                        .now_ms = now_ms,
                        .oldest = which == IM_MSGNO_OLDEST,
                        .owners_only = true };
    struct im_bounds b;
    int rc = l.want ? im_bounds_get(is, key, &b) : WKIM_OK;

    if (rc != WKIM_OK || !l.want)
        return rc;
    l.first = b.first;
    rc = msgno_look_in_all(&l, b.last);
    l.owners_only = false;
    return rc == WKIM_OK && !l.found && l.passed_other ? msgno_look_in_all(&l, b.last) : rc;
}

int im_msgno_visit(struct im_slot *is, const struct wk_channel_key *key, wkim_slice client_msg_no,
                   bool recent, im_msgno_each each, void *arg)
{
    struct lookup l = { .is = is, .key = key, .no = client_msg_no, .each = each, .arg = arg,
                        .want = im_msgno_fingerprint(client_msg_no) };
    struct im_bounds b;
    int rc = l.want ? im_bounds_get(is, key, &b) : WKIM_OK;

    if (rc != WKIM_OK || !l.want)
        return rc;
    struct im_skips skips;
    if ((rc = im_skips_get(is->slot, key, &skips)) != WKIM_OK)
        return rc;
    const uint64_t older = im_skips_back(&skips, b.last, IM_MSGNO_RECENT_MAX);
    const bool cut = recent && older >= b.first;
    l.first = cut ? older + 1 : b.first;
    rc = msgno_look_in_all(&l, b.last);
    return rc == WKIM_OK && cut && !l.found ? WKIM_EAGAIN : rc;
}

/* ---- prefetching ----------------------------------------------------------------------------- */

struct candidates {
    struct im_slot *is;
    const struct im_channel *ch;
    struct wk_buf rows;
    uint64_t newest;
};

static int msgno_prefetch_candidate(void *arg, uint64_t seq)
{
    struct candidates *c = arg;
    const struct wk_channel_key key = im_channel_key(c->ch);
    struct im_tombstone t;
    uint64_t from;

    if (!c->newest)
        c->newest = seq;
    if (seq < c->ch->row.retained_from || seq <= c->ch->row.holed_to) {
        (void)im_msgno_tombstone(c->is, c->ch, seq, &t);
        (void)im_msgno_floor(c->is, c->ch, &from);
    }
    (void)wk_message_get(wk_slot_store(c->is->slot), wk_slot_id(c->is->slot), &key, seq, &c->rows);
    return c->rows.n > PREFETCH_BYTES;
}

uint64_t im_msgno_prefetch(struct im_slot *is, struct im_channel *ch, wkim_slice client_msg_no)
{
    struct candidates c = { .is = is, .ch = ch };

    WK_ASSERT(ch->msgnos.loaded); /* or they would be loaded from the probe */
    (void)im_msgno_find(is, ch, client_msg_no, msgno_prefetch_candidate, &c);
    wk_buf_fini(&c.rows);
    return c.newest;
}

static int msgno_skip_message(void *arg, uint64_t seq, wkim_slice record)
{
    (void)arg;
    (void)seq;
    (void)record;
    return 0;
}

void im_msgno_prefetch_visit(struct im_slot *is, const struct im_channel *ch, uint64_t seq)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const uint64_t last = ch->last_seq, top = (last - 1) / BLOCK;
    const uint64_t recent = last > IM_MSGNO_RECENT_MAX ? last - IM_MSGNO_RECENT_MAX : 0;
    struct wk_buf row = WK_BUF_INIT;
    struct im_bounds b;

    (void)im_bounds_get(is, &key, &b);
    for (uint64_t block = (seq ? seq - 1 : recent) / BLOCK; block <= top; block++) {
        wk_buf_clear(&row);
        (void)msgno_block_get(is, &key, block, &row);
    }
    (void)wk_message_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), &key,
                          top * BLOCK + 1 + row.n / 4, last, false, msgno_skip_message, NULL);
    wk_buf_fini(&row);
}
