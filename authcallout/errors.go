package authcallout

import "errors"

// ErrStarted is returned by Start if the service was already started or stopped.
var ErrStarted = errors.New("the authorization service was already started or stopped: create a new one")

// Errors that Decide returns when it cannot make a decision.
var (
	errNoServer = errors.New("the NATS server is not running")
	errStopped  = errors.New("the authorization service has stopped")
)

// Reasons for denying a request. denialOf maps them to denials.
var (
	errNotFromGateway   = errors.New("the connection does not come from the gateway")
	errAccessDenied     = errors.New("the conversation is unknown or the user has no access")
	errVerifier         = errors.New("the token could not be checked")
	errDirectory        = errors.New("the directory did not respond")
	errQueueFull        = errors.New("the queue is full")
	errUnreadable       = errors.New("the request cannot be read")
	errAbandoned        = errors.New("the gateway is no longer waiting for the decision")
	errUnknownKey       = errors.New("the key is not known")
	errBadSignature     = errors.New("the nonce signature does not match the key")
	errKeyWrongListener = errors.New("named keys are accepted only on the NATS client listener")
	errWorkerFailed     = errors.New("a worker panicked")
)
