package sharelink_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// everyConversation is a directory in which all conversations exist.
type everyConversation struct{ sharelink.Directory }

func (everyConversation) Generation(status.ConversationID) string { return "" }

func (everyConversation) Conversation(_ context.Context, id status.ConversationID) (directory.Conversation, error) {
	return directory.Conversation{ID: id}, nil
}

// The fuzzer changes a valid link, which differs in each process.
func FuzzChangedLinkIsRefused(f *testing.F) {
	links := sharelink.New(everyConversation{}, sharelink.Deps{Secret: []byte("this server")})
	link, err := links.Issue(f.Context(), revocation.Link{Conversation: "c1", Expires: time.Now().Add(time.Hour)})
	testkit.Must(f, err)
	users, err := identity.New(identity.Options{}.OrSharedSecret([]byte(strings.Repeat("s", 32))))
	testkit.Must(f, err)
	f.Add(uint8(0), uint8(0), "")
	for at := range uint8(len(link.Token)) {
		f.Add(at, uint8(1), "A")
	}
	f.Fuzz(func(t *testing.T, at, removed uint8, added string) {
		added = strings.NewReplacer("\r", "", "\n", "").Replace(added) // Base64 ignores them
		change := func(text string) string {
			return text[:min(int(at), len(text))] + added + text[min(int(at)+int(removed), len(text)):]
		}
		token, id := change(link.Token), change(link.ID)
		verified, err := sharelink.Verifier{Links: links, Users: users}.Verify(t.Context(), token)
		if (err == nil) != (token == link.Token) || err == nil && verified.User != credential.LinkUser(link.ID) {
			t.Errorf("%q gives %+v and the error %v", token, verified, err)
		}
		for _, c := range []status.ConversationID{"c1", "c2"} {
			if isFor, _ := links.IsFor(t.Context(), c, id, directory.Limits{}); isFor != (id == link.ID && c == "c1") {
				t.Errorf("IsFor(%s, %q) is %v", c, id, isFor)
			}
		}
	})
}
