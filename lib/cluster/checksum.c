/* Compares the replicas of a slot, one range of rows at a time.
 *
 * The leader puts each question into the log.  A replica that applies it takes a snapshot, so all
 * have the same applied index, and sends the checksum of the range to the node that asks.  No
 * snapshot outlives its range, and the slot's rows do not change. */
#include "cluster/repair.h"
#include "base/cursor.h"
#include "base/hash.h"
#include "base/mem.h"
#include "cluster/rank.h"
#include "cluster/standing.h"
#include "store/key.h"
#include "store/part.h"

#define RANGE_BYTES (8 * WK_PART_BYTES)
#define RANGE_COST_BYTES (2 * WK_PART_BYTES) /* for pacing: its log entry and snapshots */
#define RUNNING_MAX 4 /* on a node, which may replay many old questions after a start */
#define LEADER_MS 2000
#define ANSWER_MS 10000

/* An item of WK_WIRE_VERIFY is u8 kind, u64 number of the inquiry, and then: */
enum item {
    ITEM_ASK_LEADER,
    ITEM_LEADER,   /* u64 member, u64 applied index, u64 its term, members */
    ITEM_QUESTION, /* u16 asker, u16 leader, u8 column, key.  From the number on: WK_SLOT_CHECK */
    ITEM_CHECKSUM, /* u32 code, u64 hash, u64 bytes, wk_checksum.next */
    ITEM_REFUSED,  /* u32 code, from the leader */
    ITEM_DIFFERS,  /* the receiver's replica */
    /* Release 0.5.0 ignores the rest. */
    ITEM_ASK_REPLICA,
    ITEM_REPLICA, /* u8 whether it has merged the asker's rows, then as ITEM_LEADER */
    ITEM_LOSSY    /* the receiver's replica may lack rows that the sender has */
};

struct question {
    uint64_t number;
    uint16_t asker, leader;
    uint8_t column;
    wkim_slice after;
};

static bool checksum_decode(struct question *q, wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);

    q->number = wk_cursor_u64(&c);
    q->asker = wk_cursor_u16(&c);
    q->leader = wk_cursor_u16(&c);
    q->column = wk_cursor_u8(&c);
    q->after = wk_cursor_rest(&c);
    return !c.bad && q->asker < WK_NODES_MAX && q->after.n <= WK_KEY_BYTES_MAX;
}

static struct wk_buf checksum_item(enum item kind, uint64_t number)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, (uint8_t)kind);
    wk_buf_u64(&b, number);
    return b;
}

static bool checksum_reaches(const struct wk_cluster *c, uint16_t node)
{
    return node == c->opt.node_id || (node < WK_NODES_MAX && wk_cluster_member_link(c, node));
}

static void checksum_write(struct wk_slot *s, uint16_t node, const struct wk_buf *item)
{
    struct wk_wire *w = s->cluster->wire;

    wk_buf_bytes(wk_wire_begin(w, s->shard, node, WK_LINK_CALL, WK_WIRE_VERIFY, s->id), item->p,
                 item->n);
    wk_wire_end(w, s->shard);
}

/* ---- answers, on the slot's shard ------------------------------------------------------------ */

static void checksum_note(struct wk_inquiry *q, uint16_t node, struct wk_cursor *in)
{
    for (uint8_t i = 0; i < q->leader.conf.n_voters; i++) {
        struct wk_checksum *sum = &q->of[i];

        if (wk_member_node(q->leader.conf.voters[i]) != node || !(q->awaited >> i & 1))
            continue;
        sum->code = (int32_t)wk_cursor_u32(in);
        sum->hash = wk_cursor_u64(in);
        sum->bytes = wk_cursor_u64(in);
        const wkim_slice next = wk_cursor_rest(in);
        wk_buf_clear(&sum->next);
        wk_buf_bytes(&sum->next, next.p, next.n);
        sum->heard = !in->bad && !sum->next.oom;
        q->awaited &= ~(1u << i);
    }
}

static void checksum_on_answer(struct wk_verify *v, uint16_t node, wkim_slice bytes)
{
    struct wk_inquiry *q = &v->inquiry;
    struct wk_cursor in = wk_cursor(bytes);
    const uint8_t kind = wk_cursor_u8(&in);

    pthread_mutex_lock(&v->lock);
    const bool wanted = wk_cursor_u64(&in) == q->number && q->awaited;
    if (wanted && kind == ITEM_CHECKSUM) {
        checksum_note(q, node, &in);
    } else if (wanted && kind == ITEM_REFUSED) {
        q->code = (int32_t)wk_cursor_u32(&in);
    } else if (wanted && (kind == ITEM_LEADER || kind == ITEM_REPLICA)) {
        q->included = kind == ITEM_REPLICA && wk_cursor_u8(&in);
        q->leader.from = wk_cursor_u64(&in);
        q->leader.index = wk_cursor_u64(&in);
        q->leader.term = wk_cursor_u64(&in);
        q->code = wk_raft_conf_decode(&q->leader.conf, wk_cursor_rest(&in));
        q->awaited = 0;
    }
    pthread_cond_signal(&v->wake);
    pthread_mutex_unlock(&v->lock);
}

static void checksum_reply(struct wk_slot *s, uint16_t node, struct wk_buf *item_take)
{
    if (!item_take->oom && node == s->cluster->opt.node_id)
        checksum_on_answer(s->cluster->verify, node, wk_buf_slice(item_take));
    else if (!item_take->oom && !s->cluster->ending)
        checksum_write(s, node, item_take);
    wk_buf_fini(item_take);
}

static void checksum_fail(struct wk_slot *s, const struct question *q, enum item kind, int code)
{
    struct wk_buf b = checksum_item(kind, q->number);

    wk_buf_u32(&b, (uint32_t)code);
    wk_buf_u64(&b, 0);
    wk_buf_u64(&b, 0);
    checksum_reply(s, q->asker, &b);
}

/* ---- a replica's checksum -------------------------------------------------------------------- */

struct job {
    struct wk_read_job read;
    struct wk_post post;
    struct wk_slot *slot;
    struct wk_store *rows;
    struct wk_part part;
    struct wk_buf answer;
    uint64_t number;
    uint16_t asker;
};

/* Named values are not made by commands alone: a replica that joined later may lack the first
 * members, and early releases kept the node's slot count in slot 0. */
static bool checksum_covers(const void *user, uint8_t column, uint8_t table, wkim_slice value)
{
    (void)user, (void)column, (void)value;
    return table != WK_TABLE_VALUE;
}

static void checksum_read(struct wk_read_job *read)
{
    struct job *j = WK_CONTAINER(read, struct job, read);
    struct wk_part *p = &j->part;
    uint64_t hash = j->number, bytes = 0;
    int rc = WKIM_OK;
    bool more = true;

    for (; rc == WKIM_OK && more && bytes < RANGE_BYTES; more = wk_part_next(p)) {
        rc = wk_part_read_if(p, j->rows, j->slot->id, checksum_covers, NULL);
        hash = wk_hash64(p->rows.p, p->rows.n, hash + p->column);
        bytes += p->rows.n;
    }
    wk_store_close(j->rows);
    j->answer = checksum_item(ITEM_CHECKSUM, j->number);
    wk_buf_u32(&j->answer, (uint32_t)rc);
    wk_buf_u64(&j->answer, hash);
    wk_buf_u64(&j->answer, bytes);
    if (more) {
        wk_buf_u8(&j->answer, p->column);
        wk_buf_bytes(&j->answer, p->after.p, p->after.n);
    }
    wk_part_fini(p);
}

int wk_checksum_read_own(struct wk_slot *s, const struct wk_table_pace *pace)
{
    struct wk_part p = { .column = 0 };
    int rc = WKIM_OK;

    for (bool more = true; rc == WKIM_OK && more;) {
        struct wk_store *rows = NULL;
        size_t bytes = 0;

        rc = wk_store_cut(&rows, s->cluster->opt.store, s->id);
        for (; rc == WKIM_OK && more && bytes < RANGE_BYTES; more = wk_part_next(&p)) {
            rc = wk_part_read_if(&p, rows, s->id, NULL, NULL);
            bytes += p.rows.n;
        }
        wk_store_close(rows);
        if (rc == WKIM_OK && !pace->read(pace->user, bytes))
            rc = WKIM_EAGAIN;
    }
    wk_part_fini(&p);
    return rc;
}

static void checksum_read_back(struct wk_shard *sh, struct wk_post *post)
{
    struct job *j = WK_CONTAINER(post, struct job, post);
    (void)sh;

    j->slot->cluster->verify->checksums--;
    checksum_reply(j->slot, j->asker, &j->answer);
    wk_free(j);
}

static void checksum_read_done(struct wk_read_job *read)
{
    struct job *j = WK_CONTAINER(read, struct job, read);

    j->post.run = checksum_read_back;
    wk_shard_post(j->slot->shard, &j->post);
}

static int checksum_begin(struct wk_slot *s, const struct question *q)
{
    struct wk_cluster *c = s->cluster;
    struct job *j = c->verify->checksums < RUNNING_MAX ? wk_calloc(1, sizeof(*j)) : NULL;

    if (!j)
        return WKIM_EBUSY;
    *j = (struct job){ .slot = s, .number = q->number, .asker = q->asker };
    j->read =
        (struct wk_read_job){ .run = checksum_read, .done = checksum_read_done, .slow = true };
    j->part.column = q->column;
    wk_buf_bytes(&j->part.after, q->after.p, q->after.n);
    int rc = j->part.after.oom ? WKIM_ENOMEM : wk_store_cut(&j->rows, c->opt.store, s->id);
    if (rc == WKIM_OK)
        rc = wk_readers_submit(c->opt.readers, &j->read);
    if (rc == WKIM_OK) {
        c->verify->checksums++;
        return rc;
    }
    wk_store_close(j->rows);
    wk_part_fini(&j->part);
    wk_free(j);
    return rc;
}

void wk_checksum_applied(struct wk_slot *s)
{
    const struct wk_cluster *c = s->cluster;
    struct wk_cursor all = wk_cursor(wk_buf_slice(&s->repair.questions));
    struct question q;

    while (c->verify && c->wire && checksum_decode(&q, wk_cursor_str(&all))) {
        if (c->refusing || !checksum_reaches(c, q.asker))
            continue;
        const int rc = wk_standing_has_say(s) ? checksum_begin(s, &q) : WKIM_ECORRUPT;
        if (rc != WKIM_OK)
            checksum_fail(s, &q, ITEM_CHECKSUM, rc);
    }
    wk_buf_fini(&s->repair.questions);
}

/* ---- questions, on the slot's shard ---------------------------------------------------------- */

static void checksum_proposed(struct wk_call *call)
{
    struct question q;

    if (call->code != WKIM_OK && checksum_decode(&q, wk_blob_slice(call->in)))
        checksum_fail(wk_slot_at(call->cluster, call->slot), &q, ITEM_REFUSED, call->code);
    wk_call_fini(call);
    wk_free(call);
}

static void checksum_on_question(struct wk_slot *s, wkim_slice bytes)
{
    struct question q;

    if (!checksum_decode(&q, bytes))
        return;
    if (s->seed || !wk_standing_has_say(s) || s->trouble.code == WKIM_ECORRUPT)
        checksum_fail(s, &q, ITEM_CHECKSUM, WKIM_ECORRUPT); /* it may never apply the question */
    if (q.leader != s->cluster->opt.node_id)
        return;
    const bool leads = s->led && !s->handover.heir && !s->cluster->refusing;
    struct wk_call *call = leads ? wk_malloc(sizeof(*call)) : NULL;
    struct wk_blob *in = call ? wk_blob_copy(bytes.p, bytes.n) : NULL;
    if (!in) {
        wk_free(call);
        checksum_fail(s, &q, ITEM_REFUSED, leads ? WKIM_ENOMEM : WKIM_ENOTLEADER);
        return;
    }
    wk_call_init(call, WK_SLOT_CHECK, in, checksum_proposed);
    call->cluster = s->cluster;
    call->slot = s->id;
    call->term = s->lead_term;
    wk_call_count(call, 1);
    wk_slot_propose(s, call);
}

static void checksum_tell_position(struct wk_slot *s, const struct question *q, enum item kind)
{
    const bool settled = s->raft && !s->seed && (s->leading || !s->apply_to);

    if (kind == ITEM_LEADER ? !s->led : !settled) {
        checksum_fail(s, q, ITEM_REFUSED, kind == ITEM_LEADER ? WKIM_ENOTLEADER : WKIM_EAGAIN);
        return;
    }
    struct wk_buf b = checksum_item(kind, q->number);

    if (kind == ITEM_REPLICA)
        wk_buf_u8(&b, wk_lossy_has(&s->standing.lossy, q->asker));
    wk_buf_u64(&b, s->member);
    wk_buf_u64(&b, s->applied);
    wk_buf_u64(&b, s->applied_term);
    wk_raft_conf_encode(&b, &s->conf);
    checksum_reply(s, q->asker, &b);
}

void wk_checksum_tell_lossy(struct wk_slot *s, uint16_t node)
{
    struct wk_buf b = checksum_item(ITEM_LOSSY, 0);

    checksum_reply(s, node, &b);
}

static void checksum_receive(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_cursor in = wk_cursor(bytes);
    const uint8_t kind = wk_cursor_u8(&in);
    const struct question q = { .number = wk_cursor_u64(&in), .asker = node };

    if (in.bad || !wk_cluster_can_repair(c))
        return;
    if (kind == ITEM_QUESTION) {
        checksum_on_question(s, wk_slice(bytes.p + 1, bytes.n - 1));
    } else if (kind == ITEM_DIFFERS) {
        if (s->repair.finding == WK_FINDING_NONE)
            s->repair.accused = true;
    } else if (kind == ITEM_LOSSY) {
        wk_slot_declare_lossy(s);
    } else if (kind == ITEM_ASK_LEADER || kind == ITEM_ASK_REPLICA) {
        checksum_tell_position(s, &q, kind == ITEM_ASK_LEADER ? ITEM_LEADER : ITEM_REPLICA);
    } else {
        checksum_on_answer(c->verify, node, bytes);
    }
}

void wk_checksum_listen(struct wk_cluster *c)
{
    wk_wire_take(c->wire, WK_WIRE_VERIFY, checksum_receive);
}

/* ---- the verifier's thread ------------------------------------------------------------------- */

struct errand {
    struct wk_post post;
    struct wk_slot *slot;
    wk_slot_step step;
    const void *arg;
    int rc;
    bool done;
};

static void checksum_run_errand(struct wk_shard *sh, struct wk_post *post)
{
    struct errand *e = WK_CONTAINER(post, struct errand, post);
    struct wk_verify *v = e->slot->cluster->verify;
    (void)sh;

    e->rc = e->step(e->slot, e->arg);
    pthread_mutex_lock(&v->lock);
    e->done = true;
    pthread_cond_signal(&v->wake);
    pthread_mutex_unlock(&v->lock);
}

int wk_verify_on_shard(struct wk_slot *s, wk_slot_step step, const void *arg)
{
    struct errand e = { .post.run = checksum_run_errand, .slot = s, .step = step, .arg = arg };
    struct wk_verify *v = s->cluster->verify;

    wk_shard_post(s->shard, &e.post);
    pthread_mutex_lock(&v->lock);
    while (!e.done)
        pthread_cond_wait(&v->wake, &v->lock);
    pthread_mutex_unlock(&v->lock);
    return e.rc;
}

struct mail {
    const uint64_t *members;
    uint32_t to; /* a set of them */
    struct wk_buf item;
};

static int checksum_send(struct wk_slot *s, const void *arg)
{
    const struct mail *m = arg;

    for (unsigned i = 0; !m->item.oom && m->to >> i; i++) {
        const uint16_t node = wk_member_node(m->members[i]);

        if (m->to >> i & 1 && node == s->cluster->opt.node_id)
            checksum_receive(s->cluster, s->id, node, wk_buf_slice(&m->item));
        else if (m->to >> i & 1)
            checksum_write(s, node, &m->item);
    }
    return m->item.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* Sends and frees the mail, which has the next number.  Afterwards the inquiry stands still. */
static int checksum_inquire(struct wk_slot *s, struct mail *m, uint64_t wait_ms)
{
    struct wk_verify *v = s->cluster->verify;
    struct wk_inquiry *q = &v->inquiry;

    pthread_mutex_lock(&v->lock);
    q->number++;
    q->code = WKIM_OK;
    q->awaited = m->to;
    for (unsigned i = 0; i < WK_RAFT_PEERS_MAX; i++)
        q->of[i].heard = false;
    pthread_mutex_unlock(&v->lock);
    const int rc = wk_verify_on_shard(s, checksum_send, m);
    const uint64_t until_ms = wk_now_ms() + wait_ms;
    wk_buf_fini(&m->item);
    pthread_mutex_lock(&v->lock);
    while (rc == WKIM_OK && q->awaited && q->code == WKIM_OK)
        if (v->stop || !wk_cond_wait_until(&v->wake, &v->lock, until_ms))
            q->code = WKIM_ETIMEOUT;
    q->awaited = 0;
    pthread_mutex_unlock(&v->lock);
    return rc == WKIM_OK ? q->code : rc;
}

static int checksum_ask_position(struct wk_slot *s, uint64_t member, enum item kind,
                                 struct wk_raft_snapshot_req *out)
{
    const struct wk_inquiry *q = &s->cluster->verify->inquiry;

    if (!member || !checksum_reaches(s->cluster, wk_member_node(member)))
        return WKIM_ENOLEADER;
    struct mail m = { &member, 1, checksum_item(kind, q->number + 1) };
    const int rc = checksum_inquire(s, &m, LEADER_MS);
    *out = q->leader;
    return rc;
}

int wk_checksum_ask_leader(struct wk_slot *s, struct wk_raft_snapshot_req *out)
{
    return checksum_ask_position(s, wk_route_node(wk_route(s)), ITEM_ASK_LEADER, out);
}

int wk_checksum_ask_replica(struct wk_slot *s, uint64_t member, struct wk_raft_snapshot_req *out,
                            bool *included)
{
    const int rc = checksum_ask_position(s, member, ITEM_ASK_REPLICA, out);

    *included = s->cluster->verify->inquiry.included;
    return rc;
}

/* `from`: as wk_checksum.next.  Voters that do not answer in time are left out. */
static int checksum_ask_range(struct wk_slot *s, const struct wk_comparison *r, wkim_slice from)
{
    const struct wk_inquiry *q = &s->cluster->verify->inquiry;
    const uint16_t leader = wk_route_node(wk_route(s));

    if (!leader)
        return WKIM_ENOLEADER;
    struct mail m = { r->conf.voters, r->read, checksum_item(ITEM_QUESTION, q->number + 1) };
    for (uint8_t i = 0; i < r->conf.n_voters; i++)
        m.to |= (uint32_t)(wk_member_node(r->conf.voters[i]) == leader) << i;
    wk_buf_u16(&m.item, (uint16_t)s->cluster->opt.node_id);
    wk_buf_u16(&m.item, leader);
    wk_buf_bytes(&m.item, from.p, from.n);
    const int rc = checksum_inquire(s, &m, ANSWER_MS);
    return rc == WKIM_ETIMEOUT ? WKIM_OK : rc;
}

/* unlike: for each voter, those that have differed from it so far.  Returns who is damaged. */
static uint32_t checksum_tally(const struct wk_checksum *of, struct wk_comparison *r,
                               uint32_t *unlike)
{
    uint32_t damaged = 0;

    for (uint8_t i = 0; i < r->conf.n_voters; i++) {
        if (!of[i].heard || of[i].code != WKIM_OK)
            r->read &= ~(1u << i);
        damaged |= (uint32_t)(of[i].heard && of[i].code == WKIM_ECORRUPT) << i;
    }
    r->equal = 0;
    for (uint8_t i = 0; i < r->conf.n_voters; i++) {
        for (uint8_t k = 0; k < r->conf.n_voters; k++)
            unlike[i] |= (uint32_t)(of[i].hash != of[k].hash) << k;
        const uint32_t same = r->read >> i & 1 ? r->read & ~unlike[i] : 0;
        if (__builtin_popcount(same) > __builtin_popcount(r->equal))
            r->equal = same;
    }
    return damaged;
}

int wk_checksum_compare(struct wk_slot *s, bool needs_all, const struct wk_table_pace *pace,
                        struct wk_comparison *r)
{
    const struct wk_checksum *of = s->cluster->verify->inquiry.of;
    struct wk_raft_conf *asked = &s->cluster->verify->inquiry.leader.conf;
    uint32_t unlike[WK_RAFT_PEERS_MAX] = { 0 }, damaged = 0;
    struct wk_raft_snapshot_req leader;
    int rc = wk_checksum_ask_leader(s, &leader);

    if (rc != WKIM_OK)
        return rc;
    const uint8_t n_voters = asked->n_voters;
    for (uint8_t i = 0; i < asked->n_learners && asked->n_voters < WK_RAFT_PEERS_MAX; i++)
        asked->voters[asked->n_voters++] = asked->learners[i];
    *r = (struct wk_comparison){ .conf = *asked };
    for (uint8_t i = 0; i < r->conf.n_voters; i++) {
        const uint16_t node = wk_member_node(r->conf.voters[i]);

        r->all |= 1u << i;
        r->self |= (uint32_t)(node == s->cluster->opt.node_id) << i;
        if (wk_standing_of(s, r->conf.voters[i]).standing == WK_REPLICA_NONE)
            damaged |= 1u << i;
        else
            r->read |= (uint32_t)checksum_reaches(s->cluster, node) << i;
    }
    if (needs_all && r->read != r->all)
        return WKIM_EAGAIN;
    for (wkim_slice from = WK_LIT("\0"); from.n;) {
        rc = checksum_ask_range(s, r, from);
        if (rc != WKIM_OK)
            return rc;
        damaged |= checksum_tally(of, r, unlike);
        if (!r->read || (needs_all && r->read != r->all))
            return WKIM_EAGAIN;
        const struct wk_checksum *sum = &of[__builtin_ctz(r->equal)];
        /* Each voter reads for the passes of all. */
        if (!pace->read(pace->user, (sum->bytes + RANGE_COST_BYTES) * r->conf.n_voters))
            return WKIM_EAGAIN;
        from = wk_buf_slice(&sum->next);
    }
    /* A learner that is away does not hold up a majority of several voters. */
    const int voters = __builtin_popcount(r->equal & ((1u << n_voters) - 1));
    if (__builtin_popcount(r->equal) > r->conf.n_voters / 2 || (r->equal | damaged) == r->all ||
        (voters > 1 && voters > n_voters / 2 && r->equal == r->read))
        r->good = r->equal;
    s->repair.no_source = !r->good && r->equal != r->read;
    if (r->equal != r->read) {
        struct mail m = { r->conf.voters, r->read & ~r->good & ~r->self,
                          checksum_item(ITEM_DIFFERS, 0) };
        (void)wk_verify_on_shard(s, checksum_send, &m);
        wk_buf_fini(&m.item);
    }
    return WKIM_OK;
}
