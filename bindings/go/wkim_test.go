package wkim_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"wkim"
)

var anyPort = []string{"tcp://127.0.0.1:0"}

func start(t *testing.T) (context.Context, *wkim.Node) { return startWith(t, wkim.Options{}) }

func startWith(t *testing.T, o wkim.Options) (context.Context, *wkim.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	// Most clients of these tests have no token. A test of tokens turns them on.
	config := map[string]string{"tokenAuthOn": "false"}
	for key, value := range o.Config {
		config[key] = value
	}
	o.DataDir, o.Config = t.TempDir(), config
	node, err := open(ctx, t, o)
	must(t, err)
	t.Cleanup(func() { must(t, node.Close()) })
	return ctx, node
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func is(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%v, not %v", got, want)
	}
}

func same(t *testing.T, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%v, not %v", got, want)
	}
}

func texts(messages []*wkim.Message) (all []string) {
	for _, m := range messages {
		all = append(all, m.From+": "+m.Text())
	}
	return all
}

func TestAMessageIsStoredSeenAnsweredAndDeleted(t *testing.T) {
	ctx, node := start(t)
	toBob, all := node.Messages(ctx, "bob"), node.Events(ctx)
	sent, err := node.Send(ctx, wkim.Outgoing{From: "alice", To: wkim.Person("bob"), Payload: wkim.Text("hello 你好"),
		ClientMsgNo: "one"})
	must(t, err)
	same(t, (<-all).(*wkim.Message).ID, sent.ID)
	m := <-toBob
	same(t, []any{m.ID, m.Seq, m.From, m.To, m.Text(), m.ClientMsgNo}, []any{sent.ID, 1, "alice", wkim.Person("bob"), "hello 你好", "one"})
	if age := time.Since(m.Time); age < -time.Minute || age > time.Minute {
		t.Errorf("stored %v ago", age)
	}
	_, err = node.Reply(ctx, m, wkim.Text("good day"))
	must(t, err)
	<-all
	history, err := node.History(ctx, wkim.Person("bob"), wkim.Range{As: "alice"})
	must(t, err)
	same(t, texts(history), []string{"alice: hello 你好", "bob: good day"})
	must(t, node.Delete(ctx, m))
	if err := node.Delete(ctx, m); !errors.Is(err, wkim.ErrNotFound) {
		t.Errorf("deleted twice: %v", err)
	}
	history, err = node.History(ctx, wkim.Person("alice"), wkim.Range{As: "bob", Start: 1, Forward: true})
	must(t, err)
	same(t, texts(history), []string{"bob: good day"})
}

func TestABotDoesNotHearItsReplies(t *testing.T) {
	ctx, node := start(t)
	messages := node.Messages(ctx, "robot")
	for _, kind := range []wkim.ChannelType{1, 1, 3, 3, 6, 6} {
		sent, err := node.Send(ctx, wkim.Outgoing{From: "eve", To: wkim.Channel{ID: "robot", Type: kind},
			Payload: wkim.Text("hi")})
		must(t, err)
		m := <-messages
		same(t, m.ID, sent.ID)
		_, err = node.Reply(ctx, m, wkim.Text("hello"))
		must(t, err)
	}
}

func TestANodeWithoutAnIDJoinsAtItsFirstStart(t *testing.T) {
	options := func(port, key, value string) wkim.Options {
		return wkim.Options{Config: map[string]string{"cluster.addr": "tcp://127.0.0.1:" + port,
			"cluster.joinToken": strings.Repeat("s", 20), "cluster.slotCount": "4", key: value}}
	}
	startWith(t, options("11111", "cluster.nodeId", "1"))
	ctx, node := startWith(t, options("11112", "cluster.seed", "127.0.0.1:11111"))
	_, err := node.Send(ctx, wkim.Outgoing{To: wkim.Person("bob"), Payload: wkim.Text("hi")})
	must(t, err)
}

func TestATopicReachesTheClient(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Listen: anyPort})
	bob := dial(node)
	defer bob.Close()
	same(t, bob.login("bob", ""), 1)
	_, err := node.Send(ctx, wkim.Outgoing{To: wkim.Person("bob"), Payload: wkim.Text("hi"), Topic: "news"})
	must(t, err)
	var frame struct {
		Params struct {
			Topic   string
			Setting struct{ Topic bool }
		}
	}
	must(t, bob.in.Decode(&frame))
	same(t, frame.Params, "{news {true}}")
}

func TestCallsAtOnceGetTheirOwnAnswers(t *testing.T) {
	ctx, node := start(t)
	var all sync.WaitGroup
	ids := make([]int64, 500)
	for i := range ids {
		all.Add(1)
		go func(i int) {
			defer all.Done()
			sent, err := node.Send(ctx, wkim.Outgoing{From: "alice", To: wkim.Person("bob"), Payload: []byte(fmt.Sprint(i))})
			if err != nil {
				t.Error(err)
			}
			ids[i] = sent.ID
		}(i)
	}
	all.Wait()
	history, err := node.History(ctx, wkim.Person("bob"), wkim.Range{As: "alice", Limit: 1000})
	must(t, err)
	same(t, len(history), len(ids))
	for _, m := range history {
		var i int
		_, err := fmt.Sscan(string(m.Payload), &i)
		must(t, err)
		same(t, m.ID, ids[i])
	}
}

func TestABatchHasAResultForEachMessage(t *testing.T) {
	ctx, node := start(t)
	must(t, node.SetChannel(ctx, wkim.Group("closed"), wkim.ChannelBan))
	batch := make([]wkim.Outgoing, 5000)
	for i := range batch {
		batch[i] = wkim.Outgoing{From: "alice", To: wkim.Person("bob"), Payload: []byte(fmt.Sprint(i))}
	}
	long := strings.Repeat("n", 100)
	batch[1].ClientMsgNo, batch[1].Topic = long, "weather"
	batch[7].To, batch[8].To, batch[600].Expire, batch[4999].To = wkim.Group("closed"), wkim.Group(""), -1, wkim.Group("")
	failed := map[int]error{7: wkim.ReasonBan, 8: wkim.ErrInvalid, 600: wkim.ErrInvalid, 4999: wkim.ErrInvalid}
	results, err := node.SendMany(ctx, batch)
	is(t, err, wkim.ReasonBan)
	seq := 0
	for i, r := range results {
		if is(t, r.Err, failed[i]); r.Err == nil {
			seq++
			same(t, r.Seq, seq)
		}
	}
	stored, err := node.History(ctx, wkim.Person("bob"), wkim.Range{As: "alice", Start: 2})
	must(t, err)
	same(t, []any{stored[0].ClientMsgNo, stored[1].ID, stored[1].Topic, string(stored[1].Payload), long},
		[]any{results[0].ClientMsgNo, results[1].ID, "weather", 1, results[1].ClientMsgNo})
	_, err = node.SendMany(ctx, nil)
	must(t, err)
}

func TestABatchEndsWithItsContextOrTheNode(t *testing.T) {
	batch := make([]wkim.Outgoing, 6000)
	for i := range batch {
		batch[i] = wkim.Outgoing{From: "alice", To: wkim.Person("bob")}
	}
	for _, cause := range []error{context.Canceled, wkim.ErrStopped} {
		ctx, node := start(t)
		ctx, cancel := context.WithCancel(ctx)
		go func(messages <-chan *wkim.Message, cause error) {
			if <-messages; cause == wkim.ErrStopped {
				node.Close()
			} else {
				cancel()
			}
		}(node.Messages(ctx, ""), cause)
		results, err := node.SendMany(ctx, batch)
		for err == nil {
			results, err = node.SendMany(ctx, batch)
		}
		for _, r := range results {
			if r.Seq == 0 {
				is(t, r.Err, cause)
			}
		}
	}
}

func TestErrorsHaveACodeAReasonAndAText(t *testing.T) {
	ctx, node := start(t)
	closed := wkim.Group("closed")
	must(t, node.SetChannel(ctx, closed, wkim.ChannelBan))
	_, err := node.Send(ctx, wkim.Outgoing{From: "alice", To: closed, Payload: wkim.Text("hello")})
	if !errors.Is(err, wkim.ErrDenied) || !errors.Is(err, wkim.ReasonBan) || errors.Is(err, wkim.ReasonSendBan) {
		t.Errorf("a banned channel: %v", err)
	}
	_, err = node.Send(ctx, wkim.Outgoing{From: "alice", To: wkim.Group("")})
	var e *wkim.Error
	if !errors.Is(err, wkim.ErrInvalid) || !errors.As(err, &e) || e.Retryable() || len(e.Text) < 10 {
		t.Errorf("a channel without a name: %v", err)
	}
	if e = (&wkim.Error{Code: wkim.ErrDenied, Reason: wkim.ReasonRateLimit}); e.Retryable() || wkim.OutcomeOf(e) != wkim.OutcomeRetry {
		t.Error("a rate limit has the outcome retry, and is not Retryable, as in every release")
	}
	_, err = wkim.Start(ctx, wkim.Options{DataDir: t.TempDir(), Config: map[string]string{"tokenAuthOn": "perhaps"}})
	if !errors.Is(err, wkim.ErrConfig) || !strings.Contains(err.Error(), "perhaps") {
		t.Errorf("a value that makes no sense: %v", err)
	}
}

func TestAContextEndsCallsAndEventsAndDisturbsNoOthers(t *testing.T) {
	ctx, node := start(t)
	short, cancel := context.WithCancel(ctx)
	events, others := node.Events(short), node.Messages(ctx, "bob")
	var all sync.WaitGroup
	for i := 0; i < 50; i++ {
		all.Add(1)
		go func(i int) {
			defer all.Done()
			mine := ctx
			if i%2 == 0 {
				mine = short
			}
			_, err := node.Send(mine, wkim.Outgoing{From: "alice", To: wkim.Person("bob"), Payload: wkim.Text("x")})
			if err != nil && !(mine == short && errors.Is(err, context.Canceled)) {
				t.Error(err)
			}
		}(i)
	}
	<-events
	cancel()
	for range events {
	}
	for i := 0; i < 25; i++ {
		<-others
	}
	all.Wait()
	_, err := node.Send(short, wkim.Outgoing{From: "alice", To: wkim.Person("bob")})
	same(t, err, context.Canceled)
}

func TestALateAnswerReachesNoOtherCall(t *testing.T) {
	ctx, node := start(t)
	ended, cancel := context.WithCancel(ctx)
	cancel()
	all := make([]*wkim.Sending, 500)
	for i := range all {
		node.SendAsync(ctx, wkim.Outgoing{To: wkim.Person("bob")}).Wait(ended)
		all[i] = node.SendAsync(ctx, wkim.Outgoing{To: wkim.Person("bob"), ClientMsgNo: fmt.Sprint(i)})
	}
	for i, sending := range all {
		sent, err := sending.Wait(ctx)
		same(t, []any{sent.ClientMsgNo, sent.Seq, err}, []any{i, 2*i + 2, nil})
	}
}

func TestMembersComeInPages(t *testing.T) {
	ctx, node := start(t)
	group := wkim.Group("climbers")
	must(t, node.SetChannel(ctx, group, 0))
	must(t, node.Add(ctx, group, wkim.Subscribers, "alice", "bob", "carol", "dave"))
	must(t, node.Remove(ctx, group, wkim.Subscribers, "bob"))
	first, next, err := node.Members(ctx, group, wkim.Subscribers, "", 2)
	must(t, err)
	rest, end, err := node.Members(ctx, group, wkim.Subscribers, next, 2)
	must(t, err)
	same(t, []any{first[0].UID, first[1].UID, rest[0].UID, len(rest), end}, []any{"alice", "carol", "dave", 1, ""})
}

func TestCloseEndsEverything(t *testing.T) {
	before := runtime.NumGoroutine()
	ctx, node := startWith(t, wkim.Options{OnLogin: func(context.Context, *wkim.Login) error { return nil }})
	relayed, _ := net.Pipe()
	must(t, node.Attach(ctx, relayed))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	served := make(chan error, 1)
	go func() { served <- node.Serve(ctx, listener) }()
	carol := newClient(net.Dial("tcp", listener.Addr().String()))
	defer carol.Close()
	carol.login("carol", "")
	events, unread := node.Events(ctx), node.Events(ctx)
	ended := make(chan error, 20)
	for i := 0; i < cap(ended); i++ {
		go func() {
			for {
				if _, err := node.Send(ctx, wkim.Outgoing{From: "alice", To: wkim.Person("bob")}); err != nil {
					ended <- err
					return
				}
			}
		}()
	}
	<-events
	<-unread
	must(t, node.Close())
	must(t, <-served)
	for i := 0; i < cap(ended); i++ {
		if err := <-ended; !errors.Is(err, wkim.ErrStopped) {
			t.Errorf("a call of a closed node: %v", err)
		}
	}
	for range events {
	}
	for range node.Messages(ctx, "") {
		t.Error("a closed node has events")
	}
	for runtime.NumGoroutine() > before {
		must(t, ctx.Err())
		runtime.Gosched()
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestCallsAfterCloseFail(t *testing.T) {
	ctx, node := start(t)
	hello := wkim.Outgoing{From: "alice", To: wkim.Person("bob")}
	first := node.SendAsync(ctx, hello)
	must(t, errorOf(node.Send(ctx, hello)))
	must(t, node.Close())
	for i := 0; i < 2; i++ {
		sent, err := first.Wait(ctx)
		same(t, []any{sent.Seq, err}, []any{1, nil})
	}
	conn, _ := net.Pipe()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	for _, err := range []error{errorOf(node.Send(ctx, hello)), errorOf(node.SendAsync(ctx, hello).Wait(ctx)),
		errorOf(node.SendMany(ctx, []wkim.Outgoing{hello})), errorOf(node.Metrics(ctx)),
		errorOf(node.Listen(ctx, anyPort[0])), errorOf(node.Backup(ctx, t.TempDir())), errorOf(node.Unread(ctx, "bob")),
		node.Configure(ctx, "connIdleTime", "1m"), node.ReloadCertificates(ctx), node.Attach(ctx, conn),
		node.Serve(ctx, listener)} {
		is(t, err, wkim.ErrStopped)
	}
}

func TestValuesThatCWouldMisreadAreRefused(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	ctx, node := start(t)
	for word, err := range map[string]error{
		"DataDir":      errorOf(wkim.Start(ctx, wkim.Options{})),
		"NUL":          errorOf(wkim.Start(ctx, wkim.Options{DataDir: "\x00data"})),
		"AdmitTimeout": errorOf(wkim.Start(ctx, wkim.Options{DataDir: t.TempDir(), AdmitTimeout: -1})),
		"Expire":       errorOf(node.Send(ctx, wkim.Outgoing{To: wkim.Person("bob"), Expire: -time.Hour})),
		"Range.As":     errorOf(node.History(ctx, wkim.Person("bob"), wkim.Range{})),
		"limit":        errorOf(node.History(ctx, wkim.Group("g"), wkim.Range{Limit: -1})),
	} {
		if !errors.Is(err, wkim.ErrInvalid) || !strings.Contains(err.Error(), word) {
			t.Errorf("%s: %v", word, err)
		}
	}
}

func allPages[T any](ctx context.Context, t *testing.T, list func(context.Context, string, int) ([]T, string, error)) map[string]int {
	seen := map[string]int{}
	for cursor, more := "", true; more; more = cursor != "" {
		page, next, err := list(ctx, cursor, 2)
		must(t, err)
		for _, one := range page {
			seen[fmt.Sprint(one)]++
		}
		cursor = next
	}
	return seen
}

func TestChannelsUsersMembershipAndUnread(t *testing.T) {
	ctx, node := start(t)
	for _, name := range []string{"a", "b", "c"} {
		must(t, node.SetChannel(ctx, wkim.Group(name), 0))
		must(t, node.SetToken(ctx, name, "secret", 0))
	}
	same(t, allPages(ctx, t, node.Channels), "map[{a 2}:1 {b 2}:1 {c 2}:1]")
	same(t, allPages(ctx, t, node.Users), "map[a:1 b:1 c:1]")
	group := wkim.Group("a")
	must(t, node.Add(ctx, group, wkim.Subscribers, "alice", "bob"))
	for uid, want := range map[string]bool{"bob": true, "eve": false} {
		got, err := node.IsMember(ctx, group, wkim.Subscribers, uid)
		same(t, []any{got, err}, []any{want, nil})
	}
	hello := wkim.Outgoing{From: "alice", To: group, Flags: wkim.FlagRedDot}
	must(t, errorOf(node.SendMany(ctx, []wkim.Outgoing{hello, hello})))
	unread, err := node.Unread(ctx, "bob")
	same(t, []any{unread, err}, []any{wkim.Unread{Messages: 2, Conversations: 1}, nil})
	chats, err := node.Conversations(ctx, "bob")
	must(t, err)
	same(t, []any{len(chats), chats[0].Channel, chats[0].Unread, chats[0].LastSeq}, []any{1, group, 2, 2})
}

func TestLimitsChangeWhileTheNodeRuns(t *testing.T) {
	ctx, node := start(t)
	large := wkim.Outgoing{From: "alice", To: wkim.Person("bob"), Payload: make([]byte, 5000)}
	must(t, errorOf(node.Send(ctx, large)))
	must(t, node.Configure(ctx, "limits.maxPayload", "4096"))
	is(t, errorOf(node.Send(ctx, large)), wkim.ErrTooBig)
	is(t, node.Configure(ctx, "dataDir", "other"), wkim.ErrUnsupported)
}

func TestABackupIsCheckedAndOverwritesNothing(t *testing.T) {
	ctx, node := start(t)
	dir, data := t.TempDir(), t.TempDir()+"/data"
	is(t, errorOf(wkim.CheckBackup(ctx, dir)), wkim.ErrNotFound)
	made, err := node.Backup(ctx, dir)
	must(t, err)
	checked, err := wkim.CheckBackup(ctx, dir)
	same(t, []any{checked, err, made.Slots > 0}, []any{made, nil, true})
	is(t, errorOf(node.Backup(ctx, dir)), wkim.ErrExists)
	must(t, errorOf(wkim.Restore(ctx, dir, data)))
	is(t, errorOf(wkim.Restore(ctx, dir, data)), wkim.ErrExists)
	must(t, errorOf(wkim.RestoreSkipping(ctx, dir, data+"2", 10)))
	restored, err := node.Restore(ctx, dir, 10)
	same(t, []any{restored, err}, []any{made, nil})
}

func TestAStartEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	dir := t.TempDir()
	_, err := wkim.Start(ctx, wkim.Options{DataDir: dir})
	same(t, err, context.Canceled)
	node, err := wkim.Start(context.Background(), wkim.Options{DataDir: dir})
	must(t, err)
	must(t, node.Close())
}

// lines keeps what a logger writes.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func (l lines) await(ctx context.Context, t *testing.T, pattern string) {
	t.Helper()
	for line := ""; !regexp.MustCompile(pattern).MatchString(line); {
		select {
		case line = <-l:
		case <-ctx.Done():
			t.Fatalf("the log lacks %s", pattern)
		}
	}
}

func TestTheLogGetsWarningsOfTheNode(t *testing.T) {
	logged := make(lines, 100)
	node, err := wkim.Start(context.Background(), wkim.Options{DataDir: t.TempDir(), Log: log.New(logged, "", 0),
		Config: map[string]string{"limits.maxConnectionsPerIp": "1", "proxyProtocol.trusted": ""}})
	must(t, err)
	defer node.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	go node.Serve(context.Background(), listener)
	for i := 0; i < 2; i++ {
		client, err := net.Dial("tcp", listener.Addr().String())
		must(t, err)
		defer client.Close()
	}
	if line := <-logged; !strings.HasPrefix(line, "wkim: warning: node limit_reached scope=ip remote=127.0.0.1:") {
		t.Error(line)
	}
}

func TestEventsOfAReaderThatGaveUpAreCounted(t *testing.T) {
	logged := make(lines, 100)
	ctx, node := startWith(t, wkim.Options{Log: log.New(logged, "", 0)})
	short, cancel := context.WithCancel(ctx)
	defer cancel()
	messages := node.Messages(short, "")
	batch := make([]wkim.Outgoing, 200)
	for i := range batch {
		batch[i].To = wkim.Person("bob")
	}
	must(t, errorOf(node.SendMany(ctx, batch)))
	cancel()
	left := len(batch)
	for range messages {
		left--
	}
	must(t, node.Close())
	logged.await(ctx, t, fmt.Sprintf(" %d events were dropped", left))
}

func TestEventsOutliveTheNodeAndUnreadOnesAreCounted(t *testing.T) {
	logged := make(lines, 100)
	ctx, node := startWith(t, wkim.Options{Log: log.New(logged, "", 0)})
	short, cancel := context.WithCancel(ctx)
	defer cancel()
	first, second := node.Messages(ctx, ""), node.Messages(ctx, "bob")
	node.Events(short)
	batch := make([]wkim.Outgoing, 2000)
	for i := range batch {
		batch[i].To = wkim.Person("bob")
	}
	must(t, errorOf(node.SendMany(ctx, batch)))
	must(t, node.Close())
	for _, messages := range []<-chan *wkim.Message{first, second} {
		seq := 0
		for m := range messages {
			seq++
			same(t, m.Seq, seq)
		}
		same(t, seq, len(batch))
	}
	cancel()
	logged.await(ctx, t, "2000 events were dropped")
}

func TestTypeZeroIsAPersonInAllCalls(t *testing.T) {
	ctx, node := start(t)
	bob := wkim.Channel{ID: "bob"}
	must(t, errorOf(node.Send(ctx, wkim.Outgoing{From: "alice", To: bob})))
	history, err := node.History(ctx, bob, wkim.Range{As: "alice"})
	same(t, []any{len(history), err}, []any{1, nil})
}

func TestHistoryIsNotCutByTheSizeOfAPage(t *testing.T) {
	ctx, node := start(t)
	for i := 0; i < 60; i++ {
		must(t, errorOf(node.Send(ctx, wkim.Outgoing{To: wkim.Group("g"), Payload: make([]byte, 700000)})))
	}
	for r, want := range map[wkim.Range][2]int{{}: {1, 60}, {Limit: 55, Forward: true}: {6, 55},
		{Start: 2, Limit: 55, Forward: true}: {2, 55}, {Start: 58, End: 3}: {4, 55}} {
		history, err := node.History(ctx, wkim.Group("g"), r)
		same(t, []any{len(history), err}, []any{want[1], nil})
		for i, m := range history {
			same(t, m.Seq, want[0]+i)
		}
	}
}

func TestACommandIsDeleted(t *testing.T) {
	ctx, node := start(t)
	messages := node.Messages(ctx, "")
	for _, to := range []wkim.Channel{wkim.Person("bob"), wkim.Group("g")} {
		must(t, errorOf(node.Send(ctx, wkim.Outgoing{From: "alice", To: to, Flags: wkim.FlagSyncOnce})))
		must(t, node.Delete(ctx, <-messages))
	}
}

func TestTextIsNotEscapedForHTML(t *testing.T) {
	same(t, string(wkim.Text("a<b&\n")), `{"type":1,"content":"a<b&\n"}`)
}

func TestErrorsAreThoseOfTheLibrary(t *testing.T) {
	source, err := os.ReadFile("errors.go")
	must(t, err)
	for _, header := range []string{"error.h", "types.h"} {
		content, err := os.ReadFile("../../include/wkim/" + header)
		must(t, err)
		names := regexp.MustCompile(`(?m)^ +(WKIM_(?:E|REASON_)\w+) = `).FindAllSubmatch(content, -1)
		if len(names) < 20 {
			t.Fatalf("%s has %d codes", header, len(names))
		}
		for _, name := range names {
			if !regexp.MustCompile(`C\.` + string(name[1]) + `\b`).Match(source) {
				t.Errorf("errors.go lacks %s", name[1])
			}
		}
	}
}
