// Writes streams with the library, or with the client. The commands are described in ../../streams.py.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"

	"wkim"
	"wkim/client"
)

type answer interface {
	write(lane, piece string) error
	end(kind string) error
	read(seq uint64) (string, error)
}

var ctx = context.Background()

type inLibrary struct {
	node  *wkim.Node
	to    wkim.Channel
	main  *wkim.Stream
	lanes map[string]*wkim.Stream
	user  bool
}

func (a *inLibrary) write(lane, piece string) error {
	if lane == "main" {
		return a.main.Append(ctx, piece)
	}
	if a.lanes[lane] == nil {
		a.lanes[lane] = a.main.Lane(lane)
	}
	return a.lanes[lane].Append(ctx, piece)
}

func (a *inLibrary) continued() answer {
	streamOf := a.node.StreamOf
	if a.user {
		streamOf = a.node.Viewer("bot").StreamOf
	}
	stream := streamOf(&wkim.Message{From: "bot", To: a.to, ClientMsgNo: a.main.ClientMsgNo})
	return &inLibrary{a.node, a.to, stream, map[string]*wkim.Stream{}, a.user}
}

func (a *inLibrary) end(kind string) error {
	end := func(lane *wkim.Stream) error { return lane.Close(ctx) }
	switch kind {
	case "error":
		end = func(lane *wkim.Stream) error { return lane.Fail(ctx, "no model") }
	case "cancel":
		_, err := a.main.Put(ctx, wkim.StreamEvent{Type: "stream.cancel"})
		return err
	}
	for _, lane := range a.lanes {
		if err := end(lane); err != nil {
			return err
		}
	}
	return end(a.main)
}

func (a *inLibrary) read(seq uint64) (string, error) {
	page, err := a.node.History(ctx, a.to, wkim.Range{As: "bot", Start: seq, Limit: 1})
	if err != nil {
		return "", err
	}
	text, _ := page[0].StreamText()
	return text, nil
}

func openInLibrary(node *wkim.Node, to wkim.Channel, asUser bool) (answer, error) {
	open := node.OpenStream
	if asUser {
		open = node.Viewer("bot").OpenStream
	}
	stream, err := open(ctx, wkim.Outgoing{From: "bot", To: to, Payload: wkim.Text("")})
	return &inLibrary{node, to, stream, map[string]*wkim.Stream{}, asUser}, err
}

type inClient struct {
	w            io.Writer
	ending, done chan error
	cancel       context.CancelFunc
}

func (a *inClient) write(lane, piece string) error {
	_, err := io.WriteString(client.Lane(a.w, lane), piece)
	return err
}

func (a *inClient) end(kind string) error {
	switch kind {
	case "cancel":
		a.cancel()
		a.ending <- context.Canceled
	case "error":
		a.ending <- io.EOF
	default:
		a.ending <- nil
	}
	if err := <-a.done; !errors.Is(err, io.EOF) && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func (a *inClient) read(uint64) (string, error) { return "", errors.New("a client does not read") }

func openInClient(bot *client.Client, to client.Channel) (answer, error) {
	streaming, cancel := context.WithCancel(ctx)
	a, begun := &inClient{ending: make(chan error, 8), done: make(chan error, 1), cancel: cancel}, make(chan io.Writer)
	go func() {
		defer close(a.done)
		a.done <- bot.Stream(streaming, to, func(_ context.Context, w io.Writer) error {
			begun <- w
			return <-a.ending
		})
	}()
	select {
	case a.w = <-begun:
		return a, nil
	case err := <-a.done:
		return nil, err
	}
}

func main() {
	var node *wkim.Node
	var bot *client.Client
	var err error
	if len(os.Args) == 2 {
		node, err = wkim.Connect(ctx, wkim.RemoteOptions{URLs: os.Args[1:], Token: "manager"})
	} else {
		bot, err = client.DialWithCatchUp(ctx, client.Options{URLs: os.Args[1:2], UID: "bot", Token: os.Args[3], DeviceFlag: 2}, os.Args[2])
	}
	if err != nil {
		log.Fatal(err)
	}
	answers, input := map[string]answer{}, bufio.NewReader(os.Stdin)
	for {
		var command, id, a, b, text string
		if _, err := fmt.Fscan(input, &command, &id, &a, &b); err != nil {
			return
		}
		switch {
		case command == "open" && bot != nil:
			answers[id], err = openInClient(bot, client.Channel{ID: a[2:], Type: a[0] - '0'})
		case command == "open":
			answers[id], err = openInLibrary(node, wkim.Channel{ID: a[2:], Type: wkim.ChannelType(a[0] - '0')}, b == "user")
		case command == "continue":
			if old, valid := answers[id].(*inLibrary); valid {
				answers[id], err = old.continued(), nil
			}
		case command == "write":
			piece, _ := hex.DecodeString(b[1:])
			err = answers[id].write(strings.Trim(a, "-"), string(piece))
		case command == "end":
			err = answers[id].end(a)
		default:
			seq, _ := strconv.ParseUint(a, 10, 64)
			text, err = answers[id].read(seq)
		}
		if err != nil {
			fmt.Printf(" %q\n", err)
		} else {
			fmt.Printf("%x ok\n", text)
		}
	}
}
