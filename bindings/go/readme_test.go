package wkim_test

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"wkim"
)

func TestClientsComeWriteAndGo(t *testing.T) {
	say := os.Getenv("SAY")
	if say == "" {
		t.Skip("sh bindings/go/test.sh runs this one")
	}
	ctx, node := start(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	go node.Serve(ctx, listener)
	events := node.Events(ctx)
	client := exec.CommandContext(ctx, say, listener.Addr().String(), "alice", "bob", "hello")
	must(t, client.Start())
	came := (<-events).(*wkim.Presence)
	same(t, *came, wkim.Presence{UID: "alice", Online: true, Connections: 1})
	m := (<-events).(*wkim.Message)
	same(t, []any{m.From, m.To, m.Text()}, []any{"alice", wkim.Person("bob"), "hello"})
	_, err = node.Reply(ctx, m, wkim.Text("good day"))
	must(t, err)
	must(t, client.Wait())
	for event := range events {
		if went, ok := event.(*wkim.Presence); ok {
			same(t, *went, wkim.Presence{UID: "alice"})
			return
		}
	}
	t.Error("alice did not go")
}

// The robot of README.md, made as the page says, talks with the published JavaScript and Go SDKs.
func TestTheRobotOfTheReadmeAnswersAPublishedSDK(t *testing.T) {
	say := os.Getenv("SAY")
	if say == "" {
		t.Skip("sh bindings/go/test.sh runs this one")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	page, err := os.ReadFile("README.md")
	must(t, err)
	program := regexp.MustCompile("(?s)```go\n(.*?)```").FindSubmatch(page)[1]
	if n := strings.Count(string(program), "\n"); n > 30 {
		t.Errorf("the robot has %d lines", n)
	}
	clone, err := filepath.Abs("../..")
	must(t, err)
	commands := regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(string(page))[1]

	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "main.go"), program, 0o644))
	build := exec.CommandContext(ctx, "sh", "-ec", strings.Replace(commands, "CLONE", clone, 1))
	build.Dir, build.Env = dir, append(os.Environ(), "GOEXPERIMENT=")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	robot := exec.CommandContext(ctx, filepath.Join(dir, "robot"))
	robot.Dir, robot.Stdout, robot.Stderr = dir, os.Stdout, os.Stderr
	must(t, robot.Start())
	defer robot.Wait()
	defer robot.Process.Kill()
	for {
		conn, err := net.Dial("tcp", "127.0.0.1:5200")
		if err == nil {
			conn.Close()
			break
		}
		must(t, ctx.Err())
		time.Sleep(10 * time.Millisecond)
	}
	for _, port := range []string{"5100", "5200"} { // a listener on all interfaces would answer at this address too
		is(t, errorOf(net.Dial("tcp", "127.0.0.2:"+port)), syscall.ECONNREFUSED)
	}
	said, err := exec.CommandContext(ctx, "node", "../../test/sdk/say.mjs", "ws://127.0.0.1:5200", "alice", "robot",
		"hello", "to the casino", "bye").CombinedOutput()
	same(t, []any{string(said), err}, []any{"You said: hello\nrefused with reason 11\nYou said: bye\n", nil})
	said, err = exec.CommandContext(ctx, say, "127.0.0.1:5100", "bob", "robot", "hello").CombinedOutput()
	same(t, []any{string(said), err}, []any{"You said: hello\n", nil})
}
