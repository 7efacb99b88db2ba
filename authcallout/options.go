package authcallout

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options of a Service. Zero means the default everywhere.
type Options struct {
	// Account is the NATS account that browsers are put in. Default "STATUS".
	Account string
	// Workers is how many requests are decided at the same time. Default: four
	// for each processor, at least 8, since a worker may wait for a directory.
	Workers int
	// QueueLength is how many requests may wait for a worker; one more is
	// denied at once, not finally. Default 1024.
	QueueLength int
	// Timeout bounds a request from its arrival. It has to be below the
	// server's authorization timeout (2 s), so that a slow directory ends in
	// an answer. Default 1.5 s.
	Timeout time.Duration
	// GrantLifetime bounds a grant whose token lives longer. Default 1 h, at
	// least 1 s.
	GrantLifetime time.Duration
	// MaxSubscriptions and MaxPayloadBytes go into each grant, for the gateway
	// to enforce. Default 256 and 65536.
	MaxSubscriptions int
	MaxPayloadBytes  int
	// MaxCategories and ChangesPerMinute go into each grant as its tags
	// "categories:600" and "changes:30". Default 600 and 30.
	MaxCategories    int
	ChangesPerMinute int
	// MaxCategoriesPerConversation goes into each grant as the tag
	// "categories_per_conversation:10". Default: 10, or MaxCategories if that was
	// changed to more than 10.
	MaxCategoriesPerConversation int
	// MaxConversations bounds what one grant covers. Default 100.
	MaxConversations int
	// NativeWebSocket lets clients of nats-server's own WebSocket listener in,
	// without a gateway and its limits. Default: they are denied.
	NativeWebSocket bool
	// OnVerdict hears of each verdict, for audit and metrics, from the worker
	// that reached it: it must not block. Default: nobody hears.
	OnVerdict func(Verdict)
	// Logger gets what the browser is not told. Never a token. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions are the options with every default filled in.
func DefaultOptions() Options {
	return Options{
		Account:          "STATUS",
		Workers:          max(8, 4*runtime.GOMAXPROCS(0)),
		QueueLength:      1024,
		Timeout:          1500 * time.Millisecond,
		GrantLifetime:    time.Hour,
		MaxSubscriptions: 256,
		MaxPayloadBytes:  64 << 10,
		MaxCategories:    600,
		ChangesPerMinute: 30,
		MaxConversations: 100,
		OnVerdict:        func(Verdict) {},
		Logger:           slog.New(slog.DiscardHandler),
	}
}

// Validate reports every value that cannot be used.
func (o Options) Validate() error {
	errs := []error{
		options.NotNegative("authcallout: workers", o.Workers),
		options.NotNegative("authcallout: queue length", o.QueueLength),
		options.NotNegative("authcallout: max subscriptions", o.MaxSubscriptions),
		options.NotNegative("authcallout: max payload bytes", o.MaxPayloadBytes),
		options.NotNegative("authcallout: max categories", o.MaxCategories),
		options.NotNegative("authcallout: max categories per conversation", o.MaxCategoriesPerConversation),
		options.NotNegative("authcallout: changes per minute", o.ChangesPerMinute),
		options.NotNegative("authcallout: max conversations", o.MaxConversations),
		options.NotNegative("authcallout: timeout", o.Timeout),
	}
	if o.GrantLifetime != 0 && o.GrantLifetime < time.Second {
		errs = append(errs, fmt.Errorf("authcallout: grant lifetime %v is too short: at least 1s", o.GrantLifetime))
	}
	return errors.Join(errs...)
}

// CategoriesPerConversation returns MaxCategoriesPerConversation or its default.
func (o Options) CategoriesPerConversation() int {
	switch {
	case o.MaxCategoriesPerConversation != 0:
		return o.MaxCategoriesPerConversation
	case o.MaxCategories == DefaultOptions().MaxCategories:
		return limit.DefaultPerConversation
	}
	return limit.PerConversation(limit.DefaultPerConversation, o.MaxCategories)
}
