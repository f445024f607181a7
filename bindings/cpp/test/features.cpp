// Each subject of the binding against real nodes. Runs in an empty folder and its own network.
#include <wkim/wkim.hpp>

#include <fstream>
#include <netinet/in.h>
#include <random>

#define CHECK(...)                                                                                 \
    ((__VA_ARGS__)                                                                                 \
         ? void()                                                                                  \
         : (std::fprintf(stderr, "line %d: %s\n", __LINE__, #__VA_ARGS__), std::_Exit(1)))

// Polls the node until the condition holds, for a minute at most.
#define EVENTUALLY(node, ...) CHECK(poll_until(node, [&] { return bool(__VA_ARGS__); }))

static bool poll_until(wkim::Caller &node, const std::function<bool()> &condition)
{
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    while (!condition()) {
        if (std::chrono::steady_clock::now() > deadline)
            return false;
        node.poll(wkim::Milliseconds(20));
    }
    return true;
}

using namespace wkim;
using Strings = std::vector<std::string>;

// NOLINTBEGIN(bugprone-throwing-static-initialization): an exception here fails the test
static const Channel room = group("room");
static const std::string awkward = "\"}],:\\<\t\u2028你-1";
// NOLINTEND(bugprone-throwing-static-initialization)

static Sent say(Node &node, std::string_view from, Channel to, std::string_view text)
{
    return node.send({.from = from, .to = to, .payload = text, .flags = WKIM_FLAG_RED_DOT}).get();
}

static int log_in(Node &node, const std::string &uid)
{
    int pair[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0 && node.attach(pair[0], "127.0.0.1:9"));
    const std::string request =
        R"({"id":"1","method":"connect","params":{"token":"t","uid":")" + uid + "\"}}";
    CHECK(write(pair[1], request.data(), request.size()) > 0);
    EVENTUALLY(node, node.online({uid}).get().size() == 1);
    return pair[1];
}

static bool listens(uint16_t port)
{
    const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(fd >= 0);
    const int result = connect(fd, reinterpret_cast<const sockaddr *>(&address), sizeof(address));
    close(fd);
    return result == 0;
}

static void conversations_and_commands(Node &node)
{
    const Channel ann = person("ann");
    for (const char *text : {"one", "two", "three"})
        say(node, "ann", person("ben"), text);
    Conversations chats(node, "ben");
    const ConversationDetail chat = chats.sync({.recents = 2}).get().at(0);
    CHECK(chat.channel == ann && chat.unread == 3 && chat.recents.at(1).payload == "two");
    CHECK(chats.channels().get().size() == 1);
    chats.set_unread(ann, 1).get();
    CHECK(chats.find({{ann}}).get().at(0).read_seq == 2);
    chats.mark_read(ann).get();
    CHECK(chats.sync({.only_unread = true}).get().empty());
    chats.activate(person("cat")).get();
    const ConversationPage last = chats.list(chats.list({}, 1).get().cursor).get();
    CHECK(last.size() == 1 && last.coverage_ms);
    chats.remove(ann).get();
    CHECK(chats.retry({{ann}}).get().at(0).state == WKIM_CONVERSATION_DELETED);

    Commands commands(node, "ben");
    const Sent sent = Commands(node, "ann").send({"ben"}, "refresh").get();
    CHECK(commands.sync().get().at(0).payload == "refresh");
    commands.ack(sent.seq).get();
    commands.bind(group("news")).get();
    node.send({.to = group("news"), .payload = "bound", .flags = WKIM_FLAG_SYNC_ONCE}).get();
    CHECK(commands.sync().get().size() == 1 && commands.sync().get()[0].payload == "bound");
}

static void streams(Node &node)
{
    Stream stream(node, "bot", person("dan"));
    stream.open("{}").get();
    CHECK(stream.append(awkward).get().status == "open");
    stream.append("!").get();
    CHECK(stream.close().get().status == "closed");
    CHECK(stream.append("late").get().status == "closed");
    CHECK(stream.events().get().at(0).type == "stream.close");
    CHECK(stream_text(node.history(person("bot"), {.as = "dan"}).get().at(0)) == awkward + "!");
}

// Nothing waits between the calls, and somebody else has written to the lane.
static void shared_streams(Node &node)
{
    Viewer eli(node, "eli");
    Stream stream = Viewer(node, "bot").stream(person("eli"));
    const Sent sent = stream.open("{}").get();
    stream.append("a").get();
    Stream(node, "bot", person("eli"), sent.client_msg_no).append("-").get();
    Stream forged = eli.stream(person("bot"), sent.client_msg_no, "bot");
    CHECK(forged.append("x").result().error().refusal == "not_author");
    stream.append("-b").get();
    Stream plain(node, "bot", person("eli"));
    plain.open("{}").get();
    plain.append("a").get();
    Stream(node, "bot", person("eli"), plain.client_msg_no()).append("-").get();
    (void)plain.append("bb");
    (void)plain.append("c");
    CHECK(plain.close().get().status == "closed");
    CHECK(stream_text(eli.history(person("bot")).get().at(1)) == "a-bbc");
    People(node, "eli").report(person("bot"), sent.id).get();
    const MessageReport report = Reports(node).list().get().at(0);
    CHECK(report.stream_text() == "a--b" && !report.edited());
    Reports(node).dismiss({report.id}).get();
}

// A seeded model of one answer, whose calls do not wait for each other. New Streams continue it,
// and older ones write again. Its text must be the pieces in the order of the calls.
struct UnwaitedAnswer {
    Node &node;
    std::minstd_rand &random;
    const bool as_user, moderated;
    std::vector<Stream> writers{};
    std::vector<Call<Lane>> calls{};
    std::string text{};
    size_t current = 0;
    bool replaced = false;

    void settle()
    {
        for (Call<Lane> &call : calls)
            EVENTUALLY(node, call.wait(Milliseconds(0)));
        for (Call<Lane> &call : std::exchange(calls, {}))
            call.get();
    }
    void add_writer()
    {
        const std::string number = writers.empty() ? "" : writers[0].client_msg_no();
        writers.push_back(as_user ? Viewer(node, "bot").stream(room, number)
                                  : Stream(node, "bot", room, number));
    }
    void turn_to(size_t writer)
    {
        if (as_user || replaced) // Further steps keep the order only within a Stream.
            settle();
        current = writer;
    }
    void step()
    {
        const std::string piece(1 + random() % 3, static_cast<char>('a' + random() % 2));
        const auto choice = random() % 16;
        if (choice < 2) {
            add_writer();
            turn_to(writers.size() - 1);
        } else if (choice < 4 && !moderated) {
            turn_to(random() % writers.size());
        } else if (choice == 4 && !moderated) {
            settle();
            Stream other(node, "bot", room, writers[0].client_msg_no());
            other.put({"stream.snapshot", R"({"kind":"text","text":"x"})"}).get();
            text = "x", replaced = true;
        } else if (choice == 5 && !moderated) {
            const StreamEvent dash{"stream.delta", R"({"kind":"text","delta":"-"})"};
            calls.push_back(writers[current].put(dash));
            text += "-";
        } else if (choice < 8) {
            node.poll();
        } else {
            calls.push_back(writers[current].append(choice == 8 ? "" : piece));
            text += choice == 8 ? "" : piece;
        }
    }
    void play()
    {
        add_writer();
        Call<Sent> opening = writers[0].open("{}");
        EVENTUALLY(node, opening.wait(Milliseconds(0)));
        for (auto steps = random() % 30; steps; steps--)
            step();
        calls.push_back(random() % 2 ? writers[current].close() : writers[current].finish());
        settle();
        const Range range{.from_seq = opening.get().seq, .limit = 1};
        CHECK(stream_text(node.history(room, range).get().at(0)) == text);
    }
};

static void unwaited_streams()
{
    std::minstd_rand random(1); // NOLINT(bugprone-random-generator-seed): the test must repeat
    for (const bool moderated : {false, true}) {
        Options o{.data_dir = "unwaited",
                  .config = {{"storage.sync", "false"}, {"limits.sendPerSecondPerUser", "0"}}};
        if (moderated)
            o.on_send = [](Offer offer) { offer.accept(); };
        Node node = Node::start(o).value();
        node.add_members(room, {"bot"}).get();
        if (moderated) // the last answer of the first round
            CHECK(stream_text(node.history(room, {.limit = 1}).get().at(0)) == "d");
        for (int round = 0; round < 150; round++) {
            const bool as_user = moderated || round % 3 == 0;
            UnwaitedAnswer{node, random, as_user, moderated}.play();
        }
        if (moderated)
            break;
        Stream last(node, "bot", room);
        last.open("{}").get();
        last.append("abc").get();
        Stream(node, "bot", room, last.client_msg_no()).put({"stream.snapshot", "[]"}).get();
        (void)last.append("d"); // These need further steps, which the node's end lets them take.
        (void)last.close();
    }
}

static void enforced_reads(Node &node)
{
    const Channel wes = person("wes");
    Viewer xia(node, "xia");
    say(node, "wes", person("xia"), "deleted");
    Conversations(node, "xia").remove(wes).get();
    say(node, "wes", person("xia"), "shown");
    CHECK(xia.check(wes).get().first_seq == 2);
    CHECK(xia.history(wes).get().at(0).payload == "shown");
    CHECK(xia.find(wes, {.seqs = {1, 2}}).get().size() == 1);
    CHECK(xia.conversations().get().size() == 1 && xia.list().get().size() == 1);
    CHECK(xia.catch_up(wes).get().reset_required);
    CHECK(xia.events(group("closed"), "no").result().error().refusal == "channel_not_accessible");
}

static void tokens_and_attachments()
{
    Options o{.data_dir = "files"};
    o.config = {{"tokenAuthOn", "true"},     {"files.s3.publicUrl", "https://127.0.0.1:1"},
                {"files.deleteAfter", "0"},  {"files.s3.bucket", "chat"},
                {"files.s3.accessKey", "a"}, {"files.s3.secretKey", "s"}};
    Node node = Node::start(o).value();
    Viewer ann(node, "ann");
    node.set_token("ann", "apple").get();
    ann.check_token("apple").get();
    CHECK(ann.check_token("pear").result().error().code == WKIM_EDENIED);
    const FileLink file = ann.file_upload(person("bob"), 3, "image/png").get();
    CHECK(file.id.find(file_prefix("ann")) == 0);
    CHECK(Viewer(node, "bob").file_links(person("ann"), {file.id}).get().at(0).id == file.id);
    const auto named = ann.named_file_links(person("bob"), {file.id}, {"cat.png"}).get();
    CHECK(named.at(0).url.find("cat.png") != std::string::npos);
    const FileLink avatar = People(node, "ann").avatar_upload(3, "image/png").get();
    CHECK(People(node).avatar_links({avatar.id}).get().at(0).id == avatar.id);
}

static void files_in_a_folder()
{
    Options o{.data_dir = "folder"};
    o.config = {{"rootDir", "."},
                {"files.dir", "attachments"},
                {"files.publicUrl", "https://example.com/im"}};
    Node node = Node::start(o).value();
    Files ann(node, "ann"), bob(node, "bob"), backend(node);
    const Upload picture{.to = person("bob"), .content_type = "image/png", .for_message = true};
    const std::string data = std::string(700000, 'x') + "end";
    const std::string id = ann.store(picture, data).value();
    CHECK(Files::get(node, ann.upload(picture, 3).get().id).get().state == WKIM_FILE_DECLARED);
    CHECK(bob.read(person("ann"), id).error().code == WKIM_EDENIED);
    const Sent sent = say(node, "ann", person("bob"), id);
    CHECK(bob.read(person("ann"), id).value() == data);
    CHECK(backend.read({}, id, 699999, 3).value() == "xen");
    CHECK(Files(node, "").read({}, id).error().code == WKIM_EINVAL);
    CHECK(Files(node, "").store(picture, "x").error().code == WKIM_EINVAL);
    CHECK(Files(node, "").list(person("ann@bob")).result().error().code == WKIM_EINVAL);
    CHECK(ann.store(picture, {}).error().code == WKIM_EINVAL);

    say(node, "ann", person("bob"), ann.store({person("bob"), "text/plain"}, "note").value());
    const Page<FileInfo> page = bob.list(person("ann"), WKIM_FILE_ANY, {}, 1).get();
    CHECK(page.size() == 1 && page[0].content_type == "text/plain" && page.more);
    const FileInfo older = bob.list(person("ann"), WKIM_FILE_ANY, page.cursor).get().at(0);
    CHECK(older.id == id && older.bytes == data.size() && older.from == "ann");
    CHECK(older.message_id == sent.id && older.seq == sent.seq);
    CHECK(backend.list(person("ann@bob"), WKIM_FILE_IMAGE).get().size() == 1);

    const std::string listed = ann.store(picture, "x").value();
    const Outgoing sealed{
        .from = "ann", .to = person("bob"), .payload = "?", .file_ids = Uids{listed}};
    const int64_t sealed_id = node.send(sealed).get().id;
    CHECK(Files::get(node, listed).get().state == WKIM_FILE_CARRIED);
    Updates(node, person("bob"), "ann")
        .edit({.id = sealed_id, .payload = "!", .file_ids = Uids(std::vector<std::string>())})
        .get();
    CHECK(Files::get(node, listed).get().state == WKIM_FILE_ENDED);

    CHECK(Files::get(node, id).get().url.find(id) != std::string::npos);
    Files::remove(node, id).get();
    EVENTUALLY(node, backend.read({}, id).error().code == WKIM_ENOTFOUND);
    node.close().value();
    CHECK(backend.read({}, id).error().code == WKIM_ESTOPPED);
}

static void updates(Node &node)
{
    const int64_t id = say(node, "una", person("vic"), "old").id;
    Updates una(node, person("vic"), "una"), vic(node, person("una"), "vic");
    const std::string cursor = vic.sync().get().cursor;
    CHECK(una.edit({id, "new"}).get().version == 1);
    CHECK(una.edit({id, "stale"}).result().error().refusal == "version_conflict");
    vic.react(id, "+1").get();
    vic.mark_read(1).get();
    CHECK(una.reaction_users(id, "+1").get().uids.at(0) == "vic");
    CHECK(una.reactions(1, 1).get().reactions.at(0).count == 1);
    CHECK(una.receipts().get().receipts.at("vic") == 1);
    CHECK(vic.sync(cursor).get().messages.at(0).payload == "new");
    una.revoke({id}).get();
    CHECK(vic.sync(cursor).get().messages.at(0).revoker == "una");
    static int kind = 0;
    node.on_change([](const wkim_change &c) { kind = c.kind; });
    CHECK(History(node, person("vic"), "una").remove({.seqs = {1}}).result().error().code ==
          WKIM_EDENIED);
    History(node, person("vic"), "una").remove({.seqs = {1}, .enforce = false}).get();
    CHECK(vic.catch_up(cursor).get().deleted.at(0) == 1);
    for (int i = 0; i < 1000 && !kind; i++)
        node.poll(std::chrono::milliseconds(10));
    CHECK(kind == WKIM_CHANGE_DELETED);
}

static void pins(Node &node)
{
    const int64_t id = say(node, "pia", person("quin"), "hello").id;
    const Channel chat = person("pia@quin");
    Updates pia(node, person("quin"), "pia");
    const std::string before = pia.catch_up_with_pins().get().cursor;
    CHECK(!pia.catch_up_with_pins(before).get().pins_changed);
    Pins(node, person("pia"), "quin").set(id).get();
    const PinsCatchUpPage page = pia.catch_up_with_pins(before).get();
    CHECK(page.pins_changed);
    CHECK(Pins(node, chat, "eve").set(id).result().error().refusal == "channel_not_accessible");
    CHECK(Pins(node, chat, "").set(id).result().error().code == WKIM_EINVAL);
    Pins(node, chat).set(id, false).get();
    CHECK(Viewer(node, "pia").catch_up_with_pins(person("quin"), page.cursor).get().pins_changed);
}

static void history(Node &node)
{
    History messages(node, room);
    node.set_members(room, {"ann", "ben"}).get();
    CHECK(!messages.last().get());
    const Sent one = say(node, "ann", room, "1"), two = say(node, "ann", room, "2");
    say(node, "ben", room, "3");
    const Selection all{.seqs = {3, 9}, .ids = {one.id}, .client_msg_nos = {two.client_msg_no}};
    CHECK(messages.find(all).get().at(2).payload == "2");
    CHECK(messages.last().get().value_or(Message{}).seq == 3 &&
          History(node, room, "ann").newest_own().get().own_seq == 2);
    const MessageTrace trace = messages.trace({.ids = {two.id}}).get();
    CHECK(trace.id == two.id && trace.seq == 2 && !trace.receivers.empty());
    messages.set_retention({.max_messages = 7}).get();
    CHECK(messages.retention().get().own_messages == 7);
    CHECK(messages.remove_through(1).get().through_seq == 1 &&
          messages.remove(all).get().count == 2);
    node.disband_channel(room).get();
    CHECK(node.channel(room).get().flags == WKIM_CHANNEL_FLAG_DISBAND);
    node.set_channel(room, WKIM_CHANNEL_FLAG_UNDELETE).get();
    CHECK(node.channel(room).get().flags == 0 && !node.members(room).get().empty());
    node.purge_channel(room).get();
    CHECK(node.members(room).get().empty());
}

static void devices(Node &node)
{
    Users users(node);
    node.set_token("eve", "t").get();
    CHECK(users.devices("eve").get().at(0).flag == WKIM_DEVICE_APP);
    const int eve = log_in(node, "eve"), fay = log_in(node, "fay");
    const ClientConnection connection = users.connections({.uid_contains = "fay"}).get().at(0);
    CHECK(connection.port == 9 && connection.node_id == node.stats()->node_id);
    CHECK(users.connections().get().size() == 2);
    users.kick(connection).get();
    users.quit_device("eve").get();
    EVENTUALLY(node, node.online({"eve", "fay"}).get().empty());
    close(eve);
    close(fay);
    users.add_system_accounts({"bot", "old"}).get();
    users.remove_system_accounts({"old"}).get();
    CHECK(users.system_accounts().get() == Strings{"bot"});
    CHECK(valid_uid("ann") && !valid_uid("a@b") && !valid_channel_id(""));
}

static void change_feed()
{
    Node node = Node::start({.data_dir = "feed", .config = {{"feed.on", "true"}}}).value();
    Feed feed(node, 0, "sink");
    feed.ack(feed.read().get().cursor).get();
    const FeedPage page = feed.read().get();
    CHECK(!page.more && page.changes.at(0).find("copy_end") != std::string::npos);
}

static void records(Node &node)
{
    Store store(node, "ann");
    const uint64_t version = store.compare_and_swap("a1", 0, "x").get().version;
    CHECK(store.compare_and_swap("a1", 0, "y").result().error().code == WKIM_ECONFLICT);
    CHECK(store.get("a1").get().value == "x");
    store.put("a2", "").get();
    store.put("name", "Ann").get();
    CHECK(store.scan("a", store.scan("a", {}, 1).get().cursor).get().at(0).key == "a2");
    store.compare_and_remove("a1", version).get();
    store.remove("a2").get();
    CHECK(store.scan().get().size() == 1);
}

// Reads what the tests above have stored.
static void offline_reader(Node &node)
{
    node.add_members(group("team"), {"ann", "ben"}).get();
    node.backup("backup").get();
    BackupStream stream(node);
    uint64_t offset = 0;
    stream.open().value();
    while (const size_t n = stream.read(offset).get().bytes.size())
        offset += n;
    const wkim_backup made = stream.confirm().get();
    CHECK(made.bytes == offset && backup_status(node).value().last_good_ms == made.unix_ms);
    CHECK(check_backup("backup") && StoreReader::open("data").error().code == WKIM_EBUSY);
    node.close().value();
    for (const char *dir : {"data", "backup"}) {
        StoreReader reader = StoreReader::open(dir).value();
        std::string text;
        for (const wkim_message &m : reader.messages(person("ann@ben")))
            text += view(m.payload);
        CHECK(text == "onetwothree");
        CHECK(view(reader.records("ann").next().value()->value) == "Ann");
        CHECK(view(reader.users().next().value()->uid) == "eve");
        CHECK(std::ranges::distance(reader.members(group("team"))) == 2);
        CHECK(reader.channels().next().value() && reader.conversations("ben").next().value());
    }
}

static void inbox_and_push()
{
    Node node = Node::start({.data_dir = "push", .config = {{"push.inProcess", "true"}}}).value();
    std::vector<PushTarget> pushed;
    CHECK(node.on_push([&](const Message &, std::vector<PushTarget> devices, HookAck ack) {
        pushed = std::move(devices);
        ack.done();
    }));
    PushRegistry registry(node);
    registry.add({.uid = "bob", .device_id = "phone", .provider = "apns", .token = "t"}).get();
    const Channel ann{"ann", WKIM_CHANNEL_PERSON}, bob{"bob", WKIM_CHANNEL_PERSON};
    for (const char *text : {"a", "b", "c"})
        node.send({.from = "ann", .to = bob, .payload = text, .flags = WKIM_FLAG_RED_DOT}).get();
    EVENTUALLY(node, pushed.size() == 1);
    CHECK(pushed[0].device.token == "t" && !pushed[0].mentioned && !pushed[0].badge);
    CHECK(registry.devices("bob").get().at(0).registered_ms == pushed[0].device.registered_ms);
    registry.remove("bob", "phone").get();
    CHECK(registry.devices("bob").get().empty());

    Inbox inbox(node, "bob", true);
    inbox.read(ann, 1).get();
    CHECK(inbox.unread().get().total == 2);
    inbox.clear(ann, 2).get();
    inbox.configure(ann, {.mute_until = WKIM_MUTE_ALWAYS, .extra = "draft"}).get();
    CHECK(inbox.unread().get().muted == 1 && inbox.settings({ann}).get().at(0).extra == "draft");
}

static void hooks_and_data_source()
{
    int attempts = 0;
    std::optional<HookAck> held;
    Strings online;
    Options o{.data_dir = "hooks", .config = {{"tokenAuthOn", "false"}}};
    o.hooks.offline = [&](const Message &m, const Strings &uids, HookAck ack) {
        CHECK(m.payload == awkward && m.to == room && m.flags == WKIM_FLAG_RED_DOT);
        CHECK(uids == Strings{awkward});
        if (++attempts == 2)
            ack.done();
    };
    o.hooks.stored = [&](const std::vector<Message> &messages, HookAck ack) {
        CHECK(messages.at(0).from == "a-1" && messages[0].seq == 1);
        held = std::move(ack);
    };
    o.hooks.presence = [&](const std::vector<Presence> &changes, HookAck ack) {
        CHECK(changes.at(0).online);
        online.push_back(changes[0].uid);
        ack.done();
    };
    o.data_source.members = [](Channel c, wkim_list list) {
        if (c.id == "broken")
            throw std::runtime_error("no database");
        return list == WKIM_LIST_SUBSCRIBER ? Strings{"a-1", awkward} : Strings{};
    };
    o.data_source.channel_flags = [](Channel c) -> uint32_t {
        return c.id == "banned" ? WKIM_CHANNEL_FLAG_BAN : 0;
    };
    Node node = Node::start(o).value();
    const int client = log_in(node, "a-1");
    say(node, "a-1", room, awkward);
    CHECK(node.send({"a-1", group("banned"), "x"}).result().error().reason == WKIM_REASON_BAN);
    CHECK(!node.send({"a-1", group("broken"), "x"}).result());
    EVENTUALLY(node, attempts == 2 && held && online == Strings{"a-1"});
    node.close().value();
    held.reset(); // after the node has stopped
    close(client);
}

static ServiceOptions service_options(const std::string &digit)
{
    const std::string at = "127.0.0.1:70" + digit;
    return {.config_file = "wk.yaml",
            .node = {.config = {{"rootDir", "service" + digit},
                                {"addr", "tcp://" + at + "0"},
                                {"wsAddr", "ws://" + at + "1"},
                                {"httpAddr", at + "2"},
                                {"cluster.addr", "tcp://" + at + "3"},
                                {"manager.on", "false"},
                                {"external.ip", "127.0.0.1"}}}};
}

static void services_form_a_cluster()
{
    ServiceOptions a = service_options("1"), b = service_options("2");
    std::ofstream("wk.yaml") << "connIdleTime: soon\n";
    CHECK(Service::start(a).error().text.find("soon") != std::string::npos);
    std::ofstream("wk.yaml") << "cluster: {joinToken: ssssssssssssssssssss, slotCount: 4}\n";
    a.node.config.push_back({"cluster.nodeId", "1"});
    a.node.config.push_back({"cluster.slotReplicaCount", "1"});
    b.node.discover = [] { return std::vector<ClusterPeer>{{"127.0.0.1:7013"}}; };
    b.node.data_source.system_accounts = [] { return Strings{}; };
    Service first = Service::start(a).value();
    CHECK(!Service::start(a));
    Service second = Service::start(b).value();
    CHECK(listens(7010) && listens(7022));
    CHECK(first.token().value().size() == 64);
    CHECK(Cluster(second).discovery_providers().at(0).addresses == 1);
    say(second, "", room, "kept");

    Cluster cluster(first);
    const uint32_t id = Cluster(second).status()->self;
    EVENTUALLY(first, cluster.status()->nodes.at(1).state == "active");
    cluster.set_replicas(3).get();
    EVENTUALLY(first, cluster.replication()->count == 3 && cluster.replication()->per_slot == 2);
    cluster.drain(id).get();
    EVENTUALLY(first, cluster.remove(id).result());
    CHECK(second.close() && !listens(7022) && second.reload().error().code == WKIM_ESTOPPED);
    CHECK(first.history(room).get().at(0).payload == "kept");
    CHECK(cluster.ready() && cluster.level() == 10 && cluster.slot_health()->size() == 4);
    EVENTUALLY(first, cluster.check_ready());
    CHECK(cluster.status()->slots.at(3).replicas == std::vector<uint32_t>{1});

    std::ofstream("wk.yaml", std::ios::app) << "limits: {maxPayload: 2048}\n";
    first.reload().value();
    CHECK(first.search("{}").error().code == WKIM_EUNSUPPORTED);
    CHECK(second.search("{}").error().code == WKIM_ESTOPPED);
    CHECK(first.send({"", room, std::string(4096, 'x')}).result().error().code == WKIM_ETOOBIG);
    first.close_listeners();
    CHECK(!listens(7010));
}

static void own_edits()
{
    int offers = 0;
    const auto refuse = [&](Offer offer) { offers++, offer.refuse(); };
    Node node = Node::start({.data_dir = "edits", .on_send = refuse}).value();
    const int64_t id = node.send({.from = "ann", .to = person("bob"), .payload = "helo"}).get().id;
    Updates updates(node, person("bob"), "ann");
    CHECK(!updates.edit({.id = id, .payload = "hello", .enforce = true}).result() && offers == 1);
    std::optional<int> code;
    updates.edit({.id = id, .payload = "spam", .enforce = true}).then([&](const Result<Edited> &r) {
        code = r ? 0 : r.error().code;
    });
    node.send({.from = "ann", .to = person("bob"), .payload = "meanwhile"}).get();
    CHECK(offers == 1); // a wait for another call runs no handler
    EVENTUALLY(node, code);
    CHECK(code == WKIM_EDENIED && offers == 2);
}

static void people_and_groups()
{
    Node node = Node::start({.data_dir = "people", .config = {{"tokenAuthOn", "false"}}}).value();
    People ann(node, "ann"), eve(node, "eve");
    ann.set_profile(person("ann"), {.name = "安", .extra = "x"}).get();
    People(node).set_profile(person("ann"), {.name_locked = true}).get();
    CHECK(ann.set_profile(person("ann"), {.name = ""}).result().error().refusal == "name_locked");
    const int client = log_in(node, "eve");
    const Sent rude = say(node, "eve", person("ann"), awkward);
    CHECK(ann.online({"bob", "eve"}).get() == Strings{"eve"});
    ann.report(person("eve"), rude.id, "rude").get();
    const MessageReport report = Reports(node).list().get().at(0);
    CHECK(report.message_id == rude.id && report.payload == awkward && report.reason == "rude");
    Reports(node).dismiss({report.id}).get();
    CHECK(Reports(node).list().get().empty());

    Groups owner(node, "ann"), bob(node, "bob");
    eve.block({"ann"}).get();
    const GroupResult team = owner.create("Team", {"bob", "cat", "dan", "eve"}).get();
    const auto profiles = ann.profiles({group(team.id), person("ann")}).get();
    CHECK(team.skipped == Strings{"eve"} && profiles.at(0).name == "Team");
    CHECK(profiles.at(1).name == "安" && profiles[1].extra == "x" && profiles[1].name_locked);
    eve.unblock({"ann"}).get();
    owner.remove(team.id, {"dan"}, true).get();
    CHECK(owner.add(team.id, {"dan", "eve"}).get().skipped == Strings{"dan"});
    CHECK(bob.mute(team.id, "cat").result().error().refusal == "forbidden");
    owner.set_role(team.id, "bob", WKIM_ROLE_ADMIN).get();
    bob.mute(team.id, "cat").get();
    bob.configure(team.id, {.who_sends = WKIM_GROUP_ADMINS}).get();
    const GroupInfo info = bob.info(team.id).get();
    CHECK(info.owner == "ann" && info.admins == Strings{"bob"} && info.member_count == 4);
    CHECK(info.muted.at("cat") == WKIM_MUTE_ALWAYS && info.settings.who_sends == WKIM_GROUP_ADMINS);
    say(node, "ann", group(team.id), R"({"type":1,"mention":{"all":1}})");
    CHECK(Inbox(node, "bob").mentions({group(team.id)}).get().at(0).seq == 1);
    CHECK(Groups(node, "").disband(team.id).result().error().code == WKIM_EINVAL);
    owner.leave(team.id).get();
    bob.unban(team.id, {"dan"}).get();
    Groups(node, "eve").stay_out(team.id).get();
    CHECK(bob.add(team.id, {"dan", "eve"}).get().skipped == Strings{"eve"});
    bob.disband(team.id).get();
    close(client);
}

static void invitations()
{
    Node node = Node::start({.data_dir = "invitations"}).value();
    Groups ann(node, "ann"), bob(node, "bob");
    const std::string id = ann.create("Team", {}).get().id;
    const std::string old = ann.invite(id, {.expires_at = 1LL << 32, .approval = true}).get().code;
    const GroupJoining joining = ann.joining(id).get();
    CHECK(joining.code == old && joining.history == WKIM_GROUP_HISTORY_JOINED);
    CHECK(joining.options.expires_at == 1LL << 32 && joining.options.approval);
    CHECK(bob.join(id, old).result().error().refusal == "approval_required");
    for (const std::string url : {"https://shop.example.com/orders/17", ""}) {
        Groups(node).set_url(id, url).get();
        CHECK(ann.info(id).get().url == url);
    }
    ann.set_history(id, WKIM_GROUP_HISTORY_ALL).get();
    const GroupPreview preview = bob.preview(id, old).get();
    CHECK(preview.name == "Team" && preview.member_count == 1 && preview.owner == "ann");
    CHECK(preview.approval && preview.history == WKIM_GROUP_HISTORY_ALL);
    const std::string code = ann.invite(id).get().code;
    CHECK(bob.join(id, old).result().error().refusal == "channel_not_accessible");
    bob.join(id, code).get();
    CHECK(bob.joining(id).get().code.empty());
    ann.end_invite(id).get();
    CHECK(ann.joining(id).get().code.empty());
}

static void live_rooms()
{
    Node node = Node::start({.data_dir = "live", .config = {{"tokenAuthOn", "false"}}}).value();
    LiveRooms backend(node), ann(node, "ann");
    LiveRooms::set_open(node, "stage").get();
    LiveRooms::set_slow_mode(node, "stage", 5).get();
    CHECK(ann.join("stage", WKIM_DEVICE_APP).result().error().refusal == "not_connected");
    const int client = log_in(node, "ann");
    ann.join("stage", WKIM_DEVICE_APP).get();
    const LiveRoomInfo info = ann.info("stage").get();
    CHECK(info.open && info.slow_mode == 5 && info.viewers == 1);
    CHECK(ann.mute("stage", "eve").result().error().refusal == "forbidden");
    backend.set_role("stage", "ann", WKIM_ROLE_ADMIN).get();
    ann.mute("stage", "eve").get();
    CHECK(ann.mutes("stage").get().at(0).uid == "eve");
    ann.slow_down("stage", 0).get();
    ann.set_who_sends("stage", WKIM_GROUP_ADMINS).get();
    const LiveRoomState state = ann.state("stage").get();
    CHECK(!state.slow_mode && state.who_sends == WKIM_GROUP_ADMINS &&
          state.role == WKIM_ROLE_ADMIN);
    LiveRooms eve(node, "eve");
    ann.ban("stage", "eve").get();
    CHECK(eve.clear("stage", 1).result().error().refusal == "channel_not_accessible");
    ann.ban("stage", "eve", false).get();
    CHECK(eve.clear("stage", 1).result().error().refusal == "forbidden");
    ann.clear("stage", 1).get();
    ann.leave("stage", WKIM_DEVICE_APP).get();
    EVENTUALLY(node, backend.info("stage").get().viewers == 0);
    close(client);
}

static void a_reported_sender_is_erased()
{
    const Options options{
        .config = {{"rootDir", "reports"},
                   {"cluster.slotCount", "4"},
                   {"addr", "tcp://127.0.0.1:0"},
                   {"wsAddr", "ws://127.0.0.1:0"},
                   {"httpAddr", "127.0.0.1:0"},
                   {"manager.on", "false"},
                   {"webhook.unreadAfter", "1s"},
                   {"webhook.inProcessEvents", "msg.report group.change msg.stream msg.unread"}}};
    Service node = Service::start({.node = options}).value();
    Operations operations(node);
    std::string sender, change;
    CHECK(node.on_report([&](const std::vector<MessageReport> &reports, HookAck ack) {
        sender = reports.at(0).from;
        ack.done();
    }));
    CHECK(node.on_group_change([&](const std::vector<GroupEvent> &events, HookAck ack) {
        change = events.at(0).action + " by " + events[0].operator_uid;
        ack.done();
    }));
    std::string end;
    CHECK(node.on_stream_end([&](const std::vector<StreamEnd> &ends, HookAck ack) {
        end = ends.at(0).state + " " + ends[0].text;
        ack.done();
    }));
    std::string reminded;
    CHECK(node.on_unread([&](const std::vector<Reminder> &reminders, HookAck ack) {
        reminded = reminders.at(0).uid + " by " + reminders[0].messages.at(0).from;
        CHECK(reminders[0].id.size() == 32);
        ack.done();
    }));
    say(node, "bob", person("cleo"), "hello");
    EVENTUALLY(node, reminded == "cleo by bob");
    Stream answer(node, "bot", person("dan"));
    answer.open("{}").get();
    answer.append("42").get();
    answer.close().get();
    EVENTUALLY(node, end == "finished 42");
    const int64_t id = say(node, "eve", person("ann"), "buy").id;
    People(node, "ann").report(person("eve"), id).get();
    Groups(node, "ann").create("Team", {"bob"}, "1").get();
    EVENTUALLY(node, sender == "eve" && change == "create by ann");
    Updates(node, person("ann"), "eve").edit_and_notify({.id = id, .payload = "sell"}).get();
    Updates(node, person("ann"), "eve").revoke_and_notify({.id = id}).get();
    EVENTUALLY(node,
               node.call<Page<Message>>(wkim_command_sync, "ann", uint16_t{9}).get().size() == 2);
    operations.erase_user(sender).get();
    EVENTUALLY(node, operations.erasure(sender).get().done());
    CHECK(node.history(person("eve"), {.as = "ann"}).get().empty());
    operations.scrub().get();
    CHECK(operations.health().get().ready);
}

static void a_device_signs_in_and_out()
{
    Node node = Node::start({.data_dir = "devices",
                             .config = {{"cluster.slotCount", "4"},
                                        {"webhook.inProcessEvents", "user.session.status"}}})
                    .value();
    Users users(node);
    std::string closed;
    CHECK(node.on_session_status([&](const std::vector<SessionStatus> &changes, HookAck ack) {
        closed = changes.back().close_reason + " " + changes.back().reason;
        ack.done();
    }));
    users.set_device_token({.uid = "ann", .device_id = "phone", .token = "own"}).get();
    CHECK(users.check_device_token({.uid = "ann", .token = "own"}).get().device_id == "phone");
    node.set_token("ann", "t").get();
    const int client = log_in(node, "ann");
    CHECK(users.sign_ins("ann").get().size() == 2);
    users.end_session(users.sessions({"ann"}).get().at(0), {.reason = "bye"}).get();
    EVENTUALLY(node, closed == "kicked bye");
    users.sign_out("ann", "phone").get();
    CHECK(users.sign_ins("ann").get().empty());
    close(client);
}

static void ranges_yield_each_item_once()
{
    Node node = Node::start({.data_dir = "ranges", .config = {{"storage.sync", "false"}}}).value();
    Strings names;
    while (names.size() <= 100) {
        const std::string name = names.emplace_back("u" + std::to_string(100 + names.size()));
        node.add_members(room, {name}).get();
        say(node, "", room, name);
        say(node, name, person("ann"), "hi");
        if (names.size() < 99)
            continue;
        EVENTUALLY(node, Conversations(node, "ann").channels().get().size() == names.size());
        Strings up, down, members, chats;
        for (const Message &m : all_history(node, room))
            up.push_back(m.payload);
        for (const Message &m : all_history(node, room, {.newest_first = true}))
            down.insert(down.begin(), m.payload);
        for (const std::string &uid : all_members(node, room))
            members.push_back(uid);
        for (const ConversationDetail &c : all_conversations(node, "ann"))
            chats.push_back(c.channel.id);
        CHECK(up == names && down == names && members == names);
        CHECK(std::ranges::is_permutation(chats, names));
    }
    CHECK(all_history(node, room, {.as = "eve", .enforce = true}).next().error().code ==
          WKIM_EDENIED);
    CHECK(node.on_report({}).error().code == WKIM_EINVAL);
}

static void threads(Node &node)
{
    const Channel hal = person("hal");
    const std::string topic = thread_topic(say(node, "gus", hal, "root").seq);
    const Sent reply =
        node.send({.from = "gus", .to = hal, .payload = "reply", .topic = topic}).get();
    Updates(node, hal, "gus").react(reply.id, "+1").get();
    Stream(node, "gus", hal).open_in(topic, "{}").get();

    const ViewPage all = history_view(node, hal, {.as = "gus"}).get();
    CHECK(all.messages.size() == 1 && all.threads.at(1).count == 2 && !all.more);
    ViewQuery query{.as = "gus", .view = WKIM_VIEW_THREAD, .root_seq = 1, .start_seq = 1};
    query.enforce = query.forward = query.reactions = true;
    query.limit = 1;
    const ViewPage page = history_view(node, hal, query).get();
    CHECK(page.messages.at(0).payload == "reply" && page.reactions.at(0).mine);
    CHECK(page.more && page.through_seq == 2);
}

int main()
{
    Node node = Node::start({.data_dir = "data", .config = {{"tokenAuthOn", "false"}}}).value();
    conversations_and_commands(node);
    streams(node);
    shared_streams(node);
    unwaited_streams();
    history(node);
    updates(node);
    pins(node);
    threads(node);
    own_edits();
    enforced_reads(node);
    tokens_and_attachments();
    files_in_a_folder();
    devices(node);
    records(node);
    offline_reader(node);
    change_feed();
    hooks_and_data_source();
    inbox_and_push();
    people_and_groups();
    invitations();
    live_rooms();
    a_reported_sender_is_erased();
    a_device_signs_in_and_out();
    ranges_yield_each_item_once();
    services_form_a_cluster();
}
