// Package cursor implements event ids and decides where a client's statuses start: now,
// after an event id, or with a snapshot. The SSE and Phoenix transports share it, so an id
// from one resumes on the other.
package cursor
