"""The Python program of ../outages.py, which describes its arguments, commands and output."""
import asyncio
import sys

import wkim

GROUP = {"channel_type": wkim.ChannelType.GROUP}


def message_calls(node, user, other, group, spare, first):
    updates = node.updates(group, login_uid=user, **GROUP)
    snapshot = {"event_type": "stream.snapshot", "payload": {"kind": "text", "text": "text"}, **GROUP}
    last = wkim.Message(first + 6, 2, 0, 0, 0, 0, wkim.ChannelType.GROUP, spare, user, "", "", b"", b"")
    return {
        "message_send": node.send(group, "text", from_uid=user, **GROUP),
        "message_send/user": node.send(group, "text", from_uid=user, enforce=True, **GROUP),
        "message_send/direct": node.send(user, "text", from_uid=user, client_msg_no=other, enforce=True),
        "message_send_many/user": send_many(node, wkim.Outgoing(group, "text", from_uid=user, **GROUP)),
        "message_edit": updates.edit(first, "text", notify_cmd=True, enforce=False),
        "message_edit/user": updates.edit(first + 1, "text", enforce=True),
        "message_revoke/user": updates.revoke(first + 2, enforce=True),
        "reaction_set/user": updates.react(first, "+"),
        "message_pin/user": updates.pin(first),
        "receipt_set/user": updates.mark_read(1),
        "message_report/user": node.people.report(group, first, "text", login_uid=user, **GROUP),
        "reports_dismiss": node.people.dismiss_reports([]),
        "event_put": node.event_put(group, "3", **snapshot),
        "event_put/user": node.event_put(group, "4", login_uid=user, **snapshot),
        "message_delete": node.delete(last),
        "history_delete": node.history_delete(spare, 1, **GROUP),
        "limits_set": node.retention_set(spare, max_messages=100, **GROUP),
        "command_sync": node.commands(user),
        "command_ack": node.commands_ack(user, 1),
        "command_bind": node.commands_bind(other, group),
    }


def other_calls(node, user, other, group, spare, _first):
    return {
        "channel_set": node.channel_set(spare),
        "channel_delete": node.channel_delete(other),
        "channel_list_change": node.members_change(spare, wkim.ListOp.ADD, [other]),
        "group_change/create": node.groups.create("text", login_uid=user),
        "group_change/user": node.groups.add(group, [other], login_uid=user),
        "room_set": node.live_rooms.configure(spare, open=True),
        "room_watch": node.live_rooms.leave(spare, user, device_flag=0),
        "conversation_clear_unread": node.mark_read(user, group, **GROUP),
        "conversation_set_unread": node.unread_set(user, group, 1, **GROUP),
        "conversation_delete": node.conversation_delete(user, spare, **GROUP),
        "conversation_activate": node.conversation_activate(user, group, **GROUP),
        "conversation_configure/user": node.conversation_configure(user, group, pinned=True, enforce=True, **GROUP),
        "conversation_clear/user": node.conversation_clear(user, group, 1, enforce=True, **GROUP),
        "conversation_read/user": node.conversation_read(user, group, 2, enforce=True, **GROUP),
        "user_token_set": node.token_set(other, "text"),
        "user_token_set_expiring": node.token_set(other, "text", device_flag=1, expire=60),
        "device_token_set": node.device_token_set(other, "text", "text"),
        "device_sign_out": node.sign_out(other, device_id="text"),
        "user_device_quit": node.device_quit(other),
        "user_kick": node.kick(other),
        "user_erase": node.erase_user(spare),
        "user_system_change": node.system_uids_remove([other]),
        "node_conn_kick": node.disconnect(other, 1),
        "profile_set/user": node.people.set_profile(user, name="text", login_uid=user),
        "user_block/user": node.people.block([spare], login_uid=user),
        "push_register": node.push.register(user, "text", "fcm", user),
        "push_unregister": node.push.unregister(other, "text"),
        "store_put": node.store.put(user, "a", b"text"),
        "store_delete": node.store.delete(user, "b"),
        "store_compare_and_swap": node.store.compare_and_swap(user, "c", 0, b"text"),
        "store_compare_and_delete": node.store.compare_and_delete(user, "d", 0),
        "feed_ack": node.feed.ack(other, 0, ""),
        **({} if isinstance(node, wkim.RemoteNode) else {"node_cluster_change": node.cluster.set_leader(0, 0)}),
    }


async def send_many(node, message):
    [result] = await node.send_many([message], enforce=True)
    if isinstance(result, wkim.Error):
        raise result


async def report(row, call):
    try:
        await call
        print(row, 0, 1, int(wkim.Outcome.DONE))
    except wkim.Error as error:
        print(row, int(error.code), int(getattr(error, "reason", 0)), int(error.outcome()))


async def main(*arguments):
    keys = dict(word.split("=", 1) for word in arguments if "=" in word)
    async with wkim.Node(keys["dataDir"], keys, ready_timeout=120) if keys else wkim.RemoteNode(*arguments, timeout=3) as node:
        print("ready", flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            command, *names, first, file_id = line.split()
            calls = {**message_calls(node, *names, int(first)), **other_calls(node, *names, int(first)),
                     "file_delete": node.file_delete(file_id)}
            await asyncio.gather(*map(report, calls, calls.values()), *([node.close()] if command == "stop" else []))
            print("ready", flush=True)


asyncio.run(main(*sys.argv[1:]))
