// Devices, connections and system accounts (wkim/user.h, wkim/device.h).
#ifndef WKIM_USER_HPP
#define WKIM_USER_HPP

#include "core.hpp"
#include "json.hpp"

namespace wkim {

inline bool valid_uid(std::string_view uid) { return wkim_uid_check(slice(uid)) == WKIM_ID_FINE; }

struct UserDevice {
    std::string uid;
    uint8_t flag; // enum wkim_device_flag

    static UserDevice from_reply(const wkim_reply *r, size_t i)
    {
        const wkim_device &device = *wkim_reply_device(r, i);
        return {detail::text(device.uid), device.device_flag};
    }
};

// A token that belongs to one device. Without a device_id, the flag's devices share it.
struct DeviceToken {
    std::string_view uid{}, device_id{}, token{};
    uint8_t flag = WKIM_DEVICE_APP;
    bool master = false;   // It ends the connections of the flag's other devices.
    uint32_t expire_s = 0; // 0 means never

    wkim_device_token native() const
    {
        wkim_device_token out = WKIM_INIT(wkim_device_token);
        out.uid = slice(uid);
        out.device_id = slice(device_id);
        out.token = slice(token);
        out.device_flag = flag;
        out.device_level = master;
        out.expire_s = expire_s;
        return out;
    }
};

// A device, or one of its connections. wkim_device says which call fills which members.
struct SignIn : detail::Growing {
    std::string uid, device_id;
    uint8_t flag = 0;
    uint64_t session_id = 0, node_id = 0, signed_in_ms = 0;
    uint32_t connections = 0;
    bool own_token = false;

    static SignIn from_reply(const wkim_reply *r, size_t i = 0)
    {
        const wkim_device *d = wkim_reply_device(r, i);
        if (!d)
            return {};
        return {{},
                detail::text(d->uid),
                detail::text(d->device_id),
                d->device_flag,
                d->session_id,
                d->node_id,
                d->signed_in_ms,
                d->connections,
                d->own_token != 0};
    }
};

// What a sign-out says in its DISCONNECT, and to which flag it keeps.
struct SignOutOptions {
    int flag = -1; // any
    std::string_view reason{};
    uint8_t reason_code = 0;
    bool until_next_token = false; // A shared token that is registered later admits the device.
};

struct ClientConnection {
    std::string uid{};
    int64_t id = 0;
    uint64_t node_id = 0;
    std::string device_id{}, ip{};
    uint16_t port = 0;
    uint64_t uptime_ms = 0, idle_ms = 0;
};

struct ClientConnections : std::vector<ClientConnection> {
    static ClientConnections from_reply(const wkim_reply *r)
    {
        const std::string rows = '[' + detail::text(wkim_reply_connections(r)->json) + ']';
        ClientConnections out;
        for (const detail::Json &c : detail::Json(rows).items())
            out.push_back({.uid = c["uid"].text(),
                           .id = c["id"].number<int64_t>(),
                           .node_id = c["node_id"].number(),
                           .device_id = c["device_id"].text(),
                           .ip = c["ip"].text(),
                           .port = c["port"].number<uint16_t>(),
                           .uptime_ms = c["uptime_ms"].number(),
                           .idle_ms = c["idle_ms"].number()});
        return out;
    }
};

struct ConnectionQuery {
    uint64_t node_id = 0; // 0 means this node
    std::string_view uid_contains{};
    uint32_t offset = 0, limit = 0; // limit 0 means all
};

class Users {
public:
    explicit Users(Caller &caller) : caller_(caller) {}

    // The devices that were ever given a token.
    Call<Page<UserDevice>> devices(std::string_view uid)
    {
        return caller_.call<Page<UserDevice>>(wkim_user_devices, uid);
    }
    // Revokes a device's token and disconnects it; -1 means app, web and pc.
    Call<> quit_device(std::string_view uid, int device = -1)
    {
        return caller_.call<Done>(wkim_user_device_quit, uid, device);
    }

    // Registers a token, which lifts a sign-out of that device. Other devices keep theirs.
    Call<> set_device_token(const DeviceToken &token)
    {
        const wkim_device_token given = token.native();
        return caller_.call<Done>(wkim_device_token_set, &given);
    }
    // Checks a stored token or JWT as the client API does, and gives its device.
    Call<SignIn> check_device_token(const DeviceToken &token)
    {
        const wkim_device_token given = token.native();
        return caller_.call<SignIn>(wkim_device_token_check, &given);
    }
    // The devices that have a token of their own or a connection, the latest sign-in first.
    Call<Page<SignIn>> sign_ins(std::string_view uid)
    {
        return caller_.call<Page<SignIn>>(wkim_device_list, uid);
    }
    // The connections of these users on all nodes.
    Call<Page<SignIn>> sessions(const Uids &uids)
    {
        return caller_.call<Page<SignIn>>(wkim_user_online, uids.slices.data(), uids.slices.size());
    }
    // Ends a device's token, JWTs, push registrations and connections.
    Call<> sign_out(std::string_view uid, std::string_view device_id, const SignOutOptions &o = {})
    {
        wkim_sign_out which = sign_out_of(uid, o);
        which.device_id = slice(device_id.empty() ? " " : device_id); // Empty would mean all.
        return caller_.call<Done>(wkim_device_sign_out, &which);
    }
    // Ends one of sessions(), and changes no token.
    Call<> end_session(const SignIn &session, const SignOutOptions &o = {})
    {
        wkim_sign_out which = sign_out_of(session.uid, o);
        which.session_id = session.session_id ? session.session_id : UINT64_MAX; // likewise
        which.node_id = session.node_id;
        return caller_.call<Done>(wkim_device_sign_out, &which);
    }

    // The connections of one node, ordered by id.
    Call<ClientConnections> connections(const ConnectionQuery &query = {})
    {
        wkim_conn_page page = WKIM_INIT(wkim_conn_page);
        page.node_id = query.node_id;
        page.uid = slice(query.uid_contains);
        page.offset = query.offset;
        page.limit = query.limit;
        return caller_.call<ClientConnections>(wkim_node_connections_page, &page);
    }
    // kick() tells the client; drop() does not, so that it reconnects.
    Call<> kick(const ClientConnection &c)
    {
        return caller_.call<Done>(wkim_node_conn_kick, c.node_id, c.uid, c.id, 0);
    }
    Call<> drop(const ClientConnection &c)
    {
        return caller_.call<Done>(wkim_node_conn_kick, c.node_id, c.uid, c.id, 1);
    }

    // System accounts may send to a channel without being on its lists.
    Call<Page<std::string>> system_accounts()
    {
        return caller_.call<Page<std::string>>(wkim_user_system_list);
    }
    Call<> add_system_accounts(const Uids &uids)
    {
        return caller_.call<Done>(wkim_user_system_change, 1, uids.slices.data(),
                                  uids.slices.size());
    }
    Call<> remove_system_accounts(const Uids &uids)
    {
        return caller_.call<Done>(wkim_user_system_change, 0, uids.slices.data(),
                                  uids.slices.size());
    }

private:
    static wkim_sign_out sign_out_of(std::string_view uid, const SignOutOptions &o)
    {
        wkim_sign_out out = WKIM_INIT(wkim_sign_out);
        out.uid = slice(uid);
        out.device_flag = o.flag;
        out.reason = slice(o.reason);
        out.reason_code = o.reason_code;
        out.until_next_token = o.until_next_token;
        return out;
    }

    Caller &caller_;
};

} // namespace wkim
#endif
