// The Go program of ../../outages.py, which describes its arguments, commands and output.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"wkim"
)

type calls map[string]func() error

var (
	ctx                = context.Background()
	text               = []byte("text")
	node               *wkim.Node
	user, other, spare string
	fileID             string
	group              = wkim.Group("")
	id                 int64
)

func errorOf[T any](_ T, err error) error { return err }

func snapshot(s *wkim.Stream) error {
	return errorOf(s.Put(ctx, wkim.StreamEvent{Type: "stream.snapshot", Payload: []byte(`{"kind":"text","text":"text"}`)}))
}

func messageCalls() calls {
	updates, viewer, old := node.Updates(group, user), node.Viewer(user), wkim.Group(spare)
	m := wkim.Outgoing{From: user, To: group, Payload: text}
	return calls{
		"message_send":      func() error { return errorOf(node.Send(ctx, m)) },
		"message_send/user": func() error { return errorOf(viewer.Send(ctx, m)) },
		"message_send/direct": func() error {
			return errorOf(viewer.Send(ctx, wkim.Outgoing{To: wkim.Person(user), Payload: text, ClientMsgNo: other}))
		},
		"message_send_many": func() error {
			results, err := node.SendMany(ctx, []wkim.Outgoing{m})
			if len(results) == 1 && results[0].Err != nil {
				return results[0].Err
			}
			return err
		},
		"message_edit": func() error {
			return errorOf(updates.EditAndNotify(ctx, wkim.Edit{ID: id, Payload: text, Unchecked: true}))
		},
		"message_edit/user":   func() error { return errorOf(updates.Edit(ctx, wkim.Edit{ID: id + 1, Payload: text, Enforce: true})) },
		"message_revoke/user": func() error { return errorOf(updates.Revoke(ctx, wkim.Edit{ID: id + 2, Enforce: true})) },
		"reaction_set/user":   func() error { return updates.React(ctx, id, "+", true) },
		"message_pin/user":    func() error { return updates.Pin(ctx, id, true) },
		"receipt_set/user":    func() error { return updates.MarkRead(ctx, 1) },
		"message_report/user": func() error { return node.People(user).Report(ctx, group, id, "text") },
		"reports_dismiss":     func() error { return node.DismissReports(ctx) },
		"file_delete":         func() error { return node.DeleteFile(ctx, fileID) },
		"event_put":           func() error { return snapshot(node.StreamOf(&wkim.Message{To: group, ClientMsgNo: "3"})) },
		"event_put/user":      func() error { return snapshot(viewer.StreamOf(&wkim.Message{To: group, ClientMsgNo: "4"})) },
		"message_delete":      func() error { return errorOf(node.DeleteMessages(ctx, old, wkim.Selection{Seqs: []uint64{2}})) },
		"history_delete":      func() error { return node.DeleteHistory(ctx, old, "", 1) },
		"limits_set":          func() error { return node.SetRetention(ctx, old, "", wkim.Retention{MaxMessages: 100}) },
		"command_sync":        func() error { return errorOf(node.SyncCommands(ctx, user, 0)) },
		"command_ack":         func() error { return node.AckCommands(ctx, user, 1) },
		"command_bind":        func() error { return node.BindCommands(ctx, other, group) },
	}
}

func channelCalls() calls {
	inbox, old := node.Viewer(user).Inbox(), wkim.Group(spare)
	return calls{
		"channel_set":         func() error { return node.SetChannel(ctx, old, 0) },
		"channel_delete":      func() error { return node.DisbandChannel(ctx, wkim.Group(other)) },
		"channel_list_change": func() error { return node.Add(ctx, old, wkim.Subscribers, other) },
		"group_change/create": func() error {
			_, _, err := node.Groups(user).Create(ctx, "text", "", nil)
			return err
		},
		"group_change/user":         func() error { return errorOf(node.Groups(user).Add(ctx, group.ID, other)) },
		"room_set":                  func() error { return node.SetRoomOpen(ctx, spare, true) },
		"room_watch":                func() error { return node.LiveRooms(user).Leave(ctx, spare, 0, "") },
		"conversation_clear_unread": func() error { return node.MarkRead(ctx, user, group) },
		"conversation_set_unread":   func() error { return node.SetUnread(ctx, user, group, 1) },
		"conversation_delete":       func() error { return node.DeleteConversation(ctx, user, old) },
		"conversation_activate":     func() error { return node.ActivateConversation(ctx, user, group) },
		"conversation_configure/user": func() error {
			return inbox.Configure(ctx, group, wkim.SetPinned, wkim.ConversationSettings{Pinned: true})
		},
		"conversation_clear/user": func() error { return inbox.Clear(ctx, group, 1) },
		"conversation_read/user":  func() error { return inbox.Read(ctx, group, 2) },
	}
}

func userAndRecordCalls() calls {
	people, store := node.People(user), node.Store(user)
	return calls{
		"user_token_set":          func() error { return node.SetToken(ctx, other, "text", 0) },
		"user_token_set_expiring": func() error { return node.SetExpiringToken(ctx, other, "text", 1, false, 60) },
		"device_token_set": func() error {
			return node.SetDeviceToken(ctx, wkim.DeviceToken{UID: other, DeviceID: "text", Token: "text"})
		},
		"device_sign_out":    func() error { return node.SignOut(ctx, wkim.SignOut{UID: other, DeviceID: "text"}) },
		"user_device_quit":   func() error { return node.QuitDevice(ctx, other, 0) },
		"user_kick":          func() error { return node.Kick(ctx, other) },
		"user_erase":         func() error { return node.EraseUser(ctx, spare) },
		"user_system_change": func() error { return node.RemoveSystemUsers(ctx, other) },
		"node_conn_kick":     func() error { return node.KickConnection(ctx, wkim.Connection{UID: other, ID: 1}) },
		"profile_set/user": func() error {
			return people.SetProfile(ctx, wkim.Person(user), wkim.ProfileName, wkim.Profile{Name: "text"})
		},
		"user_block/user": func() error { return people.Block(ctx, spare) },
		"push_register": func() error {
			return node.RegisterPush(ctx, wkim.PushDevice{UID: user, DeviceID: "text", Provider: "fcm", Token: user})
		},
		"push_unregister":          func() error { return node.UnregisterPush(ctx, wkim.PushDevice{UID: other, DeviceID: "text"}) },
		"store_put":                func() error { return errorOf(store.Put(ctx, "a", text)) },
		"store_delete":             func() error { return store.Delete(ctx, "b") },
		"store_compare_and_swap":   func() error { return errorOf(store.CompareAndSwap(ctx, "c", 0, text)) },
		"store_compare_and_delete": func() error { return store.CompareAndDelete(ctx, "d", 0) },
		"feed_ack":                 func() error { return node.AckFeed(ctx, 0, other, "") },
	}
}

func run(command string, tables ...calls) {
	var begun, ended sync.WaitGroup
	for _, table := range tables {
		for row, call := range table {
			begun.Add(1)
			ended.Add(1)
			go func(row string, call func() error) {
				defer ended.Done()
				begun.Done()
				err, failed := call(), &wkim.Error{}
				if err != nil && !errors.As(err, &failed) {
					panic(err)
				}
				fmt.Println(row, int(failed.Code), int(failed.Reason), int(wkim.OutcomeOf(err)))
			}(row, call)
		}
	}
	begun.Wait()
	if command == "stop" {
		_ = node.Close()
	}
	ended.Wait()
}

func main() {
	keys, local := map[string]string{}, calls{}
	for _, word := range os.Args[1:] {
		if key, value, found := strings.Cut(word, "="); found {
			keys[key] = value
		}
	}
	var err error
	if len(keys) == 0 {
		node, err = wkim.Connect(ctx, wkim.RemoteOptions{URLs: os.Args[1:], Timeout: 3 * time.Second})
	} else {
		node, err = wkim.Start(ctx, wkim.Options{DataDir: keys["dataDir"], Config: keys})
		local["node_cluster_change"] = func() error { return node.SetSlotLeader(ctx, 0, 0) }
	}
	if err != nil {
		panic(err)
	}
	defer node.Close()
	for command := ""; ; run(command, messageCalls(), channelCalls(), userAndRecordCalls(), local) {
		fmt.Println("ready")
		if _, err := fmt.Scan(&command, &user, &other, &group.ID, &spare, &id, &fileID); err != nil {
			return
		}
	}
}
