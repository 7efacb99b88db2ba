package credential_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

func TestConversationsContain(t *testing.T) {
	claim, err := credential.ParseConversations([]string{"c1", "alice-*"})
	if err != nil {
		t.Fatal(err)
	}
	for id, want := range map[status.ConversationID]bool{
		"c1": true, "alice-": true, "alice-7": true,
		"": false, "c": false, "c10": false, "C1": false, "alice": false, "xalice-7": false, "c1 alice-*": false,
	} {
		if got := claim.Contains(id); got != want {
			t.Errorf("%q: got %t", id, got)
		}
	}
	if (credential.Conversations{}).Contains("c1") {
		t.Error("the zero value gives access")
	}
}

// A claim gives access to an id only through an entry that says so, also after it was sent to another node.
func FuzzConversations(f *testing.F) {
	f.Add("c1", "alice-*", "alice-1")
	f.Add("a b", "*", "b")
	f.Add("**", "", "c1")
	f.Fuzz(func(t *testing.T, first, second, id string) {
		claim, err := credential.ParseConversations([]string{first, second})
		if err != nil {
			return
		}
		var forwarded credential.Conversations
		text, _ := json.Marshal(claim)
		if err := json.Unmarshal(text, &forwarded); err != nil || forwarded != claim {
			t.Fatalf("%s became %v: %v", text, forwarded, err)
		}
		names := func(entry string) bool {
			return entry == id || strings.HasSuffix(entry, "*") && strings.HasPrefix(id, entry[:len(entry)-1])
		}
		if got := claim.Contains(status.ConversationID(id)); got != (names(first) || names(second)) {
			t.Errorf("%q and %q contain %q: %t", first, second, id, got)
		}
	})
}
