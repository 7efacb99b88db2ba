// Package buildinfo reports the version and commit of the running program. The version comes from
// the file VERSION, and the commit from what the go command recorded. The linker can set both.
package buildinfo

import (
	"cmp"
	_ "embed"
	"runtime/debug"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// sourceVersion is the version of this release or, between releases, of the next one.
//
//go:embed VERSION
var sourceVersion string

// Set with -ldflags "-X". The suffix -dirty on commit means uncommitted changes.
var version, commit string

// archiveCommit is replaced with the commit by git archive; see .gitattributes.
const archiveCommit = "$Format:%H$"

const modulePath = "github.com/statuswire/statuswire"

// Info describes a build.
type Info struct {
	Version  string `json:"version"` // such as "v1.2.3"
	Commit   string `json:"commit"`  // "" if unknown
	Modified bool   `json:"modified"`
}

// Read describes the running program.
func Read() Info {
	recorded, ok := debug.ReadBuildInfo()
	if !ok {
		recorded = &debug.BuildInfo{}
	}
	return resolve(version, commit, archiveCommit, recorded)
}

func resolve(version, commit, archived string, recorded *debug.BuildInfo) Info {
	for _, dependency := range recorded.Deps {
		if dependency.Path == modulePath { // embedded, so the rest describes the application
			recorded = &debug.BuildInfo{Main: *cmp.Or(dependency.Replace, dependency)}
		}
	}
	settings := map[string]string{}
	for _, s := range recorded.Settings {
		settings[s.Key] = s.Value
	}
	version = cmp.Or(version, strings.TrimSpace(sourceVersion))
	if semver.IsValid("v" + version) {
		version = "v" + version
	}
	if strings.HasPrefix(archived, "$") {
		archived = ""
	}
	commit, dirty := strings.CutSuffix(commit, "-dirty")
	installed, _ := module.PseudoVersionRev(recorded.Main.Version) // go install records no other commit
	return Info{
		Version:  version,
		Commit:   cmp.Or(commit, archived, settings["vcs.revision"], installed),
		Modified: dirty || settings["vcs.modified"] == "true",
	}
}

// Semantic returns the version as NATS services require it, "1.2.3", or "" if it is not one.
func (i Info) Semantic() string {
	if i.Version != semver.Canonical(i.Version)+semver.Build(i.Version) {
		return ""
	}
	return strings.TrimPrefix(i.Version, "v")
}

// WithCommit returns Semantic with the commit as build metadata, "1.2.3+0123456789ab". It
// distinguishes the builds between two releases, which share a version.
func (i Info) WithCommit() string {
	v := i.Semantic()
	if v == "" || i.Commit == "" || strings.Contains(v, "+") {
		return v
	}
	return v + "+" + i.Commit[:min(len(i.Commit), 12)]
}
