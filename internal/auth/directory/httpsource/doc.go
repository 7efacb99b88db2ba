// Package httpsource queries an application backend over HTTP for conversation access (Lookup)
// and receives its change notifications (HandleWebhook). Both directions use signed POST
// requests, with bodies defined by package wire and signatures by package webhook.
//
// The number of concurrent requests is limited. While the backend is down, Lookup fails
// immediately with a retryable error and a probe runs every second.
//
// Only a valid response with status 200 is a decision. Anything else is a temporary failure,
// which neither grants nor revokes access.
package httpsource
