package repo_test

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/statuswire/statuswire"

// areas lists the directories of internal/, each with the other areas that its non-test
// code may import. Packages of one area may import each other. The table is also in
// docs/explanation/architecture.md.
var areas = map[string][]string{
	"platform":      {},
	"observability": {"platform"},
	"protocol":      {"observability", "platform"},
	"cluster":       {"platform"},
	"store":         {"cluster", "protocol", "observability", "platform"},
	"auth":          {"store", "protocol", "observability", "platform"},
	"runs":          {"auth", "store", "cluster", "protocol", "observability", "platform"},
	"delivery":      {"runs", "store", "cluster", "protocol", "platform"},
	"intake":        {"auth", "delivery", "cluster", "protocol", "observability", "platform"},
	"transport":     {"auth", "delivery", "protocol", "observability", "platform"},
	"ops":           {"runs", "auth", "store", "cluster", "protocol", "observability", "platform"},
	"gateway":       {"transport", "delivery", "auth", "cluster", "protocol", "observability", "platform"},
	"edge":          {"delivery", "auth", "store", "protocol", "platform"},
	"adminservice":  {"ops", "delivery", "auth", "store", "cluster", "protocol", "observability", "platform"},
	"externalnats":  {"protocol", "platform"},
	"worker":        {"protocol", "platform"},
	"cli":           {"ops", "worker", "auth", "protocol", "platform"},
	"testutil":      {"intake", "ops", "transport", "delivery", "runs", "auth", "store", "cluster", "protocol", "observability", "platform"},
}

// services are the areas that are a package themselves, with any parts below it.
var services = []string{"adminservice", "edge", "externalnats", "gateway", "intake", "runs"}

// layers orders the product's packages outside internal/. A package may import those of
// a lower layer, and any area but testutil. Layer 0 imports nothing of this module.
var layers = map[string]int{
	"cmd/statuswire":    5,
	"statuswiretest":    4,
	"config":            4,
	"app":               3,
	"admin/adminclient": 2,
	"authcallout":       1,
	"broadcaster":       1,
	"admin":             1,
	"console":           1,
	"web":               1,
	"status":            0,
	"":                  0, // the built-in configuration files

	"internal/ops/demo/agent": 2, // uses the public Publisher, as any service does
}

// nonProductDirs lists the directories that are not part of the product. They may import any
// package.
var nonProductDirs = []string{"bench", "internal/bench", "test", "docs", "examples"}

// purePackages compute their results from their arguments alone.
var purePackages = []string{"internal/intake/admission", "internal/runs/state", "internal/runs/text", "internal/runs/catalog"}

// forbidden lists dependencies that certain packages must not have.
var forbidden = []struct {
	dependency string
	appliesTo  func(pkg string) bool
}{
	{"github.com/nats-io/nats-server/v2", func(pkg string) bool { return pkg == "status" || pkg == "broadcaster" }},
	{"github.com/nats-io", func(pkg string) bool { return slices.Contains(purePackages, pkg) }},
	// Publishers import the broadcaster and must not pull in the OpenTelemetry SDK.
	{"go.opentelemetry.io/otel", func(pkg string) bool {
		_, internal := areaOf(pkg)
		return !internal && !isNonProduct(pkg) && layers[pkg] < layers["app"]
	}},
	{"github.com/jackc/pgx/v5", func(pkg string) bool {
		return pkg != "internal/auth/directory/postgres" && pkg != "internal/testutil/pgtest" && pkg != "internal/auth/directory/external" && pkg != "app" && pkg != "config" && pkg != "statuswiretest" && pkg != "cmd/statuswire" && !isNonProduct(pkg)
	}},
}

type goPackage struct {
	ImportPath string
	Doc        string
	Imports    []string
	Deps       []string
	GoFiles    []string
	Dir        string
}

// listPackages runs go list, so that the rules are checked against the files that are actually
// built.
func listPackages(t *testing.T) []goPackage {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Doc,Imports,Deps,GoFiles,Dir", "./...").Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		t.Fatalf("go list: %v: %s", err, exit.Stderr)
	}
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []goPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// relative returns a package's path within this module, or false if it is in another module.
func relative(importPath string) (string, bool) {
	if importPath == module {
		return "", true
	}
	return strings.CutPrefix(importPath, module+"/")
}

func isNonProduct(name string) bool {
	return slices.ContainsFunc(nonProductDirs, func(b string) bool { return name == b || strings.HasPrefix(name, b+"/") })
}

// TestStructure checks the rules for packages in CONTRIBUTING.md and docs/explanation/architecture.md.
func TestStructure(t *testing.T) {
	all := listPackages(t)
	for _, rule := range []struct {
		name  string
		check func(*testing.T, []goPackage)
	}{
		{"imports follow the tables", testImportRules},
		{"the tables match the tree", testTablesMatchPackages},
		{"every package has a doc comment", testPackageComments},
		{"no package has a forbidden dependency", testForbiddenDependencies},
		{"pure packages read no clock, and only the journal of runs uses JetStream", testRunsLayers},
		{"the compiler checks every optional interface", testOptionalInterfaces},
		{"a program that only reports links few modules", testLibraryModules},
		{"the Go library has no part of the server", testLibraryPackages},
		{"there is no init function", testNoInit},
		{"log messages are constant", testLogTextsAreConstant},
	} {
		t.Run(rule.name, func(t *testing.T) { rule.check(t, all) })
	}
}

// areaOf returns the area of a package in internal/.
func areaOf(name string) (string, bool) {
	rest, ok := strings.CutPrefix(name, "internal/")
	area, _, _ := strings.Cut(rest, "/")
	_, layered := layers[name]
	return area, ok && !layered
}

// mayImport applies the tables areas and layers to two packages of this module.
func mayImport(from, to string) bool {
	fromArea, fromInternal := areaOf(from)
	toArea, toInternal := areaOf(to)
	switch {
	case isNonProduct(to):
		return false
	case fromInternal && toInternal:
		return fromArea == toArea || slices.Contains(areas[fromArea], toArea)
	case fromInternal:
		return to == "status" || to == "admin" && fromArea == "adminservice" || to == "" && (fromArea == "store" || fromArea == "testutil")
	case toInternal:
		return layers[from] > 0 && toArea != "testutil"
	}
	return layers[to] < layers[from]
}

func TestForbiddenImportsAreRecognized(t *testing.T) {
	for _, tt := range [][2]string{
		{"internal/platform/limit", "internal/observability/audit"},
		{"internal/cluster/peers", "internal/store/engine"},
		{"internal/transport/sse", "internal/store/history"},
		{"internal/store/engine", "internal/testutil/logtest"},
		{"internal/auth/access", "authcallout"},
		{"internal/auth/access", ""},
		{"app", "internal/testutil/logtest"},
		{"app", "internal/bench"},
		{"internal/gateway", "internal/edge"},
		{"status", "internal/platform/limit"},
	} {
		if mayImport(tt[0], tt[1]) {
			t.Errorf("%q may import %q", tt[0], tt[1])
		}
	}
}

func testImportRules(t *testing.T, all []goPackage) {
	for _, p := range all {
		name, _ := relative(p.ImportPath)
		for _, imported := range p.Imports {
			other, inModule := relative(imported)
			switch {
			case inModule && strings.HasPrefix(name, "examples/") && strings.Contains(other, "internal/"):
				t.Errorf("%s imports %s, so it does not compile when copied out of this module", name, other)
			case inModule && !isNonProduct(name) && !mayImport(name, other):
				t.Errorf("%s must not import %s: see the tables areas and layers", name, other)
			}
		}
	}
}

func testTablesMatchPackages(t *testing.T, all []goPackage) {
	var have []string
	for _, p := range all {
		name, _ := relative(p.ImportPath)
		if isNonProduct(name) {
			continue
		}
		if area, internal := areaOf(name); internal {
			if name == "internal/"+area && !slices.Contains(services, area) {
				t.Errorf("%s is a package: an area is only a directory", name)
			}
			name = "internal/" + area
		}
		have = append(have, name)
	}
	want := slices.Collect(maps.Keys(layers))
	for area := range areas {
		want = append(want, "internal/"+area)
	}
	slices.Sort(have)
	slices.Sort(want)
	if have = slices.Compact(have); !slices.Equal(have, want) {
		t.Errorf("the tree has\n%q\nthe tables areas and layers have\n%q", have, want)
	}
}

func testPackageComments(t *testing.T, all []goPackage) {
	for _, p := range all {
		if len(p.GoFiles) > 0 && p.Doc == "" {
			t.Errorf("%s has no package comment", p.ImportPath)
		}
	}
}

func testForbiddenDependencies(t *testing.T, all []goPackage) {
	for _, p := range all {
		name, _ := relative(p.ImportPath)
		for _, f := range forbidden {
			if !f.appliesTo(name) {
				continue
			}
			for _, dep := range p.Deps {
				if dep == f.dependency || strings.HasPrefix(dep, f.dependency+"/") {
					t.Errorf("%s depends on %s", name, dep)
				}
			}
		}
	}
}

// maxLibraryModules includes this module.
const maxLibraryModules = 10

func testLibraryModules(t *testing.T, _ []goPackage) {
	out, err := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", "./broadcaster").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	modules := slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
	if len(modules) > maxLibraryModules || !slices.Contains(modules, module) || slices.Contains(modules, "github.com/nats-io/nats-server/v2") {
		t.Errorf("broadcaster links %q: want at most %d modules, and no nats-server", modules, maxLibraryModules)
	}
}

// testLibraryPackages keeps the server out of the Go library. The server's use of nkeys and jwt is tied to
// the versions that nats-server needs, and a program that only reports must be free to choose later ones.
func testLibraryPackages(t *testing.T, all []goPackage) {
	byPath := map[string]goPackage{}
	for _, p := range all {
		byPath[p.ImportPath] = p
	}
	library := byPath[module+"/broadcaster"]
	for _, path := range append(library.Deps, library.ImportPath) {
		name, inModule := relative(path)
		if !inModule {
			continue
		}
		area, internal := areaOf(name)
		isShared := slices.Contains([]string{"worker", "protocol", "platform"}, area)
		if internal && !isShared || slices.Contains([]string{"internal/platform/keys", "internal/protocol/ingest"}, name) {
			t.Errorf("broadcaster depends on %s, which is part of the server", name)
		}
		for _, imported := range byPath[path].Imports {
			if imported == "github.com/nats-io/nkeys" || strings.HasPrefix(imported, "github.com/nats-io/jwt") {
				t.Errorf("broadcaster depends on %s through %s", imported, name)
			}
		}
	}
}

// foreignInterfaces describe the types of other modules.
var foreignInterfaces = []string{"token"}

// testOptionalInterfaces requires `var _ I = …` for each interface I of this module that a type
// assertion asks for. Otherwise a changed signature compiles, and turns the feature off.
func testOptionalInterfaces(t *testing.T, all []goPackage) {
	files := token.NewFileSet()
	isInterface, checked, asserted := map[string]bool{}, map[string]bool{}, map[token.Pos]string{}
	for _, p := range all {
		name, _ := relative(p.ImportPath)
		for _, f := range p.GoFiles {
			if isNonProduct(name) {
				continue
			}
			parsed, err := parser.ParseFile(files, filepath.Join(p.Dir, f), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(parsed, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.TypeSpec:
					if _, ok := n.Type.(*ast.InterfaceType); ok {
						isInterface[n.Name.Name] = true
					}
				case *ast.ValueSpec:
					if n.Names[0].Name == "_" {
						checked[typeName(n.Type)] = true
					}
				case *ast.TypeAssertExpr:
					asserted[n.Pos()] = typeName(n.Type)
				}
				return true
			})
		}
	}
	for pos, name := range asserted {
		if isInterface[name] && !checked[name] && !slices.Contains(foreignInterfaces, name) {
			t.Errorf("%s asks for %s: require it, or declare `var _ %[2]s = …` for each implementation", files.Position(pos), name)
		}
	}
}

// typeName returns the name of a named type without its package, or "".
func typeName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func testNoInit(t *testing.T, all []goPackage) {
	for _, p := range all {
		for _, f := range p.GoFiles {
			b, err := os.ReadFile(filepath.Join(p.Dir, f))
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(b), "\nfunc init()") {
				t.Errorf("%s has an init function", filepath.Join(p.Dir, f))
			}
		}
	}
}

// variableLogTexts lists the files that may log a non-constant message. Their messages are
// either triggered only by startup, shutdown or an operator, or carry a grouping key for
// internal/observability/loglimit.
var variableLogTexts = []string{
	"internal/adminservice/session.go", "app/connections.go", "cmd/statuswire/serve.go", "internal/store/engine/log.go", "internal/store/natsconf/field_errors.go",
}

// testLogTextsAreConstant checks an assumption of internal/observability/loglimit, which groups
// log lines by message. An unauthenticated client that could influence a message would bypass
// the rate limit.
func testLogTextsAreConstant(t *testing.T, all []goPackage) {
	for _, p := range all {
		name, _ := relative(p.ImportPath)
		if isNonProduct(name) {
			continue
		}
		for _, f := range p.GoFiles {
			if slices.Contains(variableLogTexts, name+"/"+f) {
				continue
			}
			files := token.NewFileSet()
			parsed, err := parser.ParseFile(files, filepath.Join(p.Dir, f), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(parsed, func(n ast.Node) bool {
				if call, ok := n.(*ast.CallExpr); ok && isLogCall(call) {
					if text, ok := call.Args[0].(*ast.BasicLit); !ok || text.Kind != token.STRING {
						t.Errorf("%s: log message is not constant: move the variable part to an attribute", files.Position(call.Pos()))
					}
				}
				return true
			})
		}
	}
}

// isLogCall reports whether call has the form s.opts.Logger.Warn(text, …).
func isLogCall(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) == 0 || !slices.Contains([]string{"Debug", "Info", "Warn", "Error"}, method.Sel.Name) {
		return false
	}
	switch receiver := method.X.(type) {
	case *ast.SelectorExpr:
		return strings.HasSuffix(strings.ToLower(receiver.Sel.Name), "log") || strings.HasSuffix(strings.ToLower(receiver.Sel.Name), "logger")
	case *ast.Ident:
		return strings.HasSuffix(strings.ToLower(receiver.Name), "log") || strings.HasSuffix(strings.ToLower(receiver.Name), "logger")
	}
	return false
}

func testRunsLayers(t *testing.T, all []goPackage) {
	impure := regexp.MustCompile(`\btime\.(Now|Since|Until|After|AfterFunc|Sleep|Tick|NewTimer|NewTicker)\b|"(os|net|sync|context)"`)
	jetStream := regexp.MustCompile(`/(jetstream|directget)"|\$JS\.`)
	for _, p := range all {
		name, _ := relative(p.ImportPath)
		area, _ := areaOf(name)
		isPure := slices.Contains(purePackages, name)
		if !isPure && (area != "runs" || name == "internal/runs/journal") {
			continue
		}
		for _, file := range p.GoFiles {
			source, err := os.ReadFile(filepath.Join(p.Dir, file))
			if err != nil {
				t.Fatal(err)
			}
			found := jetStream.Find(source)
			if found == nil && isPure {
				found = impure.Find(source)
			}
			if found != nil {
				t.Errorf("%s/%s uses %s", name, file, found)
			}
		}
	}
}
