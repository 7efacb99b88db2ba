// Package natsconf turns nats.conf, which defines accounts and permissions, into nats-server
// options for internal/store/engine, and validates the settings that Statuswire depends on:
//
//	Variables  the keys that nats.conf refers to; those of internal components are generated here
//	Effective  the built-in file with the operator's file applied on top (ADR 0030)
//	Parse      text and variables → Config, or every error with its line
//	Config     the server's options, and the permissions of each role
//
// It starts nothing. Only the internal components ever have their private keys.
package natsconf
