package buildinfo

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestResolveForEachBuildKind(t *testing.T) {
	const pseudo = "v0.0.0-20260102030405-0123456789ab"
	next := strings.TrimSpace(sourceVersion)
	for _, tt := range []struct {
		name, version, commit, archived, module string
		want                                    Info
		semantic                                string
	}{
		{"go install", "", "", "$", pseudo, Info{"v" + next, "0123456789ab", false}, next},
		{"make build", "", "abc-dirty", "$", "(devel)", Info{"v" + next, "abc", true}, next},
		{"source archive", "", "", "abc", "(devel)", Info{"v" + next, "abc", false}, next},
		{"release", "1.2.3", "abc", "$", "(devel)", Info{"v1.2.3", "abc", false}, "1.2.3"},
		{"short version", "v1.2", "", "$", "", Info{"v1.2", "", false}, ""},
	} {
		got := resolve(tt.version, tt.commit, tt.archived, &debug.BuildInfo{Main: debug.Module{Version: tt.module}})
		if got != tt.want || got.Semantic() != tt.semantic {
			t.Errorf("%s: got %+v, %q", tt.name, got, got.Semantic())
		}
	}
}

func TestWithCommitDistinguishesBuilds(t *testing.T) {
	t.Parallel()
	for info, want := range map[Info]string{
		{Version: "v1.2.3", Commit: "0123456789abcdef"}: "1.2.3+0123456789ab",
		{Version: "v1.2.3"}:                             "1.2.3",
		{Version: "v1.2.3+own", Commit: "abc"}:          "1.2.3+own",
		{Version: "nightly", Commit: "abc"}:             "",
	} {
		if got := info.WithCommit(); got != want {
			t.Errorf("%+v: got %q, want %q", info, got, want)
		}
	}
}
