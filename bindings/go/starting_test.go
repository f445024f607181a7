package wkim_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"wkim"
)

// starter is a start of a node or of a service, behind one type.
type starter struct {
	Node, Wait func(context.Context) (*wkim.Node, error)
	Close      func() error
}

// forNodeAndService runs a test with both kinds of start. Its begin takes a data directory and keys.
func forNodeAndService(t *testing.T, test func(context.Context, *testing.T, func(context.Context, string, map[string]string) starter)) {
	for _, kind := range []string{"node", "service"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			test(ctx, t, func(ctx context.Context, dir string, keys map[string]string) (s starter) {
				o := serviceOptions(t, "")
				if o.DataDir = dir; kind == "node" {
					o.Config, o.Listen = map[string]string{}, anyPort
				}
				maps.Copy(o.Config, keys)
				if kind == "node" {
					starting := wkim.StartAsync(ctx, o.Options)
					s = starter{starting.Node, starting.Wait, starting.Close}
				} else {
					starting := wkim.StartServiceAsync(ctx, o)
					s = starter{starting.Node, func(ctx context.Context) (*wkim.Node, error) {
						service, err := starting.Wait(ctx)
						if err != nil {
							return nil, err
						}
						return service.Node, nil
					}, starting.Close}
				}
				t.Cleanup(func() { must(t, s.Close()) })
				return s
			})
		})
	}
}

func memberKeys(id int, addresses ...string) map[string]string {
	nodes := "1@" + addresses[0]
	for i, address := range addresses[1:] {
		nodes += fmt.Sprintf(",%d@%s", i+2, address)
	}
	return map[string]string{"cluster.slotCount": "4", "cluster.nodeId": fmt.Sprint(id),
		"cluster.addr": "tcp://" + addresses[id-1], "cluster.serverAddr": addresses[id-1], "cluster.initNodes": nodes,
		"cluster.joinToken": "test-join-token"}
}

func TestProceedEndsTheWaitOfAHeldNode(t *testing.T) {
	forNodeAndService(t, func(ctx context.Context, t *testing.T, begin func(context.Context, string, map[string]string) starter) {
		addresses := []string{freeAddress(), freeAddress(), freeAddress()}
		first, second := begin(ctx, t.TempDir(), memberKeys(1, addresses...)), begin(ctx, t.TempDir(), memberKeys(2, addresses...))
		held := ok(first.Node(ctx))
		eventually(t, func() bool { return len(ok(held.Cluster(ctx)).Waits) > 0 })
		short, cancel := context.WithTimeout(ctx, time.Millisecond)
		defer cancel()
		is(t, errorOf(first.Wait(short)), context.DeadlineExceeded)
		same(t, held.Ready(), false)

		eventually(t, func() bool { return held.Proceed(ctx) == nil })
		node := ok(first.Wait(ctx))
		ok(second.Wait(ctx))
		same(t, []bool{node == held, len(node.Addresses()) > 0}, "[true true]")
		same(t, say(ctx, node, "ann", wkim.Person("bob"), "hello").Seq, 1)
		must(t, first.Close())
		is(t, errorOf(node.Cluster(ctx)), wkim.ErrStopped)
	})
}

func TestProceedGivesUpAClusterThatHasLostItsData(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	addresses, roots := []string{freeAddress(), freeAddress(), freeAddress()}, []string{t.TempDir(), t.TempDir(), t.TempDir()}
	begin := func(id int) *wkim.Starting[*wkim.Node] {
		keys := memberKeys(id, addresses...)
		keys["rootDir"] = roots[id-1]
		starting := wkim.StartAsync(ctx, wkim.Options{DataDir: roots[id-1] + "/data", Config: keys, Log: silent})
		t.Cleanup(func() { _ = starting.Close() }) // the last members of a cluster may not stop in time
		return starting
	}
	members := []*wkim.Starting[*wkim.Node]{begin(1), begin(2), begin(3)}
	for _, root := range roots {
		eventually(t, func() bool {
			remembered, _ := os.ReadFile(root + "/members.json")
			return strings.Count(string(remembered), `"address"`) == len(members)
		})
	}
	for i, member := range members {
		_ = member.Close()
		must(t, os.RemoveAll(roots[i]+"/data"))
	}
	first, second := begin(1), begin(2)
	held := ok(first.Node(ctx))
	eventually(t, func() bool { return held.Proceed(ctx) == nil })
	ok(second.Wait(ctx))
	same(t, say(ctx, ok(first.Wait(ctx)), "ann", wkim.Person("bob"), "hello").Seq, 1)
}

func TestAHeldNodeEndsInThreeWays(t *testing.T) {
	forNodeAndService(t, func(ctx context.Context, t *testing.T, begin func(context.Context, string, map[string]string) starter) {
		dir, keys := t.TempDir(), memberKeys(1, freeAddress(), freeAddress(), freeAddress())
		for way, want := range []error{context.Canceled, context.Canceled, wkim.ErrStopped} {
			limit, cancel := context.WithCancel(ctx)
			starting := begin(limit, dir, keys) // each needs the directory and the port of the one before
			held := ok(starting.Node(ctx))
			must(t, []func() error{starting.Close, func() error { cancel(); return nil }, held.Close}[way]())
			is(t, errorOf(starting.Wait(ctx)), want)
			is(t, errorOf(starting.Node(ctx)), want)
			is(t, held.Proceed(ctx), wkim.ErrStopped)
			cancel()
		}
	})
}

func TestAHeldNodeIsReplacedWhenItJoins(t *testing.T) {
	forNodeAndService(t, func(ctx context.Context, t *testing.T, begin func(context.Context, string, map[string]string) starter) {
		seed, own := freeAddress(), freeAddress()
		joining := begin(ctx, t.TempDir(), map[string]string{"cluster.slotCount": "8", "cluster.nodeId": "2", "cluster.seed": "1@" + seed,
			"cluster.addr": "tcp://" + own, "cluster.serverAddr": own, "cluster.joinToken": "test-join-token"})
		held := ok(joining.Node(ctx))
		begin(ctx, t.TempDir(), memberKeys(1, seed))
		node := ok(joining.Wait(ctx))
		is(t, errorOf(held.Cluster(ctx)), wkim.ErrStopped)
		same(t, []any{ok(joining.Node(ctx)) == node, len(ok(node.Cluster(ctx)).Slots)}, "[true 4]")
	})
}

func TestNoNodeIsHeldBeforeItRuns(t *testing.T) {
	forNodeAndService(t, func(ctx context.Context, t *testing.T, begin func(context.Context, string, map[string]string) starter) {
		is(t, errorOf(begin(ctx, t.TempDir(), map[string]string{"tokenAuthOn": "perhaps"}).Node(ctx)), wkim.ErrConfig)

		dir, keys := t.TempDir(), map[string]string{"cluster.slotCount": "4", "storage.lockTimeout": "60s"}
		owner := ok(begin(ctx, dir, keys).Wait(ctx))
		next := begin(ctx, dir, keys)
		short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		is(t, errorOf(next.Node(short)), context.DeadlineExceeded)
		must(t, owner.Close())
		ok(ok(next.Node(ctx)).Cluster(ctx))
	})
}
