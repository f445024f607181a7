package main

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"iter"
	"os"
	"path/filepath"
)

// A table of the metadata.
type table struct {
	id   uint32
	name string
	fate fate
}

// A fate says what becomes of a table's rows.
type fate int

const (
	carried  fate = iota
	internal      // Only version 3 needs them.
	mqtt
)

var (
	userTable        = &table{1, "user", carried}
	channelTable     = &table{2, "channel", carried}
	routeTable       = &table{3, "channel_runtime_meta", carried}
	deviceTable      = &table{4, "device", carried}
	subscriberTable  = &table{5, "subscriber", carried}
	pluginTable      = &table{8, "plugin_binding", carried}
	slotMoveTable    = &table{10, "hashslot_migration", internal}
	membershipTable  = &table{11, "user_channel_membership", carried}
	laneTable        = &table{13, "message_event_state", carried}
	commandTable     = &table{16, "user_cmd_channel_membership", carried}
	newChatTable     = &table{17, "person_directory_task", carried}
	editTable        = &table{18, "message_update", carried}
	credentialTable  = &table{29, "device_credential", carried}
	agentPolicyTable = &table{30, "agent_group_policy", carried}
	agentMemberTable = &table{31, "agent_group_member", carried}
)

var tables = []*table{
	userTable, channelTable, routeTable, deviceTable, subscriberTable, pluginTable, slotMoveTable,
	membershipTable, laneTable, commandTable, newChatTable, editTable, credentialTable,
	agentPolicyTable, agentMemberTable,
	{9, "channel_migration", internal},
	{12, "channel_latest", internal},
	{14, "message_event_cursor", internal},
	{15, "message_event_applied", internal},
	{19, "message_update_head", internal},
	{20, "message_update_request", internal},
	{21, "message_update_pending", internal},
	{22, "mqtt_session", mqtt},
	{23, "mqtt_subscription", mqtt},
	{24, "mqtt_delivery_cursor", mqtt},
	{25, "mqtt_inflight", mqtt},
	{26, "mqtt_source_binding", mqtt},
	{27, "mqtt_will", mqtt},
	// Every cluster has this row, also without MQTT.
	{28, "mqtt_storage_ledger", internal},
}

const mqttLeftOut = "MQTT state is not carried, because libwkim has no MQTT"

func tableByID(id uint32) *table {
	for _, t := range tables {
		if t.id == id {
			return t
		}
	}
	return nil
}

func hashSlotPrefix(hashSlot int) []byte {
	return binary.BigEndian.AppendUint16([]byte{metaDomain, hashSlotPart}, uint16(hashSlot))
}

func (t *table) prefix(hashSlot int) []byte {
	return binary.BigEndian.AppendUint32(append(hashSlotPrefix(hashSlot), rowSpace), t.id)
}

// A row is read through its two cursors, and is then checked with isRead.
type row struct {
	table      *table
	fullKey    []byte
	key, value cursor
}

func newRow(t *table, key, value []byte) *row {
	return &row{t, key, cursor{rest: key[len(t.prefix(0)):]}, cursor{rest: value}}
}

// isRead reports a row that was shorter or longer than its decoder expects.
func (c *conversion) isRead(r *row) bool {
	r.key.require(r.key.number(2) == 0) // A key ends with the family of its columns.
	if r.key.isWhole() && r.value.isWhole() {
		return true
	}
	c.lose("a row of the table "+r.table.name+" is damaged or of an unknown version", fmt.Sprintf("key %q", r.fullKey))
	return false
}

func (c *cluster) scan(t *table, hashSlot int, key []byte, yield func(*row) bool) bool {
	for key, value := range c.owners[hashSlot].nodes[0].meta.scan(append(t.prefix(hashSlot), key...)) {
		if !yield(newRow(t, key, value)) {
			return false
		}
	}
	return true
}

// rows yields all rows of a table.
func (c *cluster) rows(t *table) iter.Seq[*row] {
	return func(yield func(*row) bool) {
		for hashSlot := range c.owners {
			if !c.scan(t, hashSlot, nil, yield) {
				return
			}
		}
	}
}

// hashSlotOf takes the uid or channel id with which a key begins.
func (c *cluster) hashSlotOf(name string) int {
	return int(crc32.ChecksumIEEE([]byte(name)) % uint32(len(c.owners)))
}

// rowsOf yields the rows of a channel.
func (c *cluster) rowsOf(t *table, ch channel) iter.Seq[*row] {
	return func(yield func(*row) bool) { c.scan(t, c.hashSlotOf(ch.id), appendChannel(nil, ch), yield) }
}

// find returns the row with this key, or nil. Only its value remains to be read.
func (c *cluster) find(t *table, key []byte) *row {
	hashSlot := c.hashSlotOf((&cursor{rest: key}).text())
	full := append(append(t.prefix(hashSlot), key...), 0, 0)
	value := c.owners[hashSlot].nodes[0].meta.get(full)
	if value == nil {
		return nil
	}
	r := newRow(t, full, value)
	r.key.take(uint64(len(key)))
	return r
}

// survey names what the later steps will not read, and compares the replicas.
func (c *conversion) survey() {
	for hashSlot := range c.owners {
		prefix := hashSlotPrefix(hashSlot)
		for group := range c.owners[hashSlot].nodes[0].meta.groups(prefix, func([]byte) int { return len(prefix) + 5 }) {
			c.surveyTable(hashSlot, group)
		}
		c.compareReplicas(hashSlot)
	}
	for r := range c.rows(slotMoveTable) {
		const stateRow, phaseAt, done = 1, 17, 3
		if r.value.take(phaseAt); r.key.u8() == stateRow && r.value.u8() != done {
			c.lose("a hash slot was moving to another slot. Let WuKongIM finish that", fmt.Sprintf("key %q", r.fullKey))
		}
	}
	for _, n := range c.nodes {
		c.surveyParts(n.meta, metaDomain, hashSlotPart)
		c.surveyParts(n.messages, messageDomain, channelPart)
		if plugins, _ := os.ReadDir(filepath.Join(n.folder, "plugins")); len(plugins) > 0 {
			c.warn("plugins are not carried. Install and configure them again", fmt.Sprintf("%q", plugins[0].Name()))
		}
	}
}

// surveyParts accepts the global partition, which holds only indexes and the progress of slots.
func (c *conversion) surveyParts(s *store, domain, part byte) {
	for group := range s.groups(nil, func([]byte) int { return 2 }) {
		if len(group) < 2 || group[0] != domain || (group[1] != part && group[1] != globalPart) {
			c.warn("keys of an unknown kind are not carried", fmt.Sprintf("%q in %s", group, s.path))
		}
	}
}

func (c *conversion) surveyTable(hashSlot int, prefix []byte) {
	key := cursor{rest: prefix[len(hashSlotPrefix(0)):]}
	space, id := key.u8(), uint32(key.number(4))
	t := tableByID(id)
	if space == indexSpace || space == systemSpace {
		return // Indexes and counters follow from the rows.
	}
	if t != nil && t.fate == carried && space == rowSpace {
		return
	}
	count, _ := summarize(c.owners[hashSlot].nodes[0].meta, prefix)
	switch {
	case t == nil || space != rowSpace:
		c.warnings.add(fmt.Sprintf("rows of the unknown table %d are not carried", id), fmt.Sprint("hash slot ", hashSlot), count)
	case t.fate == mqtt:
		c.warnings.add(mqttLeftOut+", in the table "+t.name, fmt.Sprint("hash slot ", hashSlot), count)
	case t.fate == internal:
		c.notes.add("rows that only version 3 needs, in the table "+t.name, fmt.Sprint("hash slot ", hashSlot), count)
	}
}

// compareReplicas expects the same rows on all nodes that have applied the same entries.
func (c *conversion) compareReplicas(hashSlot int) {
	replicas := c.owners[hashSlot].nodes
	for _, t := range tables {
		if t.fate != carried || len(replicas) == 1 {
			continue
		}
		_, expected := summarize(replicas[0].meta, t.prefix(hashSlot))
		for _, other := range replicas[1:] {
			if _, digest := summarize(other.meta, t.prefix(hashSlot)); digest != expected {
				c.warn("replicas disagree on the table "+t.name+", and the first is carried",
					fmt.Sprintf("slot %d in %s and %s", c.owners[hashSlot].slot, replicas[0].folder, other.folder))
			}
		}
	}
}

var digestSeed = maphash.MakeSeed()

func summarize(s *store, prefix []byte) (count, digest uint64) {
	for key, value := range s.scan(prefix) {
		count++
		digest += maphash.Comparable(digestSeed, [2]uint64{maphash.Bytes(digestSeed, key), maphash.Bytes(digestSeed, value)})
	}
	return count, digest
}
