// Package consumers validates operators' requests to create JetStream consumers, and allows
// only pull consumers. nats.conf maps $JS.API.CONSUMER.CREATE.… in the account OPS to
// consumer.create.…; Service forwards valid requests to JetStream and returns its reply as is.
//
// JetStream itself accepts a push consumer whose deliver_subject belongs to another stream
// (marks.x, audit.admin.x or $KV.directory.x, as of nats-server 2.15.2), and its deliveries
// bypass publish permissions. No write to another stream has been observed that way, but the
// check rules it out. Permissions cannot, because the subject is in the payload.
//
// The exception is the directory's bucket, which key-value clients read only with a push consumer.
// Service writes that consumer's settings itself, and has it deliver to the requester's inbox (watch.go).
//
// An operator's other requests, acknowledgements included, go straight to JetStream. A
// viewer's requests to create, delete and acknowledge arrive on consumer.viewer.<stream>.>,
// and are passed on only for consumers that viewers created.
package consumers
