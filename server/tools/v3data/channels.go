package main

import (
	"encoding/base64"
	"strconv"
	"strings"
)

// Version 3 stores the other lists as the subscribers of channels with these ids.
const (
	systemUIDs = "__wk_internal_system_uids__"
	listPrefix = "__wk_internal_memberlist__/" // The list, the type and the id in base64 follow.
)

var listNames = map[string]string{"allow": "allow", "deny": "deny", "temp": "subscriber"}

func (ch channel) hasCommands() bool { return strings.HasSuffix(ch.id, commandSuffix) }
func (ch channel) isDirectChat() bool {
	return ch.kind == personType && strings.Contains(ch.id, "@")
}

type channelFlags struct {
	ban, disband, allowStranger, large bool
	sendBan                            sendBan
}

func readChannel(value *cursor) (f channelFlags) {
	f.ban, f.disband, f.sendBan.isOn, f.allowStranger = value.u64() != 0, value.u64() != 0, value.u64() != 0, value.u64() != 0
	value.take(16) // the version and the number of the subscribers
	f.large = value.u64() != 0
	value.take(16) // whether both users have a direct chat in their lists
	f.sendBan.version = value.u64()
	return f
}

func (c *conversion) channels() {
	for r := range c.rows(channelTable) {
		ch, flags := r.key.channel(), readChannel(&r.value)
		isList := ch.id == systemUIDs || strings.HasPrefix(ch.id, listPrefix)
		if !c.isRead(r) || isList {
			continue
		}
		if ch.kind == personType && !ch.isDirectChat() {
			// The ban of a user is in their own row, and version 3 ignores the one here.
			flags.sendBan = sendBan{}
			if user := c.find(userTable, appendText(nil, ch.id)); user != nil {
				flags.sendBan = readUser(&user.value)
			}
		}
		hasFlags, hasParent := flags != channelFlags{}, ch.hasCommands() || ch.kind == threadType
		switch {
		case hasParent && hasFlags:
			c.warn("the flags of a thread or a channel of commands are not carried", ch)
		case hasFlags || (!hasParent && !ch.isDirectChat()):
			c.writeChannel(ch, flags)
		}
	}
}

func (c *conversion) writeChannel(ch channel, f channelFlags) {
	out := c.out.recordOf("channel", ch).flag("ban", f.ban).flag("disband", f.disband).
		flag("allow_stranger", f.allowStranger).flag("large", f.large).
		flag("send_ban", f.sendBan.isOn).flag("send_ban_direct", f.sendBan.isOn).
		number("send_bans_lifted", f.sendBan.version/2)
	if ch.kind == agentGroupType {
		out.flag("agent_group", true)
		if r := c.find(agentPolicyTable, appendChannel(nil, ch)); r != nil {
			r.value.require(r.value.u8() == 1)
			turns, hops, version, _ := r.value.number(2), r.value.number(2), r.value.u64(), r.value.u64()
			if c.isRead(r) {
				out.number("max_agent_turns", turns).number("max_hop_depth", hops).number("policy_version", version)
			}
		}
	}
	out.write()
}

func (c *conversion) members() {
	for r := range c.rows(subscriberTable) {
		ch, uid := r.key.channel(), r.key.text()
		r.value.rest = nil // It only numbers the memberships, for MQTT.
		switch {
		case !c.isRead(r):
		case ch.id == systemUIDs:
			c.out.record("system_uid").text("uid", uid).write()
		case strings.HasPrefix(ch.id, listPrefix):
			c.writeListed(ch, uid)
		default:
			c.writeSubscriber(ch, uid)
		}
	}
}

func (c *conversion) writeListed(list channel, uid string) {
	name, rest, _ := strings.Cut(strings.TrimPrefix(list.id, listPrefix), "/")
	digits, encoded, _ := strings.Cut(rest, "/")
	kind, errKind := strconv.ParseUint(digits, 10, 8)
	id, errID := base64.RawURLEncoding.DecodeString(encoded)
	if listNames[name] == "" || errKind != nil || errID != nil {
		c.warn("the members of an unknown list are not carried", list)
		return
	}
	c.out.recordOf("member", channel{string(id), uint8(kind)}).text("list", listNames[name]).text("uid", uid).write()
}

func (c *conversion) writeSubscriber(ch channel, uid string) {
	const isAgent, isTargeted, isReadOnly = 1, 2, 4
	var traits, version, joined uint64
	if ch.kind == agentGroupType {
		if r := c.find(agentMemberTable, appendText(appendChannel(nil, ch), uid)); r != nil {
			r.value.require(r.value.u8() == 1)
			traits, version, _ = r.value.u8(), r.value.u64(), r.value.u64()
			r.value.require(traits <= isAgent|isTargeted|isReadOnly)
			if !c.isRead(r) {
				return
			}
		}
	}
	// An agent has no position, and reads the whole history.
	if traits&isAgent == 0 {
		if p, found := c.positionOf(uid, ch); found && !p.isRemoved {
			joined = p.joined
		} else {
			c.warn("a member has no position, and will see only new messages", ch.of(uid))
			joined = c.last[ch] + 1
		}
	}
	c.out.recordOf("member", ch).text("list", "subscriber").text("uid", uid).number("join_seq", joined).
		flag("agent", traits&isAgent != 0).flag("targeted", traits&isTargeted != 0).
		flag("read_only", traits&isReadOnly != 0).number("attr_version", version).write()
}
