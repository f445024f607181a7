package client

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// namedAPIPatience is how long an API that the server has named may fail before a gap is reported.
const namedAPIPatience = time.Minute

var errUnread = fmt.Errorf("wkim: %d messages are unread: call Receive", unreadMax)

// arrived takes a message of the connection. It waits while older ones are being fetched.
func (c *Client) arrived(m *Message) error {
	c.inbox.Lock()
	defer c.inbox.Unlock()
	if !c.behind {
		return c.keep(m)
	}
	if len(c.held) >= unreadMax {
		return fmt.Errorf("wkim: %d messages wait for the client to catch up", unreadMax)
	}
	c.held = append(c.held, m)
	return nil
}

// keep queues a message, unless it has been delivered. c.inbox is held.
func (c *Client) keep(m *Message) error {
	if c.seen[0][m.ID] || c.seen[1][m.ID] || c.fetched[m.ID] {
		return nil
	}
	if c.seen[0] == nil || len(c.seen[0]) >= rememberedIDs {
		c.seen = [2]map[int64]bool{{}, c.seen[0]}
	}
	c.seen[0][m.ID] = true
	if c.catchUp != nil {
		c.catchUp.delivered(m)
	}
	select {
	case c.unread <- m:
		c.inGap = false
		return nil
	default:
		return errUnread
	}
}

// reportGap queues a gap, unless one still waits at the end of the queue.
func (c *Client) reportGap() error {
	c.inbox.Lock()
	defer c.inbox.Unlock()
	if c.inGap && len(c.unread) > 0 {
		return nil
	}
	select {
	case c.unread <- nil:
		c.inGap = true
		return nil
	default:
		return errUnread
	}
}

func messageOrGap(m *Message) (*Message, error) {
	if m == nil {
		return nil, ErrGap
	}
	return m, nil
}

// fallBehind holds new messages back until fetchMissed has succeeded. No connection is being served.
func (c *Client) fallBehind() {
	if c.catchUp != nil && !c.behind {
		c.behind, c.fetched = true, map[int64]bool{}
	}
}

// fetchMissed returns nil when the client has caught up or ctx has ended. An error ends the client.
func (c *Client) fetchMissed(ctx context.Context) error {
	deliver := func(m *Message) error {
		for len(c.unread) >= unreadMax/2 {
			if !sleep(ctx, 100*time.Millisecond) {
				return ctx.Err()
			}
		}
		c.inbox.Lock()
		defer c.inbox.Unlock()
		id := m.ID // m is the receiver's afterwards
		err := c.keep(m)
		c.fetched[id] = true
		return err
	}
	if c.findsAPI {
		c.catchUp.urls = c.apiURLs()
	}
	var deadline time.Time
	for pause := 100 * time.Millisecond; ; pause *= 2 {
		err := c.catchUp.missed(ctx, deliver)
		if deadline.IsZero() {
			deadline = time.Now().Add(namedAPIPatience)
		}
		refused := errors.As(err, new(refusedRequest))
		switch {
		case err == nil:
			return c.releaseHeld()
		case ctx.Err() != nil:
			return nil
		case c.findsAPI && (refused || time.Now().After(deadline)):
			c.options.Log.Print(err)
			if err := c.reportGap(); err != nil {
				return err
			}
			return c.releaseHeld()
		case refused:
			return err
		case pause > pauseMax:
			pause = pauseMax
		}
		c.options.Log.Print(err)
		sleep(ctx, pause)
	}
}

func (c *Client) releaseHeld() error {
	c.inbox.Lock()
	defer c.inbox.Unlock()
	held := c.held
	c.behind, c.held = false, nil
	for _, m := range held {
		if err := c.keep(m); err != nil {
			return err
		}
	}
	return nil
}
