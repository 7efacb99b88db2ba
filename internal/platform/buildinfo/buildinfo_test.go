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

func TestEmbeddedServerIgnoresTheApplicationsCommit(t *testing.T) {
	t.Parallel()
	const pseudo = "v0.0.0-20260102030405-0123456789ab"
	for _, tt := range []struct {
		name   string
		module debug.Module
		commit string
	}{
		{"a release", debug.Module{Path: modulePath, Version: "v0.6.0"}, ""},
		{"a commit", debug.Module{Path: modulePath, Version: pseudo}, "0123456789ab"},
		{"a local copy", debug.Module{Path: modulePath, Version: pseudo, Replace: &debug.Module{Path: "../statuswire", Version: "(devel)"}}, ""},
	} {
		got := resolve("", "", "$", &debug.BuildInfo{
			Main:     debug.Module{Path: "example.com/shop", Version: "v0.0.0-20260102030405-ffffffffffff"},
			Deps:     []*debug.Module{{Path: "example.com/other", Version: pseudo}, &tt.module},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "ffffffffffff"}, {Key: "vcs.modified", Value: "true"}},
		})
		if got.Commit != tt.commit || got.Modified {
			t.Errorf("%s: got %+v, want the commit %q", tt.name, got, tt.commit)
		}
	}
}
