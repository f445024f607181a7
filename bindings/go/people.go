package wkim

// #include "native.h"
import "C"

import "context"

// Profile describes a user or a channel. Other users do not see a user's flags.
type Profile struct {
	_          struct{} // fields may be added
	Name       string
	Avatar     string // an http or https URL, or an ID from AvatarUpload
	Extra      string
	NameLocked bool // only the back-end may change the name
	KnownOnly  bool // strangers may not write to the user
}

// ProfileFields names the fields that SetProfile changes.
type ProfileFields uint32

// Combine these with |.
const (
	ProfileName       ProfileFields = C.WKIM_PROFILE_NAME
	ProfileAvatar     ProfileFields = C.WKIM_PROFILE_AVATAR
	ProfileExtra      ProfileFields = C.WKIM_PROFILE_EXTRA
	ProfileNameLocked ProfileFields = C.WKIM_PROFILE_NAME_LOCKED
	ProfileKnownOnly  ProfileFields = C.WKIM_PROFILE_KNOWN_ONLY
)

// Report holds a message as it was when a user reported it.
type Report struct {
	_           struct{}    // fields may be added
	ID          string      `json:"id"`
	Reporter    string      `json:"reporter"`
	Reason      string      `json:"reason"`
	ReportedMs  uint64      `json:"reported_ms"`
	ChannelID   string      `json:"channel_id"` // as stored: "a@b" for two users
	ChannelType ChannelType `json:"channel_type"`
	MessageID   int64       `json:"message_id,string"`
	Seq         uint64      `json:"message_seq"`
	From        string      `json:"from_uid"`
	TimestampMs uint64      `json:"timestamp_ms"`
	Payload     []byte      `json:"payload"`
	Truncated   bool        `json:"truncated"`

	streamText string
	edited     bool
}

// StreamText returns the text that had been streamed into the message.
func (r Report) StreamText() string { return r.streamText }

// Edited reports whether the author had edited or recalled the message, or replaced streamed text.
func (r Report) Edited() bool { return r.edited }

// reportRow is a Report as the node sends it.
type reportRow struct {
	Report
	StreamData []byte `json:"stream_data"`
	WasEdited  bool   `json:"edited"`
}

func reportsOf(rows []reportRow) []Report {
	if rows == nil {
		return nil
	}
	reports := make([]Report, len(rows))
	for i, row := range rows {
		reports[i] = row.Report
		reports[i].streamText, reports[i].edited = string(row.StreamData), row.WasEdited
	}
	return reports
}

// People has profiles, blocking, presence and reporting. Error.Refusal says why a call was refused.
type People struct {
	node *Node
	uid  string
}

// People acts as uid.
func (n *Node) People(uid string) People { return People{n, actor(uid)} }

// BackendPeople acts as the back-end, which may read and change every profile.
func (n *Node) BackendPeople() People { return People{node: n} }

// actor makes an empty uid invalid, because C would give it the back-end's rights.
func actor(uid string) string {
	if uid == "" {
		return " "
	}
	return uid
}

func (a *arguments) profileOf(c Channel) C.wkim_profile {
	if c.kind() == C.WKIM_CHANNEL_PERSON {
		return C.wkim_profile{size: C.sizeof_wkim_profile, uid: a.text(c.ID)}
	}
	return C.wkim_profile{size: C.sizeof_wkim_profile, channel_id: a.text(c.ID), channel_type: c.kind()}
}

// SetProfile changes the named fields of Person(uid) or of a channel, and keeps the others.
func (p People) SetProfile(ctx context.Context, of Channel, fields ProfileFields, to Profile) error {
	return p.node.exec(ctx, func(a *arguments) C.int {
		c := a.profileOf(of)
		c.name, c.avatar, c.extra = a.text(to.Name), a.text(to.Avatar), a.text(to.Extra)
		c.name_locked, c.known_only = C.uint8_t(flag(to.NameLocked)), C.uint8_t(flag(to.KnownOnly))
		return C.wkim_profile_set(p.node.c, a.text(p.uid), &c, C.uint32_t(fields), a.queue, a.tag)
	})
}

// Profiles returns one profile for each, in the order given. An unknown or hidden one is empty.
func (p People) Profiles(ctx context.Context, of ...Channel) ([]Profile, error) {
	return call(ctx, p.node, request(func(a *arguments) C.int {
		wanted := make([]C.wkim_profile, len(of))
		for i, c := range of {
			wanted[i] = a.profileOf(c)
		}
		return C.wkim_profiles_get(p.node.c, a.text(p.uid), array(a, wanted), C.size_t(len(of)), a.queue, a.tag)
	}), each(func(r *C.wkim_reply, i C.size_t) Profile {
		c := C.wkim_reply_profile(r, i)
		return Profile{Name: text(c.name), Avatar: text(c.avatar), Extra: text(c.extra),
			NameLocked: c.name_locked != 0, KnownOnly: c.known_only != 0}
	}))
}

// AvatarUpload is Viewer.FileUpload for a picture that every user may see.
func (p People) AvatarUpload(ctx context.Context, size uint64, contentType string) (FileLink, error) {
	return call(ctx, p.node, request(func(a *arguments) C.int {
		return C.wkim_avatar_upload(p.node.c, a.text(p.uid), C.uint64_t(size), a.text(contentType), a.queue, a.tag)
	}), func(r *C.wkim_reply) FileLink { return fileAt(r, 0) })
}

// AvatarLinks signs downloads of such pictures.
func (p People) AvatarLinks(ctx context.Context, ids ...string) ([]FileLink, error) {
	return call(ctx, p.node, request(func(a *arguments) C.int {
		return C.wkim_avatar_links(p.node.c, a.texts(ids), C.size_t(len(ids)), a.queue, a.tag)
	}), each(fileAt))
}

// Block adds to the user's deny list, which Node.Members reads.
func (p People) Block(ctx context.Context, uids ...string) error { return p.block(ctx, uids, 1) }

// Unblock removes from the user's deny list.
func (p People) Unblock(ctx context.Context, uids ...string) error { return p.block(ctx, uids, 0) }

func (p People) block(ctx context.Context, uids []string, on C.int) error {
	return p.node.exec(ctx, func(a *arguments) C.int {
		return C.wkim_user_block(p.node.c, a.text(p.uid), a.texts(uids), C.size_t(len(uids)), on, a.queue, a.tag)
	})
}

// Online returns those who are online, have written to the user and have not blocked the user.
func (p People) Online(ctx context.Context, uids ...string) ([]string, error) {
	return call(ctx, p.node, request(func(a *arguments) C.int {
		return C.wkim_user_presence(p.node.c, a.text(p.uid), a.texts(uids), C.size_t(len(uids)), a.queue, a.tag)
	}), each(func(r *C.wkim_reply, i C.size_t) string { return text(C.wkim_reply_name(r, i)) }))
}

// Report keeps a copy of a message that the user can read, for Node.Reports.
func (p People) Report(ctx context.Context, c Channel, messageID int64, reason string) error {
	return p.node.exec(ctx, func(a *arguments) C.int {
		return C.wkim_message_report(p.node.c, a.text(p.uid), a.text(c.ID), c.kind(), C.int64_t(messageID),
			a.text(reason), a.queue, a.tag)
	})
}

// Reports returns a page of open reports, those of the newest message first. The last page has no next cursor.
func (n *Node) Reports(ctx context.Context, cursor string, limit uint32) (reports []Report, next string, err error) {
	page, err := decoded[struct {
		Items []reportRow
		Next  string `json:"next_cursor"`
	}](call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_reports_get(n.c, a.text(cursor), C.uint32_t(limit), a.queue, a.tag)
	}), replyJSON))
	return reportsOf(page.Items), page.Next, err
}

// DismissReports deletes the reports with these IDs, if they exist.
func (n *Node) DismissReports(ctx context.Context, ids ...string) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_reports_dismiss(n.c, a.texts(ids), C.size_t(len(ids)), a.queue, a.tag)
	})
}
