#include "im/push_store.h"
#include "crypto/crypto.h"
#include "im/device_rows.h"
#include "im/outbox.h"
#include "im/push_requests.h"

#define DIGEST_BYTES 32
#define NEWS_BYTES_MAX 8000 /* of a slot; then the older half goes */

/* These are stored in the outbox and the log.  `to` names the slot that applies the effect. */
enum { CLAIM = 1, RELEASE = 2, EVICT = 3 };
#define EFFECT_FIELDS(X) X(str, to) X(u8, kind) X(uid, uid) X(str, digest) X(u64, registered_ms)
IM_REQUEST(effect, EFFECT_FIELDS)
#define OWNER_FIELDS(X) X(uid, uid) X(u64, registered_ms)
IM_REQUEST(owner, OWNER_FIELDS)

static enum im_round_kind push_round(enum im_table table)
{
    return table == IM_TABLE_PUSH ? IM_ROUND_PUSH : IM_ROUND_PUSH_OWNER;
}

/* Here and in push_save, an empty value stands for no row. */
static int push_load(const struct im_push_store *r, enum im_table table, wkim_slice key,
                     struct wk_buf *out)
{
    wkim_slice value;
    int rc = im_round_get(r->is, push_round(table), key, &value);

    if (rc == WKIM_OK)
        wk_buf_bytes(out, value.p, value.n);
    else if (rc == WKIM_ENOTFOUND)
        rc = wk_row_get(wk_slot_store(r->is->slot), wk_slot_id(r->is->slot), (uint8_t)table, key,
                        out);
    if (out->oom)
        return WKIM_ENOMEM;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int push_save(const struct im_push_store *r, enum im_table table, wkim_slice key,
                     const struct wk_buf *value)
{
    if (value->oom)
        return WKIM_ENOMEM;
    if (value->n)
        wk_row_put(r->txn, wk_slot_id(r->is->slot), (uint8_t)table, key, wk_buf_slice(value));
    else
        wk_row_delete(r->txn, wk_slot_id(r->is->slot), (uint8_t)table, key);
    return im_round_put(r->is, push_round(table), key, wk_buf_slice(value));
}

static wkim_slice push_digest(uint8_t out[DIGEST_BYTES], const struct im_registration *d)
{
    const wkim_slice address[] = { d->token, d->fid, d->endpoint };

    wk_hmac_sha256(out, d->provider, address, 3);
    return wk_slice(out, DIGEST_BYTES);
}

static void push_emit(struct im_push_store *r, struct effect e)
{
    struct wk_buf bytes = WK_BUF_INIT;

    e.to = e.kind == EVICT ? e.uid : e.digest;
    effect_encode(&bytes, &e);
    wk_buf_str(&r->effects, wk_buf_slice(&bytes));
    r->effects.oom |= bytes.oom;
    wk_buf_fini(&bytes);
}

static void push_tell_owner(struct im_push_store *r, uint8_t kind, const struct im_registration *d)
{
    uint8_t digest[DIGEST_BYTES];

    push_emit(r, (struct effect){ .kind = kind,
                                  .uid = d->uid,
                                  .digest = push_digest(digest, d),
                                  .registered_ms = d->registered_ms });
}

int im_push_store_end(struct im_push_store *r, const struct im_command *cmd, int rc)
{
    const struct im_effect_spec spec = { .kind = IM_EFFECT_PUSH, .now_ms = r->now_ms };

    if (r->effects.oom) {
        rc = WKIM_ENOMEM;
    } else if (r->effects.n) {
        im_outbox_put(r->is, r->txn, cmd->id, &spec, wk_buf_slice(&r->effects));
        if (cmd->call)
            cmd->call->stage = 1;
    }
    wk_buf_fini(&r->effects);
    return rc;
}

/* ---- news ------------------------------------------------------------------------------------ */

/* Positions begin at a random number, so that no other sequence of news has the same ones. */
int im_push_news_mark(struct im_slot *is, uint64_t *mark)
{
    if (!is->push_news_from) {
        uint64_t random = 0;
        const int rc = wk_clock_random(is->im->opt.clock, &random, sizeof(random));
        if (rc != WKIM_OK)
            return rc;
        is->push_news_from = random / 2 + 1;
    }
    *mark = is->push_news_from + is->push_news.n;
    return WKIM_OK;
}

bool im_push_news_since(const struct im_slot *is, uint64_t mark, wkim_slice *out)
{
    const uint64_t offset = mark - is->push_news_from;

    if (!is->push_news_from || offset > is->push_news.n)
        return false;
    *out =
        is->push_news.n ? wk_slice(is->push_news.p + offset, is->push_news.n - offset) : WK_LIT("");
    return true;
}

void im_push_news_forget(struct im_slot *is)
{
    wk_buf_fini(&is->push_news);
    is->push_news_from = 0;
}

static void push_drop_older_news(struct im_slot *is)
{
    struct wk_cursor rest = wk_cursor(wk_buf_slice(&is->push_news));
    struct im_push_news news;

    while (wk_cursor_left(&rest) > NEWS_BYTES_MAX / 2 && im_push_news_next(&news, &rest))
        continue;
    is->push_news_from += is->push_news.n - wk_cursor_left(&rest);
    is->push_news.n = wk_cursor_left(&rest);
    memmove(is->push_news.p, rest.p, is->push_news.n);
}

static void push_add_news(struct im_slot *is, wkim_slice uid, bool has_device)
{
    if (!is->push_news_from)
        return;
    if (is->push_news.n + uid.n > NEWS_BYTES_MAX)
        push_drop_older_news(is);
    im_push_news_encode(&is->push_news,
                        &(struct im_push_news){ .uid = uid, .has_device = has_device });
    if (is->push_news.oom)
        im_push_news_forget(is);
}

/* ---- in the user's slot ---------------------------------------------------------------------- */

/* Removes the registrations up to until_ms that match any of the criteria, then adds one. */
struct edit {
    wkim_slice uid, device_id, digest;
    bool all, by_flag;
    int device_flag;
    wkim_slice only_device; /* It narrows `all` and by_flag, unless it is empty. */
    wkim_slice spared;      /* a row of IM_TABLE_DEVICES, whose sign-ins those two spare */
    uint64_t until_ms;
    struct wk_cursor spellings;  /* of the token of `add` */
    struct im_registration *add; /* may be NULL */
};

static bool push_is_spelling(const struct edit *e, const struct im_registration *d)
{
    struct wk_cursor c = e->spellings;

    if (!e->add || !wk_slice_eq(d->provider, e->add->provider))
        return false;
    for (wkim_slice token; (token = wk_cursor_str(&c)).n;)
        if (wk_slice_eq(token, d->token))
            return true;
    return false;
}

static bool push_is_signed_out(const struct edit *e, const struct im_registration *d)
{
    const wkim_slice named = im_device_of(d->device_id);

    if (!e->all && !(e->by_flag && d->device_flag == e->device_flag))
        return false;
    if (e->only_device.n)
        return wk_slice_eq(named, e->only_device) || wk_slice_eq(d->made_by, e->only_device);
    const struct im_device_facts by_id = im_device_facts_of(e->spared, d->device_flag, named);
    const struct im_device_facts maker = im_device_facts_of(e->spared, d->device_flag, d->made_by);
    return !im_device_is_signed_in(&by_id) && !im_device_is_signed_in(&maker);
}

static bool push_matches(const struct edit *e, const struct im_registration *d)
{
    uint8_t digest[DIGEST_BYTES];

    return d->registered_ms <= e->until_ms &&
           (push_is_signed_out(e, d) || wk_slice_eq(d->device_id, e->device_id) ||
            push_is_spelling(e, d) ||
            (e->digest.n && wk_slice_eq(push_digest(digest, d), e->digest)));
}

static int push_edit(struct im_push_store *r, const struct edit *e)
{
    struct im_registration kept[WKIM_PUSH_DEVICES_MAX + 1];
    struct wk_buf old = WK_BUF_INIT, row = WK_BUF_INIT;
    int rc = push_load(r, IM_TABLE_PUSH, e->uid, &old);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&old));
    size_t n = 0, first = 0;

    while (n < WKIM_PUSH_DEVICES_MAX && im_registration_next(&kept[n], &c)) {
        if (!push_matches(e, &kept[n])) {
            n++;
            continue;
        }
        push_tell_owner(r, RELEASE, &kept[n]);
        /* A late removal of the former registration must not take this one. */
        if (e->add && e->add->registered_ms <= kept[n].registered_ms)
            e->add->registered_ms = kept[n].registered_ms + 1;
    }
    if (e->add) {
        if (n == WKIM_PUSH_DEVICES_MAX)
            push_tell_owner(r, RELEASE, &kept[first++]);
        push_tell_owner(r, CLAIM, e->add);
        kept[n++] = *e->add;
    }
    for (size_t i = first; i < n; i++)
        im_registration_encode(&row, &kept[i]);
    if (rc == WKIM_OK && (e->add || row.n != old.n))
        rc = push_save(r, IM_TABLE_PUSH, e->uid, &row);
    if (rc == WKIM_OK && (old.n == 0) != (row.n == 0))
        push_add_news(r->is, e->uid, row.n != 0);
    wk_buf_fini(&old);
    wk_buf_fini(&row);
    return rc;
}

/* From level 4, other spellings of the token may follow the registration: (str token)*. */
int im_push_store_add(struct im_push_store *r, wkim_slice registration)
{
    uint8_t digest[DIGEST_BYTES];
    struct wk_cursor c = wk_cursor(registration);
    struct im_registration d;

    if (!im_registration_next(&d, &c) || !d.device_id.n)
        return WKIM_EPROTO;
    r->now_ms = d.registered_ms;
    const struct wk_cursor spellings = c;
    /* Takes them from other users. */
    for (struct im_registration other = d; (other.token = wk_cursor_str(&c)).n;) {
        push_tell_owner(r, CLAIM, &other);
        push_tell_owner(r, RELEASE, &other);
    }
    return push_edit(r, &(struct edit){ .uid = d.uid,
                                        .device_id = d.device_id,
                                        .digest = push_digest(digest, &d),
                                        .until_ms = UINT64_MAX,
                                        .spellings = spellings,
                                        .add = &d });
}

int im_push_store_end_device(struct im_push_store *r, wkim_slice uid, int device_flag,
                             wkim_slice device)
{
    return push_edit(r, &(struct edit){ .uid = uid,
                                        .all = device_flag == -1,
                                        .by_flag = true,
                                        .device_flag = device_flag,
                                        .only_device = device,
                                        .until_ms = UINT64_MAX });
}

int im_push_store_sign_out(struct im_push_store *r, wkim_slice uid, int device_flag)
{
    return im_push_store_end_device(r, uid, device_flag, WK_LIT(""));
}

int im_push_store_end_shared(struct im_push_store *r, wkim_slice uid, int device_flag)
{
    struct wk_buf devices = WK_BUF_INIT;
    int rc = im_row_get(r->is, IM_TABLE_DEVICES, uid, &devices);

    if (rc == WKIM_OK)
        rc = push_edit(r, &(struct edit){ .uid = uid,
                                          .by_flag = true,
                                          .device_flag = device_flag,
                                          .spared = wk_buf_slice(&devices),
                                          .until_ms = UINT64_MAX });
    wk_buf_fini(&devices);
    return rc;
}

int im_push_register_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_push_store r = { .is = is, .txn = txn };

    return im_push_store_end(&r, cmd, im_push_store_add(&r, cmd->in));
}

int im_push_unregister_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_push_store r = { .is = is, .txn = txn };
    struct im_unregister u;

    if (im_unregister_decode(&u, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    const struct edit e = {
        .uid = u.uid, .device_id = u.device_id, .all = !u.device_id.n, .until_ms = u.until_ms
    };
    return im_push_store_end(&r, cmd, push_edit(&r, &e));
}

/* ---- in the digest's slot -------------------------------------------------------------------- */

/* The kind `uid` refuses no stored row, because each owner has passed it in an effect. */
bool im_push_owner_skip(struct wk_cursor *c)
{
    return owner_take(&(struct owner){ 0 }, c);
}

static int push_change_owner(struct im_push_store *r, const struct effect *e)
{
    const struct owner asker = { .uid = e->uid, .registered_ms = e->registered_ms };
    struct wk_buf old = WK_BUF_INIT, row = WK_BUF_INIT;
    int rc = push_load(r, IM_TABLE_PUSH_OWNER, e->digest, &old);
    struct owner owner;
    const bool contested =
        owner_decode(&owner, wk_buf_slice(&old)) == WKIM_OK && !wk_slice_eq(owner.uid, e->uid);
    const bool wins = !contested || (e->kind == CLAIM && e->registered_ms >= owner.registered_ms);
    const struct owner *loser = wins ? &owner : &asker;

    if (e->kind == CLAIM && contested)
        push_emit(r, (struct effect){ .kind = EVICT,
                                      .uid = loser->uid,
                                      .digest = e->digest,
                                      .registered_ms = loser->registered_ms });
    if (e->kind == CLAIM)
        owner_encode(&row, &asker);
    if (rc == WKIM_OK && wins)
        rc = push_save(r, IM_TABLE_PUSH_OWNER, e->digest, &row);
    wk_buf_fini(&old);
    wk_buf_fini(&row);
    return rc;
}

int im_push_store_effects(struct im_push_store *r, wkim_slice part)
{
    struct wk_cursor c = wk_cursor(part);
    struct wk_channel_key unused;
    struct effect e;
    int rc = WKIM_OK;

    im_channel_key_decode(&c, &unused);
    r->now_ms = wk_cursor_u64(&c);
    while (rc == WKIM_OK && effect_decode(&e, wk_cursor_str(&c)) == WKIM_OK &&
           e.digest.n == DIGEST_BYTES) {
        const struct edit evict = { .uid = e.uid, .digest = e.digest, .until_ms = e.registered_ms };
        rc = e.kind == EVICT ? push_edit(r, &evict) : push_change_owner(r, &e);
    }
    return rc;
}
