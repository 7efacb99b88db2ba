// Package natsconf reads nats.conf, the table of permissions, turns it into options of
// nats-server and checks what the rest of the house relies on:
//
//	Variables  the keys that nats.conf names, those of our own parts made here
//	Effective  the built-in file with the operator's on top of it (ADR 0030)
//	Parse      text and variables → Config, or each fault with its line
//	Config     the server's options, and what a role may do
//
// It starts nothing; nobody but our own parts ever has the parts' keys.
package natsconf
