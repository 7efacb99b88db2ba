package authcallout

import "errors"

// What Start returns when the service is not in the right part of its life.
var ErrStarted = errors.New("the authorization service was already started or stopped: create a new one")

// Why the gateway gets no verdict at all just now.
var (
	errNoServer = errors.New("the NATS server is not running")
	errStopped  = errors.New("the authorization service has stopped")
)

// Why a request is denied. denialOf says what each becomes.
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
