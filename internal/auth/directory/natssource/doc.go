// Package natssource queries an external service over NATS for conversation access. Package
// wire defines the messages.
//
//	directory.check          request: may the user see it, or does it exist?
//	directory.conversations  optional request: the conversations of a user
//	directory.changed        change notification; an empty message is a heartbeat
//
// Notifications count as reliable while heartbeats arrive (Options.Silence). When heartbeats
// start, or messages may have been missed, all access is rechecked. Without heartbeats,
// replies are cached only briefly.
//
// The permissions in nats.conf name these subjects: change them together with Options.Subject.
package natssource
