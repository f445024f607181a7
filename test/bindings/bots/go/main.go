// The bot of ../../restarts.py.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"wkim"
)

func main() {
	ctx := context.Background()
	config := map[string]string{}
	for _, argument := range os.Args[3:] {
		key, value, _ := strings.Cut(argument, "=")
		config[key] = value
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	node, err := wkim.Start(ctx, wkim.Options{DataDir: os.Args[1], Listen: os.Args[2:3], Config: config})
	if err != nil {
		log.Fatal(err)
	}
	questions := node.Messages(ctx, "robot")
	go func() {
		<-stop
		_ = node.Close() // main gets the same result
	}()
	fmt.Println("ready")
	wkim.Handle(node, questions, func(m *wkim.Message) {
		time.Sleep(20 * time.Millisecond)
		answer := wkim.Outgoing{From: "robot", To: wkim.Person(m.From), Payload: m.Payload, ClientMsgNo: fmt.Sprint(m.ID)}
		for stored := 0; stored < 2; {
			if _, err := node.Send(ctx, answer); err == nil {
				stored++
			} else if errors.Is(err, wkim.ErrStopped) {
				log.Fatal(err)
			}
		}
	})
	if err := node.Close(); err != nil {
		log.Fatal(err)
	}
}
