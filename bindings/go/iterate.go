package wkim

import (
	"context"
	"iter"
	"time"
)

const itemsPerPage = 100

// items calls read with each position that it has returned, until that is the zero value.
func items[T any, P comparable](first P, read func(P) ([]T, P, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		var end P
		for at := first; ; {
			page, next, err := read(at)
			if err != nil {
				yield(none, err)
				return
			}
			for _, item := range page {
				if !yield(item, nil) {
					return
				}
			}
			if at = next; at == end {
				return
			}
		}
	}
}

// AllMembers yields a whole list by rising uid. Like the other iterators, it reads page by page, and an
// error is its last item.
func (n *Node) AllMembers(ctx context.Context, c Channel, of List) iter.Seq2[Member, error] {
	return items("", func(after string) ([]Member, string, error) { return n.Members(ctx, c, of, after, itemsPerPage) })
}

// HistoryScan selects the messages of AllHistory.
type HistoryScan struct {
	_           struct{} // fields may be added
	As          string   // whose view it is; a person's channel needs it
	After       uint64   // only those with a higher Seq
	NewestFirst bool
}

// AllHistory yields the messages of a channel.
func (n *Node) AllHistory(ctx context.Context, c Channel, s HistoryScan) iter.Seq2[*Message, error] {
	return s.items(func(r Range) ([]*Message, error) { return n.History(ctx, c, r) })
}

// AllHistory is Node.AllHistory with the user as HistoryScan.As.
func (v Viewer) AllHistory(ctx context.Context, c Channel, s HistoryScan) iter.Seq2[*Message, error] {
	return s.items(func(r Range) ([]*Message, error) { return v.History(ctx, c, r) })
}

func (s HistoryScan) items(read func(Range) ([]*Message, error)) iter.Seq2[*Message, error] {
	first := s.After + 1
	if s.NewestFirst {
		first = 0
	}
	return items(first, func(start uint64) (found []*Message, next uint64, err error) {
		page, err := read(Range{As: s.As, Start: start, Forward: !s.NewestFirst, Limit: itemsPerPage})
		for i, m := range page {
			if next = m.Seq + 1; s.NewestFirst {
				m = page[len(page)-1-i]
				next = m.Seq - 1
			}
			if m.Seq > s.After {
				found = append(found, m)
			}
		}
		if len(found) < itemsPerPage {
			next = 0
		}
		return found, next, err
	})
}

// AllConversations yields uid's conversations, in an order that new messages do not change.
// ErrAgain: one cannot be read now.
func (n *Node) AllConversations(ctx context.Context, uid string) iter.Seq2[ConversationDetail, error] {
	return items("", func(cursor string) ([]ConversationDetail, string, error) {
		return liveConversations(n.listConversations(ctx, uid, time.Time{}, cursor, itemsPerPage, nil, 0))
	})
}

// AllConversations is Node.AllConversations for the user.
func (v Viewer) AllConversations(ctx context.Context) iter.Seq2[ConversationDetail, error] {
	return items("", func(cursor string) ([]ConversationDetail, string, error) {
		return liveConversations(v.node.listConversations(ctx, v.uid, time.Time{}, cursor, itemsPerPage, nil, 1))
	})
}

func liveConversations(page ConversationPage, err error) (live []ConversationDetail, next string, _ error) {
	for _, c := range page.Conversations {
		switch c.State {
		case ConversationUnresolved:
			return nil, "", &Error{Code: ErrAgain, Text: "the conversation " + c.Channel.ID + " cannot be read now"}
		case ConversationLive:
			live = append(live, c)
		}
	}
	return live, page.Next, err
}
