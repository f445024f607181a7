// The Go host of ../../admission.py.  usage: host WAY...
package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"time"

	"wkim"
)

var team string

func ok[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func run(ctx context.Context, node *wkim.Node, way string) {
	for _, text := range []string{"fine", "casino"} {
		show := func(kind string, err error) {
			if err == nil {
				fmt.Println(way, kind, text, 0)
			} else if e := err.(*wkim.Error); e.Code == wkim.ErrDenied {
				fmt.Println(way, kind, text, int(e.Reason))
			}
		}
		m, name := wkim.Outgoing{From: "ann", To: wkim.Person("bob"), Payload: []byte(text)}, wkim.Profile{Name: text}
		edit := wkim.Edit{ID: ok(node.Send(ctx, m)).ID, Payload: m.Payload, Enforce: true}
		show("send", errorOf(node.Viewer("ann").Send(ctx, m)))
		show("edit", errorOf(node.Updates(m.To, "ann").Edit(ctx, edit)))
		show("profile", node.People("ann").SetProfile(ctx, wkim.Person("ann"), wkim.ProfileName, name))
		show("rename", node.People("ann").SetProfile(ctx, wkim.Group(team), wkim.ProfileName, name))
		_, _, err := node.Groups("ann").Create(ctx, text, "", nil)
		show("create", err)
	}
}

func judge(text []byte) error {
	if bytes.Contains(text, []byte("casino")) {
		return wkim.Reason(200)
	}
	return nil
}

func main() {
	ctx := context.Background()
	node := ok(wkim.Start(ctx, wkim.Options{DataDir: "data", Listen: []string{"tcp://127.0.0.1:7100"},
		Config: map[string]string{"cluster.slotCount": "2", "tokenAuthOn": "false"}, AdmitTimeout: 30 * time.Second,
		OnLogin: func(_ context.Context, l *wkim.Login) error { return judge([]byte(l.Token)) },
		OnSend: func(ctx context.Context, d *wkim.Draft) error {
			if string(d.Payload) == "nest" {
				run(ctx, d.Node, "nested")
			}
			return judge(d.Payload)
		}}))
	id, _, err := node.Groups("ann").Create(ctx, "team", "", nil)
	team = ok(id, err)
	for _, way := range os.Args[1:] {
		if way == "nested" {
			ok(node.Viewer("bob").Send(ctx, wkim.Outgoing{To: wkim.Person("ann"), Payload: []byte("nest")}))
		} else {
			run(ctx, node, way)
		}
	}
	fmt.Println("serving")
	time.Sleep(time.Hour)
}
