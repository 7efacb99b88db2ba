package status

// Errors that reject an HTTP request or end an SSE stream. The HTTP API also returns
// ErrBadRequest, ErrNotTheirs and ErrUnavailable.
var (
	ErrUnauthorized      = &Error{401, 20201, "token was rejected"}
	ErrExpired           = &Error{401, 20202, "grant has expired"}
	ErrOriginNotAllowed  = &Error{403, 20203, "origin is not allowed"}
	ErrNotGranted        = &Error{403, 20204, "grant does not allow the request"}
	ErrTooManyCategories = &Error{400, 20205, "more categories than a connection may have"}
	ErrLimited           = &Error{429, 20206, "limit is reached"}
	ErrKicked            = &Error{503, 20207, "connection was ended by an operator"}
)
