// check says whether a history of linear.py is linearizable, for each channel and each record.
//
//	check HISTORY
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type message struct {
	Seq int
	No  string // client_msg_no
}

// operation is a line of the history: a record call, a SEND, or else a read.
type operation struct {
	Client       int
	Channel      string   // or the record's partition
	Call, Return int64    // Return 0: no answer came
	Send         *message // with the Seq of its SENDACK
	Limit        int
	Read         []message // the newest Limit messages, oldest first
	Record       *recordCall
}

// list is a channel, newest message first.  States share their tails.
type list struct {
	message
	older *list // nil at Seq 0, the empty channel
}

func (l *list) send(no string) (seq int, after *list) {
	for at := l; at.Seq > 0; at = at.older {
		if at.No == no {
			return at.Seq, l
		}
	}
	return l.Seq + 1, &list{message{l.Seq + 1, no}, l}
}

func (l *list) shows(page []message, limit int) bool {
	if len(page) != min(limit, l.Seq) {
		return false
	}
	for i := len(page) - 1; i >= 0; i, l = i-1, l.older {
		if page[i] != l.message {
			return false
		}
	}
	return true
}

var model = porcupine.Model{
	Init: func() any { return &list{} },
	Step: func(state, input, _ any) (bool, any) {
		l, op := state.(*list), input.(operation)
		if op.Send == nil {
			return l.shows(op.Read, op.Limit), l
		}
		seq, after := l.send(op.Send.No)
		return op.Return == 0 || op.Send.Seq == seq, after
	},
	Equal: func(one, other any) bool {
		a, b := one.(*list), other.(*list)
		for a != b && a.message == b.message {
			a, b = a.older, b.older
		}
		return a == b
	},
	DescribeOperation: func(input, _ any) string {
		op := input.(operation)
		if op.Send == nil {
			return fmt.Sprint("read ", op.Read)
		}
		return fmt.Sprint("send ", *op.Send)
	},
}

func modelOf(history []operation) porcupine.Model {
	if len(history) > 0 && history[0].Record != nil {
		return recordModel
	}
	return model
}

func intervals(history []operation) (all []porcupine.Operation) {
	for _, op := range history {
		end := op.Return
		if end == 0 { // it may take effect at any time, also after all reads
			end = math.MaxInt64
		}
		all = append(all, porcupine.Operation{ClientId: op.Client, Input: op, Call: op.Call, Return: end})
	}
	return all
}

func check(history []operation) porcupine.CheckResult {
	return porcupine.CheckOperationsTimeout(modelOf(history), intervals(history), 5*time.Minute)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: check HISTORY")
	}
	file, err := os.Open(os.Args[1])
	must(err)
	channels, failed := map[string][]operation{}, 0
	for lines := json.NewDecoder(file); lines.More(); {
		var op operation
		must(lines.Decode(&op))
		channels[op.Channel] = append(channels[op.Channel], op)
	}
	for name, history := range channels {
		verdict := check(history)
		fmt.Printf("%s, %d operations: %s\n", name, len(history), verdict)
		if verdict != porcupine.Ok {
			failed++
			_, info := porcupine.CheckOperationsVerbose(modelOf(history), intervals(history), time.Minute)
			must(porcupine.VisualizePath(modelOf(history), info, os.Args[1]+"."+name+".html"))
		}
	}
	fmt.Printf("%d passed, %d failed\n", len(channels)-failed, failed)
	if failed > 0 || len(channels) == 0 {
		os.Exit(1)
	}
}
