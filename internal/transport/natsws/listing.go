package natsws

import (
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// subscriptionsAnswer is what a request to gateway.subscriptions gets.
type subscriptionsReply struct {
	Subscriptions []subscriptionInfo       `json:"subscriptions"` // by subject
	Limits        map[limit.Name]limitInfo `json:"limits"`
}

type subscriptionInfo struct {
	Subject   string `json:"subject"`
	Queue     string `json:"queue,omitempty"`
	SID       string `json:"sid"`
	Delivered int    `json:"delivered"` // messages
	Max       int    `json:"max,omitempty"`
}

// listedUsed is where a limit stands; -1 for limit and left when there is none.
type limitInfo struct {
	Limit int `json:"limit"`
	Used  int `json:"used"`
	Left  int `json:"left"`
}

// listSubscriptions answers with what this connection has, and what is left of
// each of its limits.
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
