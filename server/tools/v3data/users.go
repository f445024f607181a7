package main

import "fmt"

// A sendBan has a version that grows with each change, so every second one is a lifting.
type sendBan struct {
	isOn    bool
	version uint64
}

// readUser skips the copy of the user's first token, with which nobody can sign in.
func readUser(value *cursor) sendBan {
	value.text()
	value.take(16)
	return sendBan{value.u64() != 0, value.u64()}
}

func (c *conversion) users() {
	for r := range c.rows(userTable) {
		uid, ban := r.key.text(), readUser(&r.value)
		if !c.isRead(r) {
			continue
		}
		c.out.record("user").text("uid", uid).write()
		// A user who has a row among the channels got the ban with its flags.
		own := channel{uid, personType}
		if ban != (sendBan{}) && c.find(channelTable, appendChannel(nil, own)) == nil {
			c.writeChannel(own, channelFlags{sendBan: ban})
		}
	}
	for r := range c.rows(deviceTable) {
		uid, flag := r.key.text(), r.key.signedKey()
		token, level := r.value.text(), r.value.u64()
		switch {
		case !c.isRead(r):
		case token == "":
			c.note("a kind of device was signed out, and has no token", fmt.Sprintf("%q", uid))
		default:
			c.out.record("device").text("uid", uid).number("flag", flag).number("level", level).text("token", token).write()
		}
	}
	for r := range c.rows(credentialTable) {
		uid, flag, device := r.key.text(), r.key.signedKey(), r.key.text()
		token, level, updated := r.value.text(), r.value.u64(), r.value.milliseconds()
		switch {
		case !c.isRead(r):
		case token == "": // The row keeps this device from using the shared token.
			c.out.record("revocation").text("uid", uid).number("flag", flag).text("device_id", device).
				number("revoked_ms", max(updated, 1)).flag("barred", true).write()
		default:
			c.out.record("device").text("uid", uid).number("flag", flag).text("device_id", device).
				number("level", level).text("token", token).number("updated_ms", updated).write()
		}
	}
	for r := range c.rows(pluginTable) {
		uid, plugin := r.key.text(), r.key.text()
		created, updated := r.value.milliseconds(), r.value.milliseconds()
		if c.isRead(r) {
			c.out.record("plugin_user").text("uid", uid).text("plugin_no", plugin).
				number("created_ms", created).number("updated_ms", updated).write()
		}
	}
}
