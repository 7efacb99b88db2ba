// Package watchdog detects streams that are not writable, and recovers them.
//
// After one failed write, a stream stays failed even if the disk recovers (nats-server 2.15.2,
// setWriteErr). Only a new server on the same directory clears that, and it has every message
// that was acknowledged:
//
//	healthy ──▶ failing ──▶ disk writable? ──▶ restart server ──▶ healthy
//	               ▲            │ no: probe again    │ fails: retry later,
//	               └────────────┴────────────────────┘ and eventually give up
//
// A Watchdog polls the Engine (internal/store/engine) once a second, and whenever the server
// logs an error. It restarts the server only after a test write succeeds (probe.go), and backs
// off when restarts do not help (backoff.go), so a disk that keeps filling up causes no restart
// loop. It gives up on a server that is stuck while its disk works (stuck.go), because that cannot
// be stopped.
package watchdog
