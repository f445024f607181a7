package main

import (
	"encoding/binary"
	"encoding/json/v2"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"
)

const (
	formatName    = "wukongim-v3"
	formatVersion = 2
	cacheBytes    = 64 << 20
)

// clusterState is what the conversion needs of controller/cluster-state.json.
type clusterState struct {
	ClusterID string `json:"cluster_id"`
	Revision  uint64 `json:"revision"`
	Nodes     []struct {
		ID        uint64 `json:"node_id"`
		JoinState string `json:"join_state"`
	} `json:"nodes"`
	HashSlots struct {
		Count  uint16 `json:"slot_count"`
		Ranges []struct {
			From uint16 `json:"from"`
			To   uint16 `json:"to"`
			Slot uint64 `json:"slot_id"`
		} `json:"ranges"`
	} `json:"hash_slots"`
}

// A node is one data folder.
type node struct {
	folder string
	id     uint64 // It is 0 if the node was no voter of the controller, whose files alone name it.
	state  clusterState

	meta, messages, raft *store
}

// A cluster knows which node has the newest metadata of each hash slot.
type cluster struct {
	nodes  []*node
	owners []owner // by hash slot
	stores []*store
	cache  *pebble.Cache
}

// An owner has the nodes that have applied the most entries of a slot. The first one is read.
type owner struct {
	slot  uint64
	nodes []*node
}

func readJSON(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func checkFormat(folder string) error {
	var marker struct {
		Name    string `json:"format"`
		Version int    `json:"format_version"`
	}
	err := readJSON(filepath.Join(folder, "DATA-FORMAT.json"), &marker)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("%s has no DATA-FORMAT.json. Give the node.data_dir of WuKongIM 3.0.0 or "+
			"later, not an export", folder)
	case err != nil:
		return err
	case marker.Name == formatName && marker.Version < formatVersion:
		return fmt.Errorf("%s is from a beta of WuKongIM 3. Upgrade it to a stable release first", folder)
	case marker.Name != formatName || marker.Version != formatVersion:
		return fmt.Errorf("%s has the format %q, version %d. This program reads %q, version %d",
			folder, marker.Name, marker.Version, formatName, formatVersion)
	}
	return nil
}

func (c *cluster) add(folder string) error {
	n := &node{folder: folder}
	if err := checkFormat(folder); err != nil {
		return err
	}
	if err := readJSON(filepath.Join(folder, "controller", "cluster-state.json"), &n.state); err != nil {
		return err
	}
	var voter struct {
		ID uint64 `json:"node_id"`
	}
	err := readJSON(filepath.Join(folder, "controller", "raft", "meta.json"), &voter)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	n.id = voter.ID
	for _, other := range c.nodes {
		if other.state.ClusterID != n.state.ClusterID {
			return fmt.Errorf("%s and %s belong to different clusters", other.folder, folder)
		}
		if (n.id != 0 && other.id == n.id) || isSameFolder(other.folder, folder) {
			return fmt.Errorf("%s and %s are the same node", other.folder, folder)
		}
	}
	for name, s := range map[string]**store{"slotmeta": &n.meta, "messages": &n.messages, "slotraft": &n.raft} {
		if *s, err = openStore(filepath.Join(folder, name), c.cache); err != nil {
			return err
		}
		c.stores = append(c.stores, *s)
	}
	c.nodes = append(c.nodes, n)
	return nil
}

func isSameFolder(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

func openCluster(folders []string, r *report) (_ *cluster, err error) {
	c := &cluster{cache: pebble.NewCache(cacheBytes)}
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	var newest *node
	for i, folder := range folders {
		if err := c.add(folder); err != nil {
			return nil, err
		}
		if newest == nil || c.nodes[i].state.Revision > newest.state.Revision {
			newest = c.nodes[i]
		}
	}
	c.checkNodes(&newest.state, r)
	next := 0
	for _, span := range newest.state.HashSlots.Ranges {
		if int(span.From) != next {
			break
		}
		chosen := c.chooseOwner(span.Slot, r)
		for ; next <= int(span.To); next++ {
			c.owners = append(c.owners, chosen)
		}
	}
	if next == 0 || next != int(newest.state.HashSlots.Count) {
		return nil, fmt.Errorf("%s: cluster-state.json does not assign every hash slot", newest.folder)
	}
	return c, c.failure()
}

// checkNodes asks for every node, because any of them may have been alone with the newest data.
func (c *cluster) checkNodes(state *clusterState, r *report) {
	given := map[uint64]int{}
	for _, n := range c.nodes {
		given[n.id]++
	}
	var absent []uint64
	for _, member := range state.Nodes {
		if member.JoinState != "removed" && given[member.ID] == 0 {
			absent = append(absent, member.ID)
		}
	}
	if unnamed := given[0]; len(absent) > unnamed {
		r.losses.add("the folder of a node is not given", fmt.Sprint("see the nodes ", absent),
			uint64(len(absent)-unnamed))
	}
}

// appliedIndex returns how much of a slot's log the node's metadata reflects. It is not valid while
// the node was in the middle of installing a snapshot.
func (n *node) appliedIndex(slot uint64) (index uint64, valid bool) {
	const applied, installing = 2, 3
	key := func(id byte) []byte {
		return binary.BigEndian.AppendUint64([]byte{metaDomain, globalPart, systemSpace, 0, 0, 0, 0, 0, id}, slot)
	}
	value := cursor{rest: n.meta.get(key(applied))}
	return value.u64(), n.meta.get(key(installing)) == nil
}

func (c *cluster) chooseOwner(slot uint64, r *report) owner {
	chosen, newest, holders := owner{slot: slot}, uint64(0), 0
	for _, n := range c.nodes {
		index, valid := n.appliedIndex(slot)
		if index > 0 {
			holders++
		}
		switch {
		case !valid:
		case index > newest:
			chosen.nodes, newest = []*node{n}, index
		case index == newest:
			chosen.nodes = append(chosen.nodes, n)
		}
	}
	name := fmt.Sprint("slot ", slot)
	if len(chosen.nodes) == 0 {
		r.lose("every replica was being restored", name)
		chosen.nodes = c.nodes[:1]
	}
	if holders > len(chosen.nodes) {
		r.note("a replica of the metadata was behind, and the newest is carried", name)
	}
	for _, n := range c.nodes {
		if n.hasCommandAfter(slot, newest) {
			r.warn("changes that no node had applied are not carried. To keep them, start all nodes "+
				"and stop them without traffic", name+" in "+n.folder)
			break
		}
	}
	return chosen
}

// hasCommandAfter looks for a proposal in the slot's Raft log. A new leader's empty entry is none.
func (n *node) hasCommandAfter(slot, applied uint64) bool {
	const version, slotScope, entries = 1, 1, 0x20
	prefix := append(binary.BigEndian.AppendUint64([]byte{version, slotScope}, slot), entries)
	for key, entry := range n.raft.scanBackward(prefix) {
		if index := (&cursor{rest: key[len(prefix):]}).u64(); index <= applied {
			break
		}
		if isCommand(entry) {
			return true
		}
	}
	return false
}

// failure returns the errors of all reads so far.
func (c *cluster) failure() (err error) {
	for _, s := range c.stores {
		err = errors.Join(err, s.err)
	}
	return err
}

func (c *cluster) close() {
	for _, s := range c.stores {
		s.db.Close()
	}
	c.cache.Unref()
}
