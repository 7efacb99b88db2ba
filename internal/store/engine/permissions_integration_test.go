//go:build integration

package engine_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// resolveImport returns the account and subject at the other end of an import. A subject that
// is not imported stays in its own account.
func resolveImport(account, subject string) (targetAccount, targetSubject string) {
	if c, category, err := status.ParseSubject(subject); err == nil && account == natsconf.AccountLimited {
		return natsconf.AccountStatus, "submit.statuswire." + string(c) + "." + string(category) + "." + status.Letters(string(c))
	}
	subject = mappedSubject(subject)
	if account != natsconf.AccountOperators {
		return account, subject
	}
	if rest, ok := strings.CutPrefix(strings.Replace(subject, ".DURABLE.", ".", 1), "$JS.API.CONSUMER.CREATE."); ok {
		subject = "consumer.create." + rest
	}
	root, _, _ := strings.Cut(subject, ".")
	switch {
	case subject == "$JS.API.STREAM.NAMES", subject == "$JS.API.STREAM.LIST":
		return natsconf.AccountStatus, "streams." + strings.TrimPrefix(subject, "$JS.API.STREAM.")
	case strings.HasPrefix(root, "_INBOX_"), subject == "$SYS.REQ.USER.INFO":
		return account, subject
	case root == "$SYS":
		return natsconf.AccountSystem, subject
	case root == "audit", strings.Contains(subject, ".AUDIT"), strings.Contains(subject, ".MARKS"), strings.Contains(subject, ".KV_directory"):
		return natsconf.AccountState, subject
	}
	return natsconf.AccountStatus, subject
}

func TestEveryNATSConfAllowRuleWorks(t *testing.T) {
	t.Parallel()
	w := startObserved(t)
	users := w.Users()
	for _, name := range slices.Sorted(maps.Keys(permissionCases)) {
		if users[name] == nil {
			t.Errorf("$%s is not in nats.conf", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		t.Run(name, func(t *testing.T) {
			u, want := users[name], permissionCases[name]
			wantSameLines(t, "publish", u.Permissions.Publish.Allow, want.publish)
			wantSameLines(t, "subscribe", u.Permissions.Subscribe.Allow, want.subscribe)
			nc, violations := w.connectAs(t, name)
			for _, p := range want.publish {
				targetAccount, targetSubject := resolveImport(u.Account.Name, p.subject)
				if err := checkDelivery(w.observers[targetAccount], targetSubject, nc, p.subject); err != nil {
					t.Errorf("publish on %s for the line %q: %v%s", p.subject, p.line, err, pendingViolation(violations))
				}
			}
			for _, s := range want.subscribe {
				if s.subject == loginPlaceholder {
					w.checkCalloutRequest(t, nc, s.line)
					continue
				}
				targetAccount, _ := resolveImport(u.Account.Name, s.subject)
				if err := checkDelivery(nc, s.line, w.observers[targetAccount], s.subject); err != nil {
					t.Errorf("subscribe to %s, publish on %s: %v%s", s.line, s.subject, err, pendingViolation(violations))
				}
			}
		})
	}
}

// mappedSubject returns a published subject after subject mapping.
func mappedSubject(subject string) string {
	if rest, ok := strings.CutPrefix(subject, "status."); ok {
		return "submit.statuswire." + rest
	}
	if key, ok := strings.CutPrefix(subject, "act.~batch."); ok {
		return "act.statuswire.~batch." + key
	}
	if strings.HasPrefix(subject, "admin.") && !strings.HasSuffix(subject, ".viewer") && !strings.HasSuffix(subject, ".manager") {
		return subject + ".operator"
	}
	return subject
}

func wantSameLines(t *testing.T, what string, conf []string, tested []permissionCase) {
	t.Helper()
	var lines []string
	for _, u := range tested {
		lines = append(lines, u.line)
	}
	for _, line := range conf {
		if !slices.Contains(lines, line) {
			t.Errorf("nats.conf allows %s %q, which no test uses", what, line)
		}
	}
	for _, line := range lines {
		if !slices.Contains(conf, line) {
			t.Errorf("the test uses %s %q, which nats.conf does not allow", what, line)
		}
	}
}

// checkDelivery subscribes on one connection, publishes on the other, and waits for the
// message.
func checkDelivery(subscriber *nats.Conn, pattern string, publisher *nats.Conn, subject string) error {
	sub, err := subscriber.SubscribeSync(pattern)
	if err != nil {
		return err
	}
	defer sub.Unsubscribe()
	if err := subscriber.FlushTimeout(testkit.WaitLimit); err != nil {
		return err
	}
	text := nats.NewInbox()
	if err := publisher.Publish(subject, []byte(text)); err != nil {
		return err
	}
	if err := publisher.FlushTimeout(testkit.WaitLimit); err != nil {
		return err
	}
	deadline := time.Now().Add(testkit.WaitLimit)
	for {
		m, err := sub.NextMsg(time.Until(deadline))
		if err != nil {
			return err
		}
		if string(m.Data) == text {
			return nil
		}
	}
}

func TestNATSConfDeniesSubjectsOfOtherUsers(t *testing.T) {
	t.Parallel()
	w := startObserved(t)
	for variable, denied := range map[string]struct{ publish, subscribe []string }{
		"SERVICE_KEY": {
			publish: []string{
				"ingest.c1.engine", "edge.c1.join", "edge.c1.join.alice.statuswire", "presence.c1", "audit.denied",
				"admin.conversation.delete", "_INBOX.abc.1", "$KV.directory.c1", "$SRV.PING", "directory.changed", "directory.check", "_INBOX_asker.abc.1",
				"$JS.API.STREAM.PURGE.STATUS", "$JS.API.STREAM.DELETE.STATUS", "$JS.API.STREAM.CREATE.X",
				"$JS.API.CONSUMER.CREATE.STATUS", "$SYS.REQ.SERVER.N1.RELOAD", "runs.status", "runs.batch", "act.~batch.other", "_INBOX_broadcaster.abc.1",
			},
			subscribe: []string{
				">", "status.>", "submit.*.*.*", "ingest.*.*", "edge.*.*", "edge.*.*.*.*", "admin.>", "audit.>",
				"_INBOX_gateway.>", "_INBOX_edge.>", "_INBOX_operator.>", "$KV.>", "$JS.>", "$SYS.>", "$SRV.>",
				"directory.check", "directory.>", "_INBOX_asker.>", "runs.status",
			},
		},
		"LIMITED_KEY": {
			publish: []string{
				"submit.statuswire.c1.engine", "ingest.c1.engine", "edge.c1.join", "presence.c1", "admin.conversation.list", "$JS.API.INFO", "$JS.API.STREAM.PURGE.STATUS", "$SRV.PING",
				"$SYS.REQ.USER.INFO", "_INBOX.abc.1",
			},
			subscribe: []string{">", "status.*.*", "presence.*", "submit.>", "_INBOX.>", "_INBOX_key.>", "_R_.>", "$SYS.>"},
		},
		"ASKER_KEY": {
			publish:   []string{"directory.changed", "status.c1.engine", "ingest.c1.engine", "edge.c1.join.alice.statuswire", "_INBOX.abc.1", "$JS.API.INFO"},
			subscribe: []string{">", "directory.check", "directory.>", "status.*.*", "_INBOX.>"},
		},
		"EXTERNAL_NATS_KEY": {
			publish:   []string{"ingest.c1.engine", "act.c1.agent", "edge.c1.run", "presence.c1", "directory.changed", "_INBOX.abc.1", "$JS.API.STREAM.PURGE.STATUS"},
			subscribe: []string{">", "status.*.*", "presence.*", "submit.>", "_INBOX_key.>"},
		},
		"RESPONDER_KEY": {
			publish: []string{
				"directory.check", "directory.conversations", "status.c1.engine", "submit.statuswire.c1.engine", "ingest.c1.engine", "edge.c1.join", "edge.c1.join.alice.statuswire", "presence.c1",
				"_INBOX.abc.1", "_INBOX_gateway.abc.1", "_INBOX_key.ci.1", "_R_.abc.1", "$JS.API.INFO", "$JS.API.STREAM.PURGE.STATUS", "$SRV.PING",
			},
			subscribe: []string{">", "directory.>", "directory.changed", "status.*.*", "presence.*", "submit.*.*.*", "_INBOX.>", "_INBOX_asker.>", "$SRV.>"},
		},
		"OPERATOR_KEY": {
			publish: []string{
				"status.c1.engine", "submit.statuswire.c1.engine", "ingest.c1.engine", "edge.c1.join.alice.statuswire", "presence.c1", "audit.denied", "$KV.directory.c1",
				"consumer.create.STATUS.view", "$JS.API.CONSUMER.CREATE",
				"$JS.API.STREAM.SNAPSHOT.AUDIT", "$JS.API.STREAM.CREATE.X", "$JS.API.ACCOUNT.PURGE.STATUS", "$SYS.REQ.SERVER.N1.KICK",
				"$JS.API.STREAM.PURGE.STATUS", "$JS.API.STREAM.DELETE.STATUS", "$JS.API.STREAM.DELETE.AUDIT",
				"$JS.API.STREAM.UPDATE.STATUS", "$JS.API.STREAM.MSG.DELETE.STATUS", "$SYS.REQ.SERVER.N1.RELOAD", "$SYS.REQ.SERVER.PING.PROFILEZ",
			},
			subscribe: []string{"audit.admin", ">", "submit.*.*.*", "ingest.*.*", "edge.*.*", "edge.*.*.*.*", "admin.>", "_INBOX.>", "_INBOX_gateway.>", "_INBOX_system.>", "_R_.>", "$SYS.>", "$KV.>"},
		},
		"MANAGER_KEY": {
			publish: []string{
				"admin.conversation.list.operator", "admin.key.create.manager", "admin.session.list.manager", "admin.user.block.manager", "admin.why.manager", "admin.backup.begin.manager",
				"status.c1.engine", "edge.c1.history", "$JS.API.DIRECT.GET.STATUS", "$JS.API.DIRECT.GET.AUDIT", "$SRV.PING",
			},
			subscribe: []string{">", "status.*.*", "presence.*", "audit.>", "admin.>", "_INBOX.>", "_INBOX_operator.>", "_INBOX_key.>"},
		},
		"VIEWER_KEY": {
			publish: []string{
				"admin.conversation.create.viewer", "admin.conversation.delete.viewer", "admin.session.kick.viewer", "admin.key.create.viewer", "admin.key.end.viewer", "admin.why.operator",
				"admin.status.publish.viewer", "admin.user.block.viewer", "admin.backup.begin.viewer", "admin.node.remove.viewer", "$JS.API.STREAM.LEADER.STEPDOWN.STATUS", "admin.user.unblock.viewer", "admin.token.revoke.viewer", "admin.token.restore.viewer",
				"status.c1.engine", "submit.statuswire.c1.engine", "ingest.c1.engine", "edge.c1.join.alice.statuswire", "consumer.create.STATUS.view", "$SRV.RESET", "audit.denied",
				"$JS.API.STREAM.PURGE.STATUS", "$JS.API.STREAM.DELETE.AUDIT", "$JS.API.STREAM.CREATE.X", "$SYS.REQ.SERVER.PING", "$KV.directory.c1",
			},
			subscribe: []string{"audit.admin", ">", "admin.>", "_INBOX.>", "_INBOX_operator.>", "_INBOX_key.>", "_R_.>", "$SYS.>", "$KV.>"},
		},
		"KEYS_KEY": {
			publish:   []string{"$KV.directory.c1", "marks.node", "audit.admin.kicked", "$JS.API.STREAM.DELETE.KV_keys", "$JS.API.CONSUMER.CREATE.KV_directory.w", "$JS.API.CONSUMER.CREATE.KV_keys"},
			subscribe: []string{">", "$KV.>", "_INBOX.>", "_INBOX_directory.>"},
		},
		"REVOCATIONS_KEY": {
			publish:   []string{"$KV.keys.ci", "$KV.directory.c1", "marks.node", "audit.admin.kicked", "$JS.API.STREAM.DELETE.KV_revocations", "$JS.API.CONSUMER.CREATE.KV_keys.w", "$JS.API.CONSUMER.CREATE.KV_revocations"},
			subscribe: []string{">", "$KV.>", "_INBOX.>", "_INBOX_keys.>"},
		},
		"GATEWAY_KEY": {
			publish:   []string{"status.c1.engine", "ingest.c1.engine", "edge.c1.join", "admin.session.kick", "presence.c1", "$JS.API.INFO"},
			subscribe: []string{">", "status.*.*", "edge.*.*.*.*", "_INBOX.>", "_INBOX_edge.>"},
		},
		"FANOUT_KEY": {
			publish:   []string{"status.c1.engine", "ingest.c1.engine", "edge.c1.join.alice.statuswire", "presence.c1", "$JS.API.DIRECT.GET.AUDIT", "$JS.API.DIRECT.GET.KV_directory", "$JS.API.STREAM.INFO.AUDIT", "$JS.API.CONSUMER.CREATE.STATUS"},
			subscribe: []string{">", "submit.*.*.*", "_INBOX.>", "audit.>", "$JS.EVENT.>"},
		},
		"BROADCASTER_KEY": {
			publish:   []string{"status.c1.engine", "submit.statuswire.c1.engine", "edge.c1.join.alice.statuswire", "audit.denied", "$JS.API.INFO", "_INBOX_gateway.abc.1", "_INBOX_user.alice.1", "_INBOX_edge.abc.1"},
			subscribe: []string{">", "status.*.*", "ingest.*.*", "_INBOX.>", "edge.*.*"},
		},
		"EDGE_KEY": {
			publish:   []string{"status.c1.engine", "ingest.c1.engine", "edge.c1.join.alice.statuswire", "_INBOX.abc.1", "_INBOX_admin.abc.1", "$JS.API.DIRECT.GET.AUDIT", "$JS.API.STREAM.INFO.AUDIT", "$JS.API.STREAM.PURGE.STATUS"},
			subscribe: []string{">", "status.*.*", "admin.>", "_INBOX.>", "_INBOX_gateway.>"},
		},
		"ADMIN_KEY": {
			publish:   []string{"status.c1.engine", "ingest.c1.engine", "edge.c1.join.alice.statuswire", "_INBOX.abc.1", "_INBOX_edge.abc.1", "$JS.API.STREAM.DELETE.STATUS", "$JS.API.STREAM.PURGE.AUDIT", "$JS.API.STREAM.PURGE.KV_directory"},
			subscribe: []string{">", "status.*.*", "edge.*.*", "_INBOX.>"},
		},
		"DIRECTORY_KEY": {
			publish:   []string{"$JS.API.INFO", "$JS.API.CONSUMER.CREATE.KV_directory", "$JS.API.STREAM.MSG.GET.KV_keys", "status.c1.engine", "$JS.API.DIRECT.GET.STATUS", "$JS.API.CONSUMER.CREATE.STATUS", "$JS.API.STREAM.DELETE.KV_directory", "$JS.API.STREAM.PURGE.KV_keys"},
			subscribe: []string{">", "$KV.>", "status.*.*", "_INBOX.>"},
		},
		"PRESENCE_KEY": {
			publish:   []string{"status.c1.engine", "presence.c1.x", "edge.c1.join.alice.statuswire", "_INBOX.abc.1"},
			subscribe: []string{">", "status.*.*", "presence.*", "_INBOX.>", "_INBOX_presence.>"},
		},
		"AUDIT_KEY": {
			publish:   []string{"status.c1.engine", "$JS.API.STREAM.PURGE.AUDIT", "$JS.API.STREAM.DELETE.AUDIT"},
			subscribe: []string{">", "audit.>", "_INBOX.>"},
		},
		"MARKS_KEY": {
			publish:   []string{"status.c1.engine", "marks.node.x", "$JS.API.DIRECT.GET.STATUS", "$JS.API.DIRECT.GET.KV_directory", "$JS.API.STREAM.INFO.STATUS", "$JS.API.STREAM.PURGE.RUNS", "$JS.API.STREAM.DELETE.MARKS", "$JS.API.CONSUMER.CREATE.MARKS"},
			subscribe: []string{">", "marks.*.*", "status.*.*", "_INBOX.>", "_INBOX_gateway.>"},
		},
		"RUNS_KEY": {
			publish:   []string{"audit.denied", "marks.node", "$KV.directory.c1", "$JS.API.STREAM.DELETE.RUNS", "$JS.API.STREAM.PURGE.AUDIT", "$JS.API.DIRECT.GET.KV_keys", "_INBOX_directory.abc.1"},
			subscribe: []string{">", "audit.>", "$KV.>", "_INBOX.>", "_INBOX_directory.>"},
		},
		"WEBHOOKS_KEY": {
			publish:   []string{"audit.denied", "run.c1.r1.state", "$KV.keys.app", "$JS.API.STREAM.DELETE.WEBHOOKS", "$JS.API.STREAM.PURGE.RUNS", "$JS.API.CONSUMER.CREATE.AUDIT.app"},
			subscribe: []string{">", "audit.>", "$KV.>", "_INBOX.>", "_INBOX_runs.>"},
		},
		"PEERS_KEY": {
			publish:   []string{"status.c1.engine", "audit.denied", "marks.node", "$KV.directory.c1", "$JS.API.INFO", "$JS.API.STREAM.PURGE.AUDIT", "_INBOX.abc.1", "_INBOX_directory.abc.1"},
			subscribe: []string{">", "peers.>", "audit.>", "$KV.>", "_INBOX.>", "_INBOX_directory.>"},
		},
		"STREAMS_KEY": {
			publish:   []string{"status.c1.engine", "$JS.API.STREAM.DELETE.STATUS", "$JS.API.STREAM.PURGE.STATUS", "$JS.API.DIRECT.GET.STATUS"},
			subscribe: []string{">", "status.*.*", "_INBOX.>"},
		},
		"STATE_STREAMS_KEY": {
			publish:   []string{"audit.admin", "marks.node", "$KV.directory.c1", "$JS.API.STREAM.DELETE.AUDIT", "$JS.API.STREAM.PURGE.MARKS", "$JS.API.DIRECT.GET.AUDIT"},
			subscribe: []string{">", "audit.>", "_INBOX.>"},
		},
		"ADMIN_HTTP_KEY": {
			publish:   []string{"edge.c1.join", "$JS.API.DIRECT.GET.MARKS", "$JS.API.CONSUMER.CREATE.STATUS.view", "$SYS.REQ.SERVER.PING", "_INBOX_operator.abc.1"},
			subscribe: []string{">", "status.*.*", "audit.>", "admin.>", "_INBOX_operator.>"},
		},
		"MEMBERS_KEY": {
			publish:   []string{"$JS.API.ACCOUNT.PURGE.STATUS", "$JS.API.SERVER.EVACUATE", "$SYS.REQ.SERVER.N1.RELOAD", "$SYS.REQ.SERVER.PING", "_INBOX.abc.1"},
			subscribe: []string{">", "$SYS.>", "$JS.>", "_INBOX.>", "$SYS._INBOX.>"},
		},
		"BACKUP_KEY": {
			publish: []string{
				"status.c1.engine", "ingest.c1.engine", "_INBOX.abc.1", "admin.conversation.delete.operator", "$JS.API.STREAM.CREATE.STATUS", "$JS.API.STREAM.PURGE.STATUS",
				"$JS.API.STREAM.RESTORE.X", "$JS.API.STREAM.DELETE.X", "$JS.API.DIRECT.GET.STATUS",
			},
			subscribe: []string{">", "status.*.*", "admin.>", "admin.conversation.*.*", "_INBOX.>", "$JS.SNAPSHOT.>"},
		},
		"STATE_BACKUP_KEY": {
			publish: []string{
				"audit.denied", "audit.admin.kicked", "marks.node", "$JS.API.STREAM.DELETE.MARKS", "$JS.API.STREAM.RESTORE.MARKS", "$JS.API.STREAM.SNAPSHOT.MARKS",
				"$JS.API.STREAM.DELETE.KV_directory", "$JS.API.STREAM.RESTORE.KV_keys", "$JS.API.STREAM.PURGE.AUDIT", "$JS.API.STREAM.CREATE.AUDIT", "_R_.abc.1",
			},
			subscribe: []string{">", "audit.>", "$KV.>", "_INBOX.>", "$JS.SNAPSHOT.>"},
		},
		"CONSUMERS_KEY": {
			publish:   []string{"status.c1.engine", "ingest.c1.engine", "_INBOX.abc.1", "$JS.API.CONSUMER.CREATE.X.view", "$JS.API.CONSUMER.CREATE.STATUS", "$JS.API.CONSUMER.MSG.NEXT.STATUS.view"},
			subscribe: []string{">", "status.*.*", "submit.*.*.*", "_INBOX.>"},
		},
		"STATE_CONSUMERS_KEY": {
			publish:   []string{"audit.admin", "marks.node", "$KV.directory.c1", "_INBOX.abc.1", "$JS.API.CONSUMER.CREATE.KV_keys.view", "$JS.API.CONSUMER.CREATE.MARKS.view", "$JS.API.CONSUMER.CREATE.AUDIT"},
			subscribe: []string{">", "audit.>", "_INBOX.>"},
		},
		"CALLOUT_KEY": {
			publish:   []string{"$SYS.REQ.USER.AUTH", "status.c1.engine", "x"},
			subscribe: []string{">", "_INBOX.>", "$SYS.>"},
		},
		"SYSTEM_KEY": {
			publish: []string{
				"$SYS.REQ.SERVER.N1.RELOAD", "$SYS.REQ.SERVER.N1.PROFILEZ", "$SYS.REQ.SERVER.PING.PROFILEZ", "$SYS.REQ.SERVER.N1.LDM", "$JS.API.ACCOUNT.PURGE.STATUS", "$JS.API.META.LEADER.STEPDOWN",
				"$SYS.REQ.USER.AUTH", "$SYS.REQ.CLAIMS.UPDATE", "$SYS.ACCOUNT.STATUS.CONNECT", "$JS.API.SERVER.REMOVE", "status.c1.engine",
			},
			subscribe: []string{">", "$SYS.>", "$SYS.REQ.>", "$SYS.REQ.USER.AUTH", "status.*.*", "status.>", "audit.>", "_INBOX.>", "_INBOX_operator.>"},
		},
	} {
		t.Run(variable, func(t *testing.T) {
			nc, violations := w.connectAs(t, variable)
			for _, subject := range denied.publish {
				if err := nc.Publish(subject, nil); err != nil {
					t.Fatal(err)
				}
				wantViolation(t, nc, violations, "Publish", subject)
			}
			for _, subject := range denied.subscribe {
				sub, err := nc.SubscribeSync(subject)
				if err != nil {
					t.Fatal(err)
				}
				wantViolation(t, nc, violations, "Subscription", subject)
				sub.Unsubscribe()
			}
		})
	}
	for name := range w.Users() {
		if permissionCases[name].subscribe == nil {
			t.Errorf("no test of the subjects denied to $%s", name)
		}
	}
}

// Only the fan-out may join the queue groups reserved for clients. Users who may subscribe to
// statuses receive all of them, without a group or in any other group.
func TestOnlyFanoutMayJoinClientQueueGroups(t *testing.T) {
	t.Parallel()
	w := startObserved(t)
	for variable := range w.Users() {
		nc, violations := w.connectAs(t, variable)
		for _, subject := range []string{"status.c1.engine", "status.c1.*", "status.*.*", "presence.c1", "presence.*"} {
			sub, err := nc.QueueSubscribeSync(subject, "browsers.indexer")
			if err != nil {
				t.Fatal(err)
			}
			if variable != "FANOUT_KEY" {
				wantViolation(t, nc, violations, variable+" in a group of browsers: Subscription", subject)
			} else if err := nc.FlushTimeout(testkit.WaitLimit); err != nil || len(violations) > 0 {
				t.Errorf("the fan-out on %s: %v%s", subject, err, pendingViolation(violations))
			}
			sub.Unsubscribe()
		}
	}
	for _, variable := range []string{"SERVICE_KEY", "OPERATOR_KEY", "VIEWER_KEY"} {
		nc, violations := w.connectAs(t, variable)
		plain := subscribe(t, nc, "status.*.*")
		group, err := nc.QueueSubscribeSync("status.*.*", "indexer-"+variable)
		if err != nil {
			t.Fatal(err)
		}
		literal, err := nc.QueueSubscribeSync("status.c1.engine", "another-"+variable)
		if err != nil {
			t.Fatal(err)
		}
		if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
			t.Fatal(err)
		}
		broadcaster, _ := w.connectAs(t, "BROADCASTER_KEY")
		if err := broadcaster.Publish("ingest.c1.engine", []byte(`{"text":"x"}`)); err != nil {
			t.Fatal(err)
		}
		for what, sub := range map[string]*nats.Subscription{"alone": plain, "in a group": group, "in a group, a literal": literal} {
			if _, err := sub.NextMsg(testkit.WaitLimit); err != nil {
				t.Errorf("%s received nothing %s: %v%s", variable, what, err, pendingViolation(violations))
			}
		}
	}
}

func wantViolation(t *testing.T, nc *nats.Conn, violations chan error, what, subject string) {
	t.Helper()
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-violations:
		if !errors.Is(err, nats.ErrPermissionViolation) {
			t.Errorf("%s on %s: %v", what, subject, err)
		}
	case <-time.After(testkit.WaitLimit):
		t.Errorf("%s on %s is allowed", what, subject)
	}
}
