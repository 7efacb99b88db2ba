package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestResolveForEachBuildKind(t *testing.T) {
	const pseudo = "v0.0.0-20260102030405-0123456789ab"
	for _, tt := range []struct {
		name, version, commit, archived, module string
		want                                    Info
		semantic                                string
	}{
		{"go install", "", "", "$", pseudo, Info{pseudo, "0123456789ab", false}, pseudo[1:]},
		{"make build", "", "abc-dirty", "$", "(devel)", Info{"(devel)", "abc", true}, ""},
		{"source archive", "", "", "abc", "(devel)", Info{"(devel)", "abc", false}, ""},
		{"release", "1.2.3", "abc", "$", "(devel)", Info{"v1.2.3", "abc", false}, "1.2.3"},
		{"short version", "v1.2", "", "$", "", Info{"v1.2", "", false}, ""},
	} {
		got := resolve(tt.version, tt.commit, tt.archived, &debug.BuildInfo{Main: debug.Module{Version: tt.module}})
		if got != tt.want || got.Semantic() != tt.semantic {
			t.Errorf("%s: got %+v, %q", tt.name, got, got.Semantic())
		}
	}
}
