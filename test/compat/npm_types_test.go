//go:build compat

package compat

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestNPMAPIMatchesListing(t *testing.T) {
	t.Parallel()
	out, err := output(".", "node", "types/list.mjs", currentClient(t))
	testkit.Must(t, err)
	checkListing(t, "testdata/api-npm.txt", linesOf(out), "Mark what programs do not need as @internal.")
}

func TestNPMAPIIsBackwardCompatible(t *testing.T) {
	t.Parallel()
	var clients []string
	for _, r := range releases {
		clients = append(clients, r.client(t))
	}
	for i, found := range typeChanges(t, currentClient(t), clients) {
		t.Run(releases[i].Name, func(t *testing.T) { checkChanges(t, found, npmExceptions[releases[i].Name]) })
	}
}

var typeDetail = regexp.MustCompile(`(: is|: accepts) .*`)

// typeChanges returns the incompatible changes since each of the released packages, keyed by
// their message without the types.
func typeChanges(t *testing.T, current string, released []string) (all []map[string]string) {
	out, err := output(".", "node", append([]string{"types/compare.mjs", current}, released...)...)
	testkit.Must(t, err)
	var messages map[string][]string
	testkit.Must(t, json.Unmarshal([]byte(out), &messages))
	for _, dir := range released {
		found := map[string]string{}
		for _, message := range messages[dir] {
			found[typeDetail.ReplaceAllString(message, "$1")] = message
		}
		all = append(all, found)
	}
	return all
}

func TestNPMAPICheckFindsBreakingChanges(t *testing.T) {
	t.Parallel()
	const current = `
		export interface Options { id?: string | number; title?: string }
		export interface Sink { write(text: string | null): void; flush(): void }
		export interface Result { state: "a" | "b" | "c"; count: number; note?: string }
		export declare class Job { #private; wait(millis: number): Promise<Result[]> }
		export declare function start<M extends object>(options: Options, sink: () => Sink, metadata: M): Job;`
	cases := []struct{ name, now, was, want string }{
		{"internal name", "M extends object>(options", "M extends object>(settings", ""},
		{"new option", "; title?: string", "", ""},
		{"new field of a result", "count: number;", "", ""},
		{"new code", ` | "c"`, "", ""},
		{"export removed", "export", "export type Gone = 1; export", ". Gone: removed"},
		{"option removed", "title?: string", "title?: string; gone?: 1", "Options.gone: removed"},
		{"option narrowed", "title?: string", "title?: string | null", "Options.title: accepts"},
		{"option widened", "string | number", "string", "Options.id: is"},
		{"code removed", `"c"`, `"c" | "d"`, "Result.state: is"},
		{"result optional", "note?", "note", "Result.note: is"},
		{"member required", "; flush(): void", "", "Sink.flush: now required"},
		{"callback gets more", "string | null", "string", "Sink.write(text): is"},
		{"method narrowed", "millis: number", "millis: number | string", "Job.wait(millis): accepts"},
		{"parameter required", "millis: number", "", "Job.wait(millis): now required"},
		{"constraint narrowed", " extends object", "", "start(metadata)<M>: accepts"},
	}
	pack := func(declarations string) string {
		dir := filepath.Dir(tempFile(t, "mod.d.ts", declarations))
		writeFile(t, filepath.Join(dir, "package.json"), `{"exports":{".":{"types":"mod.d.ts"}}}`)
		return dir
	}
	var released []string
	for _, c := range cases {
		released = append(released, pack(strings.Replace(current, c.now, c.was, 1)))
	}
	for i, found := range typeChanges(t, pack(current), released) {
		if got := strings.Join(slices.Sorted(maps.Keys(found)), "; "); got != cases[i].want {
			t.Errorf("%s: got %q, want %q", cases[i].name, got, cases[i].want)
		}
	}
}
