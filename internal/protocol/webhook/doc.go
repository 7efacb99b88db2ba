// Package webhook signs messages and believes those that are signed, as Standard Webhooks
// (standardwebhooks.com) has it, for which there are libraries in most languages. Three
// headers go with a body:
//
//	webhook-id         names the message: a new name for each, without a full stop
//	webhook-timestamp  when it was signed, in seconds since 1970
//	webhook-signature  v1,BASE64(HMAC-SHA256(secret, "ID.TIMESTAMP.BODY"))
//
// While a secret is replaced there are several: a message is signed with each of them,
// the signatures stand in one header with a space in between, and one that is known is
// enough.
package webhook
