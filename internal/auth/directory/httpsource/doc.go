// Package httpsource asks a team's own back end over HTTP who may see which conversation,
// and hears from it what has changed.
//
//	Ask ──▶ up? ──▶ one of few at a time ──▶ POST, signed ──▶ the team's back end
//	         │ no: at once an error that is passing               │
//	         ▼                                                    │
//	       trial: every second one question, until answered;      │
//	       then everything is looked at again                     │
//	                                                              ▼
//	Hear ◀── whoever serves HTTP ◀── POST, signed ◀── "access to c1 has changed"
//
// What is said both ways is of package wire, how it is signed of package webhook. Only an
// answer with the status 200 that can be read is one: whatever else comes is taken for a
// back end that does not work just now, and lets nobody in or out.
package httpsource
