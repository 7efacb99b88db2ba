//go:build compat

package compat

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// With directory { kind: token }, statuses belong to conversations that have no record.
func TestReleasedDataOpensWithAccessInToken(t *testing.T) {
	t.Parallel()
	forEachChangeSince(t, "0.8", func(t *testing.T, before, after string) {
		settings := tempFile(t, "statuswire.conf", freeListeners(before)+"directory { kind: token }\n")
		n := newNode(t).start(t, before, "--config", settings)
		service := n.connect(t, "service")
		publishText(t, service, "status.alice-1.engine", "for alice")
		publishText(t, service, "status.bob-1.engine", "for bob")
		publishText(t, service, "status.reused.engine", "deleted")
		n.cli(t, "conversation", "delete", "reused")
		publishText(t, service, "status.reused.engine", "after the deletion")
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) // iat has whole seconds
		token := n.cli(t, "token", "--user", "alice", "--conversation", "alice-*", "--conversation", "reused")
		n.stop(t)

		n.start(t, after, "--config", settings).awaitStored(t, "for alice", "for bob", "after the deletion")
		for conversation, want := range map[string]string{"alice-1": "for alice", "reused": "after the deletion"} {
			if history := n.call(t, 200, token, "GET /v1/conversations/"+conversation+"/history", ""); !strings.Contains(history, want) {
				t.Errorf("the history of %s lacks %q: %s", conversation, want, history)
			}
		}
		n.call(t, 404, token, "GET /v1/conversations/bob-1/history", "")
	})
}

// Since 0.9, the metadata of STATUS has the kind of directory and its last change. Creating an id
// deletes what an earlier deletion has left, but not the data from before such a change.
func TestReleasedChangeOfDirectoryKindIsRemembered(t *testing.T) {
	t.Parallel()
	forEachChangeSince(t, "0.9", func(t *testing.T, before, after string) {
		n := newNode(t).start(t, before)
		n.cli(t, "conversation", "create", "c1", "--owner", "bob")
		n.cli(t, "conversation", "delete", "c1")
		n.stop(t)
		n.start(t, before, "--config", tempFile(t, "token.conf", freeListeners(before)+"directory { kind: token }\n"))
		publishText(t, n.connect(t, "service"), "status.c1.engine", "with access in the token")
		n.stop(t)
		n.start(t, before).stop(t)

		n.start(t, after).cli(t, "conversation", "create", "c1", "--owner", "alice")
		if history := n.call(t, 200, n.token(t, "alice"), "GET /v1/conversations/c1/history", ""); !strings.Contains(history, "with access in the token") {
			t.Errorf("the history has lost its status: %s", history)
		}
		if n.log.Count("directory.kind has changed") > 0 {
			t.Error("the change is reported again")
		}
	})
}

// Release 0.8 ends links when the kind of directory changes. The id may have another owner since.
func TestLinkThatAChangeOfKindHasEndedStaysEnded(t *testing.T) {
	t.Parallel()
	r := releasesSince("0.8")[0]
	builtIn := tempFile(t, "builtin.conf", freeListeners(r.Binary(t)))
	inToken := tempFile(t, "token.conf", freeListeners(r.Binary(t))+"directory { kind: token }\n")
	n := newNode(t).start(t, r.Binary(t), "--config", inToken)
	token := regexp.MustCompile(`token=([^&\s]+)`).FindStringSubmatch(n.cli(t, "share", "c1"))[1]
	n.call(t, 200, token, "GET /v1/conversations/c1/history", "")
	n.stop(t)
	n.start(t, r.Binary(t), "--config", builtIn).cli(t, "conversation", "create", "c1", "--owner", "bob")
	n.stop(t)
	for _, bin := range []string{r.Binary(t), currentBinary(t), currentBinary(t)} {
		n.start(t, bin, "--config", builtIn).call(t, 404, token, "GET /v1/conversations/c1/history", "")
		n.stop(t)
	}
}
