// Package statuswire is the front page of Statuswire, a server that shows users what the back end is
// doing for them. Services publish statuses and report runs: jobs with progress, streamed text,
// questions and a cancel button. Each belongs to a conversation. Its users follow it live in the
// browser, and miss nothing across a reload.
//
// # Which package to use
//
//   - [github.com/statuswire/statuswire/broadcaster] is the library for services: publish statuses,
//     report runs, create conversations and sign users' tokens. Most programs need only this one.
//   - [github.com/statuswire/statuswire/status] has the messages, ids and errors that it uses.
//   - [github.com/statuswire/statuswire/statuswiretest] runs a server in a test, which can then cancel
//     runs and answer their questions.
//   - [github.com/statuswire/statuswire/app] runs the server inside your program, on your own origin.
//   - [github.com/statuswire/statuswire/config] loads the configuration files for package app.
//   - [github.com/statuswire/statuswire/admin/adminclient] administers a server: keys, sessions and
//     blocked users.
//
// The other packages are components of the server, and their API may change in any release. To run
// the server as a separate process, in a clone:
//
//	go install -trimpath ./cmd/statuswire
//	statuswire serve --demo
//
// The manual is in the directory docs.
//
// This package itself holds only the built-in configuration files, and the sources that
// `statuswire init` writes.
package statuswire
