package wkim

import (
	"context"
	"encoding/json"
	"fmt"
)

// DataSource lets the node ask the application for lists instead of storing them. Answers are cached
// for datasource.cacheExpire. Each call has its own goroutine, and its context ends after
// datasource.requestTimeout. After an error or a panic the node uses the previous answer.
type DataSource struct {
	// Members returns one of a channel's three lists.
	Members func(ctx context.Context, c Channel, list List) ([]string, error)
	// ChannelFlags returns a combination of ChannelBan, ChannelDisband and ChannelLarge. It requires Members.
	ChannelFlags func(ctx context.Context, c Channel) (uint32, error)
	// SystemUsers returns the system accounts.
	SystemUsers func(ctx context.Context) ([]string, error)
}

func (d *DataSource) enabled() bool { return d.Members != nil || d.SystemUsers != nil }

var listQuestions = map[string]List{"getSubscribers": Subscribers, "getWhitelist": Allowed, "getBlacklist": Denied}

// answer returns the value to send back as JSON.
func (d *DataSource) answer(ctx context.Context, r hookRequest) (any, error) {
	var question struct {
		Data struct {
			ID   string      `json:"channel_id"`
			Type ChannelType `json:"channel_type"`
		}
	}
	if err := json.Unmarshal(r.body, &question); err != nil {
		return nil, err
	}
	channel := Channel(question.Data)
	switch list, isList := listQuestions[r.event]; {
	case isList && d.Members != nil:
		return d.Members(ctx, channel, list)
	case r.event == "getChannelInfo" && d.ChannelFlags != nil:
		flags, err := d.ChannelFlags(ctx, channel)
		return map[string]any{"ban": flag(flags&ChannelBan != 0), "disband": flag(flags&ChannelDisband != 0),
			"large": flag(flags&ChannelLarge != 0)}, err
	case r.event == "getSystemUIDs" && d.SystemUsers != nil:
		return d.SystemUsers(ctx)
	case r.event == "getSystemUIDs":
		return []string{}, nil
	}
	return nil, fmt.Errorf("Options.DataSource has no function for %s", r.event)
}
