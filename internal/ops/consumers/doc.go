// Package consumers makes the consumers with which operators read a stream, in
// place of JetStream.
//
//	nats sub --stream ─▶ $JS.API.CONSUMER.CREATE.AUDIT.… (account OPS)
//	                          │ import of nats.conf
//	                          ▼
//	                     consumer.create.AUDIT.…          Service: only pull consumers
//	                          │
//	                          ▼
//	                     $JS.API.CONSUMER.CREATE.AUDIT.…  JetStream, whose answer is
//	                                                      handed on as it is
//
// JetStream itself takes any: one whose deliver_subject belongs to another stream as
// well (marks.x, audit.admin.x, $KV.directory.x: seen on nats-server 2.15.2), and what
// it sends there has nobody's permissions to pass. That a record came to stand in
// another stream that way was not seen; it is not left to chance. The subject is in the
// payload, which permissions cannot look into.
//
// An operator's other requests, acknowledgements included, go straight to JetStream. A
// viewer's requests to create, delete and acknowledge arrive on consumer.viewer.<stream>.>,
// and are passed on only for consumers that viewers created.
package consumers
