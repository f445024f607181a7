package main

import (
	"fmt"
	"io"
	"log"
	"reflect"
	"unsafe"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// disk is what a node has stored: a log and hard state, members that never change.
type disk struct {
	*raft.MemoryStorage
	members *pb.ConfState
	applied uint64
}

func (d *disk) InitialState() (*pb.HardState, *pb.ConfState, error) {
	hard, _, err := d.MemoryStorage.InitialState()
	return hard, d.members, err
}

type member struct {
	core    *raft.RawNode // nil: it is down
	disk    *disk
	timeout *int // of elections, inside the core
}

// etcd does what core.c does, with the cores of etcd.
type etcd struct {
	nodes []member // by id
	cut   map[[2]uint64]bool
	queue []*pb.Message
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func newEtcd(n uint64) *etcd {
	e := &etcd{nodes: make([]member, n+1), cut: map[[2]uint64]bool{}}
	all := new(pb.ConfState)
	for i := uint64(1); i <= n; i++ {
		all.Voters = append(all.Voters, i)
	}
	for i := uint64(1); i <= n; i++ {
		e.nodes[i].disk = &disk{raft.NewMemoryStorage(), all, 0}
		e.start(i)
	}
	return e
}

func (e *etcd) start(id uint64) {
	m := &e.nodes[id]
	core, err := raft.NewRawNode(&raft.Config{
		ID: id, ElectionTick: 10, HeartbeatTick: 1, Storage: m.disk, Applied: m.disk.applied,
		MaxSizePerMsg: 1 << 16, MaxInflightMsgs: 16, CheckQuorum: true, PreVote: true,
		DisableProposalForwarding: true,
		Logger:                    &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	must(err)
	m.core = core
	m.timeout = (*int)(unsafe.Pointer(reflect.ValueOf(core).Elem().FieldByName("raft").Elem().
		FieldByName("randomizedElectionTimeout").UnsafeAddr()))
	e.settle(id)
}

func (e *etcd) settle(id uint64) {
	m := &e.nodes[id]
	for m.core != nil && m.core.HasReady() {
		rd := m.core.Ready()
		if !raft.IsEmptyHardState(rd.HardState) {
			must(m.disk.SetHardState(rd.HardState))
		}
		must(m.disk.Append(rd.Entries))
		for _, msg := range rd.Messages {
			if !e.cut[[2]uint64{msg.GetFrom(), msg.GetTo()}] {
				e.queue = append(e.queue, msg)
			}
		}
		if n := len(rd.CommittedEntries); n > 0 {
			m.disk.applied = rd.CommittedEntries[n-1].GetIndex()
		}
		m.core.Advance(rd)
	}
}

// tick lets no election begin: the two sides draw other timeouts.
func (e *etcd) tick(id uint64, times int) {
	for ; e.nodes[id].core != nil && times > 0; times-- {
		*e.nodes[id].timeout = 1 << 30
		e.nodes[id].core.Tick()
		e.settle(id)
	}
}

func (e *etcd) do(what string, a, b uint64, text string) {
	m := &e.nodes[a]
	switch what {
	case "tick":
		e.tick(a, int(b))
	case "cut", "join":
		e.cut[[2]uint64{a, b}] = what == "cut"
		e.cut[[2]uint64{b, a}] = what == "cut"
	case "crash":
		m.core = nil
	case "start":
		e.start(a)
	}
	if m.core == nil {
		return
	}
	switch what { // what is refused is refused by both
	case "campaign":
		_ = m.core.Campaign()
	case "propose":
		_ = m.core.Propose([]byte(text))
	case "transfer":
		m.core.TransferLeader(b)
	}
	e.settle(a)
}

func (e *etcd) run() {
	for i := 0; i < len(e.queue); i++ {
		msg := e.queue[i]
		if core := e.nodes[msg.GetTo()].core; core != nil && !e.cut[[2]uint64{msg.GetFrom(), msg.GetTo()}] {
			_ = core.Step(msg)
			e.settle(msg.GetTo())
		}
	}
	e.queue = e.queue[:0]
}

func (e *etcd) leads(id uint64) bool {
	core := e.nodes[id].core
	return core != nil && core.BasicStatus().RaftState == raft.StateLeader
}

var roles = map[raft.StateType]string{raft.StateFollower: "follower", raft.StateCandidate: "candidate",
	raft.StateLeader: "leader", raft.StatePreCandidate: "precandidate"}

// show is the line that core.c prints for the node.
func (e *etcd) show(id uint64) string {
	m := &e.nodes[id]
	if m.core == nil {
		return fmt.Sprintf("%d down", id)
	}
	s := m.core.Status()
	last, _ := m.disk.LastIndex()
	const prime = 1099511628211 // FNV-1a, with a term as one unit
	hash := uint64(14695981039346656037)
	if last > 0 {
		entries, err := m.disk.Entries(1, last+1, 1<<62)
		must(err)
		for _, entry := range entries {
			hash = (hash ^ entry.GetTerm()<<8) * prime
			for _, b := range entry.Data {
				hash = (hash ^ uint64(b)) * prime
			}
		}
	}
	line := fmt.Sprintf("%d %s term %d vote %d leader %d commit %d last %d log %016x", id,
		roles[s.RaftState], s.GetTerm(), s.GetVote(), s.Lead, s.GetCommit(), last, hash)
	for i := uint64(1); s.RaftState == raft.StateLeader && i < uint64(len(e.nodes)); i++ {
		line += fmt.Sprintf(" %d:%d", i, s.Progress[i].Match)
	}
	return line
}
