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

// Options configures a Service. A zero field selects its default.
type Options struct {
	// Account is the NATS account for browser clients. Default "STATUS".
	Account string
	// Workers is the number of requests decided concurrently. Default: four per processor and
	// at least 8, because a worker may block on the directory.
	Workers int
	// QueueLength is the number of requests that may wait for a worker. Further requests get an
	// immediate, retryable denial. Default 1024.
	QueueLength int
	// Timeout limits a request, measured from its arrival. It must be less than the server's
	// authorization timeout (2 s), so that the client gets a denial when the directory is slow.
	// Default 1.5 s.
	Timeout time.Duration
	// GrantLifetime is the maximum lifetime of a grant, even if its token is valid for longer.
	// Default 1 h, minimum 1 s.
	GrantLifetime time.Duration
	// MaxSubscriptions and MaxPayloadBytes go into each grant, for the gateway
	// or nats-server to enforce. Default 256 and 65536.
	MaxSubscriptions int
	MaxPayloadBytes  int
	// MaxCategories and ChangesPerMinute go into each grant as its tags
	// "categories:600" and "changes:30". Default 600 and 30.
	MaxCategories    int
	ChangesPerMinute int
	// MaxCategoriesPerConversation goes into each grant as the tag
	// "categories_per_conversation:10". Default 10.
	MaxCategoriesPerConversation int
	// CountWildcards omits the tag "wildcards:exempt", so that a wildcard counts every category
	// that it matches. By default, only the categories that a client names count.
	CountWildcards bool
	// MaxConversations is the maximum number of conversations in a grant. Default 100.
	MaxConversations int
	// NativeWebSocket allows clients of nats-server's own WebSocket listener, which bypass the
	// gateway and its rate limits. By default they are denied.
	NativeWebSocket bool
	// NativeInboxPerToken gives each token its own inbox prefix on that listener:
	// _INBOX_user.<user>.<SHA-256 of the token in hex>. By default a user's tokens share
	// _INBOX_user.<user>, except in a server whose tokens give access.
	NativeInboxPerToken bool
	// OnVerdict, if set, is called with each authorization decision, for audit and metrics. It
	// runs on a worker goroutine and must not block.
	OnVerdict func(Verdict)
	// Logger receives the details that are hidden from clients. Tokens are never logged.
	// Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the default options.
func DefaultOptions() Options {
	return Options{
		Account:          "STATUS",
		Workers:          max(8, 4*runtime.GOMAXPROCS(0)),
		QueueLength:      1024,
		Timeout:          1500 * time.Millisecond,
		GrantLifetime:    time.Hour,
		MaxSubscriptions: 256,
		MaxPayloadBytes:  64 << 10,
		MaxCategories:    limit.DefaultCategories,
		ChangesPerMinute: 30,
		MaxConversations: 100,
		OnVerdict:        func(Verdict) {},
		Logger:           slog.New(slog.DiscardHandler),

		MaxCategoriesPerConversation: limit.DefaultPerConversation,
	}
}

// Validate reports all invalid values.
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
