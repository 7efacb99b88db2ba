package conffile

import (
	"flag"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/conf"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/statuswire/statuswire"
)

// node maps each key of a block to its line and the blocks in its value.
type node map[string]entry

type entry struct {
	line   int
	blocks []node
}

// recordingVisitor builds a tree from the scanner's events. Like the parser, it keeps the last
// of two equal keys.
type recordingVisitor struct {
	open []node
	last []string // last key of each open block
	bad  bool     // a syntax error was reported
}

func (s *recordingVisitor) Key(name string, line int) {
	top := len(s.open) - 1
	s.last[top] = name
	s.open[top][name] = entry{line: line}
}

func (s *recordingVisitor) Include(string, int, int, int) {}

func (s *recordingVisitor) OuterBrace(int) {}

func (s *recordingVisitor) SyntaxError(int, string) { s.bad = true }

func (s *recordingVisitor) BadSize(int, string) { s.bad = true }

func (s *recordingVisitor) EnterBlock() {
	s.open, s.last = append(s.open, node{}), append(s.last, "")
}

func (s *recordingVisitor) LeaveBlock() {
	top := len(s.open) - 1
	inner := s.open[top]
	s.open, s.last = s.open[:top], s.last[:top]
	outer, key := s.open[top-1], s.last[top-1]
	e := outer[key]
	e.blocks = append(e.blocks, inner)
	outer[key] = e
}

// parserTree builds the same tree from the parser's result.
func parserTree(m map[string]any) node {
	n := node{}
	for name, raw := range m {
		t := raw.(interface {
			Line() int
			Value() any
		})
		n[name] = entry{line: t.Line(), blocks: blocksIn(t.Value())}
	}
	return n
}

func blocksIn(v any) (all []node) {
	switch v := v.(type) {
	case map[string]any:
		return []node{parserTree(v)}
	case []any:
		for _, one := range v {
			if t, ok := one.(interface{ Value() any }); ok {
				one = t.Value()
			}
			all = append(all, blocksIn(one)...)
		}
	}
	return all
}

// FuzzScan checks that the scanner finds the same keys on the same lines as nats-server's
// parser, for any input that the parser accepts.
func FuzzScan(f *testing.F) {
	f.Add(string(statuswire.DefaultConfig()))
	f.Add(string(statuswire.DefaultNATSConfig()))
	files, err := filepath.Glob("../../../config/testdata/bad/*.txtar")
	if err != nil || len(files) == 0 {
		f.Fatalf("no seed files found: %v", err)
	}
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			f.Fatal(err)
		}
		for _, seed := range archive.Files {
			switch filepath.Ext(seed.Name) {
			case ".conf":
				f.Add(string(seed.Data))
			case ".conf (no final newline)":
				f.Add(strings.TrimSuffix(string(seed.Data), "\n"))
			}
		}
	}
	for _, odd := range []string{
		"a: 1; b: 2, c = 3\nd {e: [1, 2, {f: 3}, [{g: 4}]], h: '}'}", "{\"a\": 1, \"b\": {\"c\": [\"d\"]}}\n", "a 1kb\nb 1.5\nc 1.2.3.4:5\nd 2006-01-02T15:04:05Z\ne -5\nf -5k",
		"a: \"\\\"}\\x41\"\nb: x\\ty", "a (\n} b: 1 )\n)\nc: 1", "a # b\n", "a: 1 # b: 2\n// c: 3\nd: 4 / e", "a {\n # }\n b: 1 // }\n}\nc: 5", "a: [1 # ]\n, 2 ]", "a\nb", "a = = 5",
		"a: on'b: off", "a {b: 5]\n}", "a: 5x]\nb: 1", "a: 1 }\nb: 2", "a:1\r\nb:2\r\n", "a { b { c { d: 1 } } }", "0 {0 }", ", 00", "0 ,}", "a: 1\n} \"", "a [ \"", "a: 1, \"", "a: {\nb:\n5 }", "{a: 1 {b: 2}\nc: 3}", "a {/ b: 1}", "a\u00a0b: 1", "'a b': 1\n\"c\nd\": 2",
		"a: 1\n'}'", "0 0kBB", "a { b: 1mbi }", "0:\f\n0:", "a:\u00a0\nb: 1", "{a:\v\nb: 1}", "a {b:\f\n1}",
	} {
		f.Add(odd)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(strings.ToLower(text), "include") || strings.Contains(text, "\x00") {
			t.Skip("reads files, or is refused before")
		}
		checkScanMatchesParser(t, text)
	})
}

var pieces = flag.Int("pieces", 3, "how many pieces of syntax are put together in every way; each one more takes 18 times as long")

// Exhaustive search finds cases, such as a comma after a brace, that take the fuzzer minutes.
func TestScanMatchesParserOnAllShortInputs(t *testing.T) {
	var grow func(text, suffix string, depth int)
	grow = func(text, suffix string, depth int) {
		checkScanMatchesParser(t, text+suffix)
		if depth == 0 {
			return
		}
		for _, piece := range []string{"{", "}", "[", "]", ",", ";", ":", " ", "\n", "/", "#", "'", `"`, `\`, "k", "1", "b 1", "\f"} {
			grow(text+piece, suffix, depth-1)
		}
	}
	for prefix, suffix := range map[string]string{
		"": "", "a ": "\nz 1", "a:": "\nz 1", "a 1": "z 1", "{": "z 1}", "{a 1": "z 1}", "{{}": "z 1}",
		"a {": "z 1}", "a {b 1": "z 1}", "a [": "{z 1}]", "a [1": "]\nz 1",
	} {
		grow(prefix, suffix, *pieces)
	}
}

// checkScanMatchesParser checks that the scanner and the parser find the same keys, if both
// accept the text.
func checkScanMatchesParser(t *testing.T, text string) {
	m, err := conf.ParseWithChecks(text)
	s := &recordingVisitor{open: []node{{}}, last: []string{""}}
	scan(text, s)
	if err != nil || s.bad { // the parser's result is meaningless if s.bad is set
		return
	}
	if want := parserTree(m); !reflect.DeepEqual(s.open[0], want) {
		t.Errorf("%q\nscanned %+v\nparsed  %+v", text, s.open[0], want)
	}
}
