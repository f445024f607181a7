package wkim_test

import (
	"context"
	"io"
	"log"
	"maps"
	"net"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"wkim"
)

func startOnFreePorts(ctx context.Context, t *testing.T, o wkim.Options) *wkim.Service {
	config := map[string]string{"rootDir": t.TempDir(), "addr": anyPort[0], "wsAddr": "ws://127.0.0.1:0",
		"httpAddr": "127.0.0.1:0", "manager.on": "false", "managerToken": "secret", "cluster.slotCount": "4"}
	maps.Copy(config, o.Config)
	o.Config, o.Log = config, log.New(io.Discard, "", 0)
	service := ok(wkim.StartService(ctx, wkim.ServiceOptions{Options: o}))
	t.Cleanup(func() { must(t, service.Close()) })
	return service
}

// open gives the tests below TestRemoteNode a remote node, and all others an embedded one.
func open(ctx context.Context, t *testing.T, o wkim.Options) (*wkim.Node, error) {
	if !strings.HasPrefix(t.Name(), "TestRemoteNode") {
		return wkim.Start(ctx, o)
	}
	url := startOnFreePorts(ctx, t, o).Address("httpAddr")
	return wkim.Connect(ctx, wkim.RemoteOptions{URLs: []string{url}, Token: "secret", Log: o.Log})
}

func TestRemoteNodePassesTheApplicationTests(t *testing.T) {
	for _, test := range []func(*testing.T){
		TestConversationsHaveRecentsAndReadPositions, TestStreamedTextIsStored, TestCommandsWaitUntilAcknowledged,
		TestMessagesAreFoundTracedAndDeleted, TestChannelsAreDisbandedAndPurged, TestSystemUsersAreListed,
		TestRecordsAreVersionedAndScanned, TestConcurrentUpdatesLoseNoWrite, TestAViewerSeesNothingFromBeforeTheJoin,
		TestFeedResumesAtTheAcknowledgement, TestEditsReactionsAndReceipts, TestCallsAtOnceGetTheirOwnAnswers,
		TestABatchHasAResultForEachMessage, TestErrorsHaveACodeAReasonAndAText, TestMembersComeInPages,
		TestChannelsUsersMembershipAndUnread, TestTypeZeroIsAPersonInAllCalls, TestHistoryIsNotCutByTheSizeOfAPage,
		TestProfilesAvatarsAndReports, TestGroupsHaveRolesMutesAndMentions, TestFilesAreListedAndDeleted,
	} {
		name := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		t.Run(name[strings.LastIndex(name, ".")+1:], test)
	}
}

// callWithSamples returns the text of the method's error. Arguments without a sample are zero.
func callWithSamples(method reflect.Value, samples ...any) string {
	var arguments []reflect.Value
	for i := 0; i < method.Type().NumIn(); i++ {
		arguments = append(arguments, reflect.Zero(method.Type().In(i)))
		for _, sample := range samples {
			if reflect.TypeOf(sample).AssignableTo(method.Type().In(i)) {
				arguments[i] = reflect.ValueOf(sample)
			}
		}
	}
	if method.Type().IsVariadic() {
		arguments = arguments[:len(arguments)-1]
	}
	for _, result := range method.Call(arguments) {
		if err, failed := result.Interface().(error); failed {
			return err.Error()
		}
	}
	return ""
}

func TestRemoteNodeBehavesAsEmbeddedOrTheMethodIsListed(t *testing.T) {
	var logged strings.Builder
	ctx, remote := startWith(t, wkim.Options{Log: log.New(&logged, "", 0)})
	embedded := startOnFreePorts(ctx, t, wkim.Options{}).Node
	conn, _ := net.Pipe()
	samples := []any{ctx, conn, ok(net.Listen("tcp", "127.0.0.1:0")), io.Discard, room, wkim.Subscribers, wkim.LogWarn,
		&wkim.Message{To: room}, wkim.Outgoing{To: room}, wkim.BackupOptions{Dir: "ann"}, "ann"}
	var refused []string
	for i := 0; i < reflect.TypeOf(remote).NumMethod(); i++ {
		name := reflect.TypeOf(remote).Method(i).Name
		if name == "Close" {
			continue
		}
		logged.Reset()
		got := callWithSamples(reflect.ValueOf(remote).Method(i), samples...)
		if strings.Contains(got+logged.String(), "docs/features/remote.md") {
			refused = append(refused, name)
		} else if want := callWithSamples(reflect.ValueOf(embedded).Method(i), samples...); got != want {
			t.Errorf("%s: %q, not %q", name, got, want)
		}
	}
	same(t, refused, strings.Fields(`Attach Backup BackupDedupTo BackupStatus BackupTo BackupWith CancelDrain Changes CloseListeners Configure
		DiscardNode DiscoveryProviders DrainNode Events Listen MergeReplicas Messages MoveReplica Proceed Recover RefreshDiscovery
		ReloadCertificates RemoveNode Restore RestoreWith Scrub Serve SetLogLevel SetReplicas SetSlotLeader SlotHealth UpgradeCluster
		Verification Verify`))
	same(t, []any{remote.Ready(), len(ok(remote.Cluster(ctx)).Slots), ok(remote.Stats(ctx)).NodeID},
		[]any{true, 4, ok(embedded.Stats(ctx)).NodeID})
}

func TestConnectChecksTheTokenAndCallsEndWithTheirContext(t *testing.T) {
	ctx := context.Background()
	service := startOnFreePorts(ctx, t, wkim.Options{})
	same(t, service.Addresses(), []string{service.Address("addr"), service.Address("wsAddr"), service.Address("httpAddr")})
	options := wkim.RemoteOptions{URLs: []string{service.Address("httpAddr")}, Timeout: time.Hour}
	is(t, errorOf(wkim.Connect(ctx, options)), wkim.ErrConfig)
	options.Token = "secret"
	node := ok(wkim.Connect(ctx, options))
	must(t, service.Close())
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	is(t, errorOf(node.Cluster(short)), context.DeadlineExceeded)
	sending := node.SendAsync(ctx, wkim.Outgoing{To: room})
	must(t, node.Close())
	is(t, errorOf(sending.Wait(ctx)), wkim.ErrStopped)
}

func TestAStartWaitsForTheLock(t *testing.T) {
	ctx := context.Background()
	options := wkim.Options{DataDir: t.TempDir(), Config: map[string]string{"storage.lockTimeout": "60s"}}
	old := ok(wkim.Start(ctx, options))
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	is(t, errorOf(wkim.Start(short, options)), context.DeadlineExceeded)
	time.AfterFunc(200*time.Millisecond, func() { check(old.Close()) })
	must(t, ok(wkim.Start(ctx, options)).Close())
}

func TestAddressesOfAServiceAreThoseThatItWasToldToOpen(t *testing.T) {
	ctx := context.Background()
	service := startOnFreePorts(ctx, t, wkim.Options{})
	mine := ok(service.Listen(ctx, "ws://127.0.0.1:0"))
	same(t, service.Addresses(), []string{mine})
	service = startOnFreePorts(ctx, t, wkim.Options{Listen: []string{"tcp://127.0.0.1:0"}})
	same(t, []any{len(service.Addresses()), service.Address("wsAddr") != ""}, []any{1, true})
}
