package engine_test

import (
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

func TestNodeNameDerivesFromServerName(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "statuswire",
		"server_name: n1":               "n1",
		"server_name: a.example.com":    "a=2Eexample=2Ecom",
		"server_name: $STATUSWIRE_HOST": "b",
	} {
		t.Setenv("STATUSWIRE_HOST", "b")
		opts := enginetest.Options(t)
		opts.Config = append(statuswire.DefaultNATSConfig(), "\n"+text+"\n"...)
		e, err := engine.New(opts)
		if err != nil {
			t.Fatal(err)
		}
		if got := e.Node(); got != want {
			t.Errorf("%q: node %q, want %q", text, got, want)
		}
	}
}
