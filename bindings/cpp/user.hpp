// Devices, connections and system accounts (wkim/user.h).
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
    Caller &caller_;
};

} // namespace wkim
#endif
