//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// compiler returns the tsc of an npm project: version 7 for "client", and 5 for "test/node".
func compiler(t *testing.T, project string) string {
	return filepath.Join(repoRoot(t), project, "node_modules", ".bin", "tsc")
}

// newProject returns a strict TypeScript project that has a client installed, and the dependencies
// of the current one.
func newProject(t *testing.T, client string, files map[string]string) string {
	parent := t.TempDir()
	dir := filepath.Join(parent, "project")
	testkit.Must(t, os.Symlink(filepath.Join(currentClient(t), "node_modules"), filepath.Join(parent, "node_modules")))
	testkit.Must(t, os.MkdirAll(filepath.Join(dir, "node_modules", "@statuswire"), 0o700))
	testkit.Must(t, os.Symlink(client, filepath.Join(dir, "node_modules", "@statuswire", "client")))
	writeFile(t, filepath.Join(dir, "package.json"), `{"type":"module"}`)
	writeFile(t, filepath.Join(dir, "tsconfig.json"), `{"compilerOptions":{"strict":true,"checkJs":true,"skipLibCheck":true,"target":"esnext",
		"module":"preserve","moduleDetection":"force","jsx":"react-jsx","types":["node"],"rootDir":".","outDir":"out","rewriteRelativeImportExtensions":true}}`)
	for name, text := range files {
		writeFile(t, filepath.Join(dir, name), text)
	}
	return dir
}

func TestReleasedTypeScriptProgramsStillRun(t *testing.T) {
	t.Parallel()
	files := map[string]string{}
	for _, name := range []string{"main.ts", "testing.ts"} {
		files[name] = readFile(t, "testdata", "programs", name)
	}
	forEachPairing(t, func(t *testing.T, p pairing) {
		dir := newProject(t, p.client, files)
		_, err := output(dir, compiler(t, "client"), "--declaration", "--exactOptionalPropertyTypes", "--noUncheckedIndexedAccess")
		testkit.Must(t, err)
		runBackEnd(t, p.server, "node", filepath.Join(dir, "out", "main.js"))
		runBackEnd(t, p.server, "node", filepath.Join(dir, "out", "testing.js"))
	})
}

func TestReleasedTypeScriptProgramsCompileWithTypeScript5(t *testing.T) {
	t.Parallel()
	dir := newProject(t, currentClient(t), map[string]string{"main.ts": readFile(t, "testdata", "programs", "main.ts")})
	_, err := output(dir, compiler(t, "test/node"), "--noEmit")
	testkit.Must(t, err)
}

// runBackEnd runs a program that must print "ok", with a server on which alice owns c1. The command
// may begin with variables.
func runBackEnd(t *testing.T, server string, command ...string) {
	n := newNode(t).start(t, server)
	n.cli(t, "conversation", "create", "c1", "--owner", "alice")
	variables := []string{"STATUSWIRE_URL=http://" + n.httpAddr, "STATUSWIRE_TOKEN=" + n.backEndKey(t), "USER_TOKEN=" + n.token(t, "alice"), "STATUSWIRE_BIN=" + server}
	out, err := output(".", "env", append(variables, command...)...)
	testkit.Must(t, err)
	if strings.TrimSpace(out) != "ok" {
		t.Errorf("the program printed %q, want ok", out)
	}
}

// Many code blocks are fragments or lack type annotations, so this rejects only the errors that
// the release's own client does not cause.
func TestReleasedJavaScriptExamplesStillCompile(t *testing.T) {
	t.Parallel()
	code := latest.documentedCode(t, ".js", ".jsx", ".ts", ".tsx")
	for _, e := range typeErrors(t, currentClient(t), code, "--noCheck") {
		delete(code, e.file) // after a syntax error, tsc checks no types
	}
	if len(code) < 15 {
		t.Fatalf("found only %d programs", len(code))
	}
	code["fragments.d.ts"] = `declare const client: import("@statuswire/client").Client, conversation: import("@statuswire/client").Conversation;`
	code["wrong.ts"] = "client.conversation();"
	before, now := typeErrors(t, latest.client(t), code), typeErrors(t, currentClient(t), code)
	if _, ok := now["wrong.ts(1,8)"]; !ok {
		t.Fatalf("tsc does not check calls of the client: %v", now)
	}
	broken := map[string]string{}
	for position, e := range now {
		if _, ok := before[position]; !ok {
			broken[e.file] += position + ": " + e.message + "\n"
		}
	}
	checkBreaks(t, "javascript", broken)
}

type typeError struct{ file, message string }

var typeErrorLine = regexp.MustCompile(`(?m)^((\S+)\(\d+,\d+\)): error (.*)$`)

// typeErrors compiles files with a client, and returns the errors by position.
func typeErrors(t *testing.T, client string, files map[string]string, flags ...string) map[string]typeError {
	out, err := output(newProject(t, client, files), compiler(t, "client"), append(flags, "--noEmit", "--singleThreaded", "--pretty", "false")...)
	found := map[string]typeError{}
	for _, m := range typeErrorLine.FindAllStringSubmatch(out, -1) {
		found[m[1]] = typeError{m[2], m[3]}
	}
	if len(found) == 0 {
		testkit.Must(t, err)
	}
	return found
}
