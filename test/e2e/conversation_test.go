//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// conversation is the JSON output of the conversation commands.
type conversation struct {
	ID         string    `json:"id"`
	Owner      string    `json:"owner"`
	Members    []string  `json:"members"`
	Categories []string  `json:"categories"`
	Created    time.Time `json:"created"`
}

// parseConversations decodes one conversation per line from a successful command.
func parseConversations(t *testing.T, r cliResult) []conversation {
	t.Helper()
	if r.code != 0 || r.err != "" {
		t.Fatalf("exit code %d, %s", r.code, r.err)
	}
	var list []conversation
	for line := range strings.Lines(r.out) {
		var c conversation
		if err := json.Unmarshal([]byte(line), &c); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		list = append(list, c)
	}
	return list
}

func TestConversationCommandsLifecycle(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	for _, step := range []struct {
		args []string
		want cliResult
	}{
		{[]string{"list"}, cliResult{0, "no conversations\n", ""}},
		{[]string{"create", "c1", "--owner", "alice", "--member", "bob", "--member", "d, e", "--category", "build"},
			cliResult{0, "created c1: owner alice, members bob, \"d, e\"\n", ""}},
		{[]string{"create", "c1", "--owner", "mallory"}, cliResult{1, "", `c1`}},
		{[]string{"add", "c1", "--member", "carol"}, cliResult{0, "changed c1: owner alice, members bob, carol, \"d, e\"\n", ""}},
		{[]string{"add", "c1", "--member", "carol"}, cliResult{0, "changed c1: owner alice, members bob, carol, \"d, e\"\n", ""}},
		{[]string{"remove", "c1", "--member", "bob", "--member", "d, e"}, cliResult{0, "changed c1: owner alice, members carol\n", ""}},
		{[]string{"remove", "c1", "--member", "bob"}, cliResult{0, "changed c1: owner alice, members carol\n", ""}},
		{[]string{"remove", "c1", "--member", "alice"}, cliResult{1, "", `owner`}},
		{[]string{"show", "c2"}, cliResult{1, "", "not found"}},
		{[]string{"add", "c2", "--member", "bob"}, cliResult{1, "", "not found"}},
		{[]string{"delete", "c2"}, cliResult{1, "", "not found"}},
		{[]string{"create", "c3", "--owner", "alice", "--category", "engine"}, cliResult{1, "", "default category"}},
		{[]string{"delete", "c1"}, cliResult{0, "deleted c1 and its statuses (0)\n", ""}},
		{[]string{"show", "c1"}, cliResult{1, "", "not found"}},
		{[]string{"list"}, cliResult{0, "no conversations\n", ""}},
	} {
		name := strings.Join(step.args, " ")
		got := s.command(t, "", append([]string{"conversation"}, step.args...)...)
		if got.code != step.want.code || got.out != step.want.out {
			t.Errorf("%s: got %+v, want %+v", name, got, step.want)
		}
		if step.want.err == "" && got.err != "" || !strings.Contains(got.err, step.want.err) {
			t.Errorf("%s: stderr is %q, want one with %q", name, got.err, step.want.err)
		}
		if got.code != 0 && (!strings.HasPrefix(got.err, "statuswire: ") || strings.Count(got.err, "\n") != 1) {
			t.Errorf("%s: stderr is not one line of statuswire: %q", name, got.err)
		}
	}
}

func TestConversationCommandsJSONOutput(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	created := parseConversations(t, s.command(t, "", "conversation", "create", "c1", "--owner", "alice", "--member", "bob", "--category", "build", "--json"))
	if len(created) != 1 || created[0].ID != "c1" || created[0].Owner != "alice" || !slices.Equal(created[0].Members, []string{"bob"}) ||
		!slices.Equal(created[0].Categories, []string{"build"}) || time.Since(created[0].Created).Abs() > time.Minute {
		t.Errorf("create printed %+v", created)
	}
	shown := parseConversations(t, s.command(t, "", "conversation", "show", "c1", "--json"))
	if len(shown) != 1 || !shown[0].Created.Equal(created[0].Created) || shown[0].Owner != "alice" {
		t.Errorf("show printed %+v", shown)
	}
	added := parseConversations(t, s.command(t, "", "conversation", "add", "c1", "--member", "carol", "--json"))
	if len(added) != 1 || !slices.Equal(added[0].Members, []string{"bob", "carol"}) {
		t.Errorf("add printed %+v", added)
	}
	parseConversations(t, s.command(t, "", "conversation", "create", "c0", "--owner", "zoe", "--json"))

	for owner, want := range map[string][]string{"": {"c0", "c1"}, "alice": {"c1"}, "nobody": nil} {
		args := []string{"conversation", "list", "--json"}
		if owner != "" {
			args = append(args, "--owner", owner)
		}
		var got []string
		for _, c := range parseConversations(t, s.command(t, "", args...)) {
			got = append(got, c.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("list of %q printed %v, want %v", owner, got, want)
		}
	}
}

func TestConversationDeletePurgesStatuses(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	parseConversations(t, s.command(t, "", "conversation", "create", "c1", "--owner", "alice", "--json"))
	parseConversations(t, s.command(t, "", "conversation", "create", "c10", "--owner", "alice", "--json"))
	js := serviceJetStream(t, s)
	for _, subject := range []string{"status.c1.engine", "status.c1.tool", "status.c10.engine"} {
		if _, err := js.Publish(subject, []byte(`{"text":"hi"}`)); err != nil {
			t.Fatalf("publish %s: %v", subject, err)
		}
	}
	got := s.command(t, "", "conversation", "delete", "c1", "--json")
	if want := `{"id":"c1","purged":2}` + "\n"; got.code != 0 || got.out != want {
		t.Errorf("delete printed %+v, want %s", got, want)
	}
	got = s.command(t, "", "conversation", "delete", "c10")
	if want := "deleted c10 and its statuses (1)\n"; got.code != 0 || got.out != want {
		t.Errorf("delete printed %+v, want %s", got, want)
	}
}

func TestImport(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	lines := `{"id":"i1","owner":"alice","members":["bob"],"categories":["build"]}
{"id":"i2","owner":"alice"}

{"id":"i3","owner":"zoe"}
`
	file := filepath.Join(t.TempDir(), "conversations.jsonl")
	if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name, stdin string
		args        []string
		code        int
		out         string
		err         []string // expected substring of each stderr line
	}{
		{name: "a file", args: []string{file}, out: "created 3, updated 0, unchanged 0, failed 0\n"},
		{name: "the same again", args: []string{file}, out: "created 0, updated 0, unchanged 3, failed 0\n"},
		{name: "standard input", stdin: `{"id":"i2","owner":"bob"}`, args: []string{"-"}, out: "created 0, updated 1, unchanged 0, failed 0\n"},
		{name: "lines that fail", args: []string{"-"}, code: 1,
			stdin: `{"id":"i4","owner":"alice"}` + "\n" + `{"id":"i 5","owner":"alice"}` + "\n" + `nonsense` + "\n" + `{"id":"i6","ownr":"alice"}` + "\n",
			out:   "created 1, updated 0, unchanged 0, failed 3\n",
			err:   []string{"line 2: ", "line 3: ", "line 4: "}},
		{name: "CSV", stdin: "Conversations\r\nID;Owner;Member\r\n41;7;8\r\nno id;7;8\r\n41;7;9\r\n", args: []string{"-"}, code: 1,
			out: "created 1, updated 0, unchanged 0, failed 1\n", err: []string{"line 4: "}},
		{name: "the same as an array with numbers", stdin: `[{"id":41,"owner":7,"members":[8,"9",null]}]`, args: []string{"-"},
			out: "created 0, updated 0, unchanged 1, failed 0\n"},
		{name: "the last of two lines wins", stdin: `{"id":41,"owner":"zoe"}` + "\n" + `{"id":"41","owner":9007199254740993}`, args: []string{"-"},
			out: "created 0, updated 2, unchanged 0, failed 0\n", err: []string{"warning: line 1 and line 2 "}},
		{name: "a number keeps its digits", stdin: "id,owner\n41,9007199254740993", args: []string{"-"}, out: "created 0, updated 0, unchanged 1, failed 0\n"},
		{name: "an unknown format", stdin: strings.Repeat("- id: i7\n", 200), args: []string{"-"}, code: 1, err: []string{"unknown file format"}},
		{name: "no such file", args: []string{file + "x"}, code: 1, err: []string{"no such file"}},
	} {
		got := s.command(t, step.stdin, append([]string{"conversation", "import"}, step.args...)...)
		if got.code != step.code || got.out != step.out {
			t.Errorf("%s: got %+v, want exit code %d and %q", step.name, got, step.code, step.out)
		}
		stderrLines := slices.Collect(strings.Lines(got.err))
		if len(stderrLines) != len(step.err) {
			t.Errorf("%s: stderr is %q", step.name, got.err)
			continue
		}
		for i, want := range step.err {
			if !strings.HasPrefix(stderrLines[i], "statuswire: ") || !strings.Contains(stderrLines[i], want) {
				t.Errorf("%s: stderr line %q, want one with %q", step.name, stderrLines[i], want)
			}
		}
	}
}

func TestImportAcceptsListOutput(t *testing.T) {
	t.Parallel()
	from, to := startStatuswire(t), startStatuswire(t)
	for _, id := range []string{"c1", "c2", "c3"} {
		parseConversations(t, from.command(t, "", "conversation", "create", id, "--owner", "alice", "--member", "bob", "--category", "build", "--json"))
	}
	moved := from.command(t, "", "conversation", "list", "--json")
	got := to.command(t, moved.out, "conversation", "import", "-", "--json")
	if got.code != 0 || !strings.Contains(got.out, `"created":3`) {
		t.Fatalf("import: %+v", got)
	}
	if again := to.command(t, "", "conversation", "list", "--json"); again.out != moved.out {
		t.Errorf("the conversations differ:\n%s\n%s", again.out, moved.out)
	}
}

func TestCommandsReportUnreachableServer(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	otherServer := startStatuswire(t)
	mixed := t.TempDir() // the address of one server, the keys of another
	for to, from := range map[string]string{
		filepath.Join(mixed, "endpoints.json"):      filepath.Join(s.DataDir, "endpoints.json"),
		filepath.Join(mixed, "keys", "operator.nk"): filepath.Join(otherServer.DataDir, "keys", "operator.nk"),
	} {
		data, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(to, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct{ data, want string }{
		"missing data directory":                  {filepath.Join(mixed, "none"), "no server is running with data directory"},
		"the key of another server":               {mixed, "uses another data directory"},
		"data directory without a running server": {t.TempDir(), "start `statuswire serve --data "},
	} {
		got := runCLI(t, s.Bin, "", "conversation", "list", "--data", c.data)
		if got.code != 1 || got.out != "" || !strings.HasPrefix(got.err, "statuswire: ") || !strings.Contains(got.err, c.want) {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
		}
	}
}

func TestMultiValueChangeIsAtomic(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c", "--owner", "alice")
	s.run(t, "conversation", "add", "c", "--member", "bob", "--member", "carol")
	before := s.run(t, "conversation", "category", "add", "c", "--category", "build", "--category", "deploy", "--json")
	if !strings.Contains(before, `"members":["bob","carol"],"categories":["build","deploy"]`) {
		t.Fatalf("the conversation is %s", before)
	}
	tooMany := []string{"category", "add", "c"}
	for i := range 100 {
		tooMany = append(tooMany, "--category", "k"+strconv.Itoa(i))
	}
	for _, args := range [][]string{
		{"remove", "c", "--member", "bob", "--member", "alice"},
		{"category", "retire", "c", "--category", "build", "--category", "engine"},
		tooMany,
	} {
		got := s.command(t, "", append([]string{"conversation"}, args...)...)
		if after := s.run(t, "conversation", "list", "--owner", "alice", "--json"); got.code != 1 || !strings.Contains(after, before) {
			t.Errorf("%v: %+v, and then the conversation is %s", args[:3], got, after)
		}
	}
	if after := s.run(t, "conversation", "remove", "c", "--member", "bob", "--member", "carol", "--json"); strings.Contains(after, "members") {
		t.Errorf("the conversation is %s", after)
	}
}
