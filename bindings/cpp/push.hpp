// Push registrations, and the devices of Node::on_push (wkim/push.h).
#ifndef WKIM_PUSH_HPP
#define WKIM_PUSH_HPP

#include "core.hpp"
#include "json.hpp"

namespace wkim {

// It has exactly one of token, fid and endpoint.
struct PushDevice {
    std::string uid{}, device_id{};
    std::string provider{}; // "apns", "fcm", "web", or a name of your own
    std::string token{}, fid{}, endpoint{}, p256dh{}, auth{};
    uint8_t device_flag = 0;
    bool sandbox = false;
    uint64_t registered_ms = 0; // set by the node

    static PushDevice from_reply(const wkim_reply *r, size_t i)
    {
        const wkim_push_device &d = *wkim_reply_push_device(r, i);
        return {detail::text(d.uid),
                detail::text(d.device_id),
                detail::text(d.provider),
                detail::text(d.token),
                detail::text(d.fid),
                detail::text(d.endpoint),
                detail::text(d.p256dh),
                detail::text(d.auth),
                d.device_flag,
                d.sandbox != 0,
                d.registered_ms};
    }
};

struct PushTarget {
    PushDevice device;
    bool mentioned;
    std::optional<uint64_t> badge; // the user's unread total, with push.badge
};

namespace detail {

inline PushTarget push_target(Json d)
{
    return {{d["uid"].text(), d["device_id"].text(), d["provider"].text(), d["token"].text(),
             d["fid"].text(), d["endpoint"].text(), d["p256dh"].text(), d["auth"].text(),
             d["device_flag"].number<uint8_t>(), d["sandbox"].is_true(),
             d["registered_ms"].number()},
            d["mentioned"].is_true(),
            d["badge"].raw().empty() ? std::nullopt : std::optional(d["badge"].number())};
}

} // namespace detail

class PushRegistry {
public:
    explicit PushRegistry(Caller &caller) : caller_(caller) {}

    // Replaces the registration of the same device or token.
    Call<> add(const PushDevice &d)
    {
        wkim_push_device r = WKIM_INIT(wkim_push_device);
        r.uid = slice(d.uid);
        r.device_id = slice(d.device_id);
        r.provider = slice(d.provider);
        r.token = slice(d.token);
        r.fid = slice(d.fid);
        r.endpoint = slice(d.endpoint);
        r.p256dh = slice(d.p256dh);
        r.auth = slice(d.auth);
        r.device_flag = d.device_flag;
        r.sandbox = d.sandbox;
        return caller_.call<Done>(wkim_push_register, &r);
    }
    // With registered_ms, a later registration of the device stays.
    Call<> remove(std::string_view uid, std::string_view device_id, uint64_t registered_ms = 0)
    {
        return caller_.call<Done>(wkim_push_unregister, uid, device_id, registered_ms);
    }
    // Oldest first.
    Call<Page<PushDevice>> devices(std::string_view uid)
    {
        return caller_.call<Page<PushDevice>>(wkim_push_devices, uid);
    }

private:
    Caller &caller_;
};

} // namespace wkim
#endif
