package webhooks

const (
	MaxRequests = maxRequests
	MaxRetries  = maxRetries
)

var (
	ParseRetryAfter = parseRetryAfter
	RetryDelay      = Options.retryDelay
)
