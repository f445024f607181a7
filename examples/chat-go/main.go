// A chat back end with an embedded node. README.md shows how to run it.
package main

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path"
	"regexp"
	"strings"
	"syscall"
	"time"

	"golang.org/x/crypto/bcrypt"
	"wkim"
)

var (
	secret   = os.Getenv("CHAT_SECRET")
	validUID = regexp.MustCompile(`^[a-z0-9_]{1,32}$`)
	errLogin = errors.New("wrong token or password")
	statuses = map[error]int{errLogin: 401, wkim.ErrInvalid: 400, wkim.ErrTooBig: 400,
		wkim.ErrNotFound: 404, wkim.ErrConflict: 409, wkim.ErrDenied: 409}
)

type object = map[string]any

// request is the JSON body of any route, plus the signed-in caller and the path's last element.
type request struct {
	UID, Password, Name, Text string
	Members                   []string
	ChannelID                 string           `json:"channel_id"`
	ChannelType               wkim.ChannelType `json:"channel_type"`
	caller, target            string
}

type app struct{ node *wkim.Service }

func tokenOf(uid string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(uid))
	return uid + "." + hex.EncodeToString(mac.Sum(nil))
}

func anyone(_, _ string) bool     { return true }
func user(uid, token string) bool { return hmac.Equal([]byte(token), []byte(tokenOf(uid))) }
func admin(_, token string) bool  { return hmac.Equal([]byte(token), []byte(secret)) }

func admit(_ context.Context, login *wkim.Login) error {
	if !user(login.UID, login.Token) {
		return wkim.ReasonAuthFail
	}
	return nil
}

// push stands in for APNs or FCM. If it fails, the node calls it again.
func push(_ context.Context, _ *wkim.Node, m *wkim.Message, uids []string) error {
	for _, uid := range uids {
		line, _ := json.Marshal(object{"uid": uid, "from_uid": m.From, "client_msg_no": m.ClientMsgNo, "preview": m.Text()})
		if _, err := fmt.Printf("push %s\n", line); err != nil {
			return err
		}
	}
	return nil
}

func (a app) signUp(ctx context.Context, r request) (any, error) {
	if !validUID.MatchString(r.UID) || !wkim.ValidUID(r.UID) || r.Password == "" || len(r.Password) > 72 {
		return nil, fmt.Errorf("%w: need a uid like %v and a password of 1 to 72 bytes", wkim.ErrInvalid, validUID)
	} else if r.UID == "bot" || r.UID == wkim.SystemUID {
		return nil, wkim.ErrConflict
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(r.Password), bcrypt.DefaultCost)
	if err == nil { // Version 0 means "absent": of two sign-ups, even on different nodes, one wins.
		_, err = a.node.Store(r.UID).CompareAndSwap(ctx, "account", 0, hash)
	}
	if err == nil {
		_, err = a.setProfile(ctx, request{caller: r.UID, Name: r.Name})
	}
	return object{"token": tokenOf(r.UID)}, err
}

func (a app) signIn(ctx context.Context, r request) (any, error) {
	account, err := a.node.Store(r.UID).Get(ctx, "account")
	if err != nil && !errors.Is(err, wkim.ErrNotFound) {
		return nil, err
	} else if bcrypt.CompareHashAndPassword(account.Value, []byte(r.Password)) != nil {
		return nil, errLogin
	}
	return object{"token": tokenOf(r.UID)}, nil
}

func (a app) profile(ctx context.Context, r request) (any, error) {
	record, err := a.node.Store(r.target).Get(ctx, "profile")
	return json.RawMessage(record.Value), err
}

func (a app) setProfile(ctx context.Context, r request) (any, error) {
	profile, _ := json.Marshal(object{"name": r.Name})
	_, err := a.node.Store(r.caller).Put(ctx, "profile", profile)
	return json.RawMessage(profile), err
}

func (a app) createGroup(ctx context.Context, r request) (any, error) {
	id := make([]byte, 12)
	if _, err := rand.Read(id); err != nil {
		return nil, err
	}
	group := wkim.Group(hex.EncodeToString(id))
	return object{"id": group.ID}, a.node.Add(ctx, group, wkim.Subscribers, append(r.Members, r.caller)...)
}

func (a app) conversations(ctx context.Context, r request) (any, error) {
	found, err := a.node.SyncConversations(ctx, r.caller, wkim.ConversationQuery{})
	list := make([]object, len(found))
	for i, c := range found {
		list[i] = object{"channel_id": c.Channel.ID, "channel_type": c.Channel.Type,
			"unread": c.Unread, "preview": c.Preview()}
	}
	return list, err
}

func (a app) markRead(ctx context.Context, r request) (any, error) {
	// The node would refuse a stranger too, but this API answers 404.
	chat := wkim.Channel{ID: r.ChannelID, Type: r.ChannelType}
	if chat.Type == wkim.PersonType && validUID.MatchString(chat.ID) {
		return object{}, a.node.MarkRead(ctx, r.caller, chat)
	}
	if member, err := a.node.IsMember(ctx, chat, wkim.Subscribers, r.caller); err != nil {
		return nil, err
	} else if !member {
		return nil, wkim.ErrNotFound
	}
	return object{}, a.node.MarkRead(ctx, r.caller, chat)
}

func (a app) askBot(ctx context.Context, r request) (any, error) {
	stream, err := a.node.OpenStream(ctx, wkim.Outgoing{From: "bot", To: wkim.Person(r.caller),
		Payload: wkim.Text(""), Flags: wkim.FlagRedDot})
	if err != nil {
		return nil, err
	}
	for _, word := range strings.SplitAfter("You said: "+r.Text, " ") {
		if err := stream.Append(ctx, word); err != nil {
			return nil, err
		}
	}
	return object{"client_msg_no": stream.ClientMsgNo}, stream.Close(ctx)
}

func (a app) cluster(ctx context.Context, _ request) (any, error) {
	cluster, err := a.node.Cluster(ctx)
	return cluster.JSON, err
}

func (a app) drain(ctx context.Context, _ request) (any, error) {
	cluster, err := a.node.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	return object{}, a.node.DrainNode(ctx, cluster.Self)
}

func statusOf(err error) int {
	for cause, status := range statuses {
		if errors.Is(err, cause) {
			return status
		}
	}
	return http.StatusServiceUnavailable
}

func route(method, pattern string, allow func(uid, token string) bool, do func(context.Context, request) (any, error)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		in := request{caller: strings.Split(token, ".")[0], target: path.Base(r.URL.Path)}
		if r.Method != method {
			http.Error(w, "use "+method, http.StatusMethodNotAllowed)
		} else if !allow(in.caller, token) {
			http.Error(w, errLogin.Error(), http.StatusUnauthorized)
		} else if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 64<<10)).Decode(&in); err != nil && r.ContentLength != 0 {
			http.Error(w, err.Error(), http.StatusBadRequest)
		} else if out, err := do(context.Background(), in); err != nil { // finish even if the client leaves
			http.Error(w, err.Error(), statusOf(err))
		} else {
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(out)
		}
	})
}

func env(name, fallback string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return fallback
}

func run(ctx context.Context) error {
	keys := map[string]string{"tokenAuthOn": "false"} // admit checks our tokens, in place of those that the node would store
	node, err := wkim.StartService(ctx, wkim.ServiceOptions{ConfigFile: env("CHAT_CONFIG", "wk.yaml"),
		Environment: true, Config: keys, OnLogin: admit, Hooks: wkim.Hooks{Offline: push}})
	if err != nil {
		return err
	}
	defer node.Close()
	a := app{node}
	route("POST", "/signup", anyone, a.signUp)
	route("POST", "/signin", anyone, a.signIn)
	route("GET", "/profiles/", user, a.profile)
	route("PUT", "/profile", user, a.setProfile)
	route("POST", "/groups", user, a.createGroup)
	route("GET", "/conversations", user, a.conversations)
	route("POST", "/conversations/read", user, a.markRead)
	route("POST", "/bot", user, a.askBot)
	route("GET", "/admin/cluster", admin, a.cluster)
	route("POST", "/admin/drain", admin, a.drain)

	server := &http.Server{Addr: env("CHAT_ADDR", "127.0.0.1:8000"), ReadTimeout: time.Minute}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.Background())
	}
}

func main() {
	if secret == "" {
		log.Fatal("set CHAT_SECRET, to the same value on every node")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}
