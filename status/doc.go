// Package status defines the types that Statuswire shares with publishers: conversation
// ids, categories, user ids, subjects, the status message and the wire errors.
//
// It depends only on the standard library, so importing it does not pull in the server.
package status
