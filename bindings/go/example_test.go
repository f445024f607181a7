package wkim_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"wkim"
)

// begin starts a node in a folder that goes away.
func begin(ctx context.Context, config map[string]string) (node *wkim.Node, end func()) {
	dir, err := os.MkdirTemp("", "wkim")
	check(err)
	node, err = wkim.Start(ctx, wkim.Options{DataDir: dir, Config: config})
	check(err)
	return node, func() {
		check(node.Close())
		check(os.RemoveAll(dir))
	}
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// Hear of every message that anybody sends.
func ExampleNode_Messages() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	node, end := begin(ctx, nil)
	defer end()
	messages := node.Messages(ctx, "")
	_, err := node.Send(ctx, wkim.Outgoing{From: "alice", To: wkim.Person("bob"), Payload: wkim.Text("hello")})
	check(err)
	m := <-messages
	fmt.Printf("%s to %s: %s\n", m.From, m.To.ID, m.Text())
	// Output: alice to bob: hello
}

// Read a history page by page, from the newest message back.
func ExampleNode_History() {
	ctx := context.Background()
	node, end := begin(ctx, nil)
	defer end()
	for _, text := range []string{"hello", "again", "bye"} {
		_, err := node.Send(ctx, wkim.Outgoing{From: "alice", To: wkim.Person("bob"), Payload: wkim.Text(text)})
		check(err)
	}
	page := wkim.Range{As: "alice", Limit: 2}
	for {
		messages, err := node.History(ctx, wkim.Person("bob"), page)
		check(err)
		for _, m := range messages {
			fmt.Printf("message %d: %s\n", m.Seq, m.Text())
		}
		if len(messages) == 0 || messages[0].Seq == 1 {
			break
		}
		page.Start = messages[0].Seq - 1
	}
	// Output:
	// message 2: again
	// message 3: bye
	// message 1: hello
}

// Make a group and write to it.
func ExampleNode_Add() {
	ctx := context.Background()
	node, end := begin(ctx, nil)
	defer end()
	climbers := wkim.Group("climbers")
	check(node.SetChannel(ctx, climbers, 0))
	check(node.Add(ctx, climbers, wkim.Subscribers, "alice", "bob"))
	sent, err := node.Send(ctx, wkim.Outgoing{From: "alice", To: climbers, Payload: wkim.Text("Sunday?")})
	check(err)
	members, _, err := node.Members(ctx, climbers, wkim.Subscribers, "", 0)
	check(err)
	fmt.Printf("message %d went to %s and %s\n", sent.Seq, members[0].UID, members[1].UID)
	// Output: message 1 went to alice and bob
}

// Let in only who has a token of yours.
func ExampleNode_SetToken() {
	ctx := context.Background()
	node, end := begin(ctx, map[string]string{"tokenAuthOn": "true"})
	defer end()
	check(node.SetToken(ctx, "alice", "secret", 0))
	// Output:
}

func ExampleNode_Metrics() {
	node, end := begin(context.Background(), nil)
	defer end()
	text, err := node.Metrics(context.Background())
	check(err)
	fmt.Println(strings.HasPrefix(text, "# HELP "))
	// Output: true
}
