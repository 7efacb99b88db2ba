// Package natssource queries an external service over NATS for conversation access. Package
// wire defines the messages.
//
//	directory.check          request: may the user see it, or does it exist?
//	directory.conversations  optional request: the conversations of a user
//	directory.changed        optional change notification; an empty message is ignored
//
// The permissions in nats.conf name these subjects: change them together with Options.Subject.
package natssource
