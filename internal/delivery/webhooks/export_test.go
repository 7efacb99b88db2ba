package webhooks

const MaxRequests = maxRequests

var (
	ParseRetryAfter = parseRetryAfter
	RetryDelay      = Options.retryDelay
)
