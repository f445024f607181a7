// Groups with an owner, admins and muted members (wkim/group.h).
#ifndef WKIM_GROUP_HPP
#define WKIM_GROUP_HPP

#include "core.hpp"

#include <map>

namespace wkim {

struct GroupSettings {
    int32_t who_adds = 0, who_sends = 0; // enum wkim_group_who
    uint32_t max_members = 0;            // only the back-end may set it
};

struct GroupResult : detail::Growing {
    std::string id;
    std::vector<std::string> skipped; // they are banned, or the user may not write to them

    static GroupResult from_reply(const wkim_reply *r)
    {
        const wkim_group_result &g = *wkim_reply_group_result(r);
        GroupResult out{{}, detail::text(g.channel_id), {}};
        for (const wkim_slice uid : std::span(g.skipped, g.n_skipped))
            out.skipped.push_back(detail::text(uid));
        return out;
    }
};

struct GroupInfo : detail::Growing {
    std::string owner; // empty: the group belongs to the back-end
    std::vector<std::string> admins;
    std::map<std::string, int64_t> muted; // by uid: a Unix time in seconds, or WKIM_MUTE_ALWAYS
    uint64_t member_count = 0;
    GroupSettings settings; // max_members 0: no limit
    std::string url;        // empty: the group has no link

    static GroupInfo from_reply(const wkim_reply *r)
    {
        const wkim_group &g = *wkim_reply_group(r);
        GroupInfo out;
        out.owner = detail::text(g.owner);
        out.member_count = g.member_count;
        out.settings = {g.who_adds, g.who_sends, g.max_members};
        out.url = detail::text(g.url);
        for (size_t i = 0; const wkim_group_member *m = wkim_reply_group_member(r, i); i++) {
            if (m->role == WKIM_ROLE_ADMIN)
                out.admins.push_back(detail::text(m->uid));
            if (m->mute_until)
                out.muted[detail::text(m->uid)] = m->mute_until;
        }
        return out;
    }
};

struct InviteOptions {
    int64_t expires_at = 0; // Unix time in seconds; 0: never
    bool approval = false;  // the code shows the group and its owner, but admits nobody
};

struct GroupInvite : detail::Growing {
    std::string code;

    static GroupInvite from_reply(const wkim_reply *r)
    {
        return {{}, detail::text(wkim_reply_group_result(r)->code)};
    }
};

// What newcomers see, and the invitation.
struct GroupJoining : detail::Growing {
    int32_t history = 0; // enum wkim_group_history
    std::string code;    // empty: there is no invitation, or the user may not add people
    InviteOptions options;

    static GroupJoining from_reply(const wkim_reply *r)
    {
        const wkim_group &g = *wkim_reply_group(r);
        return {{}, g.history, detail::text(g.code), {g.expires_at, g.approval != 0}};
    }
};

// What an invitation shows of its group.
struct GroupPreview : detail::Growing {
    std::string name, avatar, extra;
    uint64_t member_count = 0;
    int32_t history = 0; // enum wkim_group_history
    bool approval = false;
    std::string owner; // empty without approval

    static GroupPreview from_reply(const wkim_reply *r)
    {
        const wkim_group &g = *wkim_reply_group(r);
        GroupPreview out;
        out.name = detail::text(g.name);
        out.avatar = detail::text(g.avatar);
        out.extra = detail::text(g.extra);
        out.member_count = g.member_count;
        out.history = g.history;
        out.approval = g.approval != 0;
        out.owner = detail::text(g.owner);
        return out;
    }
};

// Acts as one user. Without a uid it is the back-end, which may do everything.
class Groups {
public:
    explicit Groups(Caller &caller) : caller_(caller) {}
    Groups(Caller &caller, std::string_view uid) : caller_(caller), uid_(detail::actor(uid)) {}

    // The user becomes the owner. A repeat with the same request_id gives the same group.
    Call<GroupResult> create(std::string_view name, const Uids &uids,
                             std::string_view request_id = {})
    {
        wkim_group_request r = request(WKIM_GROUP_CREATE, {});
        r.name = slice(name);
        r.request_id = slice(request_id);
        return change<GroupResult>(r, uids.slices);
    }
    Call<GroupResult> add(std::string_view id, const Uids &uids)
    {
        return change<GroupResult>(request(WKIM_GROUP_ADD, id), uids.slices);
    }
    Call<> remove(std::string_view id, const Uids &uids, bool ban = false)
    {
        wkim_group_request r = request(WKIM_GROUP_REMOVE, id);
        r.ban = ban;
        return change(r, uids.slices);
    }
    Call<> leave(std::string_view id) { return change(request(WKIM_GROUP_LEAVE, id)); }
    // Leaves, and no user can add the user again; false undoes that.
    Call<> stay_out(std::string_view id, bool on = true)
    {
        wkim_group_request r = request(WKIM_GROUP_STAY_OUT, id);
        r.ban = on;
        return change(r);
    }
    Call<> unban(std::string_view id, const Uids &uids)
    {
        return change(request(WKIM_GROUP_UNBAN, id), uids.slices);
    }
    // A new owner makes the previous one an admin.
    Call<> set_role(std::string_view id, std::string_view member, wkim_role role)
    {
        wkim_group_request r = request(WKIM_GROUP_ROLE, id);
        r.member = slice(member);
        r.role = role;
        return change(r);
    }
    // Until a Unix time in seconds; 0 unmutes.
    Call<> mute(std::string_view id, std::string_view member, int64_t until = WKIM_MUTE_ALWAYS)
    {
        wkim_group_request r = request(WKIM_GROUP_MUTE, id);
        r.member = slice(member);
        r.mute_until = until;
        return change(r);
    }
    // Changes the settings that are not 0.
    Call<> configure(std::string_view id, const GroupSettings &s)
    {
        wkim_group_request r = request(WKIM_GROUP_SETTINGS, id);
        r.who_adds = s.who_adds;
        r.who_sends = s.who_sends;
        r.max_members = s.max_members;
        return change(r);
    }
    // Only the back-end may set the link to what the group is about. An empty url removes it.
    Call<> set_url(std::string_view id, std::string_view url)
    {
        wkim_group_request r = request(WKIM_GROUP_SETTINGS, id);
        r.url = slice(url);
        r.remove_url = url.empty();
        return change(r);
    }
    Call<> disband(std::string_view id) { return change(request(WKIM_GROUP_DISBAND, id)); }
    Call<GroupInfo> info(std::string_view id)
    {
        return caller_.call<GroupInfo>(wkim_group_get, uid_, id);
    }

    // Makes a new code and ends the old one.
    Call<GroupInvite> invite(std::string_view id, const InviteOptions &options = {})
    {
        wkim_group_request r = request(WKIM_GROUP_INVITE, id);
        r.expires_at = options.expires_at;
        r.approval = options.approval;
        return change<GroupInvite>(r);
    }
    Call<> end_invite(std::string_view id) { return change(request(WKIM_GROUP_END_INVITE, id)); }
    // A wrong or ended code is refused as "channel_not_accessible".
    Call<GroupPreview> preview(std::string_view id, std::string_view code)
    {
        return caller_.call<GroupPreview>(wkim_group_preview, uid_, id, code);
    }
    // Safe to repeat. An invitation with approval is refused as "approval_required".
    Call<> join(std::string_view id, std::string_view code)
    {
        wkim_group_request r = request(WKIM_GROUP_JOIN, id);
        r.code = slice(code);
        return change(r);
    }
    // The owner chooses whether members see the messages from before they joined.
    Call<> set_history(std::string_view id, wkim_group_history history)
    {
        wkim_group_request r = request(WKIM_GROUP_SETTINGS, id);
        r.history = history;
        return change(r);
    }
    Call<GroupJoining> joining(std::string_view id)
    {
        return caller_.call<GroupJoining>(wkim_group_joining, uid_, id);
    }

private:
    wkim_group_request request(wkim_group_action action, std::string_view id) const
    {
        wkim_group_request r = WKIM_INIT(wkim_group_request);
        r.action = action;
        r.login_uid = slice(uid_);
        r.channel_id = slice(id);
        return r;
    }
    template <class T = Done>
    Call<T> change(wkim_group_request r, std::span<const wkim_slice> uids = {})
    {
        r.uids = uids.data();
        r.n_uids = uids.size();
        return caller_.call<T>(wkim_group_change, &r);
    }
    Caller &caller_;
    std::string uid_;
};

} // namespace wkim
#endif
