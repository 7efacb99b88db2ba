// Package revocation holds what administrators have taken back: users who are blocked,
// and tokens that count no more although they have not ended.
//
// It says of a token that its verifier has found good whether it counts all the same.
// The callout asks for each login; who has logged in already is looked at again when
// something is taken back (internal/auth/access).
//
// The entries are in a JetStream key-value bucket, one under each user or token, that
// internal/store/kvcache keeps in memory on every node. One that is over is taken out.
package revocation
