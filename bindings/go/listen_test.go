package wkim_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"wkim"
)

// certify writes a new certificate for 127.0.0.1, and gives the configuration of a client that trusts it.
func certify(t *testing.T, cert, key string) *tls.Config {
	must(t, exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-out", cert, "-keyout", key).Run())
	pem, err := os.ReadFile(cert)
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return &tls.Config{RootCAs: roots}
}

func TestClientsComeByTLSOfTheLibraryAndOfGo(t *testing.T) {
	cert, key := t.TempDir()+"/cert", t.TempDir()+"/key"
	certify(t, cert, key)
	ctx, node := startWith(t, wkim.Options{Listen: []string{"tls://127.0.0.1:0"}, CertFile: cert, KeyFile: key})
	trust := certify(t, cert, key)
	must(t, node.ReloadCertificates(ctx))
	alice := newClient(tls.Dial("tcp", strings.TrimPrefix(node.Addresses()[0], "tls://"), trust))
	defer alice.Close()

	pair, err := tls.LoadX509KeyPair(cert, key)
	must(t, err)
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	must(t, err)
	serving, cancel := context.WithCancel(ctx)
	served := make(chan error)
	go func() { served <- node.Serve(serving, listener) }()
	bob := newClient(tls.Dial("tcp", listener.Addr().String(), trust))
	defer bob.Close()
	same(t, []int{alice.login("alice", ""), bob.login("bob", "")}, []int{1, 1})
	cancel()
	is(t, <-served, context.Canceled)

	long := strings.Repeat("0123456789", 2000)
	same(t, []any{alice.say("bob", long), bob.hear(), bob.say("alice", long), alice.hear()}, []any{1, long, 1, long})
}

func TestAddressesWithAndWithoutTLSAreMixed(t *testing.T) {
	cert, key := t.TempDir()+"/cert", t.TempDir()+"/key"
	trust := certify(t, cert, key)
	_, node := startWith(t, wkim.Options{CertFile: cert, KeyFile: key,
		Listen: []string{"tcp://127.0.0.1:0", "ws://127.0.0.1:0", "wss://127.0.0.1:0"}})
	newClient(tls.Dial("tcp", strings.TrimPrefix(node.Addresses()[2], "wss://"), trust)).Close()
	alice := dial(node)
	defer alice.Close()
	same(t, alice.login("alice", ""), 1)
}

func TestAClientOfAnyConnectionGoesOfflineWithIt(t *testing.T) {
	ctx, node := start(t)
	events := node.Events(ctx)
	ours, theirs := net.Pipe()
	must(t, node.Attach(ctx, ours))
	same(t, newClient(theirs, nil).login("alice", ""), 1)
	same(t, (<-events).(*wkim.Presence).Online, true)
	theirs.Close()
	same(t, (<-events).(*wkim.Presence).Online, false)
}

func TestAnAddressInUseFailsTheStartAndLeavesTheFolderFree(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Listen: anyPort})
	dir := t.TempDir()
	for i := 0; i < 2; i++ {
		_, err := wkim.Start(ctx, wkim.Options{DataDir: dir, Listen: node.Addresses()})
		is(t, err, wkim.ErrIO)
	}
}
