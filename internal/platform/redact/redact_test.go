package redact_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/platform/redact"
)

func TestCredentials(t *testing.T) {
	for message, want := range map[string]string{
		"open host=db password = hunter2 user=app": "open host=db password = [hidden] user=app",
		"no postgres:/app:hun ter@2@db/app/keys":   "no postgres:/[hidden]@db/app/keys",
		"no https:/db/keys?api_key=hunter2 here":   "no https:/db/keys?[hidden] here",
		"no C:/Users/a@b/keys":                     "no C:/Users/a@b/keys",
		"write postgres://user:password@host/name": "write postgres://user:password@host/name",
	} {
		if got := redact.Credentials(message); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
