// A member of a cluster that is operated without wkim-server. Run three copies, as test/bindings/operators.py does:
//
//	cluster DATA_DIR [KEY=VALUE...]
//	cluster --export BUNDLE DATA_DIR
//	cluster --import BUNDLE DATA_DIR [KEY=VALUE...]
//
// The first form reads these commands from its standard input: wait, proceed, plan NODE..., recover NODE...,
// may-stop, stop, verify, send TEXT, history.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"wkim"
)

const pause = 100 * time.Millisecond

func optionsOf(arguments []string) wkim.Options {
	config := map[string]string{}
	for _, setting := range arguments[1:] {
		key, value, _ := strings.Cut(setting, "=")
		config[key] = value
	}
	return wkim.Options{DataDir: arguments[0], Config: config}
}

// awaitReady waits for a second, and then says what the node waits for.
func awaitReady(ctx context.Context, starting *wkim.Starting[*wkim.Node]) (string, error) {
	for {
		second, cancel := context.WithTimeout(ctx, time.Second)
		_, err := starting.Wait(second)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			return "ready", err
		}
		node, err := starting.Node(ctx)
		if err != nil {
			return "", err
		}
		cluster, err := node.Cluster(ctx)
		if errors.Is(err, wkim.ErrStopped) { // it has found its cluster, and is being replaced
			continue
		}
		var texts []string
		for _, wait := range cluster.Waits {
			texts = append(texts, wait.Text)
		}
		return "waiting: " + strings.Join(texts, "; "), err
	}
}

func stopWhenSafe(ctx context.Context, node *wkim.Node) error {
	for ; ; time.Sleep(pause) {
		answer, err := node.MayStop(ctx)
		if err != nil {
			return err
		}
		if answer.MayStop {
			return node.Close()
		}
	}
}

func verify(ctx context.Context, node *wkim.Node) (string, error) {
	pass, err := node.Verify(ctx)
	for err == nil && !pass.Done() {
		time.Sleep(pause)
		pass, err = node.Verification(ctx)
	}
	return fmt.Sprintf("verified: %d slots, %d differences", pass.SlotsCompared, pass.Differences), err
}

func recoverWithout(ctx context.Context, node *wkim.Node, command, ids string) (string, error) {
	var lost []wkim.NodeID
	for _, word := range strings.Fields(ids) {
		id, err := strconv.ParseUint(word, 10, 32)
		if err != nil {
			return "", err
		}
		lost = append(lost, wkim.NodeID(id))
	}
	plan, err := node.Recover(ctx, lost, wkim.RecoverOptions{DryRun: command == "plan"})
	return fmt.Sprintf("%s: %d slots without %d nodes", command, len(plan.Slots), len(plan.Nodes)), err
}

func run(ctx context.Context, starting *wkim.Starting[*wkim.Node], line string) (string, error) {
	node, err := starting.Node(ctx)
	if err != nil {
		return "", err
	}
	switch command, text, _ := strings.Cut(line, " "); command {
	case "wait":
		return awaitReady(ctx, starting)
	case "proceed": // This gives up what the node waits for, so a person decides.
		return "proceeded", node.Proceed(ctx)
	case "plan", "recover": // A person reads the plan before the data of these nodes is given up.
		return recoverWithout(ctx, node, command, text)
	case "may-stop":
		answer, err := node.MayStop(ctx)
		if answer.MayStop {
			return "yes", err
		}
		return "no: " + answer.Reason, err
	case "stop":
		return "stopped", stopWhenSafe(ctx, node)
	case "verify":
		return verify(ctx, node)
	case "send":
		_, err := node.Send(ctx, wkim.Outgoing{From: "ann", To: wkim.Person("ben"), Payload: wkim.Text(text)})
		return "sent", err
	case "history":
		messages, err := node.History(ctx, wkim.Person("ann"), wkim.Range{As: "ben"})
		texts := "history:"
		for _, m := range messages {
			texts += " " + m.Text()
		}
		return texts, err
	}
	return "", errors.New("unknown command")
}

func serve(ctx context.Context, options wkim.Options) error {
	starting := wkim.StartAsync(ctx, options)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		answer, err := run(ctx, starting, lines.Text())
		if err != nil {
			answer = "error: " + err.Error()
		}
		fmt.Println(answer)
		if answer == "stopped" {
			break
		}
	}
	return starting.Close()
}

func transfer(ctx context.Context, imports bool, bundle string, options wkim.Options) (err error) {
	var counts wkim.TransferCounts
	report := func(why string, record json.RawMessage) { log.Printf("%s: %s", why, record) }
	if imports {
		counts, err = wkim.ImportBundle(ctx, options, wkim.ImportOptions{Dirs: []string{bundle}, OnLeftOut: report})
	} else {
		counts, err = wkim.ExportBundle(ctx, wkim.ExportOptions{DataDir: options.DataDir, Dir: bundle, OnLeftOut: report})
	}
	if err == nil {
		fmt.Println(counts.Messages, "messages")
	}
	return err
}

func main() {
	ctx, arguments := context.Background(), os.Args[1:]
	err := errors.New("name a data directory; see the top of main.go")
	if len(arguments) >= 3 && (arguments[0] == "--import" || arguments[0] == "--export") {
		err = transfer(ctx, arguments[0] == "--import", arguments[1], optionsOf(arguments[2:]))
	} else if len(arguments) > 0 && !strings.HasPrefix(arguments[0], "--") {
		err = serve(ctx, optionsOf(arguments))
	}
	if err != nil {
		fmt.Println("error:", err)
		os.Exit(1)
	}
}
