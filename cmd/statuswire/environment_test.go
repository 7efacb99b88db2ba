package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestServeFlagsHaveEnvVars(t *testing.T) {
	injected := regexp.MustCompile(`_PORT(_|$)|_SERVICE_HOST$`) // set by Kubernetes for each Service
	for _, flag := range kong.Must(&serveCommand{}).Model.Flags {
		want := "STATUSWIRE_" + strings.ToUpper(strings.ReplaceAll(flag.Name, "-", "_"))
		if flag.Name != "help" && !slices.Equal(flag.Envs, []string{want}) {
			t.Errorf("--%s needs the tag env:%q", flag.Name, want)
		}
		if injected.MatchString(want) {
			t.Errorf("Kubernetes may set %s: rename --%s", want, flag.Name)
		}
	}
}
