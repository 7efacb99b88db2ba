// Package clienterr defines the errors sent to a client when an operation is rejected or its
// connection is closed: the message, the error code, the HTTP status and the WebSocket close
// code. It has no state; other packages decide, send and record.
//
//	Refusal       a SUB, PUB or request fails; the connection stays open     refusal.go, reasons.go
//	CloseReason   a connection ends: -ERR and close frame, or a JSON error   closing.go
//	UpgradeError  an HTTP request gets no connection                         upgrade.go
//	Code          the stable name of each error, and whether to retry        codes.go
//
// A transport sends the code in one of two forms (wire.go): as a tag in a text, "token expired:
// get a fresh one [token_expired]", or as the field "reason" of a JSON error. Logs and the
// audit keep the message without the tag.
//
// Clients go by the code, but those of release 0.9 also read a few messages.
// TestClientsClassifyEveryMessageAsBefore detects an incompatible change.
//
// Permanent errors are sent so that NATS clients give up ("Authorization Violation", HTTP 401,
// 403), temporary ones so that they reconnect (a plain close, HTTP 429, 503).
package clienterr
