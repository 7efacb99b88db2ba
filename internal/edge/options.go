package edge

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Options configures a Service. A zero field selects its default.
type Options struct {
	// AtOnce is the maximum number of requests served concurrently, not counting history
	// requests. UserAtOnce is the same limit per user; all operators count as one user.
	// Defaults 16 and 2.
	AtOnce     int
	UserAtOnce int
	// Waiting is the maximum number of queued requests, and UserWaiting the same limit per
	// user. Further requests are rejected. Defaults 4096 and 128; one client may have 64
	// requests pending.
	Waiting     int
	UserWaiting int
	// MaxAnswerBytes limits the size of the statuses and members in one reply. A reply
	// indicates what it omits. Default 256 KiB, a quarter of a client's send queue.
	MaxAnswerBytes int
	// UserBytesPerSecond is the peak byte rate per user. It applies separately to history
	// batches and to other replies. Requests above the rate are delayed. Default 8 MiB, which
	// is 32 replies or one history of maximum size.
	UserBytesPerSecond int
	// UserSteadyBytesPerSecond is the sustained byte rate per user for replies other than
	// history, and UserBurstBytes is the burst allowed after an idle period. A page joins once
	// when it opens a conversation, so only a request loop reaches the default of two
	// maximum-size replies per second. Defaults 512 KiB and 8 MiB.
	UserSteadyBytesPerSecond int
	UserBurstBytes           int
	// Timeout limits each request, measured from its arrival. Default 2 s.
	Timeout time.Duration
	// History holds the limits for history requests.
	History HistoryOptions
	// Limits are reported to clients; the gateway enforces them.
	Limits Limits
	// Version is the semantic version that `nats micro` shows. Default "0.0.0".
	Version string
	// Logger receives error details that are not sent to the requester. Default: discard.
	Logger *slog.Logger
}

// Limits are the connection limits reported in a join reply. A zero field selects its default.
type Limits struct {
	Categories       int `json:"categories"`         // per connection, default 600
	ChangesPerMinute int `json:"changes_per_minute"` // subscription changes, default 30
	Subscriptions    int `json:"subscriptions"`      // of any kind, default 256
	PayloadBytes     int `json:"payload_bytes"`      // default 65536

	CategoriesPerConversation int `json:"categories_per_conversation"` // default 10
}

// HistoryOptions limits the size, duration and concurrency of history requests. A zero field
// selects its default.
type HistoryOptions struct {
	// MaxStatuses is the highest limit that a request may specify. Default 10,000.
	MaxStatuses int
	// MaxBytes limits the size of the statuses in one reply, including headers. The client must
	// request the rest separately. Default 8 MiB.
	MaxBytes int
	// MaxAge limits the duration of a reply, measured from the arrival of its request. The
	// client must request the rest separately. Default 45 s.
	MaxAge time.Duration
	// FlowTimeout ends a reply if the client does not accept more data, or the scan finds
	// nothing to send, for this long. It is below the gateway's RequestTimeout. Default 20 s.
	FlowTimeout time.Duration
	// PerUser is the maximum number of history requests in progress per user; all operators
	// count as one user. Further requests are rejected. Default 4.
	PerUser int
	// UserSteadyBytesPerSecond is the sustained byte rate per user for history batches. Default
	// 2 MiB.
	UserSteadyBytesPerSecond int
	// AtOnce is the maximum number of requests that read concurrently, over all users. A
	// request that is waiting for a slow client does not count. Default 64.
	AtOnce int
	// Waiting is the maximum number of queued requests, which are served round-robin by user.
	// The queue absorbs many clients reconnecting together. Further requests are rejected as
	// overloaded. Default 4096.
	Waiting int
	// WaitTimeout is how long a request may stay queued before it is rejected as overloaded. It
	// is below the gateway's RequestTimeout. Default 15 s.
	WaitTimeout time.Duration
}

// DefaultOptions returns the default options.
func DefaultOptions() Options {
	return Options{
		AtOnce:         16,
		UserAtOnce:     2,
		Waiting:        4096,
		UserWaiting:    128,
		MaxAnswerBytes: 256 << 10,

		UserBytesPerSecond:       streampos.PeakBytesPerSecond,
		UserSteadyBytesPerSecond: 512 << 10,
		UserBurstBytes:           streampos.BurstBytes,

		Timeout: 2 * time.Second,
		History: HistoryOptions{
			MaxStatuses: streampos.MaxHistoryStatuses,
			MaxBytes:    8 << 20,
			MaxAge:      45 * time.Second,
			FlowTimeout: 20 * time.Second,
			PerUser:     4,
			AtOnce:      64,
			Waiting:     4096,
			WaitTimeout: 15 * time.Second,

			UserSteadyBytesPerSecond: streampos.SteadyBytesPerSecond,
		},
		Limits:  Limits{Categories: 600, CategoriesPerConversation: 10, ChangesPerMinute: 30, Subscriptions: 256, PayloadBytes: 64 << 10},
		Version: "0.0.0",
		Logger:  slog.New(slog.DiscardHandler),
	}
}

// Validate returns an error that lists every invalid value.
func (o Options) Validate() error {
	return errors.Join(
		notNegative("concurrent requests", o.AtOnce),
		notNegative("concurrent requests per user", o.UserAtOnce),
		notNegative("queued requests", o.Waiting),
		notNegative("queued requests per user", o.UserWaiting),
		notNegative("max reply bytes", o.MaxAnswerBytes),
		notNegative("reply bytes per user per second", o.UserBytesPerSecond),
		notNegative("sustained reply bytes per user per second", o.UserSteadyBytesPerSecond),
		notNegative("reply burst bytes per user", o.UserBurstBytes),
		notNegative("history: max statuses", o.History.MaxStatuses),
		notNegative("history: max bytes", o.History.MaxBytes),
		notNegative("history: requests per user", o.History.PerUser),
		notNegative("history: sustained bytes per user per second", o.History.UserSteadyBytesPerSecond),
		notNegative("history: concurrent requests", o.History.AtOnce),
		notNegative("history: queued requests", o.History.Waiting),
		notNegative("limit of categories", o.Limits.Categories),
		notNegative("limit of categories per conversation", o.Limits.CategoriesPerConversation),
		notNegative("limit of changes per minute", o.Limits.ChangesPerMinute),
		notNegative("limit of subscriptions", o.Limits.Subscriptions),
		notNegative("limit of payload bytes", o.Limits.PayloadBytes),
		notNegative("timeout", o.Timeout),
		notNegative("history: max age", o.History.MaxAge),
		notNegative("history: flow timeout", o.History.FlowTimeout),
		notNegative("history: wait timeout", o.History.WaitTimeout),
	)
}

func notNegative[T options.Number](name string, value T) error {
	if value < 0 {
		return fmt.Errorf("edge: %s %v is negative: use 0 for the default", name, value)
	}
	return nil
}

func (o Options) withDefaults() Options {
	return options.Fill(o, DefaultOptions())
}

// byteRate returns the per-user byte rate limit with the given sustained bytes per second.
func (o Options) byteRate(sustained int) limit.ByteRate {
	return limit.ByteRate{Peak: o.UserBytesPerSecond, Steady: sustained, Burst: o.UserBurstBytes}
}
