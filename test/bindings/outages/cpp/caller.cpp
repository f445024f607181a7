// The C++ program of ../../outages.py, which describes its arguments, commands and output.
#include <iostream>
#include <wkim/wkim.hpp>

namespace
{

std::string user, other, group_id, spare, file_id;
int64_t id = 0;
std::vector<std::function<void()>> reports; // each waits for one call

template <class T> void row(const char *name, wkim::Call<T> begun)
{
    reports.emplace_back([name, call = std::make_shared<wkim::Call<T>>(std::move(begun))] {
        const wkim::Error e = call->result().error();
        std::cout << name << ' ' << e.code << ' ' << e.reason << ' ' << e.outcome() << '\n';
    });
}

void write_messages(wkim::Node &node)
{
    const wkim::Channel group = wkim::group(group_id);
    const wkim::Outgoing message{ .from = user, .to = group, .payload = "text" };
    const wkim::StreamEvent snapshot{ .type = "stream.snapshot",
                                      .payload = R"({"kind":"text","text":"text"})" };
    wkim::Viewer viewer(node, user);
    wkim::Updates updates(node, group, user);
    wkim::History old(node, wkim::group(spare));

    row("message_send", node.send(message));
    row("message_send/user", viewer.send(message));
    row("message_send/direct",
        viewer.send({ .to = wkim::person(user), .payload = "text", .client_msg_no = other }));
    row("message_edit", updates.edit_and_notify({ .id = id, .payload = "text", .enforce = false }));
    row("message_edit/user", updates.edit({ .id = id + 1, .payload = "text", .enforce = true }));
    row("message_revoke/user", updates.revoke({ .id = id + 2, .enforce = true }));
    row("reaction_set/user", updates.react(id, "+"));
    row("message_pin/user", wkim::Pins(node, group, user).set(id));
    row("receipt_set/user", updates.mark_read(1));
    row("message_report/user", wkim::People(node, user).report(group, id, "text"));
    row("reports_dismiss", wkim::Reports(node).dismiss({}));
    row("file_delete", wkim::Files::remove(node, file_id));
    row("event_put", wkim::Stream(node, user, group, "3").put(snapshot));
    row("event_put/user", viewer.stream(group, "4").put(snapshot));
    row("message_delete", old.remove({ .seqs = { 2 } }));
    row("history_delete", old.remove_through(1));
    row("limits_set", old.set_retention({ .max_messages = 100 }));
    row("command_sync", wkim::Commands(node, user).sync());
    row("command_ack", wkim::Commands(node, user).ack(1));
    row("command_bind", wkim::Commands(node, other).bind(group));
}

void write_channels(wkim::Node &node)
{
    const wkim::Channel group = wkim::group(group_id), old = wkim::group(spare);
    wkim::Conversations conversations(node, user);
    wkim::Inbox inbox(node, user, true);

    row("channel_set", node.set_channel(old));
    row("channel_delete", node.disband_channel(wkim::group(other)));
    row("channel_list_change", node.add_members(old, { other }));
    row("group_change/create", wkim::Groups(node, user).create("text", {}));
    row("group_change/user", wkim::Groups(node, user).add(group_id, { other }));
    row("room_set", wkim::LiveRooms::set_open(node, spare));
    row("room_watch", wkim::LiveRooms(node, user).leave(spare, 0));
    row("conversation_clear_unread", conversations.mark_read(group));
    row("conversation_set_unread", conversations.set_unread(group, 1));
    row("conversation_delete", conversations.remove(old));
    row("conversation_activate", conversations.activate(group));
    row("conversation_configure/user", inbox.configure(group, { .pinned = true }));
    row("conversation_clear/user", inbox.clear(group, 1));
    row("conversation_read/user", inbox.read(group, 2));
}

void write_users_and_records(wkim::Node &node)
{
    wkim::Users users(node);
    wkim::People people(node, user);
    wkim::Store store(node, user);

    row("user_token_set", node.set_token(other, "text"));
    row("user_token_set_expiring", node.set_expiring_token(other, "text", std::chrono::minutes(1)));
    row("device_token_set",
        users.set_device_token({ .uid = other, .device_id = "text", .token = "text" }));
    row("device_sign_out", users.sign_out(other, "text"));
    row("user_device_quit", users.quit_device(other));
    row("user_kick", node.kick(other));
    row("user_erase", wkim::Operations(node).erase_user(spare));
    row("user_system_change", users.remove_system_accounts({ other }));
    row("node_conn_kick", users.kick({ .uid = other, .id = 1 }));
    row("profile_set/user", people.set_profile(wkim::person(user), { .name = "text" }));
    row("user_block/user", people.block({ spare }));
    row("push_register",
        wkim::PushRegistry(node).add(
            { .uid = user, .device_id = "text", .provider = "fcm", .token = user }));
    row("push_unregister", wkim::PushRegistry(node).remove(other, "text"));
    row("store_put", store.put("a", "text"));
    row("store_delete", store.remove("b"));
    row("store_compare_and_swap", store.compare_and_swap("c", 0, "text"));
    row("store_compare_and_delete", store.compare_and_remove("d", 0));
    row("feed_ack", wkim::Feed(node, 0, other).ack(""));
    row("node_cluster_change", wkim::Cluster(node).set_leader(0, 0));
}

void serve(wkim::Node &node)
{
    for (std::string command;
         std::cout << "ready\n"
                   << std::flush &&
         std::cin >> command >> user >> other >> group_id >> spare >> id >> file_id;) {
        write_messages(node);
        write_channels(node);
        write_users_and_records(node);
        if (command == "stop")
            (void)node.close();
        for (const auto &report : std::exchange(reports, {}))
            report();
    }
}

} // namespace

int main(int argc, char **argv)
try {
    wkim::Options options{ .ready_timeout = std::chrono::minutes(2) };

    for (const std::string word : std::span(argv + 1, argv + argc)) {
        const std::string key = word.substr(0, word.find('=')), value = word.substr(key.size() + 1);
        if (key == "dataDir")
            options.data_dir = value;
        else
            options.config.push_back({ key, value });
    }
    wkim::Node node = wkim::Node::start(options).value();
    serve(node);
} catch (const std::exception &e) {
    std::cerr << e.what() << '\n';
    return 1;
}
