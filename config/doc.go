// Package config loads the two configuration files into app.Options.
//
//	statuswire.conf  Statuswire's settings, listed in settings.go
//	nats.conf        the NATS server's settings, validated by internal/store/engine
//
// Both use NATS configuration syntax: comments, units (64KB), include, variables
// from the file or the environment ($NAME). Both are optional; the files in the
// repository root are built in as the defaults. Package conffile does the parsing.
//
// All errors are reported together, each with its file, line and a suggested fix.
package config
