"""Profiles, reports and groups, on an embedded and on a remote node."""
from functools import partial

import test_application
import wkim
from test_remote import Served
from wkim.client import SyncClient

FILES = {"files.s3.publicUrl": "https://127.0.0.1:1", "files.s3.bucket": "chat", "files.s3.accessKey": "a",
         "files.s3.secretKey": "s"}


class Embedded(Served):
    def open(self, **options):
        return self.serve(FILES, **options)

    def open_async(self):
        return wkim.Node(self.data, test_application.SMALL)

    def refusal(self, call, *arguments, **named):
        with self.assertRaises(wkim.Error) as caught:
            call(*arguments, **named)
        return caught.exception.refusal

    def test_profiles_change_by_field_and_pass_moderation(self):
        people = self.open(on_send=lambda offer: offer.text != "rude").people
        avatar = people.avatar_upload(3, "image/png", login_uid="ann").file_id
        self.assertEqual(people.avatar_links([avatar])[0].file_id, avatar)
        people.set_profile("ann", name="安", avatar=avatar, extra="x", known_only=True, login_uid="ann")
        self.assertEqual(self.refusal(people.set_profile, "ann", name="rude", login_uid="ann"), "moderation_refused")
        people.set_profile("ann", extra="", name_locked=True)
        self.assertEqual(self.refusal(people.set_profile, "ann", name="", login_uid="ann"), "name_locked")
        self.assertEqual(people.profiles(["nobody", "ann"]),
                         [wkim.Profile(), wkim.Profile(name="安", avatar=avatar, name_locked=True, known_only=True)])
        self.assertEqual(people.profiles(["ann"], login_uid="bob"), [wkim.Profile(name="安", avatar=avatar, name_locked=True)])
        self.assertEqual(people.profiles([]), [])
        self.assertRaises(TypeError, people.profiles, "ann")
        self.assertRaisesRegex(wkim.Error, "name", people.set_profile, "ann", name="x" * 101)

    def test_a_sender_is_seen_reported_and_blocked(self):
        people = self.open().people
        eve = self.enter(SyncClient(self.service.address("wsAddr"), "eve"))
        ids = [eve.send("ann", text).message_id for text in "abc"]
        self.assertEqual(people.online(["bob", "eve"], login_uid="ann"), ["eve"])
        for message_id in ids:
            people.report("eve", message_id, "spam", login_uid="ann")
        people.dismiss_reports([next(people.reports()).id])
        self.assertEqual([(r.message_id, r.text, r.reporter, r.reason) for r in people.reports(page_size=1)],
                         [(ids[1], "b", "ann", "spam"), (ids[0], "a", "ann", "spam")])
        people.block(["eve"], login_uid="ann")
        self.assertRaises(wkim.Refused, eve.send, "ann", "d")
        people.unblock(["eve"], login_uid="ann")
        self.assertEqual(eve.send("ann", "e").message_seq, 4)

    def test_a_group_has_roles_mutes_and_mentions(self):
        node = self.open()
        groups = node.groups
        [team] = {groups.create("Team", ["bob", "cat", "dan"], login_uid="ann", request_id="r").channel_id for _ in "12"}
        self.assertEqual(self.refusal(groups.mute, team, "cat", login_uid="bob"), "forbidden")
        self.assertRaisesRegex(wkim.Error, "login_uid", groups.disband, team, login_uid="")
        groups.set_role(team, "bob", wkim.Role.ADMIN, login_uid="ann")
        groups.mute(team, "cat", login_uid="bob")
        groups.remove(team, ["dan"], ban=True, login_uid="bob")
        self.assertEqual(groups.add(team, ["dan", "eve"], login_uid="bob"), ["dan"])
        settings = {"who_adds": wkim.GroupWho.ALL, "who_sends": wkim.GroupWho.ADMINS, "max_members": 4}
        groups.configure(team, **settings)
        self.assertEqual(self.refusal(groups.add, team, ["fay"], login_uid="eve"), "group_full")
        self.assertEqual(groups.info(team), wkim.GroupInfo(owner="ann", admins=["bob"], muted={"cat": wkim.MUTE_ALWAYS},
                                                           member_count=4, **settings))
        node.send(team, {"type": 1, "mention": {"uids": ["bob"]}}, from_uid="ann", channel_type=2, flags=wkim.Flag.RED_DOT)
        self.assertEqual([node.conversation_mentions(uid, [wkim.ChannelPosition(team, 2)]) for uid in ("bob", "cat")], [[1], [0]])
        groups.leave(team, login_uid="ann")
        groups.disband(team, login_uid="bob")
        self.assertEqual(self.refusal(groups.info, team, login_uid="bob"), "channel_not_accessible")

    def test_an_invitation_shows_the_group_and_admits(self):
        groups = self.open().groups
        team = groups.create("Team", login_uid="ann").channel_id
        old = groups.invite(team, expires_at=2**32, approval=True, login_uid="ann")
        self.assertEqual(groups.joining(team, login_uid="ann"),
                         wkim.GroupJoining(history=wkim.GroupHistory.JOINED, code=old, expires_at=2**32, approval=True))
        self.assertEqual(self.refusal(groups.join, team, old, login_uid="bob"), "approval_required")
        for url in "https://shop.example.com/orders/17", "":
            groups.set_url(team, url)
            self.assertEqual(groups.info(team, login_uid="ann").url, url)
        groups.set_history(team, wkim.GroupHistory.ALL, login_uid="ann")
        self.assertEqual(groups.preview(team, old, login_uid="bob"), wkim.GroupPreview(
            name="Team", avatar="", extra="", member_count=1, history=wkim.GroupHistory.ALL, approval=True, owner="ann"))
        code = groups.invite(team, login_uid="ann")
        for call in groups.preview, groups.join:
            self.assertEqual(self.refusal(call, team, old, login_uid="bob"), "channel_not_accessible")
            self.assertRaisesRegex(wkim.Error, "login_uid", call, team, code, login_uid="")
        groups.join(team, code, login_uid="bob")
        self.assertEqual([groups.joining(team, login_uid=uid).code for uid in ("ann", "bob")], [code, ""])
        groups.end_invite(team, login_uid="ann")
        self.assertEqual(groups.joining(team).code, "")

    def test_a_deleted_channel_starts_empty_unless_it_is_undeleted(self):
        node = self.open()
        for kind, create, kept in ((2, partial(node.channel_set, "old"), False),
                                   (2, partial(node.channel_set, "old", flags=wkim.ChannelFlag.UNDELETE), True),
                                   (9, partial(node.live_rooms.configure, "old", open=True), False)):
            node.members_change("old", wkim.ListOp.ADD, ["ann"], channel_type=kind)
            node.channel_delete("old", channel_type=kind)
            create()
            info = node.channel_get("old", channel_type=kind)
            self.assertEqual((info.flags, info.subscribers), (0, kept))

    def test_a_live_room_has_viewers_and_admins(self):
        node = self.open()
        rooms = node.live_rooms
        rooms.configure("stage", open=True)
        node.channel_set("stage", channel_type=9, flags=wkim.ChannelFlag.LARGE)
        rooms.configure("stage", slow_mode=5)
        self.assertEqual(node.channel_get("stage", channel_type=9).flags, wkim.ChannelFlag.LARGE)
        self.assertRaisesRegex(wkim.Error, "slow_mode", rooms.configure, "stage", slow_mode=3601)
        self.assertEqual(self.refusal(rooms.join, "stage", "eve", device_flag=1), "not_connected")
        eve = self.enter(SyncClient(self.service.address("wsAddr"), "eve", device_flag=1))
        rooms.join("stage", "eve", device_flag=1)
        self.assertEqual(rooms.info("stage", login_uid="ann"), wkim.LiveRoomInfo(open=True, slow_mode=5, viewers=1))
        rooms.leave("stage", "eve", device_flag=1)
        self.assertEqual(self.refusal(rooms.mute, "stage", "eve", login_uid="ann"), "forbidden")
        rooms.set_role("stage", "ann", wkim.Role.ADMIN)
        rooms.mute("stage", "eve", login_uid="ann")
        with self.assertRaises(wkim.Refused) as caught:
            eve.send("stage", "hi", channel_type=9)
        self.assertEqual(caught.exception.reason, wkim.Reason.SEND_BAN)
        self.assertEqual(rooms.mutes("stage", login_uid="ann"), {"eve": wkim.MUTE_ALWAYS})
        rooms.restrict("stage", slow_mode=0, who_sends=wkim.GroupWho.ADMINS, login_uid="ann")
        state = rooms.state("stage", login_uid="eve")
        self.assertEqual((state.slow_mode, state.who_sends, state.role, state.mute_until),
                         (0, wkim.GroupWho.ADMINS, wkim.Role.MEMBER, wkim.MUTE_ALWAYS))
        rooms.ban("stage", ["eve"], login_uid="ann")
        self.assertEqual(self.refusal(rooms.state, "stage", login_uid="eve"), "channel_not_accessible")
        rooms.unban("stage", ["eve"], login_uid="ann")
        self.assertEqual(self.refusal(rooms.clear, "stage", 1, login_uid="eve"), "forbidden")
        rooms.clear("stage", 1, login_uid="ann")

    def test_a_silenced_banned_or_nameless_owner_changes_nothing(self):
        node = self.open()
        groups, people = node.groups, node.people
        team = groups.create("Team", ["bob", "cat"], login_uid="ann").channel_id
        calls = [partial(groups.create, "More"), partial(groups.add, team, ["dan"]), partial(groups.mute, team, "bob"),
                 partial(groups.remove, team, ["cat"], ban=True), partial(groups.unban, team, ["cat"]),
                 partial(groups.set_role, team, "bob", wkim.Role.ADMIN), partial(people.set_profile, "ann", name="Ad"),
                 partial(groups.configure, team, who_adds=wkim.GroupWho.ALL), partial(people.avatar_upload, 3, "image/png"),
                 partial(people.set_profile, team, name="Ad", channel_type=2), partial(groups.disband, team)]
        for flags in wkim.ChannelFlag.BAN, wkim.ChannelFlag.SEND_BAN:
            node.channel_set("ann", channel_type=1, flags=flags)
            for call in calls:
                self.assertEqual(self.refusal(call, login_uid="ann"), "forbidden", call)
                self.assertRaisesRegex(wkim.Error, "login_uid", call, login_uid="")
                self.assertRaises(TypeError, call, loginUid="ann")
        groups.stay_out(team, login_uid="ann")
        self.assertEqual(groups.add(team, ["ann"], login_uid="bob"), ["ann"])

    def test_a_thread_is_read_apart_from_the_main_view(self):
        node = self.open()
        node.send("bob", "root", from_uid="ann")
        reply = node.send("ann", "reply", from_uid="bob", topic="re:1")
        node.updates("bob", login_uid="ann").react(reply.message_id, "+1")
        with node.send_stream("bob", from_uid="ann", topic="re:1") as stream:
            stream.write("streamed")
        view = partial(node.history_view, "bob", login_uid="ann")
        main = view()
        self.assertEqual(([m.text for m in main.messages], main.threads, main.more), (["root"], {1: wkim.Thread(2, 3)}, False))
        page = view(wkim.View.THREAD, root_seq=1, start_seq=1, forward=True, limit=1, reactions=True, enforce=True)
        self.assertEqual(([m.text for m in page.messages], page.reactions, page.more, page.through_seq),
                         (["reply"], [wkim.Reaction(2, "+1", 1, True)], True, 2))
        self.assertEqual(view(wkim.View.THREAD, root_seq=1, limit=1).messages[0].stream_text, "streamed")
        self.assertRaisesRegex(wkim.Error, "root_seq", view, wkim.View.THREAD)
        self.assertRaisesRegex(wkim.Error, "view is 9", view, 9)

    def test_views_with_asyncio(self):
        async def main():
            async with self.open_async() as node:
                for topic in "", "re:1":
                    await node.send("bob", "hi", from_uid="ann", topic=topic)
                self.assertEqual((await node.history_view("bob", login_uid="ann")).threads, {1: wkim.Thread(1, 2)})
        test_application.run(main())

    def test_asyncio(self):
        async def main():
            async with self.open_async() as node:
                await node.people.block(["ann"], login_uid="eve")
                team = await node.groups.create("Team", ["bob", "eve"], login_uid="ann")
                self.assertEqual(team.skipped, ["eve"])
                self.assertEqual(await node.people.profiles([team.channel_id], channel_type=2), [wkim.Profile(name="Team")])
                code = await node.groups.invite(team.channel_id, login_uid="ann")
                await node.groups.join(team.channel_id, code, login_uid="eve")
                self.assertEqual((await node.groups.preview(team.channel_id, code)).member_count, 3)
                sent = await node.send(team.channel_id, "hi", from_uid="ann", channel_type=2)
                await node.people.report(team.channel_id, sent.message_id, login_uid="bob", channel_type=2)
                self.assertEqual([report.text async for report in node.people.reports()], ["hi"])
        test_application.run(main())


class Remote(Embedded):
    def open(self, **options):
        super().open(**options)
        return self.connect()

    def open_async(self):
        return wkim.RemoteNode(self.serve().address("httpAddr"), token="secret")
