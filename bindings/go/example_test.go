package wkim_test

import (
	"context"
	"crypto/subtle"
	"fmt"
	"log"
	"os"
	"strings"

	"wkim"
)

// begin starts a node in a folder that goes away.
func begin(ctx context.Context, o wkim.Options) (node *wkim.Node, end func()) {
	dir, err := os.MkdirTemp("", "wkim")
	check(err)
	o.DataDir = dir
	node, err = wkim.Start(ctx, o)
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

// A node inside a program, with ports for apps and browsers.  dial plays an app; reason 1 is success.
func Example_embed() {
	dir, err := os.MkdirTemp("", "wkim")
	check(err)
	defer os.RemoveAll(dir)
	node, err := wkim.Start(context.Background(), wkim.Options{DataDir: dir,
		Listen: []string{"tcp://127.0.0.1:0", "ws://127.0.0.1:0"}})
	check(err)
	defer node.Close()
	check(node.SetToken(context.Background(), "alice", "secret", 0))
	fmt.Println("without a token: reason", dial(node).login("alice", ""))
	fmt.Println("alice logs in: reason", dial(node).login("alice", "secret"))
	// Output:
	// without a token: reason 2
	// alice logs in: reason 1
}

// Send one message, then several at once.
func Example_send() {
	ctx := context.Background()
	node, end := begin(ctx, wkim.Options{})
	defer end()
	parcel := wkim.Outgoing{From: "shop", To: wkim.Person("bob"), Payload: wkim.Text("Your parcel is on its way.")}
	sent, err := node.Send(ctx, parcel)
	check(err)
	more, err := node.SendMany(ctx, []wkim.Outgoing{parcel, parcel})
	check(err)
	fmt.Println("stored as numbers", sent.Seq, more[0].Seq, more[1].Seq)
	// Output: stored as numbers 1 2 3
}

// Hear of every message that anybody sends.
func Example_receive() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	node, end := begin(ctx, wkim.Options{})
	defer end()
	messages := node.Messages(ctx, "")
	_, err := node.Send(ctx, wkim.Outgoing{From: "alice", To: wkim.Person("bob"), Payload: wkim.Text("hello")})
	check(err)
	m := <-messages
	fmt.Printf("%s to %s: %s\n", m.From, m.To.ID, m.Text())
	// Output: alice to bob: hello
}

// Read a history page by page, from the newest message back.
func Example_history() {
	ctx := context.Background()
	node, end := begin(ctx, wkim.Options{})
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
func Example_group() {
	ctx := context.Background()
	node, end := begin(ctx, wkim.Options{})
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

// Your program decides who may log in.
func Example_authentication() {
	tokens := map[string]string{"alice": "secret"}
	node, end := begin(context.Background(), wkim.Options{Listen: []string{"tcp://127.0.0.1:0"},
		Config: map[string]string{"tokenAuthOn": "false"}, // OnLogin checks the tokens in place of the node
		OnLogin: func(ctx context.Context, l *wkim.Login) error {
			token, known := tokens[l.UID] // or ask your database, with ctx
			if !known || subtle.ConstantTimeCompare([]byte(token), []byte(l.Token)) != 1 {
				return wkim.ReasonAuthFail
			}
			return nil
		}})
	defer end()
	fmt.Println("a guess: reason", dial(node).login("alice", "guess"))
	fmt.Println("her token: reason", dial(node).login("alice", "secret"))
	// Output:
	// a guess: reason 2
	// her token: reason 1
}

// Refuse or change messages of clients before they are stored or delivered.
func Example_moderation() {
	ctx := context.Background()
	node, end := begin(ctx, wkim.Options{Listen: []string{"tcp://127.0.0.1:0"},
		OnSend: func(ctx context.Context, d *wkim.Draft) error {
			switch text := d.Text(); {
			case strings.Contains(text, "casino"):
				return wkim.ReasonNotAllowSend
			case strings.Contains(text, "darn"):
				d.Payload = wkim.Text(strings.ReplaceAll(text, "darn", "****"))
			}
			return nil
		}})
	defer end()
	check(node.SetToken(ctx, "alice", "secret", 0))
	stored, alice := node.Messages(ctx, ""), dial(node)
	alice.login("alice", "secret")
	fmt.Println("reasons:", alice.say("bob", "to the casino"), alice.say("bob", "darn rain"))
	fmt.Println("stored:", (<-stored).Text())
	// Output:
	// reasons: 11 1
	// stored: **** rain
}

// Answer everything that is written to the user "robot".
func Example_bot() {
	ctx := context.Background()
	node, end := begin(ctx, wkim.Options{Listen: []string{"tcp://127.0.0.1:0"}})
	defer end()
	go wkim.Handle(node, node.Messages(ctx, "robot"), func(m *wkim.Message) {
		if _, err := node.Reply(ctx, m, wkim.Text("You said: "+m.Text())); err != nil {
			log.Print(err)
		}
	})
	check(node.SetToken(ctx, "alice", "secret", 0))
	alice := dial(node)
	alice.login("alice", "secret")
	alice.say("robot", "hello")
	fmt.Println(alice.hear())
	// Output: You said: hello
}

// The figures of a node, as Prometheus reads them.
func Example_metrics() {
	ctx := context.Background()
	node, end := begin(ctx, wkim.Options{})
	defer end()
	text, err := node.Metrics(ctx)
	check(err)
	fmt.Println(strings.HasPrefix(text, "# HELP "))
	// Output: true
}

// Save a node while it runs, and start another one from the backup.
func Example_backup() {
	ctx := context.Background()
	node, end := begin(ctx, wkim.Options{})
	defer end()
	dir, err := os.MkdirTemp("", "wkim")
	check(err)
	defer os.RemoveAll(dir)
	_, err = node.Send(ctx, wkim.Outgoing{From: "alice", To: wkim.Person("bob"), Payload: wkim.Text("keep this")})
	check(err)
	_, err = node.Backup(ctx, dir+"/saved")
	check(err)

	_, err = wkim.Restore(ctx, dir+"/saved", dir+"/restored")
	check(err)
	restored, err := wkim.Start(ctx, wkim.Options{DataDir: dir + "/restored"})
	check(err)
	defer restored.Close()
	messages, err := restored.History(ctx, wkim.Person("bob"), wkim.Range{As: "alice"})
	check(err)
	fmt.Println(messages[0].Text())
	// Output: keep this
}
