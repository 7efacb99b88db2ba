package edge

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options of a Service. Zero means the default everywhere.
type Options struct {
	// AtOnce is how many requests are answered at the same time, but for histories, and
	// UserAtOnce how many of one user; operators count as one. Default 16, and 2.
	AtOnce     int
	UserAtOnce int
	// Waiting is how many more requests wait for their turn, and UserWaiting how many of
	// one user; one more is refused. Default 4096, and 128: a browser may have 64.
	Waiting     int
	UserWaiting int
	// Workers applies while AtOnce is zero or its default.
	//
	// Deprecated: Use AtOnce.
	Workers int
	// QueueLength applies while Waiting is zero or its default.
	//
	// Deprecated: Use Waiting.
	QueueLength int
	// MaxAnswerBytes bounds the statuses and members of one answer; what is left out is
	// told. It is a quarter of the queue of a browser's socket. Default 256 KiB.
	MaxAnswerBytes int
	// UserBytesPerSecond is how much the answers to one user may have in a second, and
	// again how much the batches of histories: who asks for more waits for it. Default
	// 8 MiB: 32 of the largest answers, or one of the largest histories.
	UserBytesPerSecond int
	// UserSteadyBytesPerSecond is the same for answers in the long run, beyond
	// UserBurstBytes after a quiet time. A page joins when it opens a conversation: only a
	// loop asks for two of the largest in every second. Default 512 KiB, and 8 MiB.
	UserSteadyBytesPerSecond int
	UserBurstBytes           int
	// Timeout bounds each request from its arrival. Default 2 s.
	Timeout time.Duration
	// History bounds the reading of stored statuses.
	History HistoryOptions
	// Limits are shown to browsers; the gateway enforces them.
	Limits Limits
	// Version is what `nats micro` shows, as semver.org has it. Default "0.0.0".
	Version string
	// Logger gets what the asker is not told. Default: discard.
	Logger *slog.Logger
}

// Limits are a connection's limits as a join shows them. Zero means the default.
type Limits struct {
	Categories       int `json:"categories"`         // per connection, default 600
	ChangesPerMinute int `json:"changes_per_minute"` // of subscriptions, default 30
	Subscriptions    int `json:"subscriptions"`      // of any kind, default 256
	PayloadBytes     int `json:"payload_bytes"`      // default 65536

	CategoriesPerConversation int `json:"categories_per_conversation"` // default 10
}

// HistoryOptions bound each request for stored statuses, and how many there are.
// Zero means the default.
type HistoryOptions struct {
	// MaxStatuses is the highest limit that a request may name. Default 10,000.
	MaxStatuses int
	// MaxBytes bounds the statuses of one answer, headers included; what is left
	// has to be asked for again. Default 8 MiB.
	MaxBytes int
	// MaxAge bounds an answer from the arrival of its request; what is left has to be
	// asked for again. Default 45 s.
	MaxAge time.Duration
	// FlowTimeout is how long a browser may leave no room before its answer is
	// cut, and how long an answer may find nothing to send. It is below the gateway's
	// RequestTimeout. Default 20 s.
	FlowTimeout time.Duration
	// PerUser is how many answers one user may have under way; operators count
	// as one. One more is refused. Default 4.
	PerUser int
	// UserSteadyBytesPerSecond is that of Options for the batches of histories. Default 2 MiB.
	UserSteadyBytesPerSecond int
	// AtOnce is how many answers of all users together are being read. One that waits
	// for a slow browser is not. Default 64.
	AtOnce int
	// Waiting is how many more requests wait, their users in turn, until they are: when
	// many browsers come back together. One more is refused as overloaded. Default 4096.
	Waiting int
	// WaitTimeout is how long; then it is refused as well. It is below the
	// gateway's RequestTimeout. Default 15 s.
	WaitTimeout time.Duration
}

// DefaultOptions are the options with every default filled in.
func DefaultOptions() Options {
	return Options{
		AtOnce:         16,
		UserAtOnce:     2,
		Waiting:        4096,
		UserWaiting:    128,
		Workers:        16,
		QueueLength:    4096,
		MaxAnswerBytes: 256 << 10,

		UserBytesPerSecond:       8 << 20,
		UserSteadyBytesPerSecond: 512 << 10,
		UserBurstBytes:           8 << 20,

		Timeout: 2 * time.Second,
		History: HistoryOptions{
			MaxStatuses: 10_000,
			MaxBytes:    8 << 20,
			MaxAge:      45 * time.Second,
			FlowTimeout: 20 * time.Second,
			PerUser:     4,
			AtOnce:      64,
			Waiting:     4096,
			WaitTimeout: 15 * time.Second,

			UserSteadyBytesPerSecond: 2 << 20,
		},
		Limits:  Limits{Categories: 600, CategoriesPerConversation: 10, ChangesPerMinute: 30, Subscriptions: 256, PayloadBytes: 64 << 10},
		Version: "0.0.0",
		Logger:  slog.New(slog.DiscardHandler),
	}
}

// Validate reports every value that cannot be used.
func (o Options) Validate() error {
	return errors.Join(
		notNegative("workers", o.Workers),
		notNegative("queue length", o.QueueLength),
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
	d := DefaultOptions()
	o = options.Fill(o, d)
	if o.AtOnce == d.AtOnce {
		o.AtOnce = o.Workers
	}
	if o.Waiting == d.Waiting {
		o.Waiting = o.QueueLength
	}
	return o
}

// pace is how many bytes of answers, and again of histories, a user may have: steady a
// second in the long run.
func (o Options) byteRate(sustained int) limit.ByteRate {
	return limit.ByteRate{Peak: o.UserBytesPerSecond, Steady: sustained, Burst: o.UserBurstBytes}
}
