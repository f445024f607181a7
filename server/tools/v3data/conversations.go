package main

import "strings"

// A position is where a user stands in a chat, or in a channel of commands.
type position struct {
	joined, read, deleted  uint64
	hiddenThrough          uint64 // The chat is not listed until it has a newer message.
	activatedMS, updatedMS uint64
	isRemoved              bool
}

func readChatPosition(value *cursor) (p position) {
	p.joined, p.read, p.deleted, p.activatedMS = value.u64(), value.u64(), value.u64(), value.milliseconds()
	p.isRemoved = value.u8() != 0
	value.take(16) // the time of the removal, and the version of the subscribers
	p.updatedMS = value.milliseconds()
	if len(value.rest) > 0 {
		p.hiddenThrough = value.u64()
	}
	return p
}

func readCommandPosition(value *cursor) (p position) {
	p.joined, p.read, p.isRemoved = value.u64(), value.u64(), value.u8() != 0
	value.take(8) // the time of the removal
	p.updatedMS = value.milliseconds()
	return p
}

func (c *conversion) positionOf(uid string, ch channel) (position, bool) {
	r := c.find(membershipTable, appendChannel(appendText(nil, uid), ch))
	if r == nil {
		return position{}, false
	}
	return readChatPosition(&r.value), true
}

func (c *conversion) conversations() {
	listed := ""
	for r := range c.rows(membershipTable) {
		uid, ch, p := r.key.text(), r.key.channel(), readChatPosition(&r.value)
		hasMembers := ch.kind == groupType || ch.kind == agentGroupType
		switch {
		case !c.isRead(r):
			continue
		case p.isRemoved:
			c.note("the conversation of a former member is left out", ch.of(uid))
		case ch.hasCommands():
			c.note("a channel of commands that was listed as a chat is left out", ch.of(uid))
		case hasMembers && c.find(subscriberTable, appendText(appendChannel(nil, ch), uid)) == nil:
			c.warn("a removed member still had the conversation, and loses it", ch.of(uid))
		default:
			c.writeConversation(uid, ch, p)
		}
		if uid != listed {
			c.out.listUser(uid)
			listed = uid
		}
	}
	for r := range c.rows(commandTable) {
		uid, ch, p := r.key.text(), r.key.channel(), readCommandPosition(&r.value)
		switch {
		case !c.isRead(r):
		case p.isRemoved:
			c.note("a binding to commands that has ended is left out", ch.of(uid))
		case !ch.hasCommands():
			c.warn(otherSuffix, ch)
		default:
			c.writeConversation(uid, ch, p)
		}
	}
	// Version 3 adds a new direct chat to the lists of its users in the background.
	for r := range c.rows(newChatTable) {
		ch, before := r.key.channel(), r.value.u64()
		r.value.take(16) // its time and its generation
		if !c.isRead(r) || ch.hasCommands() {
			continue
		}
		for uid := range strings.SplitSeq(ch.id, "@") {
			if _, found := c.positionOf(uid, ch); !found {
				c.writeConversation(uid, ch, position{joined: before + 1})
				c.out.listUser(uid)
			}
		}
	}
}

func (c *conversion) writeConversation(uid string, ch channel, p position) {
	last, before := c.last[ch], max(p.joined, 1)-1
	read := max(p.read, p.deleted, before)
	if read > last {
		c.lose("a user has read beyond the end of the history", ch.of(uid))
	}
	// The row of a channel of commands counts as a binding only if it is activated.
	kind, isBinding := uint64(0), ch.hasCommands()
	if isBinding {
		kind = 1
	}
	// Version 3 lists no channel that has never had a log, even if the user has activated it.
	isActivated := p.activatedMS > 0 && (last > 0 || c.find(routeTable, appendChannel(nil, ch)) != nil)
	if isActivated {
		p.updatedMS = p.activatedMS
	}
	c.out.recordOf("conversation", ch).text("uid", uid).number("kind", kind).
		number("read_seq", min(read, last)).number("deleted_seq", min(p.deleted, last)).
		number("join_seq", min(before, last)).number("updated_ms", p.updatedMS).
		flag("activated", isActivated || isBinding).flag("shown", isActivated).
		flag("hidden", !isActivated && p.hiddenThrough > 0 && p.hiddenThrough >= last).write()
}
