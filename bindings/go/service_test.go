package wkim_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"wkim"
)

// serviceOptions writes a wk.yaml with these lines, and picks free loopback ports.
func serviceOptions(t *testing.T, yaml string) wkim.ServiceOptions {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/wk.yaml", []byte(yaml), 0o600))
	return wkim.ServiceOptions{ConfigFile: dir + "/wk.yaml", Options: wkim.Options{Log: silent, Config: map[string]string{
		"rootDir": dir, "addr": "tcp://" + freeAddress(), "wsAddr": "ws://" + freeAddress(), "httpAddr": freeAddress(),
		"cluster.addr": "tcp://" + freeAddress(), "manager.on": "false", "demo.on": "false", "external.ip": "127.0.0.1"}}}
}

func startService(t *testing.T, o wkim.ServiceOptions) (context.Context, *wkim.Service) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	service, err := wkim.StartService(ctx, o)
	must(t, err)
	t.Cleanup(func() { must(t, service.Close()) })
	return ctx, service
}

func dialService(o wkim.ServiceOptions) (net.Conn, error) {
	return net.Dial("tcp", strings.TrimPrefix(o.Config["addr"], "tcp://"))
}

func TestServiceRunsHTTPAndWebhooksAndReloads(t *testing.T) {
	posted := make(chan string, 99)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		posted <- string(ok(io.ReadAll(r.Body)))
	}))
	defer receiver.Close()
	t.Setenv("WK_WEBHOOK_HTTPADDR", receiver.URL)
	o := serviceOptions(t, "webhook: {focusEvents: [msg.notify]}")
	o.Environment = true
	ctx, service := startService(t, o)
	messages := service.Messages(ctx, "bob")
	request := ok(http.NewRequestWithContext(ctx, http.MethodPost, "http://"+o.Config["httpAddr"]+"/message/send",
		strings.NewReader(`{"from_uid":"ann","channel_id":"bob","channel_type":1,"payload":"aGk="}`)))
	request.Header.Set("token", ok(service.Token()))
	ok(http.DefaultClient.Do(request)).Body.Close()
	same(t, string(receive(t, messages).Payload), "hi")
	same(t, strings.Contains(receive(t, posted), "aGk="), true)

	must(t, os.WriteFile(o.ConfigFile, []byte("connIdleTime: soon"), 0o600))
	is(t, service.Reload(ctx), wkim.ErrConfig)
	must(t, os.WriteFile(o.ConfigFile, []byte("limits: {maxPayload: 2048}"), 0o600))
	must(t, service.Reload(ctx))
	is(t, errorOf(service.Send(ctx, wkim.Outgoing{To: room, Payload: make([]byte, 4096)})), wkim.ErrTooBig)

	must(t, service.CloseListeners(ctx))
	same(t, []bool{errorOf(dialService(o)) != nil, service.Ready()}, "[true true]")
	must(t, service.CheckReady(ctx))
	must(t, service.Node.Close())
	is(t, service.CheckReady(ctx), wkim.ErrStopped)
	same(t, []bool{errorOf(net.Dial("tcp", o.Config["httpAddr"])) != nil, service.Ready()}, "[true false]")
	is(t, service.Reload(ctx), wkim.ErrStopped)
	is(t, errorOf(service.Cluster(ctx)), wkim.ErrStopped)
}

func TestServiceSearches(t *testing.T) {
	ctx, service := startService(t, serviceOptions(t, "search: {on: true}"))
	request := map[string]any{"uid": "bob", "limit": 7}
	same(t, strings.Contains(string(ok(service.Search(ctx, wkim.ScopeUser, request))), `"limit":7`), true)
	is(t, errorOf(service.Search(ctx, wkim.ScopeChannels, request)), wkim.ErrInvalid)
}

func TestFailedServiceStartNamesTheCause(t *testing.T) {
	ctx := context.Background()
	_, err := wkim.StartService(ctx, serviceOptions(t, "connIdleTime: soon\ntokenAuthOn: perhaps"))
	is(t, err, wkim.ErrConfig)
	same(t, strings.Contains(err.Error(), "soon") && strings.Contains(err.Error(), "perhaps"), true)

	o := serviceOptions(t, "")
	o.AdmitTimeout = -1
	is(t, errorOf(wkim.StartService(ctx, o)), wkim.ErrInvalid)

	lonely := serviceOptions(t, clusterYAML)
	lonely.Discover = func(context.Context) ([]wkim.Peer, error) { return nil, errors.New("no registry") }
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	is(t, errorOf(wkim.StartService(ctx, lonely)), context.DeadlineExceeded)
}

const clusterYAML = "cluster: {joinToken: ssssssssssssssssssss, slotCount: 4, slotReplicaCount: 1}"

func TestServiceJoinsByDiscoveryAndIsDrained(t *testing.T) {
	a, b := serviceOptions(t, clusterYAML), serviceOptions(t, clusterYAML)
	a.Config["cluster.nodeId"] = "1"
	b.Discover = func(context.Context) ([]wkim.Peer, error) {
		return []wkim.Peer{{Address: strings.TrimPrefix(a.Config["cluster.addr"], "tcp://")}}, nil
	}
	b.OnLogin = func(context.Context, *wkim.Login) error { return wkim.ReasonBan }
	ctx, first := startService(t, a)
	_, second := startService(t, b)
	client := newClient(dialService(b))
	defer client.Close()
	same(t, client.login("ann", ""), int(wkim.ReasonBan))
	provider := ok(second.DiscoveryProviders(ctx))[0]
	same(t, []any{provider.Name, provider.Addresses}, "[application 1]")
	must(t, second.RefreshDiscovery(ctx))
	eventually(t, func() bool { return ok(second.DiscoveryProviders(ctx))[0].Lookups > provider.Lookups })
	same(t, ok(first.FeatureLevel(ctx)), 10)

	say(ctx, second.Node, "", room, "kept")
	id := ok(second.Cluster(ctx)).Self
	stateIs := func(state string) func() bool {
		return func() bool { return ok(first.Cluster(ctx)).Nodes[1].State == state }
	}
	eventually(t, stateIs("active"))
	must(t, second.SetReplicas(ctx, 3))
	eventually(t, func() bool { return ok(first.Replication(ctx)) == wkim.Replication{Count: 3, PerSlot: 2} })
	same(t, first.RemoveNode(ctx, id) != nil, true)
	must(t, second.DrainNode(ctx, id))
	eventually(t, stateIs("leaving"))
	must(t, first.CancelDrain(ctx, id))
	eventually(t, stateIs("active"))
	must(t, first.DrainNode(ctx, id))
	eventually(t, func() bool { return first.RemoveNode(ctx, id) == nil })
	same(t, ok(first.LastMessage(ctx, room, "")).Text(), "kept")
	same(t, ok(first.SlotHealth(ctx))[3].State, wkim.SlotServing)
}
