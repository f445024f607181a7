// Edits, recalls, reactions, pins and read receipts (wkim/update.h).
#ifndef WKIM_UPDATE_HPP
#define WKIM_UPDATE_HPP

#include "core.hpp"

#include <map>
#include <span>

namespace wkim {

struct Edit {
    int64_t id = 0;
    std::string_view payload{};    // for a recall, an optional placeholder
    uint64_t version = 0;          // the version being edited
    std::string_view request_id{}; // makes a retry return the first result
    std::optional<uint64_t> epoch{};
    std::optional<bool> enforce{}; // false: with the back-end's rights, although a user is named
    uint64_t window_ms = 0; // a user may change only their own message, if it is this young; 0: any
    std::optional<Uids> file_ids{}; // replace those of the send; without a value, they stay
};

struct Edited : wkim_edited {
    static Edited from_reply(const wkim_reply *r) { return {*wkim_reply_edited(r)}; }
};

struct Reaction {
    uint64_t seq;
    std::string emoji;
    uint32_t count;
    bool mine;
};

// Each call fills the lists that it asks for.
struct UpdatePage {
    std::string cursor;
    uint64_t epoch;
    bool more;
    bool reset_required; // keep the cursor, then load the history again
    std::vector<Message> messages{};
    std::vector<Reaction> reactions{};
    std::map<std::string, uint64_t> receipts{};
    std::vector<std::string> uids{};

    static UpdatePage from_reply(const wkim_reply *r)
    {
        using detail::text;
        const wkim_updates &u = *wkim_reply_updates(r);
        UpdatePage out{text(u.cursor), u.epoch, u.more != 0, u.reset_required != 0};
        for (size_t i = 0; const wkim_message *m = wkim_reply_message(r, i); i++)
            out.messages.push_back(detail::message(*m));
        for (const wkim_reaction &x : std::span(u.reactions, u.n_reactions))
            out.reactions.push_back({x.message_seq, text(x.emoji), x.count, x.mine != 0});
        for (const wkim_receipt &x : std::span(u.receipts, u.n_receipts))
            out.receipts[text(x.uid)] = x.message_seq;
        for (const wkim_slice uid : std::span(u.uids, u.n_uids))
            out.uids.push_back(text(uid));
        return out;
    }
};

struct CatchUpPage : UpdatePage {
    std::vector<uint64_t> deleted{}; // the seq of removed messages
    uint64_t deleted_to_seq = 0;     // all up to this one are gone too

    static constexpr uint8_t everything = WKIM_INCLUDE_REACTIONS | WKIM_INCLUDE_RECEIPTS |
                                          WKIM_INCLUDE_DELETIONS | WKIM_INCLUDE_STREAMS;
    static CatchUpPage from_reply(const wkim_reply *r)
    {
        const wkim_deletions &gone = *wkim_reply_deletions(r);
        return {UpdatePage::from_reply(r), {gone.seqs, gone.seqs + gone.n_seqs}, gone.through_seq};
    }
};

struct PinsCatchUpPage : CatchUpPage {
    bool pins_changed = false; // read the pinned messages again

    static PinsCatchUpPage from_reply(const wkim_reply *r)
    {
        return {CatchUpPage::from_reply(r), wkim_reply_updates(r)->pins_changed != 0};
    }
};

// Pins and unpins the messages of a channel. A 21st pin has the refusal "limit_reached".
class Pins {
public:
    // As the back-end, which names a direct chat "a@b".
    Pins(Caller &caller, Channel c) : caller_(caller), id_(c.id), type_(c.kind()) {}
    // As a user, who outside a direct chat must be an admin or the owner.
    Pins(Caller &caller, Channel c, std::string_view uid)
        : caller_(caller), id_(c.id), uid_(detail::actor(uid)), type_(c.kind())
    {
    }

    Call<> set(int64_t id, bool on = true)
    {
        wkim_pin p{};
        p.size = sizeof(p);
        p.login_uid = slice(uid_);
        p.channel_id = slice(id_);
        p.channel_type = type_;
        p.message_id = id;
        p.on = on;
        return caller_.call<Done>(wkim_message_pin, &p);
    }

private:
    Caller &caller_;
    std::string id_, uid_;
    uint8_t type_;
};

// One user's view of a channel. When a call is refused, Error::refusal names the cause.
class Updates {
public:
    Updates(Caller &caller, Channel c, std::string_view as)
        : caller_(caller), id_(c.id), as_(as), type_(c.kind())
    {
    }

    Call<Edited> edit(const Edit &e) { return change(wkim_message_edit, e); }
    Call<Edited> revoke(const Edit &e) { return change(wkim_message_revoke, e); }
    // These also store a command message, for SDKs that get no hints (notify_cmd).
    Call<Edited> edit_and_notify(const Edit &e) { return change(wkim_message_edit, e, true); }
    Call<Edited> revoke_and_notify(const Edit &e) { return change(wkim_message_revoke, e, true); }

    Call<> react(int64_t id, std::string_view emoji, bool on = true)
    {
        auto r = request<wkim_react>();
        r.message_id = id;
        r.emoji = slice(emoji);
        r.on = on;
        return caller_.call<Done>(wkim_reaction_set, &r);
    }
    // Up to 100 `uids`, in order, after the given one.
    Call<UpdatePage> reaction_users(int64_t id, std::string_view emoji, std::string_view after = {})
    {
        auto r = request<wkim_react>();
        r.message_id = id;
        r.emoji = slice(emoji);
        r.after = slice(after);
        return caller_.call<UpdatePage>(wkim_reaction_users, &r);
    }
    Call<UpdatePage> reactions(uint64_t first_seq, uint64_t last_seq)
    {
        return caller_.call<UpdatePage>(wkim_reaction_counts, as_, id_, type_, first_seq, last_seq);
    }

    Call<> mark_read(uint64_t seq)
    {
        return caller_.call<Done>(wkim_receipt_set, as_, id_, type_, seq);
    }
    Call<UpdatePage> receipts()
    {
        return caller_.call<UpdatePage>(wkim_receipts_get, as_, id_, type_);
    }

    // What changed since the cursor; an empty one starts now. `include` takes WKIM_INCLUDE_*.
    Call<UpdatePage> sync(std::string_view cursor = {}, uint8_t include = 0, int32_t limit = 0)
    {
        auto q = request<wkim_updates_query>();
        q.cursor = slice(cursor);
        q.include = include;
        q.limit = limit;
        return caller_.call<UpdatePage>(wkim_updates_sync, &q);
    }
    // Like sync(), with every change of a message. It lists deletions, after which sync() resets.
    Call<CatchUpPage> catch_up(std::string_view cursor = {})
    {
        auto q = request<wkim_updates_query>();
        q.cursor = slice(cursor);
        q.include = CatchUpPage::everything;
        return caller_.call<CatchUpPage>(wkim_updates_sync, &q);
    }
    // Like catch_up(), and also says whether the pins have changed.
    Call<PinsCatchUpPage> catch_up_with_pins(std::string_view cursor = {})
    {
        auto q = request<wkim_updates_query>();
        q.cursor = slice(cursor);
        q.include = CatchUpPage::everything | WKIM_INCLUDE_PINS;
        return caller_.call<PinsCatchUpPage>(wkim_updates_sync, &q);
    }

private:
    template <class T> T request() const
    {
        T out{};
        out.size = sizeof(out);
        out.login_uid = slice(as_);
        out.channel_id = slice(id_);
        out.channel_type = type_;
        return out;
    }
    template <class F> Call<Edited> change(F function, const Edit &e, bool notify = false)
    {
        auto c = request<wkim_edit>();
        c.message_id = e.id;
        c.payload = slice(e.payload);
        c.request_id = slice(e.request_id);
        c.expected_version = e.version;
        c.expected_epoch = e.epoch.value_or(0);
        c.check_epoch = e.epoch.has_value();
        c.enforce = detail::enforcement(e.enforce);
        c.window_ms = e.window_ms;
        c.notify_cmd = notify;
        if (e.file_ids) {
            c.file_ids = e.file_ids->slices.data();
            c.n_file_ids = e.file_ids->slices.size();
            c.clear_file_ids = 1;
        }
        return caller_.call<Edited>(function, &c);
    }
    Caller &caller_;
    std::string id_, as_;
    uint8_t type_;
};

} // namespace wkim
#endif
