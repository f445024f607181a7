// Runs a node or a service with no settings but a node's folder, until it is stopped.
// usage: host node|service
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"wkim"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if os.Args[1] == "service" {
		service, err := wkim.StartService(ctx, wkim.ServiceOptions{})
		check(err)
		defer service.Close()
	} else {
		node, err := wkim.Start(ctx, wkim.Options{DataDir: "data", Listen: []string{"ws://0.0.0.0:5200", "tcp://0.0.0.0:5100"}})
		check(err)
		defer node.Close()
		for _, uid := range []string{"anna", "ben"} {
			check(node.SetToken(ctx, uid, "of-"+uid, 0))
		}
	}
	<-ctx.Done()
}
