// Package admin has the messages of the NATS micro service "admin", which manages conversations,
// sessions, keys, revocations and nodes, and explains access decisions. The statuswire
// command calls it through package adminclient. Any NATS client with an operator key can too:
//
//	nats req admin.conversation.show '{"id":"c1"}'
//	nats req admin.why '{"user":"alice","subject":"status.c1.engine"}'
//
// The last token of a subject is the caller's key name, which the audit log records as the
// actor of every change and kick. For the built-in operator key, nats.conf appends it
// (admin.conversation.show.operator). A named key must append its own name
// (admin.conversation.show.ci) and cannot use another.
//
// # Endpoints
//
// Requests and replies are JSON objects, except for the import request. An unknown field is
// an error. A conversation is {"id","owner","members","categories","created"}.
//
//	admin.conversation.create  {"id","owner","members","categories"} → {"conversation"}
//	admin.conversation.put     {"id","owner","members","categories"} → {"conversation","result"}
//	                           Creates or replaces; "result" is created, updated or unchanged.
//	admin.conversation.show    {"id"} → {"conversation","subscribers":{"connections","users",
//	                           "categories":{"engine":2,…}}}
//	                           A wildcard subscription counts in every category.
//	                           "brief":true omits the subscribers.
//	admin.conversation.add     {"id","member"} or {"id","members"} → {"conversation"}
//	admin.conversation.remove  {"id","member"} or {"id","members"} → {"conversation"}
//	admin.conversation.list    {"owner","member","q","after","limit"} → {"conversations":[…],"more"}
//	                           "q" is part of the id, owner or a member, in any letter case.
//	                           Ordered by id. If "more" is true, send the last id as "after".
//	admin.conversation.delete  {"id"} → {"id","purged"}
//	admin.conversation.share   {"id","run","expires_in"} → {"link","conversation","expires_at","token","path",
//	                           "run","categories","kept_until","warnings"}
//	admin.conversation.unshare {"id","link"} → the same
//	admin.conversation.unshare-all {"id"} → {"id","revoked"}
//	admin.conversation.import  at most 10,000 JSON lines, one conversation each →
//	                           {"lines","created","updated","unchanged","failed",
//	                           "errors":[{"line","error"}]}
//	                           Lists the first 100 errors. Lines count from 1 in each request.
//	admin.category.add         {"id","category"} or {"id","categories"} → {"conversation"}
//	admin.category.retire      {"id","category"} or {"id","categories"} → {"conversation"}
//	                           Default categories cannot be retired.
//	admin.session.list         {"user","q","conversation","after":{"n1":5},"limit"} →
//	                           {"sessions":[{"id","user","transport",
//	                           "address","connected_at","name","lang","version","expires",
//	                           "conversations","subscriptions":[{"subject","queue","delivered"}],
//	                           "delivered","queue_bytes","rtt_ms","subscription_changes"}],"more"}
//	                           Ordered by id, such as n1/5; see session.Info. "after" maps each
//	                           node to its last session number on the previous page. A number or
//	                           a session id applies to every node, so it pages completely only
//	                           on a single node.
//	admin.session.kick         {"user","reason"} → {"user","kicked"}
//	                           Closes the user's connections. The user can log in again.
//	admin.session.presence     {"id","after","limit"} → {"members":[{"user","connections",
//	                           "since"}],"total","more"}; "after" is the last user.
//	admin.run.list             {"id","state","parent","steps","nested","oldest_first","q","silent","ended_within","limit","cursor"} → {"runs":[…],"next"}
//	                           {"counts":true} → {"open","queued","waiting","silent","failed"}
//	admin.run.show             {"id","run","parts","cursor"} → a status.Run
//	                           Both are audited as reads of the conversation.
//	admin.run.end              {"id","run","state","reason"} → a status.Run
//	admin.run.delete           {"id","run"} → {"id","conversation","deleted_steps"}
//	admin.status.publish       {"id","status":{"category","text",…}} → {"seq","duplicate"}
//	admin.node.overview        {} → a clusteradmin.Overview
//	admin.node.traffic         {} → a clusteradmin.Traffic
//	admin.node.failures        {"conversation","key"} → a clusteradmin.Failures
//	admin.node.list            {} → {"nodes":[{"node","version","address","since","role",
//	                           "not_ready","browsers","silent_since"}]}; see clusteradmin.Member
//	admin.node.remove          {"name"} → {"name"}
//	admin.key.create           {"name","role","categories","conversations","public"} → {"key"}
//	                           The caller keeps the seed and sends only the public key.
//	                           With "bearer":true instead of "public" → {"key","token"}
//	admin.key.rotate           {"name"} → {"key","token"}
//	                           Replaces the bearer token of a named or built-in key.
//	admin.key.list             {"after","limit"} → {"keys":[{"name","role","categories",
//	                           "conversations","public","bearer","created","built_in"}],"more"}
//	admin.key.end              {"name"} → {"key"}
//	                           Revokes the key and closes its connections on all nodes.
//	admin.user.block           {"user","reason","message"} → {"revocation"}
//	                           Closes the user's connections and rejects logins on all nodes.
//	admin.user.show            {"user"} → {"user","block","tokens_revoked_before"}
//	admin.user.unblock         {"user"} → {"was"}
//	admin.token.revoke         {"user","before","until"} or {"jti","until"} → {"revocation"}
//	admin.token.restore        {"user"} or {"jti"} → {"was"}
//	admin.user.list, admin.token.list
//	                           {"after","limit"} → {"revocations":[{"user","jti","before",
//	                           "reason","message","by","created","until"}],"more"}
//	                           "after" is the last entry of the previous page.
//	admin.why                  {"user","subject","queue","action"} or {"token"} →
//	                           {"user","subject","queue","action","steps":[{"step","found",
//	                           "from"}],"allowed","answer","sessions":[{"id","allowed","answer"}]}
//	                           Explains a SUB, or a PUB if the action is "publish" (the default
//	                           for edge.… and gateway.…). Each step names its source, and
//	                           "answer" is the -ERR of a denial. With "token" it explains a
//	                           login; the token is never logged, audited or returned.
//
// All fields of a list request are optional. A change that lists "members" or "categories"
// is atomic.
//
// An error is a micro error (headers Nats-Service-Error and Nats-Service-Error-Code) with a
// body in the JetStream API format, {"error":{"code","err_code","description"}}. The codes
// are those of this package's variables.
package admin
