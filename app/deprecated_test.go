package app_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
)

// The external programs in test/compat verify that these options take effect.
func TestInapplicableDeprecatedOptionsAreErrors(t *testing.T) {
	t.Parallel()
	o := app.Options{DataDir: t.TempDir()}
	o.Engine.Replicas = 3 //lint:ignore SA1019 it is under test
	if _, err := app.New(o); err == nil || !strings.Contains(err.Error(), "replicas 3") {
		t.Errorf("three replicas on a single node: %v", err)
	}
	o.Token.Issuers = []identity.Issuer{{Name: "a"}, {Name: "b"}}
	o.Token.Audience = "web" //lint:ignore SA1019 it is under test
	if err := o.Token.Validate(); err == nil || !strings.Contains(err.Error(), "single issuer") {
		t.Errorf("Audience with two issuers: %v", err)
	}
}
