// Profiles, blocking, presence and reports (wkim/profile.h).
#ifndef WKIM_PEOPLE_HPP
#define WKIM_PEOPLE_HPP

#include "access.hpp"
#include "json.hpp"

namespace wkim {

// Empty if it is unknown or hidden. Other users do not see a user's flags.
struct Profile : detail::Growing {
    std::string name, avatar, extra;
    bool name_locked = false; // only the back-end may change the name
    bool known_only = false;  // strangers may not write to the user

    static Profile from_reply(const wkim_reply *r, size_t i)
    {
        const wkim_profile &p = *wkim_reply_profile(r, i);
        return {{},
                detail::text(p.name),
                detail::text(p.avatar),
                detail::text(p.extra),
                p.name_locked != 0,
                p.known_only != 0};
    }
};

// Fields without a value stay as they are.
struct ProfileChange {
    std::optional<std::string_view> name{}, avatar{}, extra{};
    std::optional<bool> name_locked{}, known_only{};
};

// A message as it was when a user reported it.
struct MessageReport : detail::Growing {
    std::string id, reporter, reason, from, payload;
    ChannelName channel; // as stored
    int64_t message_id = 0;
    uint64_t seq = 0, timestamp_ms = 0, reported_ms = 0;
    bool truncated = false;
    std::string streamed{};  // the text that had been streamed into the message
    bool was_edited = false; // the author had edited or recalled it, or replaced streamed text

    const std::string &stream_text() const { return streamed; }
    bool edited() const { return was_edited; }

    static MessageReport from_json(detail::Json j)
    {
        return {{},
                j["id"].text(),
                j["reporter"].text(),
                j["reason"].text(),
                j["from_uid"].text(),
                j["payload"].base64(),
                {j["channel_id"].text(), j["channel_type"].number<uint8_t>()},
                detail::Json(j["message_id"].text()).number<int64_t>(),
                j["message_seq"].number(),
                j["timestamp_ms"].number(),
                j["reported_ms"].number(),
                j["truncated"].is_true(),
                j["stream_data"].base64(),
                j["edited"].is_true()};
    }
};

struct ReportPage : Page<MessageReport> {
    static ReportPage from_reply(const wkim_reply *r)
    {
        const detail::Json json(view(wkim_reply_json(r)));
        ReportPage out;
        for (const detail::Json &j : json["items"].items())
            out.push_back(MessageReport::from_json(j));
        out.cursor = json["next_cursor"].text();
        out.more = !out.cursor.empty();
        return out;
    }
};

// Acts as one user. Without a uid it is the back-end, which may read and change every profile.
class People {
public:
    explicit People(Caller &caller) : caller_(caller) {}
    People(Caller &caller, std::string_view uid) : caller_(caller), uid_(detail::actor(uid)) {}

    // Of person(uid), or of a channel.
    Call<> set_profile(Channel of, const ProfileChange &to)
    {
        wkim_profile p = named(of);
        const int fields = (to.name ? WKIM_PROFILE_NAME : 0) |
                           (to.avatar ? WKIM_PROFILE_AVATAR : 0) |
                           (to.extra ? WKIM_PROFILE_EXTRA : 0) |
                           (to.name_locked.has_value() ? WKIM_PROFILE_NAME_LOCKED : 0) |
                           (to.known_only.has_value() ? WKIM_PROFILE_KNOWN_ONLY : 0);
        p.name = slice(to.name.value_or(""));
        p.avatar = slice(to.avatar.value_or(""));
        p.extra = slice(to.extra.value_or(""));
        p.name_locked = to.name_locked.value_or(false);
        p.known_only = to.known_only.value_or(false);
        return caller_.call<Done>(wkim_profile_set, uid_, &p, static_cast<uint32_t>(fields));
    }
    // One for each, in this order.
    Call<Page<Profile>> profiles(const std::vector<Channel> &of)
    {
        std::vector<wkim_profile> wanted;
        wanted.reserve(of.size());
        for (const Channel &c : of)
            wanted.push_back(named(c));
        return caller_.call<Page<Profile>>(wkim_profiles_get, uid_, wanted.data(), wanted.size());
    }
    // As Viewer::file_upload, for a picture that every user may see.
    Call<FileLink> avatar_upload(uint64_t bytes, std::string_view content_type)
    {
        return caller_.call<FileLink>(wkim_avatar_upload, uid_, bytes, content_type);
    }
    Call<Page<FileLink>> avatar_links(const Uids &ids)
    {
        return caller_.call<Page<FileLink>>(wkim_avatar_links, ids.slices.data(),
                                            ids.slices.size());
    }
    Call<> block(const Uids &uids)
    {
        return caller_.call<Done>(wkim_user_block, uid_, uids.slices.data(), uids.slices.size(), 1);
    }
    Call<> unblock(const Uids &uids)
    {
        return caller_.call<Done>(wkim_user_block, uid_, uids.slices.data(), uids.slices.size(), 0);
    }
    // Those who are online, have written to the user and have not blocked the user.
    Call<Page<std::string>> online(const Uids &uids)
    {
        return caller_.call<Page<std::string>>(wkim_user_presence, uid_, uids.slices.data(),
                                               uids.slices.size());
    }
    Call<> report(Channel c, int64_t message_id, std::string_view reason = {})
    {
        return caller_.call<Done>(wkim_message_report, uid_, c.id, c.kind(), message_id, reason);
    }

private:
    static wkim_profile named(Channel c)
    {
        wkim_profile p = WKIM_INIT(wkim_profile);
        if (c.kind() == WKIM_CHANNEL_PERSON) {
            p.uid = slice(c.id);
        } else {
            p.channel_id = slice(c.id);
            p.channel_type = c.type;
        }
        return p;
    }
    Caller &caller_;
    std::string uid_;
};

// The open reports of all users.
class Reports {
public:
    explicit Reports(Caller &caller) : caller_(caller) {}

    // Those of the newest message first.
    Call<ReportPage> list(std::string_view cursor = {}, uint32_t limit = 0)
    {
        return caller_.call<ReportPage>(wkim_reports_get, cursor, limit);
    }
    Call<> dismiss(const Uids &ids)
    {
        return caller_.call<Done>(wkim_reports_dismiss, ids.slices.data(), ids.slices.size());
    }

private:
    Caller &caller_;
};

} // namespace wkim
#endif
