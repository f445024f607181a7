// Sends through the Go module.  Usage and rules: README.
package main

// #include <stdlib.h>
import "C"

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"wkim"
)

const window, batchSize, people = 4096, 50000, 100

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func stored(sent wkim.Sent, err error) {
	if check(err); sent.Seq == 0 {
		log.Fatal("a message was not stored")
	}
}

func single(ctx context.Context, node *wkim.Node, messages []wkim.Outgoing, total int) {
	var open [window]*wkim.Sending
	for i := 0; i < total+window; i++ {
		if i >= window {
			stored(open[i%window].Wait(ctx))
		}
		if i < total {
			open[i%window] = node.SendAsync(ctx, messages[i%people])
		}
	}
}

func blocking(ctx context.Context, node *wkim.Node, messages []wkim.Outgoing, total int) {
	var begun atomic.Int64
	var all sync.WaitGroup
	for i := 0; i < window; i++ {
		all.Add(1)
		go func() {
			defer all.Done()
			for n := begun.Add(1); n <= int64(total); n = begun.Add(1) {
				stored(node.Send(ctx, messages[n%people]))
			}
		}()
	}
	all.Wait()
}

func batch(ctx context.Context, node *wkim.Node, messages []wkim.Outgoing, total int) {
	for ; total > 0; total -= len(messages) {
		if total < len(messages) {
			messages = messages[:total]
		}
		results, _ := node.SendMany(ctx, messages)
		for _, r := range results {
			stored(r.Sent, r.Err)
		}
	}
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: sends DATA_DIR single|blocking|batch CALLS")
	}
	total, err := strconv.Atoi(os.Args[3])
	check(err)
	ctx := context.Background()
	node, err := wkim.Start(ctx, wkim.Options{DataDir: os.Args[1]})
	check(err)
	messages, hello := make([]wkim.Outgoing, batchSize), wkim.Text("hello")
	for i := range messages {
		messages[i] = wkim.Outgoing{From: "alice", To: wkim.Person(fmt.Sprint("bob", i%people)), Payload: hello}
	}
	begin := time.Now()
	switch os.Args[2] {
	case "batch":
		batch(ctx, node, messages, total)
	case "blocking":
		blocking(ctx, node, messages, total)
	default:
		single(ctx, node, messages[:people], total)
	}
	fmt.Println(time.Since(begin).Seconds())
	check(node.Close())
	C.exit(0) // Go's own exit would skip the search for leaks
}
