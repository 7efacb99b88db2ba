// Package loglimit rate-limits and sanitizes log output that unauthenticated clients can
// trigger. Text truncates and cleans untrusted strings. Handler wraps the process's slog
// handler: it truncates values, suppresses repeated lines and logs their count later.
//
// Lines are grouped by level and message, so messages must be constant, with variable data in
// attributes. Library lines with variable messages are grouped through Context or Lines.
//
// app installs the handler, internal/store/engine passes nats-server's log to it, and package
// audit sanitizes its records with Text.
package loglimit
