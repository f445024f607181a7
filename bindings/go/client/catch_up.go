package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const pageSize = 200

// systemChat is never listed as a conversation.
var systemChat = Person(systemUID)

// catchUp fetches what a client has missed from the client API. One goroutine at a time uses it.
type catchUp struct {
	options   Options
	urls      []string
	http      *http.Client
	positions map[Channel]uint64 // how far each chat has been delivered
	listed    map[Channel]bool
	coverage  uint64
}

// refusedRequest is a response of the client API that another attempt would get too.
type refusedRequest struct{ error }

type conversation struct {
	ID          string `json:"channel_id"`
	Type        uint8  `json:"channel_type"`
	ReadSeq     uint64 `json:"read_seq"`
	DeletedTo   uint64 `json:"deleted_to_seq"`
	LastMessage *struct {
		Seq uint64 `json:"message_seq"`
	} `json:"last_message"`
}

func (c conversation) newest() uint64 {
	if c.LastMessage != nil {
		return c.LastMessage.Seq
	}
	return max(c.DeletedTo, c.ReadSeq)
}

type historyPage struct {
	More     int
	Messages []historyRow
}

type historyRow struct {
	ID          int64  `json:"message_id"`
	Seq         uint64 `json:"message_seq"`
	ClientMsgNo string `json:"client_msg_no"`
	From        string `json:"from_uid"`
	Timestamp   int64
	Topic       string
	Payload     []byte
	Header      struct {
		RedDot int `json:"red_dot"`
	}
}

func (r historyRow) message(channel Channel) *Message {
	return &Message{channel, r.ID, r.Seq, r.ClientMsgNo, r.From, r.Timestamp, r.Topic,
		Header{RedDot: r.Header.RedDot != 0}, r.Payload}
}

func newCatchUp(o Options, urls []string) (*catchUp, error) {
	valid := len(urls) > 0
	for _, u := range urls {
		valid = valid && (strings.HasPrefix(u, "http://") || strings.HasPrefix(u, "https://"))
	}
	if !valid {
		return nil, errors.New("wkim: catching up needs the URL of clientApi.addr, as in http://127.0.0.1:5400")
	}
	return &catchUp{options: o, urls: urls, positions: map[Channel]uint64{}, listed: map[Channel]bool{},
		http: &http.Client{Timeout: connectTimeout,
			Transport:     &http.Transport{TLSClientConfig: o.TLS.Clone(), DisableKeepAlives: true},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}, nil
}

// namedURL returns the URL of the client API that a login has named, or "". The token of an encrypted
// connection stays encrypted.
func namedURL(socketURL, address string) string {
	socket, err := url.Parse(socketURL)
	if err != nil {
		return ""
	}
	if strings.HasPrefix(address, ":") {
		address = "http://" + net.JoinHostPort(socket.Hostname(), address[1:])
	}
	if strings.HasPrefix(address, "https://") || strings.HasPrefix(address, "http://") && socket.Scheme == "ws" {
		return address
	}
	return ""
}

// startNamedAPI turns the catch-up on if the server has named an API that works. It fails only if ctx is cancelled.
func (c *Client) startNamedAPI(ctx context.Context) error {
	named, ok := c.namedAPI.Load().(string)
	if !ok {
		return nil
	}
	api, err := newCatchUp(c.apiOptions(), []string{named})
	if err == nil {
		err = api.start(ctx)
	}
	switch {
	case err == nil:
		c.catchUp = api
	case errors.Is(ctx.Err(), context.Canceled):
		return err
	default:
		c.options.Log.Print("wkim: gaps will be reported instead of filled: ", err)
	}
	return nil
}

// ownAPI returns a copy with a fresh token, for requests beside those of the catch-up.
func (c *Client) ownAPI(ctx context.Context) (*catchUp, error) {
	api := &catchUp{options: c.apiOptions(), urls: c.apiURLs(), http: c.catchUp.http}
	return api, api.renewToken(ctx)
}

func (c *Client) apiOptions() Options {
	o := c.options
	if c.findsAPI {
		o.TokenFunc = func(context.Context) (string, error) { return c.loginToken.Load().(string), nil }
	}
	return o
}

func (c *Client) apiURLs() []string {
	if c.findsAPI {
		return []string{c.namedAPI.Load().(string)}
	}
	return c.catchUp.urls
}

func (u *catchUp) renewToken(ctx context.Context) (err error) {
	if u.options.TokenFunc != nil {
		u.options.Token, err = u.options.TokenFunc(ctx)
	}
	return err
}

// start takes all that is stored now as delivered.
func (u *catchUp) start(ctx context.Context) error {
	rows, coverage, err := u.list(ctx)
	if err != nil {
		return err
	}
	for channel, row := range rows {
		u.positions[channel], u.listed[channel] = row.newest(), true
	}
	page, err := u.history(ctx, systemChat, map[string]any{"limit": 1})
	u.positions[systemChat], u.coverage = 0, coverage
	for _, row := range page.Messages {
		u.positions[systemChat] = row.Seq
	}
	return err
}

func (u *catchUp) delivered(m *Message) {
	if chat := m.chat(); !m.Header.NoPersist && !m.Header.SyncOnce && m.Seq > u.positions[chat] {
		u.positions[chat] = m.Seq
	}
}

// missed delivers what others have written since, in the order of each chat.
func (u *catchUp) missed(ctx context.Context, deliver func(*Message) error) error {
	rows, coverage, err := u.list(ctx)
	if err != nil {
		return err
	}
	for channel, row := range rows {
		if _, known := u.positions[channel]; !known {
			u.positions[channel] = row.ReadSeq // a group that is new to the user has been read up to the join
			if channel == Person(channel.ID) {
				u.positions[channel] = 0
			}
		}
		u.listed[channel] = true
	}
	for channel, seq := range u.positions {
		if u.listed[channel] && rows[channel].newest() <= seq {
			continue
		}
		if err := u.follow(ctx, channel, deliver); err != nil {
			return err
		}
	}
	u.coverage = coverage
	return nil
}

func (u *catchUp) follow(ctx context.Context, channel Channel, deliver func(*Message) error) error {
	shown := channel
	if channel == systemChat {
		shown.ID = "" // as on the connection
	}
	for {
		page, err := u.history(ctx, channel,
			map[string]any{"start_message_seq": u.positions[channel] + 1, "pull_mode": 1, "limit": pageSize})
		if err != nil {
			return err
		}
		for _, row := range page.Messages {
			if row.From != u.options.UID {
				if err := deliver(row.message(shown)); err != nil {
					return err
				}
			}
			u.positions[channel] = row.Seq
		}
		if page.More == 0 || len(page.Messages) == 0 {
			return nil
		}
	}
}

// list returns the conversations that have changed, and the coverage for the next time.
func (u *catchUp) list(ctx context.Context) (rows map[Channel]conversation, coverage uint64, err error) {
	if err := u.renewToken(ctx); err != nil {
		return nil, 0, err
	}
	rows = map[Channel]conversation{}
	for cursor := ""; ; {
		var page struct {
			Conversations, Unresolved []conversation
			Coverage                  uint64
			Cursor                    string `json:"next_cursor"`
			Reset                     bool   `json:"reset_required"`
		}
		request := map[string]any{"limit": pageSize, "completed_coverage": u.coverage, "cursor": cursor}
		if err := u.post(ctx, "/conversation/list", request, &page); err != nil {
			return nil, 0, err
		}
		if len(page.Unresolved) > 0 {
			return nil, 0, fmt.Errorf("wkim: cannot catch up: %d chats are unavailable", len(page.Unresolved))
		}
		for _, row := range page.Conversations {
			rows[Channel{row.ID, row.Type}] = row
		}
		if page.Reset && u.coverage != 0 {
			u.coverage, cursor = 0, ""
		} else if cursor = page.Cursor; cursor == "" {
			return rows, page.Coverage, nil
		}
	}
}

func (u *catchUp) history(ctx context.Context, channel Channel, request map[string]any) (page historyPage, err error) {
	request["channel_id"], request["channel_type"] = channel.ID, channel.Type
	err = u.post(ctx, "/channel/messagesync", request, &page)
	return page, err
}

func (u *catchUp) post(ctx context.Context, path string, request map[string]any, out any) error {
	body, _ := json.Marshal(request) // cannot fail for numbers and strings
	return u.call(ctx, path, body, out)
}

// call tries each URL once. A chat that the user may no longer read leaves out unchanged.
func (u *catchUp) call(ctx context.Context, path string, body []byte, out any) (err error) {
	for _, base := range u.urls {
		target := strings.TrimRight(base, "/") + path
		status, text, failed := u.exchange(ctx, target, body)
		for status == http.StatusTooManyRequests && sleep(ctx, time.Second) {
			status, text, failed = u.exchange(ctx, target, body)
		}
		if failed != nil {
			err = fmt.Errorf("wkim: cannot catch up: %w", failed)
			continue
		}
		if status == http.StatusOK && json.Unmarshal(text, out) == nil ||
			status == http.StatusForbidden && bytes.Contains(text, []byte("channel_not_accessible")) {
			return nil
		}
		err = fmt.Errorf("wkim: cannot catch up at %s: HTTP %d %.200s", base, status, text)
		if status < http.StatusInternalServerError && status != http.StatusRequestTimeout && ctx.Err() == nil {
			return refusedRequest{err}
		}
	}
	return err
}

func (u *catchUp) exchange(ctx context.Context, target string, body []byte) (int, []byte, error) {
	method := http.MethodPost
	if body == nil {
		method = http.MethodGet
	}
	request, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+u.options.Token)
	request.Header.Set("X-WK-Uid", strings.ReplaceAll(url.QueryEscape(u.options.UID), "+", "%20"))
	request.Header.Set("X-WK-Device-Flag", fmt.Sprint(u.options.DeviceFlag))
	request.Header.Set("X-WK-Device-Id", url.PathEscape(u.options.DeviceID))
	response, err := u.http.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, text, err
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
