// Package webhook signs and verifies the HTTP messages exchanged with an external
// directory, and signs the events of runs. It follows Standard Webhooks (standardwebhooks.com),
// which has libraries for most languages. A message has three headers:
//
//	webhook-id         a unique message id that contains no period
//	webhook-timestamp  the signing time, in Unix seconds
//	webhook-signature  v1,BASE64(HMAC-SHA256(secret, "ID.TIMESTAMP.BODY"))
//
// During secret rotation a message is signed with every secret. The signatures are
// separated by spaces, and one valid signature is enough.
package webhook
