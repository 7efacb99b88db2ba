//go:build compat

package compat

import (
	"regexp"
	"strings"
	"testing"
)

// With directory { kind: token }, statuses belong to conversations that have no record.
func TestReleasedDataOpensWithAccessInToken(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "01cf7da5", func(t *testing.T, r *release) {
		settings := tempFile(t, "statuswire.conf", freeListeners(r.Binary(t))+"directory { kind: token }\n")
		n := newNode(t).start(t, r.Binary(t), "--config", settings)
		token := n.cli(t, "token", "--user", "alice", "--conversation", "alice-*", "--conversation", "reused")
		service := n.connect(t, "service")
		publishText(t, service, "status.alice-1.engine", "for alice")
		publishText(t, service, "status.bob-1.engine", "for bob")
		publishText(t, service, "status.reused.engine", "deleted")
		n.cli(t, "conversation", "delete", "reused")
		publishText(t, service, "status.reused.engine", "after the deletion")
		n.stop(t)

		for _, bin := range []string{currentBinary(t), r.Binary(t)} {
			n.start(t, bin, "--config", settings).awaitStored(t, "for alice", "for bob", "after the deletion")
			for conversation, want := range map[string]string{"alice-1": "for alice", "reused": "after the deletion"} {
				if history := n.call(t, 200, token, "GET /v1/conversations/"+conversation+"/history", ""); !strings.Contains(history, want) {
					t.Errorf("%s: the history of %s lacks %q: %s", bin, conversation, want, history)
				}
			}
			n.call(t, 404, token, "GET /v1/conversations/bob-1/history", "")
			n.stop(t)
		}
	})
}

// The release ends links when the kind of directory changes. The id may have another owner since.
func TestLinkThatAChangeOfKindHasEndedStaysEnded(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "01cf7da5", func(t *testing.T, r *release) {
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
	})
}
