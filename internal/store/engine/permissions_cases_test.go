package engine_test

// permissionCase is one allow rule of nats.conf and a subject that it must permit.
type permissionCase struct{ line, subject string }

// sharedReadCases returns the read requests that both operators and viewers may make.
func sharedReadCases() []permissionCase {
	return []permissionCase{
		{"$SYS.REQ.USER.INFO", "$SYS.REQ.USER.INFO"},
		{"$JS.API.INFO", "$JS.API.INFO"},
		{"$JS.API.STREAM.NAMES", "$JS.API.STREAM.NAMES"},
		{"$JS.API.STREAM.LIST", "$JS.API.STREAM.LIST"},
		{"$JS.API.STREAM.INFO.*", "$JS.API.STREAM.INFO.STATUS"},
		{"$JS.API.STREAM.INFO.*", "$JS.API.STREAM.INFO.AUDIT"},
		{"$JS.API.STREAM.INFO.*", "$JS.API.STREAM.INFO.AUDIT_ADMIN"},
		{"$JS.API.STREAM.INFO.*", "$JS.API.STREAM.INFO.MARKS"},
		{"$JS.API.STREAM.INFO.*", "$JS.API.STREAM.INFO.KV_directory"},
		{"$JS.API.STREAM.MSG.GET.*", "$JS.API.STREAM.MSG.GET.STATUS"},
		{"$JS.API.STREAM.MSG.GET.*", "$JS.API.STREAM.MSG.GET.AUDIT"},
		{"$JS.API.STREAM.MSG.GET.*", "$JS.API.STREAM.MSG.GET.AUDIT_ADMIN"},
		{"$JS.API.DIRECT.GET.>", "$JS.API.DIRECT.GET.STATUS"},
		{"$JS.API.DIRECT.GET.>", "$JS.API.DIRECT.GET.STATUS.status.c1.engine"},
		{"$JS.API.DIRECT.GET.>", "$JS.API.DIRECT.GET.AUDIT"},
		{"$JS.API.DIRECT.GET.>", "$JS.API.DIRECT.GET.AUDIT_ADMIN"},
		{"$JS.API.DIRECT.GET.>", "$JS.API.DIRECT.GET.AUDIT.audit.denied"},
		{"$JS.API.DIRECT.GET.>", "$JS.API.DIRECT.GET.AUDIT_ADMIN.audit.admin.kicked"},
		{"$JS.API.DIRECT.GET.>", "$JS.API.DIRECT.GET.MARKS"},
		{"$JS.API.DIRECT.GET.>", "$JS.API.DIRECT.GET.KV_directory.$KV.directory.c1"},
		{"$JS.API.CONSUMER.CREATE.>", "$JS.API.CONSUMER.CREATE.STATUS.view"},
		{"$JS.API.CONSUMER.CREATE.>", "$JS.API.CONSUMER.CREATE.AUDIT.view.audit.>"},
		{"$JS.API.CONSUMER.CREATE.>", "$JS.API.CONSUMER.CREATE.AUDIT_ADMIN.view.audit.>"},
		{"$JS.API.CONSUMER.INFO.*.*", "$JS.API.CONSUMER.INFO.STATUS.view"},
		{"$JS.API.CONSUMER.INFO.*.*", "$JS.API.CONSUMER.INFO.AUDIT.view"},
		{"$JS.API.CONSUMER.INFO.*.*", "$JS.API.CONSUMER.INFO.AUDIT_ADMIN.view"},
		{"$JS.API.CONSUMER.DELETE.*.*", "$JS.API.CONSUMER.DELETE.STATUS.view"},
		{"$JS.API.CONSUMER.DELETE.*.*", "$JS.API.CONSUMER.DELETE.AUDIT.view"},
		{"$JS.API.CONSUMER.DELETE.*.*", "$JS.API.CONSUMER.DELETE.AUDIT_ADMIN.view"},
		{"$JS.API.CONSUMER.MSG.NEXT.*.*", "$JS.API.CONSUMER.MSG.NEXT.STATUS.view"},
		{"$JS.API.CONSUMER.MSG.NEXT.*.*", "$JS.API.CONSUMER.MSG.NEXT.AUDIT.view"},
		{"$JS.API.CONSUMER.MSG.NEXT.*.*", "$JS.API.CONSUMER.MSG.NEXT.AUDIT_ADMIN.view"},
		{"$JS.API.CONSUMER.LIST.*", "$JS.API.CONSUMER.LIST.STATUS"},
		{"$JS.API.CONSUMER.NAMES.*", "$JS.API.CONSUMER.NAMES.AUDIT"},
		{"$JS.ACK.>", "$JS.ACK.STATUS.view.1.1.1.1.0"},
	}
}

// serverReportCases returns the reports that both operators and the key system may request.
func serverReportCases() []permissionCase {
	return []permissionCase{
		{"$SYS.REQ.SERVER.PING", "$SYS.REQ.SERVER.PING"},
		{"$SYS.REQ.SERVER.*.IDZ", "$SYS.REQ.SERVER.N1.IDZ"},
		{"$SYS.REQ.SERVER.*.STATSZ", "$SYS.REQ.SERVER.N1.STATSZ"},
		{"$SYS.REQ.SERVER.*.VARZ", "$SYS.REQ.SERVER.N1.VARZ"},
		{"$SYS.REQ.SERVER.*.CONNZ", "$SYS.REQ.SERVER.N1.CONNZ"},
		{"$SYS.REQ.SERVER.*.SUBSZ", "$SYS.REQ.SERVER.N1.SUBSZ"},
		{"$SYS.REQ.SERVER.*.ROUTEZ", "$SYS.REQ.SERVER.N1.ROUTEZ"},
		{"$SYS.REQ.SERVER.*.ACCOUNTZ", "$SYS.REQ.SERVER.N1.ACCOUNTZ"},
		{"$SYS.REQ.SERVER.*.ACCSTATZ", "$SYS.REQ.SERVER.N1.ACCSTATZ"},
		{"$SYS.REQ.SERVER.*.JSZ", "$SYS.REQ.SERVER.N1.JSZ"},
		{"$SYS.REQ.SERVER.*.HEALTHZ", "$SYS.REQ.SERVER.N1.HEALTHZ"},
		{"$SYS.REQ.SERVER.*.LEAFZ", "$SYS.REQ.SERVER.N1.LEAFZ"},
		{"$SYS.REQ.SERVER.*.GATEWAYZ", "$SYS.REQ.SERVER.N1.GATEWAYZ"},
		{"$SYS.REQ.SERVER.*.RAFTZ", "$SYS.REQ.SERVER.N1.RAFTZ"},
		{"$SYS.REQ.SERVER.*.IPQUEUESZ", "$SYS.REQ.SERVER.N1.IPQUEUESZ"},
		{"$SYS.REQ.ACCOUNT.*.*", "$SYS.REQ.ACCOUNT.STATUS.CONNZ"},
	}
}

// permissionCases covers every allow rule of every user. The test fails if a rule is missing
// either here or in nats.conf.
var permissionCases = map[string]struct{ publish, subscribe []permissionCase }{
	"SERVICE_KEY": {
		publish: []permissionCase{
			{"submit.*.*.*", "status.c1.engine"}, // through the subject mapping
			{"_INBOX.cli.>", "_INBOX.cli.abc.1"},
			{"streams.denied.>", "streams.denied.STREAM.LIST"},
			{"act.*.~batch.service", "act.~batch.service"}, // added by Statuswire
		},
		subscribe: []permissionCase{
			{"status.*.*", "ingest.c1.engine"}, // stored and republished
			{"presence.*", "presence.c1"},
			{"status.*.>", "ingest.c1.engine"}, // this and the next are added by Statuswire
			{"presence.>", "presence.c1"},
			{"_INBOX.>", "_INBOX.abc.1"},
		},
	},
	"LIMITED_KEY": {
		publish:   []permissionCase{{"submit.*.*.*.>", "status.c1.engine"}}, // through the subject mapping, in STATUS
		subscribe: []permissionCase{{"_INBOX_limited.>", "_INBOX_limited.abc.1"}},
	},
	"OPERATOR_KEY": {
		publish: append([]permissionCase{
			{"admin.conversation.*.operator", "admin.conversation.list"}, // these go through the subject mapping
			{"admin.category.*.operator", "admin.category.add"},
			{"admin.session.*.operator", "admin.session.list"},
			{"admin.key.*.operator", "admin.key.list"},
			{"admin.user.*.operator", "admin.user.list"},
			{"admin.token.*.operator", "admin.token.list"},
			{"$JS.API.STREAM.LEADER.STEPDOWN.STATUS", "$JS.API.STREAM.LEADER.STEPDOWN.STATUS"},
			{"admin.backup.*.operator", "admin.backup.begin"},
			{"admin.node.*.operator", "admin.node.remove"},
			{"admin.run.*.operator", "admin.run.list"},
			{"admin.status.*.operator", "admin.status.publish"},
			{"admin.why.operator", "admin.why"},
			{"$JS.API.CONSUMER.DURABLE.CREATE.*.*", "$JS.API.CONSUMER.DURABLE.CREATE.STATUS.d"},
			{"$JS.API.CONSUMER.PAUSE.*.*", "$JS.API.CONSUMER.PAUSE.STATUS.d"},
			{"edge.*.*", "edge.c1.join"},
			{"$SRV.>", "$SRV.PING.edge"},
			{"_INBOX_operator.>", "_INBOX_operator.abc.1"},
		}, append(sharedReadCases(), serverReportCases()...)...),
		subscribe: []permissionCase{
			{"status.>", "ingest.c1.engine"},
			{"presence.>", "presence.c1"},
			{"audit.>", "audit.denied"},
			{"$JS.EVENT.>", "$JS.EVENT.ADVISORY.STREAM.CREATED.X"},
			{"_INBOX_operator.>", "_INBOX_operator.abc.1"},
		},
	},
	"VIEWER_KEY": {
		publish: append([]permissionCase{
			{"admin.conversation.show.viewer", "admin.conversation.show.viewer"},
			{"admin.conversation.list.viewer", "admin.conversation.list.viewer"},
			{"admin.session.list.viewer", "admin.session.list.viewer"},
			{"admin.why.viewer", "admin.why.viewer"},
			{"admin.key.list.viewer", "admin.key.list.viewer"},
			{"admin.user.list.viewer", "admin.user.list.viewer"},
			{"admin.token.list.viewer", "admin.token.list.viewer"},
			{"admin.node.overview.viewer", "admin.node.overview.viewer"},
			{"admin.node.traffic.viewer", "admin.node.traffic.viewer"},
			{"admin.node.failures.viewer", "admin.node.failures.viewer"},
			{"admin.user.show.viewer", "admin.user.show.viewer"},
			{"admin.session.presence.viewer", "admin.session.presence.viewer"},
			{"admin.run.list.viewer", "admin.run.list.viewer"},
			{"admin.run.show.viewer", "admin.run.show.viewer"},
			{"admin.node.list.viewer", "admin.node.list.viewer"},
			{"edge.*.*", "edge.c1.join"},
			{"$SRV.PING", "$SRV.PING"},
			{"$SRV.PING.>", "$SRV.PING.edge"},
			{"$SRV.INFO", "$SRV.INFO"},
			{"$SRV.INFO.>", "$SRV.INFO.edge"},
			{"$SRV.STATS", "$SRV.STATS"},
			{"$SRV.STATS.>", "$SRV.STATS.edge"},
		}, sharedReadCases()...),
		subscribe: []permissionCase{
			{"status.>", "ingest.c1.engine"},
			{"presence.>", "presence.c1"},
			{"audit.>", "audit.denied"},
			{"$JS.EVENT.>", "$JS.EVENT.ADVISORY.STREAM.CREATED.X"},
			{"_INBOX_viewer.>", "_INBOX_viewer.abc.1"},
		},
	},
	"KEYS_KEY": {
		publish: []permissionCase{
			{"$KV.keys.>", "$KV.keys.ci"},
			{"$JS.API.STREAM.INFO.KV_keys", "$JS.API.STREAM.INFO.KV_keys"},
			{"$JS.API.STREAM.PURGE.KV_keys", "$JS.API.STREAM.PURGE.KV_keys"},
			{"$JS.API.STREAM.MSG.GET.KV_keys", "$JS.API.STREAM.MSG.GET.KV_keys"},
			{"$JS.API.CONSUMER.CREATE.KV_keys.>", "$JS.API.CONSUMER.CREATE.KV_keys.w.$KV.keys.ci"},
			{"$JS.API.CONSUMER.MSG.NEXT.KV_keys.*", "$JS.API.CONSUMER.MSG.NEXT.KV_keys.w"},
			{"$JS.API.CONSUMER.DELETE.KV_keys.*", "$JS.API.CONSUMER.DELETE.KV_keys.w"},
		},
		subscribe: []permissionCase{{"_INBOX_keys.>", "_INBOX_keys.abc.1"}},
	},
	"REVOCATIONS_KEY": {
		publish: []permissionCase{
			{"$KV.revocations.>", "$KV.revocations.block.alice"},
			{"$JS.API.STREAM.INFO.KV_revocations", "$JS.API.STREAM.INFO.KV_revocations"},
			{"$JS.API.STREAM.PURGE.KV_revocations", "$JS.API.STREAM.PURGE.KV_revocations"},
			{"$JS.API.STREAM.MSG.GET.KV_revocations", "$JS.API.STREAM.MSG.GET.KV_revocations"},
			{"$JS.API.CONSUMER.CREATE.KV_revocations.>", "$JS.API.CONSUMER.CREATE.KV_revocations.w.$KV.revocations.block.alice"},
			{"$JS.API.CONSUMER.MSG.NEXT.KV_revocations.*", "$JS.API.CONSUMER.MSG.NEXT.KV_revocations.w"},
			{"$JS.API.CONSUMER.DELETE.KV_revocations.*", "$JS.API.CONSUMER.DELETE.KV_revocations.w"},
		},
		subscribe: []permissionCase{{"_INBOX_revocations.>", "_INBOX_revocations.abc.1"}},
	},
	"GATEWAY_KEY": {
		publish:   []permissionCase{{"edge.*.*.*.*", "edge.c1.join.alice.statuswire"}},
		subscribe: []permissionCase{{"_INBOX_gateway.>", "_INBOX_gateway.abc.1"}},
	},
	"FANOUT_KEY": {
		publish: []permissionCase{
			{"$JS.API.DIRECT.GET.STATUS", "$JS.API.DIRECT.GET.STATUS"},
			{"$JS.API.DIRECT.GET.STATUS.>", "$JS.API.DIRECT.GET.STATUS.status.c1.engine"},
			{"$JS.API.STREAM.INFO.STATUS", "$JS.API.STREAM.INFO.STATUS"},
		},
		subscribe: []permissionCase{
			{"status.*.*", "ingest.c1.engine"}, // stored and republished
			{"presence.*", "presence.c1"},
			{"status.*.>", "ingest.c1.engine"}, // this and the next are added by Statuswire
			{"presence.>", "presence.c1"},
			{"_INBOX_fanout.>", "_INBOX_fanout.abc.1"},
			{"$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.STATUS", "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.STATUS"},
			{"$JS.API.STREAM.PURGE.STATUS", "$JS.API.STREAM.PURGE.STATUS"},
			{"$JS.API.STREAM.MSG.DELETE.STATUS", "$JS.API.STREAM.MSG.DELETE.STATUS"},
		},
	},
	"BROADCASTER_KEY": {
		publish: []permissionCase{
			{"ingest.*.*", "ingest.c1.engine"},
			{"_INBOX.>", "_INBOX.abc.1"},
			{"_INBOX_key.>", "_INBOX_key.indexer.1"},
			{"_R_.>", "_R_.abc.1"},
			{"_INBOX_broadcaster.>", "_INBOX_broadcaster.abc.1"},
			{"runs.status", "runs.status"},
			{"runs.batch", "runs.batch"},
			{"$JS.API.STREAM.INFO.STATUS", "$JS.API.STREAM.INFO.STATUS"},
			{"$JS.API.STREAM.MSG.GET.STATUS", "$JS.API.STREAM.MSG.GET.STATUS"},
			{"$JS.API.DIRECT.GET.STATUS", "$JS.API.DIRECT.GET.STATUS"},
		},
		subscribe: []permissionCase{
			{"act.*.*.*", "act.n1.c1.key"},
			{"submit.>", "status.c1.engine"}, // through the subject mapping
			{"runs.status", "runs.status"},
			{"runs.batch", "runs.batch"},
			{"_INBOX_broadcaster.>", "_INBOX_broadcaster.abc.1"},
		},
	},
	"EDGE_KEY": {
		publish: []permissionCase{
			{"$JS.API.DIRECT.GET.STATUS", "$JS.API.DIRECT.GET.STATUS"},
			{"$JS.API.DIRECT.GET.STATUS.>", "$JS.API.DIRECT.GET.STATUS.status.c1.engine"},
			{"$JS.API.STREAM.INFO.STATUS", "$JS.API.STREAM.INFO.STATUS"},
			{"_INBOX_gateway.>", "_INBOX_gateway.abc.1"},
			{"_INBOX_user.>", "_INBOX_user.alice.1"},
			{"_R_.>", "_R_.abc.1"},
		},
		subscribe: []permissionCase{
			{"edge.*.*", "edge.c1.join"},
			{"edge.*.*.*.*", "edge.c1.join.alice.statuswire"},
			{"$SRV.>", "$SRV.INFO.edge"},
			{"_INBOX_edge.>", "_INBOX_edge.abc.1"},
		},
	},
	"ADMIN_KEY": {
		publish: []permissionCase{
			{"$JS.API.STREAM.PURGE.STATUS", "$JS.API.STREAM.PURGE.STATUS"},
			{"_R_.>", "_R_.abc.1"},
		},
		subscribe: []permissionCase{
			{"admin.>", "admin.conversation.create.operator"},
			{"$SRV.>", "$SRV.PING"},
			{"_INBOX_admin.>", "_INBOX_admin.abc.1"},
		},
	},
	"DIRECTORY_KEY": {
		publish: []permissionCase{
			{"$KV.directory.>", "$KV.directory.c1"},
			{"$JS.API.STREAM.INFO.KV_directory", "$JS.API.STREAM.INFO.KV_directory"},
			{"$JS.API.STREAM.PURGE.KV_directory", "$JS.API.STREAM.PURGE.KV_directory"},
			{"$JS.API.STREAM.MSG.GET.KV_directory", "$JS.API.STREAM.MSG.GET.KV_directory"},
			{"$JS.API.CONSUMER.CREATE.KV_directory.>", "$JS.API.CONSUMER.CREATE.KV_directory.w.$KV.directory.c1"},
			{"$JS.API.CONSUMER.MSG.NEXT.KV_directory.*", "$JS.API.CONSUMER.MSG.NEXT.KV_directory.w"},
			{"$JS.API.CONSUMER.DELETE.KV_directory.*", "$JS.API.CONSUMER.DELETE.KV_directory.w"},
		},
		subscribe: []permissionCase{{"_INBOX_directory.>", "_INBOX_directory.abc.1"}},
	},
	"PRESENCE_KEY": {
		publish: []permissionCase{
			{"presence.*", "presence.c1"},
			{"presence.node.*", "presence.node.snapshot"},
		},
		subscribe: []permissionCase{{"presence.node.*", "presence.node.snapshot"}},
	},
	"AUDIT_KEY": {
		publish:   []permissionCase{{"audit.*", "audit.denied"}, {"audit.admin.*", "audit.admin.kicked"}, {"$JS.API.DIRECT.GET.AUDIT_ADMIN", "$JS.API.DIRECT.GET.AUDIT_ADMIN"}},
		subscribe: []permissionCase{{"_INBOX_audit.>", "_INBOX_audit.abc.1"}},
	},
	"MARKS_KEY": {
		publish: []permissionCase{
			{"marks.*", "marks.node"},
			{"marks.*.now", "marks.node.now"},
			{"$JS.API.STREAM.INFO.MARKS", "$JS.API.STREAM.INFO.MARKS"},
			{"$JS.API.DIRECT.GET.MARKS", "$JS.API.DIRECT.GET.MARKS"},
			{"$JS.API.STREAM.MSG.DELETE.MARKS", "$JS.API.STREAM.MSG.DELETE.MARKS"},
		},
		subscribe: []permissionCase{{"marks.*", "marks.node"}, {"marks.*.now", "marks.node.now"}, {"_INBOX_marks.>", "_INBOX_marks.abc.1"}},
	},
	"RUNS_KEY": {
		publish: []permissionCase{
			{"run.*.*.*", "run.c1.r1.text"},
			{"runs.*", "runs.request"},
			{"_INBOX_runs.>", "_INBOX_runs.abc.1"},
			{"$JS.API.STREAM.MSG.GET.RUNS", "$JS.API.STREAM.MSG.GET.RUNS"},
			{"$JS.API.STREAM.MSG.DELETE.RUNS", "$JS.API.STREAM.MSG.DELETE.RUNS"},
			{"$JS.API.STREAM.PURGE.RUNS", "$JS.API.STREAM.PURGE.RUNS"},
			{"$JS.API.DIRECT.GET.RUNS", "$JS.API.DIRECT.GET.RUNS"},
		},
		subscribe: []permissionCase{{"runs.*", "runs.request"}, {"_INBOX_runs.>", "_INBOX_runs.abc.1"}},
	},
	"WEBHOOKS_KEY": {
		publish: []permissionCase{
			{"webhook.*", "webhook.app"},
			{"$JS.API.STREAM.INFO.WEBHOOKS", "$JS.API.STREAM.INFO.WEBHOOKS"},
			{"$JS.API.STREAM.MSG.GET.WEBHOOKS", "$JS.API.STREAM.MSG.GET.WEBHOOKS"},
			{"$JS.API.STREAM.MSG.DELETE.WEBHOOKS", "$JS.API.STREAM.MSG.DELETE.WEBHOOKS"},
			{"$JS.API.CONSUMER.CREATE.WEBHOOKS.>", "$JS.API.CONSUMER.CREATE.WEBHOOKS.app.webhook.app"},
			{"$JS.API.CONSUMER.INFO.WEBHOOKS.*", "$JS.API.CONSUMER.INFO.WEBHOOKS.app"},
			{"$JS.API.CONSUMER.MSG.NEXT.WEBHOOKS.*", "$JS.API.CONSUMER.MSG.NEXT.WEBHOOKS.app"},
			{"$JS.ACK.WEBHOOKS.>", "$JS.ACK.WEBHOOKS.app.1.1.1.1.0"},
		},
		subscribe: []permissionCase{{"_INBOX_webhooks.>", "_INBOX_webhooks.abc.1"}},
	},
	"PEERS_KEY": {
		publish:   []permissionCase{{"peers.*.*.*", "peers.tell.hello.n1"}, {"_INBOX_peers.>", "_INBOX_peers.abc.n1"}},
		subscribe: []permissionCase{{"peers.*.*.*", "peers.ask.sessions.n1"}, {"_INBOX_peers.>", "_INBOX_peers.abc.n1"}},
	},
	"CONSUMERS_KEY": {
		publish: []permissionCase{
			{"$JS.API.STREAM.NAMES", "$JS.API.STREAM.NAMES"},
			{"$JS.API.STREAM.LIST", "$JS.API.STREAM.LIST"},
			{"$JS.API.STREAM.INFO.STATUS", "$JS.API.STREAM.INFO.STATUS"},
			{"$JS.API.CONSUMER.INFO.STATUS.*", "$JS.API.CONSUMER.INFO.STATUS.view"},
			{"$JS.API.CONSUMER.DELETE.STATUS.*", "$JS.API.CONSUMER.DELETE.STATUS.view"},
			{"$JS.ACK.STATUS.>", "$JS.ACK.STATUS.view.1.1.1.1.0"},
			{"$JS.API.CONSUMER.CREATE.STATUS.>", "$JS.API.CONSUMER.CREATE.STATUS.view"},
			{"_R_.>", "_R_.abc.1"},
			{"_INBOX.cli.>", "_INBOX.cli.abc.1"},
		},
		subscribe: []permissionCase{
			{"consumer.*.STATUS.>", "consumer.create.STATUS.view"},
			{"streams.>", "streams.LIST"},
			{"_INBOX_consumers.>", "_INBOX_consumers.abc.1"},
		},
	},
	"STATE_CONSUMERS_KEY": {
		publish: []permissionCase{
			{"$JS.API.STREAM.NAMES", "$JS.API.STREAM.NAMES"},
			{"$JS.API.STREAM.LIST", "$JS.API.STREAM.LIST"},
			{"$JS.API.STREAM.INFO.*", "$JS.API.STREAM.INFO.RUNS"},
			{"$JS.API.CONSUMER.CREATE.KV_directory.*", "$JS.API.CONSUMER.CREATE.KV_directory.watcher"},
			{"$JS.API.CONSUMER.INFO.KV_directory.*", "$JS.API.CONSUMER.INFO.KV_directory.watcher"},
			{"$JS.API.CONSUMER.INFO.AUDIT.*", "$JS.API.CONSUMER.INFO.AUDIT.view"},
			{"$JS.API.CONSUMER.DELETE.AUDIT.*", "$JS.API.CONSUMER.DELETE.AUDIT.view"},
			{"$JS.ACK.AUDIT.>", "$JS.ACK.AUDIT.view.1.1.1.1.0"},
			{"$JS.API.CONSUMER.CREATE.AUDIT.>", "$JS.API.CONSUMER.CREATE.AUDIT.view.audit.>"},
			{"$JS.API.CONSUMER.INFO.AUDIT_ADMIN.*", "$JS.API.CONSUMER.INFO.AUDIT_ADMIN.view"},
			{"$JS.API.CONSUMER.DELETE.AUDIT_ADMIN.*", "$JS.API.CONSUMER.DELETE.AUDIT_ADMIN.view"},
			{"$JS.ACK.AUDIT_ADMIN.>", "$JS.ACK.AUDIT_ADMIN.view.1.1.1.1.0"},
			{"$JS.API.CONSUMER.CREATE.AUDIT_ADMIN.>", "$JS.API.CONSUMER.CREATE.AUDIT_ADMIN.view"},
			{"_R_.>", "_R_.abc.1"},
		},
		subscribe: []permissionCase{
			{"consumer.*.AUDIT.>", "consumer.create.AUDIT.view"},
			{"consumer.*.AUDIT_ADMIN.>", "consumer.create.AUDIT_ADMIN.view"},
			{"consumer.*.KV_directory.>", "consumer.create.KV_directory.watcher"},
			{"_INBOX_state_consumers.>", "_INBOX_state_consumers.abc.1"},
		},
	},
	"MANAGER_KEY": {
		publish:   []permissionCase{{"admin.conversation.*.manager", "admin.conversation.put.manager"}, {"admin.category.*.manager", "admin.category.add.manager"}, {"admin.run.delete.manager", "admin.run.delete.manager"}},
		subscribe: []permissionCase{{"_INBOX_manager.>", "_INBOX_manager.abc.1"}},
	},
	"ASKER_KEY": {
		publish:   []permissionCase{{"directory.check", "directory.check"}, {"directory.conversations", "directory.conversations"}},
		subscribe: []permissionCase{{"directory.changed", "directory.changed"}, {"_INBOX_asker.>", "_INBOX_asker.abc.1"}},
	},
	"EXTERNAL_NATS_KEY": {
		publish:   []permissionCase{{"submit.*.*.*", "status.c1.engine"}},
		subscribe: []permissionCase{{"_INBOX.*.*", "_INBOX.abc.1"}},
	},
	"RESPONDER_KEY": {
		publish: []permissionCase{{"directory.changed", "directory.changed"}, {"_INBOX_asker.>", "_INBOX_asker.abc.1"}},
		subscribe: []permissionCase{
			{"directory.check", "directory.check"},
			{"directory.conversations", "directory.conversations"},
			{"_INBOX_responder.>", "_INBOX_responder.abc.1"},
		},
	},
	"STREAMS_KEY": {
		publish: []permissionCase{
			{"$JS.API.INFO", "$JS.API.INFO"},
			{"$JS.API.STREAM.INFO.*", "$JS.API.STREAM.INFO.STATUS"},
			{"$JS.API.STREAM.CREATE.*", "$JS.API.STREAM.CREATE.STATUS"},
			{"$JS.API.STREAM.UPDATE.*", "$JS.API.STREAM.UPDATE.STATUS"},
			{"$JS.API.STREAM.MSG.DELETE.STATUS", "$JS.API.STREAM.MSG.DELETE.STATUS"},
		},
		subscribe: []permissionCase{{"_INBOX_streams.>", "_INBOX_streams.abc.1"}},
	},
	"STATE_STREAMS_KEY": {
		publish: []permissionCase{
			{"$JS.API.INFO", "$JS.API.INFO"},
			{"$JS.API.STREAM.INFO.*", "$JS.API.STREAM.INFO.AUDIT"},
			{"$JS.API.STREAM.CREATE.*", "$JS.API.STREAM.CREATE.AUDIT"},
			{"$JS.API.STREAM.UPDATE.*", "$JS.API.STREAM.UPDATE.AUDIT"},
		},
		subscribe: []permissionCase{{"_INBOX_state_streams.>", "_INBOX_state_streams.abc.1"}},
	},
	"BACKUP_KEY": {
		publish: []permissionCase{
			{"$JS.API.STREAM.INFO.STATUS", "$JS.API.STREAM.INFO.STATUS"},
			{"$JS.API.STREAM.SNAPSHOT.STATUS", "$JS.API.STREAM.SNAPSHOT.STATUS"},
			{"$JS.SNAPSHOT.ACK.STATUS.>", "$JS.SNAPSHOT.ACK.STATUS.abc.1"},
			{"$JS.API.STREAM.UPDATE.STATUS", "$JS.API.STREAM.UPDATE.STATUS"},
			{"$JS.API.STREAM.DELETE.STATUS", "$JS.API.STREAM.DELETE.STATUS"},
			{"$JS.API.STREAM.RESTORE.STATUS", "$JS.API.STREAM.RESTORE.STATUS"},
			{"$JS.SNAPSHOT.RESTORE.STATUS.>", "$JS.SNAPSHOT.RESTORE.STATUS.abc.1"},
			{"backup.closed.STATUS", "backup.closed.STATUS"},
			{"_R_.>", "_R_.abc.1"},
		},
		subscribe: []permissionCase{
			{"admin.backup.*.*", "admin.backup.begin.operator"},
			{"_INBOX_backup.>", "_INBOX_backup.abc.1"},
		},
	},
	"STATE_BACKUP_KEY": {
		publish: []permissionCase{
			{"backup.closed.AUDIT", "backup.closed.AUDIT"},
			{"backup.closed.AUDIT_ADMIN", "backup.closed.AUDIT_ADMIN"},
			{"$JS.API.STREAM.SNAPSHOT.KV_directory", "$JS.API.STREAM.SNAPSHOT.KV_directory"},
			{"$JS.API.STREAM.SNAPSHOT.KV_keys", "$JS.API.STREAM.SNAPSHOT.KV_keys"},
			{"$JS.API.STREAM.SNAPSHOT.KV_revocations", "$JS.API.STREAM.SNAPSHOT.KV_revocations"},
			{"$JS.API.STREAM.MSG.GET.KV_directory", "$JS.API.STREAM.MSG.GET.KV_directory"},
			{"$JS.API.STREAM.MSG.GET.KV_keys", "$JS.API.STREAM.MSG.GET.KV_keys"},
			{"$JS.API.STREAM.MSG.GET.KV_revocations", "$JS.API.STREAM.MSG.GET.KV_revocations"},
			{"$JS.API.STREAM.SNAPSHOT.AUDIT", "$JS.API.STREAM.SNAPSHOT.AUDIT"},
			{"$JS.API.STREAM.SNAPSHOT.AUDIT_ADMIN", "$JS.API.STREAM.SNAPSHOT.AUDIT_ADMIN"},
			{"$JS.SNAPSHOT.ACK.>", "$JS.SNAPSHOT.ACK.abc.1"},
			{"$JS.API.STREAM.INFO.AUDIT", "$JS.API.STREAM.INFO.AUDIT"},
			{"$JS.API.STREAM.INFO.AUDIT_ADMIN", "$JS.API.STREAM.INFO.AUDIT_ADMIN"},
			{"$JS.API.STREAM.UPDATE.AUDIT", "$JS.API.STREAM.UPDATE.AUDIT"},
			{"$JS.API.STREAM.DELETE.AUDIT", "$JS.API.STREAM.DELETE.AUDIT"},
			{"$JS.API.STREAM.RESTORE.AUDIT", "$JS.API.STREAM.RESTORE.AUDIT"},
			{"$JS.SNAPSHOT.RESTORE.AUDIT.>", "$JS.SNAPSHOT.RESTORE.AUDIT.abc.1"},
			{"$JS.API.STREAM.UPDATE.AUDIT_ADMIN", "$JS.API.STREAM.UPDATE.AUDIT_ADMIN"},
			{"$JS.API.STREAM.DELETE.AUDIT_ADMIN", "$JS.API.STREAM.DELETE.AUDIT_ADMIN"},
			{"$JS.API.STREAM.RESTORE.AUDIT_ADMIN", "$JS.API.STREAM.RESTORE.AUDIT_ADMIN"},
			{"$JS.SNAPSHOT.RESTORE.AUDIT_ADMIN.>", "$JS.SNAPSHOT.RESTORE.AUDIT_ADMIN.abc.1"},
			{"backup.closed.RUNS", "backup.closed.RUNS"},
			{"$JS.API.STREAM.SNAPSHOT.RUNS", "$JS.API.STREAM.SNAPSHOT.RUNS"},
			{"$JS.API.STREAM.INFO.RUNS", "$JS.API.STREAM.INFO.RUNS"},
			{"$JS.API.STREAM.UPDATE.RUNS", "$JS.API.STREAM.UPDATE.RUNS"},
			{"$JS.API.STREAM.DELETE.RUNS", "$JS.API.STREAM.DELETE.RUNS"},
			{"$JS.API.STREAM.RESTORE.RUNS", "$JS.API.STREAM.RESTORE.RUNS"},
			{"$JS.SNAPSHOT.RESTORE.RUNS.>", "$JS.SNAPSHOT.RESTORE.RUNS.abc.1"},
			{"$KV.directory.>", "$KV.directory.abc.1"},
			{"$KV.keys.>", "$KV.keys.abc.1"},
			{"$KV.revocations.>", "$KV.revocations.abc.1"},
		},
		subscribe: []permissionCase{
			{"_INBOX_state_backup.>", "_INBOX_state_backup.abc.1"},
		},
	},
	"ADMIN_HTTP_KEY": {
		publish: []permissionCase{
			{"admin.>", "admin.conversation.put.manager"},
			{"$JS.API.STREAM.INFO.STATUS", "$JS.API.STREAM.INFO.STATUS"},
			{"$JS.API.DIRECT.GET.STATUS", "$JS.API.DIRECT.GET.STATUS"},
			{"$JS.API.DIRECT.GET.AUDIT", "$JS.API.DIRECT.GET.AUDIT"},
			{"$JS.API.DIRECT.GET.AUDIT_ADMIN", "$JS.API.DIRECT.GET.AUDIT_ADMIN"},
		},
		subscribe: []permissionCase{{"_INBOX_admin_http.>", "_INBOX_admin_http.abc.1"}},
	},
	"MEMBERS_KEY": {
		publish: []permissionCase{
			{"$JS.API.SERVER.REMOVE", "$JS.API.SERVER.REMOVE"},
			{"$JS.API.META.LEADER.STEPDOWN", "$JS.API.META.LEADER.STEPDOWN"},
		},
		subscribe: []permissionCase{{"_INBOX_members.>", "_INBOX_members.abc.1"}},
	},
	"CALLOUT_KEY": {
		subscribe: []permissionCase{{"$SYS.REQ.USER.AUTH", loginPlaceholder}},
	},
	"SYSTEM_KEY": {
		publish: append([]permissionCase{
			{"$SYS.REQ.USER.INFO", "$SYS.REQ.USER.INFO"},
			{"$SYS.REQ.SERVER.PING.*", "$SYS.REQ.SERVER.PING.CONNZ"},
			{"$SYS.REQ.SERVER.PING.*", "$SYS.REQ.SERVER.PING.JSZ"},
			{"$SYS.REQ.SERVER.*.KICK", "$SYS.REQ.SERVER.N1.KICK"},
			{"$JS.API.INFO", "$JS.API.INFO"},
			{"_INBOX_system.>", "_INBOX_system.abc.1"},
			{"streams.denied.>", "streams.denied.STREAM.LIST"},
		}, serverReportCases()...),
		subscribe: []permissionCase{
			{"$SYS.ACCOUNT.>", "$SYS.ACCOUNT.STATUS.CONNECT"},
			{"$SYS.SERVER.>", "$SYS.SERVER.N1.STATSZ"},
			{"_INBOX_system.>", "_INBOX_system.abc.1"},
		},
	},
}

// loginPlaceholder replaces the subject in a case that is triggered by a login, because only
// the server may publish auth requests.
const loginPlaceholder = "a login"
