package natsws

import (
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// subscriptionsReply is the reply to gateway.subscriptions.
type subscriptionsReply struct {
	Subscriptions []subscriptionInfo       `json:"subscriptions"` // sorted by subject
	Limits        map[limit.Name]limitInfo `json:"limits"`
}

type subscriptionInfo struct {
	Subject   string `json:"subject"`
	Queue     string `json:"queue,omitempty"`
	SID       string `json:"sid"`
	Delivered int    `json:"delivered"` // number of messages
	Max       int    `json:"max,omitempty"`
}

// limitInfo is the usage of one limit. Limit and Left are -1 if it is unlimited.
type limitInfo struct {
	Limit int `json:"limit"`
	Used  int `json:"used"`
	Left  int `json:"left"`
}

// listSubscriptions replies with the connection's subscriptions and the usage of its limits.
func (s *Socket) listSubscriptions(reply string) {
	if reply == "" {
		return
	}
	now := time.Now()
	response := subscriptionsReply{Subscriptions: []subscriptionInfo{}, Limits: map[limit.Name]limitInfo{}}
	for _, sub := range s.Subs() {
		delivered, maxMessages := sub.Counts()
		response.Subscriptions = append(response.Subscriptions, subscriptionInfo{
			Subject: sub.Subject(), Queue: sub.Queue(), SID: sub.SID(), Delivered: delivered, Max: maxMessages,
		})
	}
	slices.SortFunc(response.Subscriptions, func(a, b subscriptionInfo) int {
		return strings.Compare(a.Subject+" "+a.SID, b.Subject+" "+b.SID)
	})
	usage := s.MeterUsage(now)
	for _, u := range append(s.UserUsage(now), usage.Subscriptions, usage.Categories, usage.CategoriesPerConversation, usage.Operations) {
		response.Limits[u.Name] = limitInfo{Limit: max(u.Limit, limit.Unlimited), Used: u.Used, Left: u.Left()}
	}
	if body, err := strictjson.Encode(response); err == nil {
		s.sendReply(reply, body)
	}
}
