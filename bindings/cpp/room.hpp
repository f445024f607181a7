// Live rooms, which anybody may watch (wkim/room.h).
#ifndef WKIM_ROOM_HPP
#define WKIM_ROOM_HPP

#include "core.hpp"

namespace wkim {

struct LiveRoomInfo : detail::Growing {
    bool open = false;
    uint32_t slow_mode = 0; // seconds
    uint64_t viewers = 0;   // connections

    static LiveRoomInfo from_reply(const wkim_reply *r)
    {
        const wkim_room &room = *wkim_reply_room(r);
        return {{}, room.open != 0, room.slow_mode, room.viewers};
    }
};

// What a viewer's page shows.
struct LiveRoomState : detail::Growing {
    std::string name, avatar, extra; // extra is the notice
    uint32_t slow_mode = 0;          // seconds
    int32_t who_sends = 0;           // enum wkim_group_who
    int32_t role = 0;                // of the user, as the next two; 0 for the back-end
    int64_t mute_until = 0;
    uint32_t slow_mode_left_ms = 0;

    static LiveRoomState from_reply(const wkim_reply *r)
    {
        const wkim_room_state &s = *wkim_reply_room_state(r);
        return {{},
                detail::text(s.name),
                detail::text(s.avatar),
                detail::text(s.extra),
                s.slow_mode,
                s.who_sends,
                s.role,
                s.mute_until,
                s.slow_mode_left_ms};
    }
};

struct LiveRoomMute : detail::Growing {
    std::string uid;
    int64_t until = 0; // a Unix time in seconds, or WKIM_MUTE_ALWAYS

    static LiveRoomMute from_reply(const wkim_reply *r, size_t i)
    {
        const wkim_group_member &m = *wkim_reply_group_member(r, i);
        return {{}, detail::text(m.uid), m.mute_until};
    }
};

// Acts as one user. Without a uid it is the back-end, which may do everything.
class LiveRooms {
public:
    explicit LiveRooms(Caller &caller) : caller_(caller) {}
    LiveRooms(Caller &caller, std::string_view uid) : caller_(caller), uid_(detail::actor(uid)) {}

    // These two are the back-end's, and create the channel if necessary.
    static Call<> set_open(Caller &caller, std::string_view id, bool open = true)
    {
        return caller.call<Done>(wkim_room_set, id, int{open}, -1);
    }
    static Call<> set_slow_mode(Caller &caller, std::string_view id, int seconds)
    {
        return caller.call<Done>(wkim_room_set, id, -1, seconds);
    }
    Call<LiveRoomInfo> info(std::string_view id)
    {
        return caller_.call<LiveRoomInfo>(wkim_room_get, uid_, id);
    }
    // For the user's current connections with this enum wkim_device_flag. Fails if there is none.
    Call<> join(std::string_view id, uint8_t device, std::string_view device_id = {})
    {
        return caller_.call<Done>(wkim_room_watch, uid_, device, device_id, id, 1);
    }
    Call<> leave(std::string_view id, uint8_t device, std::string_view device_id = {})
    {
        return caller_.call<Done>(wkim_room_watch, uid_, device, device_id, id, 0);
    }
    // Only the back-end names admins. A room has no owner.
    Call<> set_role(std::string_view id, std::string_view member, wkim_role role)
    {
        return change(WKIM_GROUP_ROLE, id, member, role, 0);
    }
    // Until a Unix time in seconds; 0 unmutes.
    Call<> mute(std::string_view id, std::string_view member, int64_t until = WKIM_MUTE_ALWAYS)
    {
        return change(WKIM_GROUP_MUTE, id, member, WKIM_ROLE_MEMBER, until);
    }

    Call<LiveRoomState> state(std::string_view id)
    {
        return caller_.call<LiveRoomState>(wkim_room_state_get, uid_, id);
    }
    Call<Page<LiveRoomMute>> mutes(std::string_view id, std::string_view cursor = {})
    {
        return caller_.call<Page<LiveRoomMute>>(wkim_group_mutes, uid_, id,
                                                uint8_t{WKIM_CHANNEL_LIVE}, cursor, uint32_t{0});
    }
    // With on false, it lifts the ban.
    Call<> ban(std::string_view id, std::string_view member, bool on = true)
    {
        const wkim_slice uid = slice(member);
        wkim_group_request r = request(on ? WKIM_GROUP_REMOVE : WKIM_GROUP_UNBAN, id);
        r.uids = &uid;
        r.n_uids = 1;
        r.ban = on;
        return caller_.call<Done>(wkim_group_change, &r);
    }
    // As set_slow_mode, for an admin.
    Call<> slow_down(std::string_view id, uint16_t seconds)
    {
        wkim_group_request r = request(WKIM_GROUP_SETTINGS, id);
        r.slow_mode = seconds ? seconds : -1;
        return caller_.call<Done>(wkim_group_change, &r);
    }
    Call<> set_who_sends(std::string_view id, wkim_group_who who)
    {
        wkim_group_request r = request(WKIM_GROUP_SETTINGS, id);
        r.who_sends = who;
        return caller_.call<Done>(wkim_group_change, &r);
    }
    // Deletes the messages up to through_seq for everybody.
    Call<> clear(std::string_view id, uint64_t through_seq)
    {
        wkim_group_request r = request(WKIM_GROUP_CLEAR, id);
        r.through_seq = through_seq;
        return caller_.call<Done>(wkim_group_change, &r);
    }

private:
    wkim_group_request request(wkim_group_action action, std::string_view id) const
    {
        wkim_group_request r = WKIM_INIT(wkim_group_request);
        r.action = action;
        r.login_uid = slice(uid_);
        r.channel_id = slice(id);
        r.channel_type = WKIM_CHANNEL_LIVE;
        return r;
    }
    Call<> change(wkim_group_action action, std::string_view id, std::string_view member,
                  wkim_role role, int64_t until)
    {
        wkim_group_request r = request(action, id);
        r.member = slice(member);
        r.role = role;
        r.mute_until = until;
        return caller_.call<Done>(wkim_group_change, &r);
    }
    Caller &caller_;
    std::string uid_;
};

} // namespace wkim
#endif
