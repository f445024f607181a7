package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"
)

// The columns of a message. Those that are not named repeat the key, describe the payload, or have
// the signature of the sender's connection.
const (
	idColumn, flagsColumn, settingColumn, streamFlagColumn = 2, 3, 4, 5
	expireColumn, clientSeqColumn, clientMsgNoColumn       = 7, 8, 9
	streamNoColumn, streamIDColumn, secondsColumn          = 10, 11, 12
	topicColumn, senderColumn, payloadColumn               = 15, 16, 19
	millisecondsColumn, publicationColumn                  = 20, 21
)

const (
	syncOnceFlag  = 4
	protocolFlags = 15 // The higher bits belong to other frames than a message's.
	streamSetting = 2

	otherSuffix = "commands are not carried, because their channel's id does not end in " + commandSuffix
)

// isMaintenance recognizes the entries with which a new leader, or MQTT, takes a sequence number.
func isMaintenance(m *columns) bool {
	return m.numbers[flagsColumn]&syncOnceFlag != 0 && len(m.bytes[senderColumn]) == 0 && len(m.bytes[clientMsgNoColumn]) == 0
}

// A route is what the metadata says of a channel's log.
type route struct {
	quorum, expired uint64
	isDeleted       bool
}

func (c *conversion) routeOf(ch channel) route {
	const quorumColumn, statusColumn, retentionColumn, highestColumn = 6, 7, 10, 17
	const deleting, deleted = 3, 4
	r := c.find(routeTable, appendChannel(nil, ch))
	if r == nil {
		c.warn("a history that the cluster did not know is carried", ch)
		return route{}
	}
	var row columns
	r.value = cursor{failed: !row.read(r.fullKey, r.value.rest)}
	if !c.isRead(r) {
		return route{}
	}
	if row.highest > highestColumn {
		c.warn(fmt.Sprintf("the unknown column %d of the table %s is not carried", row.highest, routeTable.name), ch)
	}
	status := row.numbers[statusColumn]
	return route{row.numbers[quorumColumn], row.numbers[retentionColumn], status == deleting || status == deleted}
}

func (c *conversion) histories() {
	for p, holders := range c.partitions() {
		ch, ok := p.channel()
		if !ok {
			c.lose("a log has an unknown kind of name", fmt.Sprintf("%q", []byte(p)))
			continue
		}
		route := c.routeOf(ch)
		best := c.chooseReplica(p, ch, holders, route.quorum)
		c.surveyLog(best.messages, p, ch)
		best.expired = max(best.expired, route.expired)
		if route.isDeleted {
			c.warn("the messages of a channel that was being deleted are not carried", ch)
			best.expired = max(best.expired, best.last)
		}
		if last := max(best.last, best.expired); last > 0 {
			c.last[ch] = last
			h := &history{conversion: c, ch: ch, first: best.expired + 1}
			h.write(best.messages, p)
		}
		if c.out.err != nil {
			return
		}
	}
	for _, t := range []*table{editTable, laneTable} {
		unattached, example := -c.attached[t], channel{}
		for r := range c.rows(t) {
			unattached++
			if ch := r.key.channel(); c.last[ch] == 0 {
				example = ch
			}
		}
		c.losses.add("rows of the table "+t.name+" belong to no history", example, uint64(unattached))
	}
}

// A history is the log of one channel while it is written.
type history struct {
	*conversion
	ch      channel
	first   uint64
	edited  map[uint64]uint64 // the sequence numbers of the edits that have not met their message, by id
	streams map[string]bool   // the client_msg_no of each stream, and whether its message is carried
}

func (h *history) write(s *store, p partition) {
	last := h.last[h.ch]
	h.findAttached()
	h.out.recordOf("log", h.ch).number("first_seq", h.first).number("last_seq", last).write()

	var m columns
	var holes [][2]uint64 // Each has a first number and the one after its last.
	next := h.first
	skipTo := func(seq uint64) {
		if seq > next {
			h.losses.add("messages are missing or damaged", h.ch.at(next), seq-next)
			holes = append(holes, [2]uint64{next, seq})
		}
	}
	for key, value := range s.scan(p.key(rowSpace)) {
		seq := p.seqOf(key)
		if seq < h.first {
			h.note("a message that retention had hidden is left out", h.ch)
			continue
		}
		if seq < next || !m.read(key, value) {
			continue // The gap reports it.
		}
		skipTo(seq)
		next = seq + 1
		switch {
		case isMaintenance(&m):
			h.note("the marker of a new leader is left out", h.ch)
		case m.numbers[flagsColumn]&syncOnceFlag != 0 && !h.ch.hasCommands():
			h.warn(otherSuffix, h.ch)
		default:
			h.writeMessage(seq, &m)
			continue
		}
		holes = append(holes, [2]uint64{seq, next})
	}
	skipTo(last + 1)
	for _, hole := range holes {
		for seq := hole[0]; seq < hole[1]; seq++ {
			h.out.recordOf("deleted", h.ch).number("seq", seq).write()
		}
	}
	for _, seq := range h.edited {
		if seq >= h.first {
			h.lose("an edit belongs to no message", h.ch.at(seq))
		}
	}
	if len(h.streams) > 0 {
		h.writeLanes()
	}
}

func (h *history) findAttached() {
	h.edited, h.streams = map[uint64]uint64{}, map[string]bool{}
	for r := range h.rowsOf(editTable, h.ch) {
		r.key.channel()
		h.edited[r.key.u64()] = r.value.u64()
		h.attached[editTable]++
	}
	for r := range h.rowsOf(laneTable, h.ch) {
		r.key.channel()
		h.streams[r.key.text()] = false
		h.attached[laneTable]++
	}
}

func (h *history) writeMessage(seq uint64, m *columns) {
	id, number, payload := m.numbers[idColumn], string(m.bytes[clientMsgNoColumn]), m.bytes[payloadColumn]
	sent := m.numbers[millisecondsColumn]
	if sent == 0 {
		sent = m.numbers[secondsColumn] * 1000
	}
	out := h.out.recordOf("message", h.ch).number("seq", seq).text("message_id", strconv.FormatInt(int64(id), 10)).
		text("from_uid", string(m.bytes[senderColumn])).text("client_msg_no", number).number("timestamp_ms", sent).
		number("flags", m.numbers[flagsColumn]&protocolFlags).number("setting", m.numbers[settingColumn]).
		text("topic", string(m.bytes[topicColumn])).number("expire_s", m.numbers[expireColumn]).
		number("client_seq", m.numbers[clientSeqColumn]).text("stream_no", string(m.bytes[streamNoColumn]))
	if _, isEdited := h.edited[id]; isEdited {
		payload = h.addEdit(out, id, payload)
		delete(h.edited, id)
	}
	if publication := m.bytes[publicationColumn]; len(publication) > 0 {
		h.addRouting(out, seq, publication)
	}
	out.bytes("payload", payload).write()

	if _, hasLanes := h.streams[number]; hasLanes {
		h.streams[number] = true
	} else if m.numbers[settingColumn]&streamSetting != 0 {
		h.note("a stream has no text, because version 3 stores that only at its end", h.ch.at(seq))
	}
	if m.numbers[streamIDColumn] != 0 || m.numbers[streamFlagColumn] != 0 {
		h.warn("the stream_id and stream_flag of a message are not carried", h.ch.at(seq))
	}
	if m.highest > publicationColumn {
		h.warn(fmt.Sprintf("the unknown column %d of a message is not carried", m.highest), h.ch.at(seq))
	}
	h.progress(h.out.counts["message"])
}

// addEdit returns the message's present payload.
func (h *history) addEdit(out *record, id uint64, original []byte) []byte {
	r := h.find(editTable, binary.BigEndian.AppendUint64(appendChannel(nil, h.ch), id))
	if r == nil {
		return original // The read has failed, which ends the conversion.
	}
	_, version, _, payload, updated := r.value.u64(), r.value.u64(), r.value.u64(), r.value.blob(), r.value.milliseconds()
	r.value.u8() // This and the next field track the notification of the members.
	r.value.text()
	if !h.isRead(r) {
		return original
	}
	// As im_payload_digest computes it. With it, the node recognizes a repeated SEND of the message.
	mac := hmac.New(sha256.New, []byte("payload"))
	mac.Write(original)
	digest := mac.Sum(binary.BigEndian.AppendUint32(nil, uint32(len(original))))
	out.number("version", max(version, 1)).number("updated_ms", updated).bytes("original_digest", digest)
	return payload
}

func (h *history) addRouting(out *record, seq uint64, publication []byte) {
	const agentVersion, agentSource, wakesAll = 3, 3, 1
	var routing struct {
		WakeUIDs []string `json:"wake_uids,omitzero"`
		WakeAll  bool     `json:"wake_all,omitzero"`
		TraceID  string   `json:"trace_id,omitzero"`
		Cause    uint64   `json:"causation_msg_id,omitzero,string"`
		HopDepth uint64   `json:"hop_depth,omitzero"`
	}
	v := cursor{rest: publication}
	version := v.u8()
	if version < agentVersion {
		h.warn("the MQTT properties of a message are not carried", h.ch.at(seq))
		return
	}
	source, flags := v.u8(), v.u8()
	v.require(version == agentVersion && source == agentSource && flags <= wakesAll)
	routing.WakeAll, routing.HopDepth, routing.Cause, routing.TraceID = flags == wakesAll, v.number(2), v.u64(), v.text()
	for range v.u8() {
		routing.WakeUIDs = append(routing.WakeUIDs, v.text())
	}
	if !v.isWhole() {
		h.warn("the routing of a message has an unknown version, and is not carried", h.ch.at(seq))
		return
	}
	out.object("routing", routing)
}

// writeLanes leaves out the text of a stream whose message is gone.
func (h *history) writeLanes() {
	for r := range h.rowsOf(laneTable, h.ch) {
		_, number, lane, v := r.key.channel(), r.key.text(), r.key.text(), &r.value
		out := h.out.recordOf("event", h.ch).text("client_msg_no", number).text("event_key", lane).
			text("status", v.text()).number("last_msg_event_seq", v.u64()).text("last_event_id", v.text()).
			text("last_event_type", v.text()).text("last_visibility", v.text()).number("last_occurred_at", v.u64()).
			bytes("snapshot_payload", v.blob()).number("end_reason", v.u8()).text("error", v.text())
		v.u64() // the time of the last change
		switch {
		case !h.isRead(r):
		case !h.streams[number]:
			h.note("the lane of a stream whose message is gone is left out", h.ch)
		default:
			out.write()
		}
	}
}
