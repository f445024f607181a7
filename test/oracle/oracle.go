// oracle gives the cores of etcd and those of lib/raft the same random commands and compares what
// becomes of them after each.
//
//	go run . [-seed S] [-seeds N] [-steps N] [-trace] CORE
//
// CORE is the program of ../scenario/raft_core.c.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
)

type trial struct {
	rng   *rand.Rand
	etcd  *etcd
	n     uint64
	input []byte // the script for our cores
	texts int
}

// step is the lines of one command, and the state of etcd's nodes after it.
type step struct {
	from, to int // in the script
	state    string
}

func (t *trial) say(what string, a, b uint64, text string) {
	if text != "" {
		t.input = fmt.Appendln(t.input, what, a, text)
	} else {
		t.input = fmt.Appendln(t.input, what, a, b)
	}
	t.etcd.do(what, a, b, text)
}

func (t *trial) node() uint64 { return 1 + uint64(t.rng.Intn(int(t.n))) }

// hears says whether most members answer the node.
func (t *trial) hears(id uint64) bool {
	there := uint64(0)
	for i := uint64(1); i <= t.n; i++ {
		if i == id || (t.etcd.nodes[i].core != nil && !t.etcd.cut[[2]uint64{i, id}]) {
			there++
		}
	}
	return there > t.n/2
}

func (t *trial) each(f func(id uint64)) {
	for i := uint64(1); i <= t.n; i++ {
		f(i)
	}
}

// elect lets the node stand when nobody feels bound to the leader any more.
func (t *trial) elect(id uint64) {
	t.each(func(i uint64) {
		if !t.etcd.leads(i) {
			t.say("tick", i, 10, "")
		}
	})
	t.say("campaign", id, 0, "")
}

func (t *trial) propose(id uint64) {
	for i := t.rng.Intn(4); i >= 0; i-- {
		t.texts++
		t.say("propose", id, 0, fmt.Sprintf("e%d", t.texts))
	}
}

// alone cuts the node off.
func (t *trial) alone(id uint64, what string) {
	t.each(func(i uint64) {
		if i != id {
			t.say(what, id, i, "")
		}
	})
}

func (t *trial) leader() uint64 {
	leader := t.node()
	t.each(func(i uint64) {
		if t.etcd.leads(i) {
			leader = i
		}
	})
	return leader
}

// startOne starts a node that is down, if there is one.
func (t *trial) startOne() {
	for i := uint64(1); i <= t.n; i++ {
		if t.etcd.nodes[i].core == nil {
			t.say("start", i, 0, "")
			return
		}
	}
}

func (t *trial) command() {
	a, b := t.node(), t.node()
	switch k := t.rng.Intn(100); {
	case k < 30:
		t.propose(t.leader())
	case k < 34:
		t.propose(a)
	case k < 50:
		t.elect(a)
	case k < 54:
		t.say("campaign", a, 0, "")
	case k < 58:
		if a != b {
			t.say("cut", a, b, "")
		}
	case k < 64: // what it proposes now reaches nobody, and goes when others have led
		a = t.leader()
		t.alone(a, "cut")
		t.propose(a)
	case k < 82:
		t.alone(a, "join")
	case k < 87:
		a = t.leader()
		if t.etcd.leads(a) && t.etcd.nodes[b].core != nil && !t.etcd.cut[[2]uint64{a, b}] {
			t.say("transfer", a, b, "")
		}
	case k < 91:
		t.say("crash", a, 0, "")
	default:
		t.startOne()
	}
}

// settle gives leaders the time to bring everybody up to date, or to see that they are alone: then
// the two sides do so at other ticks.
func (t *trial) settle() {
	for beat := 0; beat < 4; beat++ {
		t.input = append(t.input, "run\n"...)
		t.etcd.run()
		t.each(func(i uint64) {
			if !t.etcd.leads(i) {
				return
			}
			if t.hears(i) {
				t.say("tick", i, 1, "")
			} else {
				t.say("tick", i, 25, "")
			}
		})
	}
	t.input = append(t.input, "run\nshow\n"...)
	t.etcd.run()
}

// play runs etcd's side.  Commands depend on it alone, so ours can take the whole script at once.
func (t *trial) play(steps []step) {
	for i := range steps {
		s := &steps[i]
		s.from = len(t.input)
		t.command()
		t.settle()
		s.to = len(t.input)
		t.each(func(id uint64) { s.state += t.etcd.show(id) + "\n" })
	}
}

func one(core string, seed int64, count int, trace bool) error {
	t := &trial{rng: rand.New(rand.NewSource(seed))}
	t.n = []uint64{1, 2, 3, 3, 3, 4, 5, 5}[t.rng.Intn(8)]
	t.input = fmt.Appendln(nil, "nodes", t.n)
	t.etcd = newEtcd(t.n)
	steps := make([]step, count)
	t.play(steps)
	program := exec.Command(core)
	program.Stdin, program.Stderr = bytes.NewReader(t.input), os.Stderr
	output, err := program.Output()
	ours, rest := "", string(output)
	for i, s := range steps {
		ours, rest, _ = strings.Cut(rest, ".\n")
		if trace {
			fmt.Printf("%s%s\n", t.input[s.from:s.to], ours)
		}
		if ours != s.state {
			return fmt.Errorf("step %d: after\n%setcd:\n%sours (error: %v):\n%s", i, t.input[s.from:s.to],
				s.state, err, ours)
		}
	}
	return err
}

func main() {
	seed := flag.Int64("seed", 1, "of the first run")
	seeds := flag.Int64("seeds", 50, "runs")
	steps := flag.Int("steps", 300, "commands of a run")
	trace := flag.Bool("trace", false, "tell each command and what became of it")
	flag.Parse()
	debug.SetGCPercent(1000) // little lives long
	failed := int64(0)
	for s := *seed; s < *seed+*seeds; s++ {
		if err := one(flag.Arg(0), s, *steps, *trace); err != nil {
			fmt.Printf("FAILED seed %d: %v\n", s, err)
			failed++
		}
	}
	fmt.Printf("%d commands\n", *seeds*int64(*steps))
	fmt.Printf("%d passed, %d failed\n", *seeds-failed, failed)
	if failed > 0 {
		os.Exit(1)
	}
}
