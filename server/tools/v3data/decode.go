package main

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// A key begins with its domain and its kind of partition. The partition's name, a space and a
// table follow. All numbers are big-endian.
const (
	messageDomain, metaDomain = 1, 2

	globalPart, channelPart, hashSlotPart = 0, 1, 2

	rowSpace, indexSpace, systemSpace, catalogSpace = 0x10, 0x11, 0x12, 0x13

	signBit = 1 << 63 // It is flipped in the signed numbers of keys.
)

// A cursor reads fields in their order. Beyond the end it reads zeros, and remembers that.
type cursor struct {
	rest   []byte
	failed bool
}

func (c *cursor) take(n uint64) []byte {
	if n > uint64(len(c.rest)) {
		c.rest, c.failed = nil, true
		return nil
	}
	taken := c.rest[:n]
	c.rest = c.rest[n:]
	return taken
}

func (c *cursor) number(size uint64) (n uint64) {
	for _, b := range c.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (c *cursor) varint() uint64 {
	n, size := binary.Uvarint(c.rest)
	c.require(size > 0)
	c.take(uint64(max(size, 0)))
	return n
}

func (c *cursor) u8() uint64        { return c.number(1) }
func (c *cursor) u64() uint64       { return c.number(8) }
func (c *cursor) signedKey() uint64 { return c.u64() ^ signBit }
func (c *cursor) text() string      { return string(c.take(c.number(2))) }
func (c *cursor) blob() []byte      { return c.take(c.number(4)) }
func (c *cursor) require(ok bool)   { c.failed = c.failed || !ok }
func (c *cursor) isWhole() bool     { return !c.failed && len(c.rest) == 0 }

// milliseconds reads a Unix time. Version 3 stores some in nanoseconds.
func (c *cursor) milliseconds() uint64 {
	t := uint64(max(int64(c.u64()), 0))
	if t > 1e15 {
		return t / 1e6
	}
	return t
}

func (c *cursor) channel() channel {
	id, kind := c.text(), c.signedKey()
	c.require(kind <= math.MaxUint8)
	return channel{id, uint8(kind)}
}

const (
	personType, groupType, agentGroupType, threadType = 1, 2, 12, 13

	commandSuffix = "____cmd"
)

type channel struct {
	id   string
	kind uint8
}

// String quotes the id, so that no user's control characters reach a terminal.
func (ch channel) String() string { return fmt.Sprintf("%q of type %d", ch.id, ch.kind) }

func (ch channel) at(seq uint64) string { return fmt.Sprintf("number %d in %v", seq, ch) }
func (ch channel) of(uid string) string { return fmt.Sprintf("%q in %v", uid, ch) }

func appendText(key []byte, text string) []byte {
	return append(binary.BigEndian.AppendUint16(key, uint16(len(text))), text...)
}

func appendChannel(key []byte, ch channel) []byte {
	return binary.BigEndian.AppendUint64(appendText(key, ch.id), uint64(ch.kind)^signBit)
}

// columns holds a row of numbered columns, as messages and the routes of channels have them.
type columns struct {
	numbers [32]uint64
	bytes   [32][]byte
	highest uint64 // the highest column of the row, even if that does not fit here
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// read checks the row's header, whose checksum covers the key too. The columns borrow from value.
func (row *columns) read(key, value []byte) bool {
	const version, columnCodec, checksummed = 1, 1, 1
	const textType, bytesType, signedType, unsignedType, boolType, byteType = 1, 2, 3, 4, 5, 6

	*row = columns{}
	c := cursor{rest: value}
	c.require(c.u8() == version && c.u8() == columnCodec && c.u8() == checksummed)
	stored, sum := uint32(c.number(4)), uint32(0)
	for _, part := range [][]byte{key, {version, columnCodec, checksummed, 0, 0, 0, 0}, c.rest} {
		sum = crc32.Update(sum, castagnoli, part)
	}
	c.require(stored == max(sum, 1))
	for !c.failed && len(c.rest) > 0 {
		// A tag has the distance from the previous column, and the type. A large distance follows it.
		tag := c.u8()
		distance := tag >> 4
		if distance == 0 {
			distance = c.varint()
		}
		row.highest += distance
		var number uint64
		var bytes []byte
		switch tag & 15 {
		case textType, bytesType:
			bytes = c.take(c.varint())
		case signedType:
			number = uint64(max(protowire.DecodeZigZag(c.varint()), 0))
		case unsignedType:
			number = c.varint()
		case boolType, byteType:
			number = c.u8()
		default:
			return false
		}
		if row.highest < uint64(len(row.numbers)) {
			row.numbers[row.highest], row.bytes[row.highest] = number, bytes
		}
	}
	return !c.failed
}

// isCommand says whether an entry of etcd's Raft log is a normal one with data.
func isCommand(entry []byte) bool {
	const typeField, dataField = 1, 4
	isNormal, hasData := true, false
	for len(entry) > 0 {
		field, _, size := protowire.ConsumeField(entry)
		if size < 0 {
			return true // What cannot be read may be one.
		}
		// Both tags take one byte. The next is the type, or begins the data's length.
		switch field {
		case typeField:
			isNormal = entry[1] == 0
		case dataField:
			hasData = entry[1] != 0
		}
		entry = entry[size:]
	}
	return isNormal && hasData
}
