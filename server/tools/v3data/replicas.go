package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// A channel's log is replicated by itself, on nodes that need not be those of its slot. Each entry
// is chained to the one before it, so two replicas that agree on an entry agree on all earlier ones.

// The numbers of the tables in a channel's partition, and of the entries in its system space.
const (
	messageTable, mqttReplayTable = 1, 2

	checkpointEntry, retentionEntry, identityEntry = 1, 4, 10
	firstMQTTEntry, lastMQTTEntry, highestEntry    = 12, 18, 19
)

// A partition is the beginning of all keys of one channel's log.
type partition []byte

func (p partition) key(space byte, more ...byte) []byte {
	return slices.Concat([]byte(p), []byte{space, 0, 0, 0, messageTable}, more)
}

func (p partition) rowKey(seq uint64) []byte {
	return append(binary.BigEndian.AppendUint64(p.key(rowSpace), seq), 0, 0)
}

func (p partition) seqOf(rowKey []byte) uint64 {
	return (&cursor{rest: rowKey[len(p)+5:]}).u64()
}

// channel reads the partition's name, which is the type, a colon and the id.
func (p partition) channel() (channel, bool) {
	digits, id, found := strings.Cut((&cursor{rest: p[2:]}).text(), ":")
	kind, err := strconv.ParseUint(digits, 10, 8)
	return channel{id, uint8(kind)}, found && err == nil
}

// partitions yields every channel that has a log on any node, with those nodes.
func (c *cluster) partitions() iter.Seq2[partition, []*node] {
	length := func(key []byte) int { return 4 + int((&cursor{rest: key[2:]}).number(2)) }
	return func(yield func(partition, []*node) bool) {
		heads := make([][]byte, len(c.nodes))
		nexts := make([]func() ([]byte, bool), len(c.nodes))
		for i, n := range c.nodes {
			next, stop := iter.Pull(n.messages.groups([]byte{messageDomain, channelPart}, length))
			defer stop()
			nexts[i] = next
			heads[i], _ = next()
		}
		for {
			var lowest []byte
			for _, head := range heads {
				if head != nil && (lowest == nil || bytes.Compare(head, lowest) < 0) {
					lowest = head
				}
			}
			var holders []*node
			for i, head := range heads {
				if head != nil && bytes.Equal(head, lowest) {
					holders = append(holders, c.nodes[i])
					heads[i], _ = nexts[i]()
				}
			}
			if lowest == nil || !yield(lowest, holders) {
				return
			}
		}
	}
}

// A replica is one node's copy of a log.
type replica struct {
	*node
	authority [3]uint64 // The channel's epoch, the leader's term and the fence of the last entry.
	last      uint64
	committed uint64 // as far as this node had noted it
	expired   uint64 // Retention has hidden the messages up to this one.
}

func (c *conversion) readReplica(n *node, p partition, ch channel) replica {
	r := replica{node: n}
	entry := func(name string, value []byte, read func(*cursor)) {
		if v := (cursor{rest: value}); value != nil {
			if read(&v); !v.isWhole() {
				c.lose("the "+name+" of a log is damaged or of an unknown version", fmt.Sprint(ch, " in ", n.folder))
			}
		}
	}
	entry("checkpoint", n.messages.get(p.key(systemSpace, 0, checkpointEntry)), func(v *cursor) {
		v.take(16)
		r.committed = v.u64()
	})
	entry("retention", n.messages.get(p.key(systemSpace, 0, retentionEntry)), func(v *cursor) {
		v.require(v.u8() == 1)
		r.expired, _, r.last = v.u64(), v.u64(), v.u64()
	})
	for _, value := range n.messages.scanBackward(p.key(systemSpace, 0, identityEntry)) {
		entry("last entry", value, func(v *cursor) {
			v.take(2)
			r.authority = [3]uint64{v.u64(), v.u64(), v.u64()}
			r.last = max(r.last, v.u64())
			v.take(16 + 3*32) // the previous entry, and digests
		})
		break
	}
	for key := range n.messages.scanBackward(p.key(rowSpace)) {
		r.last = max(r.last, p.seqOf(key))
		break
	}
	return r
}

// chooseReplica returns the replica that would lead after a restart: the one whose last entry has
// the newest authority, and then the longest. It reports how the others differ.
func (c *conversion) chooseReplica(p partition, ch channel, holders []*node, quorum uint64) replica {
	var replicas []replica
	for _, n := range holders {
		replicas = append(replicas, c.readReplica(n, p, ch))
	}
	slices.SortStableFunc(replicas, func(a, b replica) int {
		return cmp.Or(slices.Compare(b.authority[:], a.authority[:]), cmp.Compare(b.last, a.last))
	})
	best := replicas[0]
	agreed := []uint64{best.last}
	for _, other := range replicas[1:] {
		best.expired, best.committed = max(best.expired, other.expired), max(best.committed, other.committed)
		common := c.lastCommonEntry(p, ch, best, other)
		if common < best.last {
			c.note("a replica of a history was behind, and the newest is carried", fmt.Sprint(ch, " in ", other.folder))
		}
		agreed = append(agreed, common)
	}
	best.last = max(best.last, best.expired)
	if best.committed > best.last {
		c.losses.add("confirmed messages are on no node", ch.at(best.last+1), best.committed-best.last)
	}
	slices.Sort(agreed)
	confirmed := max(best.committed, best.expired)
	if quorum := max(int(quorum), 1); quorum <= len(agreed) {
		confirmed = max(confirmed, agreed[len(agreed)-quorum])
	}
	if confirmed < best.last {
		c.warnings.add("messages that no quorum had confirmed are carried, as a restart would keep them",
			ch.at(confirmed+1), best.last-confirmed)
	}
	return best
}

// lastCommonEntry reports the messages that only the other replica has.
func (c *conversion) lastCommonEntry(p partition, ch channel, best, other replica) uint64 {
	var theirs, ours columns
	for key, value := range other.messages.scanBackward(p.key(rowSpace)) {
		seq, kept := p.seqOf(key), best.messages.get(key)
		if seq <= best.expired {
			return seq
		}
		isReadable := theirs.read(key, value)
		if isReadable && ours.read(key, kept) && ours.numbers[idColumn] == theirs.numbers[idColumn] {
			return seq
		}
		if !isReadable || !isMaintenance(&theirs) {
			c.warn("replicas disagree on a message, and that of the newer leader is carried", ch.at(seq)+" in "+other.folder)
		}
	}
	return min(other.last, other.expired)
}

// surveyLog names what a channel's partition holds beside the messages and their indexes.
func (c *conversion) surveyLog(s *store, p partition, ch channel) {
	length := func(key []byte) int {
		if len(key) > len(p) && key[len(p)] == systemSpace {
			return len(p) + 7
		}
		return len(p) + 5
	}
	for group := range s.groups(p, length) {
		key := cursor{rest: group[len(p):]}
		space, table, entry := key.u8(), key.number(4), key.number(2)
		switch {
		case table == mqttReplayTable || (table == messageTable && entry >= firstMQTTEntry && entry <= lastMQTTEntry):
			c.warn(mqttLeftOut+", beside a history", ch)
		case table != messageTable || space < rowSpace || space > systemSpace || entry > highestEntry:
			c.warn("keys of an unknown kind are not carried", fmt.Sprintf("%q in %s", group, s.path))
		}
	}
}
