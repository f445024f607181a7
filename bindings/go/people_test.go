package wkim_test

import (
	"testing"

	"wkim"
)

func TestProfilesAvatarsAndReports(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Config: map[string]string{"files.s3.bucket": "chat",
		"files.s3.publicUrl": "https://127.0.0.1:1", "files.s3.accessKey": "a", "files.s3.secretKey": "s"}})
	ann, me := node.People("ann"), wkim.Person("ann")
	file := ok(ann.AvatarUpload(ctx, 3, "image/png"))
	same(t, ok(node.People("bob").AvatarLinks(ctx, file.ID))[0].ID, file.ID)
	profile := wkim.Profile{Name: "安", Avatar: file.ID, Extra: "x", NameLocked: true}
	must(t, ann.SetProfile(ctx, me, wkim.ProfileName|wkim.ProfileAvatar|wkim.ProfileExtra, profile))
	must(t, node.BackendPeople().SetProfile(ctx, me, wkim.ProfileNameLocked, profile))
	same(t, ann.SetProfile(ctx, me, wkim.ProfileName, wkim.Profile{}).(*wkim.Error).Refusal, "name_locked")
	same(t, ok(ann.Profiles(ctx, room, me)), []wkim.Profile{{}, profile})

	for _, text := range []string{"first", "second"} {
		must(t, ann.Report(ctx, wkim.Person("bob"), say(ctx, node, "bob", me, text).ID, "spam"))
	}
	same(t, len(ok(ann.Online(ctx, "bob"))), 0)
	page, next, err := node.Reports(ctx, "", 1)
	must(t, err)
	same(t, []any{page[0].From, page[0].Reason, page[0].Payload, next != ""}, []any{"bob", "spam", wkim.Text("second"), true})
	must(t, node.DismissReports(ctx, page[0].ID))
	page, next, err = node.Reports(ctx, "", 0)
	same(t, []any{len(page), page[0].Seq, next, err}, []any{1, uint64(1), "", nil})
}

func TestGroupsHaveRolesMutesAndMentions(t *testing.T) {
	ctx, node := start(t)
	ann, bob := node.Groups("ann"), node.Groups("bob")
	must(t, node.People("eve").Block(ctx, "ann"))
	id, skipped, err := ann.Create(ctx, "Team", "r1", []string{"bob", "cat", "dan", "eve"})
	same(t, []any{skipped, err}, []any{[]string{"eve"}, nil})
	same(t, ok(node.People("bob").Profiles(ctx, wkim.Group(id)))[0].Name, "Team")
	same(t, bob.Remove(ctx, id, "cat").(*wkim.Error).Refusal, "forbidden")
	must(t, node.People("eve").Unblock(ctx, "ann"))
	must(t, ann.Ban(ctx, id, "dan"))
	same(t, ok(ann.Add(ctx, id, "dan", "eve")), []string{"dan"})
	must(t, ann.SetRole(ctx, id, "bob", wkim.RoleAdmin))
	must(t, bob.Mute(ctx, id, "cat", wkim.MuteAlways))
	settings := wkim.GroupSettings{WhoAdds: wkim.GroupAll, WhoSends: wkim.GroupAdmins, MaxMembers: 9}
	must(t, node.BackendGroups().Configure(ctx, id, settings))
	same(t, ok(bob.Info(ctx, id)), wkim.GroupInfo{Owner: "ann", Admins: []string{"bob"},
		Muted: map[string]int64{"cat": wkim.MuteAlways}, MemberCount: 4, Settings: settings})

	sent := ok(node.Send(ctx, wkim.Outgoing{From: "ann", To: wkim.Group(id), Flags: wkim.FlagRedDot,
		Payload: []byte(`{"type":1,"mention":{"uids":["bob"]}}`)}))
	same(t, ok(node.Inbox("bob").Mentions(ctx, room, wkim.Group(id))), []uint64{0, sent.Seq})
	is(t, node.Groups("").Disband(ctx, id), wkim.ErrInvalid)
	is(t, errorOf(node.Groups("").Info(ctx, id)), wkim.ErrInvalid)
	is(t, node.People("").SetProfile(ctx, wkim.Group(id), wkim.ProfileName, wkim.Profile{}), wkim.ErrInvalid)
	is(t, errorOf(node.People("").Profiles(ctx, wkim.Group(id))), wkim.ErrInvalid)
	must(t, ann.Leave(ctx, id))
	must(t, bob.Unban(ctx, id, "dan"))
	must(t, node.Groups("eve").StayOut(ctx, id, true))
	same(t, ok(bob.Add(ctx, id, "dan", "eve")), []string{"eve"})
	must(t, bob.Disband(ctx, id))
}

func TestAnInvitationShowsTheGroupAndAdmits(t *testing.T) {
	ctx, node := start(t)
	ann, bob := node.Groups("ann"), node.Groups("bob")
	id, _, err := ann.Create(ctx, "Team", "", nil)
	must(t, err)
	terms := wkim.InviteOptions{ExpiresAt: 1 << 32, Approval: true}
	old := ok(ann.Invite(ctx, id, terms))
	same(t, ok(ann.Joining(ctx, id)), wkim.GroupJoining{History: wkim.GroupHistoryJoined, Code: old, Options: terms})
	same(t, bob.Join(ctx, id, old).(*wkim.Error).Refusal, "approval_required")
	for _, url := range []string{"https://shop.example.com/orders/17", ""} {
		must(t, node.BackendGroups().SetURL(ctx, id, url))
		same(t, ok(ann.Info(ctx, id)).URL, url)
	}
	must(t, ann.SetHistory(ctx, id, wkim.GroupHistoryAll))
	same(t, ok(bob.Preview(ctx, id, old)),
		wkim.GroupPreview{Name: "Team", MemberCount: 1, History: wkim.GroupHistoryAll, Approval: true, Owner: "ann"})
	code := ok(ann.Invite(ctx, id, wkim.InviteOptions{}))
	same(t, bob.Join(ctx, id, old).(*wkim.Error).Refusal, "channel_not_accessible")
	is(t, errorOf(node.Groups("").Preview(ctx, id, code)), wkim.ErrInvalid)
	must(t, bob.Join(ctx, id, code))
	same(t, ok(bob.Joining(ctx, id)), wkim.GroupJoining{History: wkim.GroupHistoryAll})
	must(t, ann.EndInvite(ctx, id))
	same(t, ok(ann.Joining(ctx, id)).Code, "")
}

func TestLiveRoomsHaveViewersAndAdmins(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Listen: anyPort})
	ann, backend := node.LiveRooms("ann"), node.BackendLiveRooms()
	must(t, node.SetRoomOpen(ctx, "stage", true))
	must(t, node.SetRoomSlowMode(ctx, "stage", 5))
	same(t, ann.Join(ctx, "stage", wkim.DeviceApp, "").(*wkim.Error).Refusal, "not_connected")
	client := dial(node)
	defer client.Close()
	same(t, client.login("ann", "secret"), 1)
	must(t, ann.Join(ctx, "stage", wkim.DeviceApp, ""))
	same(t, ok(ann.Info(ctx, "stage")), wkim.LiveRoomInfo{Open: true, SlowMode: 5, Viewers: 1})
	same(t, ann.Mute(ctx, "stage", "eve", wkim.MuteAlways).(*wkim.Error).Refusal, "forbidden")
	must(t, backend.SetRole(ctx, "stage", "ann", wkim.RoleAdmin))
	must(t, ann.Mute(ctx, "stage", "eve", wkim.MuteAlways))
	same(t, ok(ann.Mutes(ctx, "stage")), map[string]int64{"eve": wkim.MuteAlways})
	must(t, ann.SetSlowMode(ctx, "stage", 0))
	must(t, ann.SetWhoSends(ctx, "stage", wkim.GroupAdmins))
	same(t, ok(ann.State(ctx, "stage")), wkim.LiveRoomState{WhoSends: wkim.GroupAdmins, Role: wkim.RoleAdmin})
	must(t, ann.Ban(ctx, "stage", "eve"))
	same(t, node.LiveRooms("eve").Clear(ctx, "stage", 1).(*wkim.Error).Refusal, "channel_not_accessible")
	must(t, ann.Unban(ctx, "stage", "eve"))
	same(t, node.LiveRooms("eve").Clear(ctx, "stage", 1).(*wkim.Error).Refusal, "forbidden")
	must(t, ann.Clear(ctx, "stage", 1))
	must(t, ann.Leave(ctx, "stage", wkim.DeviceApp, ""))
	eventually(t, func() bool { return ok(backend.Info(ctx, "stage")).Viewers == 0 })
}
