// Live rooms, which anybody may watch (wkim/room.h). Needs feature level 5.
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

private:
    Call<> change(wkim_group_action action, std::string_view id, std::string_view member,
                  wkim_role role, int64_t until)
    {
        wkim_group_request r = WKIM_INIT(wkim_group_request);
        r.action = action;
        r.login_uid = slice(uid_);
        r.channel_id = slice(id);
        r.channel_type = WKIM_CHANNEL_LIVE;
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
