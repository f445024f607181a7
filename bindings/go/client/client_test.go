package client_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"wkim/client"
)

func ok[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var portsTried atomic.Int32

// freeAddress stays below the ports that the kernel hands out, and gives none twice.
func freeAddress() string {
	for portsTried.Load() < 1000 {
		listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 26000+portsTried.Add(1)))
		if err == nil {
			_ = listener.Close()
			return listener.Addr().String()
		}
	}
	panic("no free port")
}

type server struct {
	*testing.T
	dir, ws, api, clientAPI string
}

// start returns a function that kills the server.
func (s server) start(variables ...string) func() {
	process := exec.Command(ok(filepath.Abs("../../../build/wkim-server")))
	process.Dir = s.dir
	process.Env = []string{"WK_ROOTDIR=" + s.dir, "WK_ADDR=tcp://127.0.0.1:0", "WK_WSADDR=" + s.ws, "WK_HTTPADDR=" + s.api,
		"WK_MANAGER_ON=false", "WK_DEMO_ON=false", "WK_TOKENAUTHON=true", "WK_CLUSTER_SLOTCOUNT=4",
		"WK_HTTPOPEN=true", "WK_CLIENTAPI_STREAMS=true", "WK_CLIENTAPI_ADDR=" + s.clientAPI}
	process.Env = append(process.Env, variables...)
	ok(0, process.Start())
	kill := func() { _, _ = process.Process.Kill(), process.Wait() }
	s.Cleanup(kill)
	s.await("GET", "/health", "", "")
	return kill
}

// await repeats a request until it succeeds with a response that contains want.
func (s server) await(method, path, body, want string) {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		response, err := http.DefaultClient.Do(ok(http.NewRequest(method, "http://"+s.api+path, strings.NewReader(body))))
		if err != nil {
			continue
		}
		text := ok(io.ReadAll(response.Body))
		if response.Body.Close(); response.StatusCode == 200 && strings.Contains(string(text), want) {
			return
		}
	}
	s.Fatal(path, "did not succeed")
}

func TestTheFramesOfEasySdkGiveTheSameMessages(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	s := server{t, t.TempDir(), "ws://" + freeAddress(), freeAddress(), freeAddress()}
	s.start("WK_COMPAT=easySdk", "WK_PROTO_NAMEDSYSTEMSENDER=true")
	s.await("POST", "/user/token", `{"uid": "bob", "token": "t"}`, "")
	bob := ok(client.Dial(ctx, client.Options{URLs: []string{s.ws}, UID: "bob", Token: "t"}))
	defer bob.Close()
	for _, payload := range []string{"{\"a\": 1.0,\n \"b\": \"<好>\"}", "[1]", "\xff"} {
		coded := base64.StdEncoding.EncodeToString([]byte(payload))
		s.await("POST", "/message/send", fmt.Sprintf(`{"from_uid": "____system", "channel_id": "bob", "channel_type": 1, "payload": %q}`, coded), "")
		if m := ok(bob.Receive(ctx)); string(m.Payload) != payload || m.Channel != client.Person("") || m.From != "" {
			t.Fatalf("received %+v", m)
		}
	}
	s.await("POST", "/channel", `{"channel_id": "team", "channel_type": 2, "subscribers": ["ann"]}`, "")
	_, err := bob.Send(ctx, client.Outgoing{Channel: client.Group("team"), Payload: client.Text("hi")})
	if !errors.Is(err, client.ReasonNotSubscriber) {
		t.Fatal(err)
	}
}

func TestClientsChatReconnectAndEnd(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	s := server{t, t.TempDir(), "ws://" + freeAddress(), freeAddress(), freeAddress()}
	kill, logins := s.start(), make(chan bool, 9)
	dial := func(uid string) *client.Client {
		s.await("POST", "/user/token", fmt.Sprintf(`{"uid": %q, "token": "t"}`, uid), "")
		return ok(client.Dial(ctx, client.Options{URLs: []string{s.ws}, UID: uid, Token: "t",
			OnConnect: func() { logins <- true }}))
	}
	failsWith := func(want error) func(any, error) {
		return func(_ any, err error) {
			if !errors.Is(err, want) {
				t.Fatalf("%v, not %v", err, want)
			}
		}
	}
	ann, bob := dial("ann"), dial("bob")
	failsWith(client.ReasonAuthFail)(client.Dial(ctx, client.Options{URLs: []string{s.ws}, UID: "ann", Token: "guess"}))
	sent := ok(ann.Send(ctx, client.Outgoing{Channel: client.Person("bob"), Payload: client.Text("你好")}))
	m := ok(bob.Receive(ctx))
	if m.ID != sent.ID || m.Channel != client.Person("ann") || m.Text() != "你好" {
		t.Fatalf("received %+v", m)
	}
	s.await("GET", "/varz", "", `"retry_queue":0`)
	s.await("POST", "/channel", `{"channel_id": "team", "channel_type": 2, "subscribers": ["bob"]}`, "")
	toTeam := client.Outgoing{Channel: client.Group("team"), Payload: client.Text("hi")}
	failsWith(client.ReasonNotSubscriber)(ann.Send(ctx, toTeam))

	kill()
	stored := make(chan client.Sent)
	go func() { stored <- ok(bob.Send(ctx, toTeam)) }()
	s.start()
	for i := 0; i < 4; i++ {
		<-logins
	}
	ok(bob.Reply(ctx, m, client.Text("back")))
	if seq, text := (<-stored).Seq, ok(ann.Receive(ctx)).Text(); seq != 1 || text != "back" {
		t.Fatal(seq, text)
	}
	ok(bob.SendTopic(ctx, client.Outgoing{Channel: m.Channel, Payload: client.Text("aside")}, client.ThreadTopic(m.Seq)))
	if topic := ok(ann.Receive(ctx)).Topic; topic != "re:1" {
		t.Fatal(topic)
	}

	s.await("POST", "/user/device_quit", `{"uid": "bob", "device_flag": 0}`, "")
	failsWith(client.ReasonKick)(bob.Receive(ctx))
	ok(0, ann.Close())
	failsWith(client.ErrClosed)(ann.Receive(ctx))
}

func TestWhatAReconnectMissesIsFetchedOrReported(t *testing.T) {
	const noAPI, wrongAPI = "WK_CLIENTAPI_ADDR=", "WK_FILES_PUBLICURL=http://API/wrong"
	for name, c := range map[string]struct {
		before, after string
		ignore        bool
		want          []string
	}{
		"fetched":         {want: []string{"missed", "live"}},
		"ignored":         {ignore: true, want: []string{"live"}},
		"no API":          {before: noAPI, after: noAPI, want: []string{"gap", "live"}},
		"never worked":    {before: wrongAPI, want: []string{"gap", "live"}},
		"no longer works": {after: wrongAPI, want: []string{"gap", "live"}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
			defer cancel()
			s := server{t, t.TempDir(), "ws://" + freeAddress(), freeAddress(), freeAddress()}
			start := func(variable string) func() {
				return s.start(strings.Fields(strings.Replace(variable, "//API", "//"+s.clientAPI, 1))...)
			}
			say := func(text string) {
				s.await("POST", "/message/send", fmt.Sprintf(`{"from_uid": "ann", "channel_id": "bot", "channel_type": 1, "payload": %q}`,
					base64.StdEncoding.EncodeToString(client.Text(text))), "")
			}
			kill, logins := start(c.before), make(chan bool, 9)
			s.await("POST", "/user/token", `{"uid": "bot", "token": "t"}`, "")
			var offline sync.Mutex
			var tokens atomic.Int32
			bot := ok(client.Dial(ctx, client.Options{URLs: []string{s.ws}, UID: "bot", IgnoreGaps: c.ignore,
				OnConnect: func() { logins <- true },
				TokenFunc: func(context.Context) (string, error) {
					offline.Lock()
					defer offline.Unlock()
					tokens.Add(1)
					return "t", nil
				}}))
			defer bot.Close()
			if tokens.Load() != 1 {
				t.Fatal("a token was taken that no login needed")
			}
			offline.Lock()
			kill()
			start(c.after)
			say("missed")
			offline.Unlock()
			for i := 0; i < 2; i++ {
				select {
				case <-logins:
				case <-ctx.Done():
					t.Fatal("no login")
				}
			}
			say("live")
			for _, want := range c.want {
				got := "gap"
				if m, err := bot.Receive(ctx); !errors.Is(err, client.ErrGap) {
					got = ok(m, err).Text()
				}
				if got != want {
					t.Fatalf("%q, not %q", got, want)
				}
			}
		})
	}
}

func TestABotAnswersTheSystemAndCatchesUp(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	s := server{t, t.TempDir(), "ws://" + freeAddress(), freeAddress(), freeAddress()}
	kill := s.start()
	say := func(from string, to client.Channel, text string) {
		s.await("POST", "/message/send", fmt.Sprintf(`{"from_uid": %q, "channel_id": %q, "channel_type": %d, "payload": %q}`,
			from, to.ID, to.Type, base64.StdEncoding.EncodeToString(client.Text(text))), "")
	}
	me, team := client.Person("bot"), client.Group("team")
	s.await("POST", "/user/token", `{"uid": "bot", "token": "t"}`, "")
	s.await("POST", "/channel", `{"channel_id": "team", "channel_type": 2, "subscribers": ["ann"]}`, "")
	say("ann", me, "before the first login")
	say("ann", team, "before the join")
	var offline sync.Mutex
	options := client.Options{URLs: []string{s.ws}, UID: "bot", TokenFunc: func(context.Context) (string, error) {
		offline.Lock()
		defer offline.Unlock()
		return "t", nil
	}}
	if _, err := client.DialWithCatchUp(ctx, options, "http://"+s.clientAPI+"/wrong"); !strings.Contains(fmt.Sprint(err), "404") {
		t.Fatal(err)
	}
	bot := ok(client.DialWithCatchUp(ctx, options, "http://"+s.clientAPI))
	defer bot.Close()
	say("", me, "notice")
	if sent := ok(bot.Reply(ctx, ok(bot.Receive(ctx)), client.Text("noted"))); sent.Seq != 2 {
		t.Fatal(sent)
	}

	offline.Lock()
	kill()
	s.start()
	s.await("POST", "/channel/subscriber_add", `{"channel_id": "team", "channel_type": 2, "subscribers": ["bot"]}`, "")
	want := map[string][]string{"": {"missed"}, "team": {"missed"}, "cat": {"missed"}}
	say("", me, "missed")
	say("ann", team, "missed")
	say("cat", me, "missed")
	for i := 0; i < 300; i++ {
		if i == 210 { // more than a page; the rest races with the catch-up
			offline.Unlock()
		}
		say("ann", me, fmt.Sprint(i))
		want["ann"] = append(want["ann"], fmt.Sprint(i))
	}
	got := map[string][]string{}
	for i := 0; i < 303; i++ {
		m := ok(bot.Receive(ctx))
		got[m.Channel.ID] = append(got[m.Channel.ID], m.Text())
	}
	say("ann", me, "end")
	if last := ok(bot.Receive(ctx)).Text(); last != "end" || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatal(last, got)
	}
}
