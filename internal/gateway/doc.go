// Package gateway is the endpoint that clients connect to over WebSocket or HTTP. It
// admits connections (origin.go, client_address.go, admission.go), upgrades or hijacks
// them (upgrade.go, http.go) and passes each to its transport. It also starts and stops
// the transports and answers operators' queries (inspect.go, explain.go).
//
//	ServeHTTP ───── upgrade.go ─▶ natsws  ┐
//	MountPhoenix ── phoenix.go ─▶ phoenix ├─▶ clientconn ─▶ access: permissions
//	API ─────────── http.go ──┬─▶ sse     │       ├───────▶ fanout: statuses
//	                          └─▶ userapi ┘       └───────▶ relay: requests
//
// A client's permissions come only from its grant, a signed user JWT.
package gateway
