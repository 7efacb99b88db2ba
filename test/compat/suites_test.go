//go:build compat && linux

package compat

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// firstWithWorkerTests is the oldest release whose worker tests are run.
const firstWithWorkerTests = "59c6670"

// suite is a group of a release's test files in one language.
type suite struct {
	name  string
	files []string // as in the newest release; an older one may lack some or all
}

// The suites select the tests of what a worker or a back end can call. They leave out:
//   - files about pages, or about a private module;
//   - files that need a cluster, a browser, Redis or packages from conda-forge;
//   - the Go functions that omittedGoTests matches.
var (
	workerSuites = []suite{
		{"go", append(expand("app/runs_%s_test.go", "input library retry"), "broadcaster/publisher_buffer_test.go")},
		{"scenarios", expand("test/e2e/worker_%s_test.go", "go_queue scenarios")},
		{"exec", expand("test/e2e/shell_%s_linux_test.go", "ask cancel exec output publish queue secrets")},
		{"npm", slices.Concat(expand("client/test/%s.test.ts", "ai publisher worker"), expand("test/node/client/%s.mjs", "attempts backend jobs late"))},
		{"python", expand("python/tests/test_%s.py", "async best_effort logs outcome process queue run testing")},
		{"go-jobs", expand("broadcaster/%s_test.go", "forms_job handlers jetstream jetstream_undelivered job_outcomes")},
		{"npm-jobs", expand("test/node/client/%s.mjs", "job-call job-outcomes job-results")},
		{"python-jobs", expand("python/tests/test_%s.py", "job job_deploy job_outcomes job_results job_stream")},
		{"links", expand("test/e2e/%s_test.go", "share share_ends share_secrets")},
		{"external-nats", expand("test/e2e/external_%s_test.go", "nats nats_neighbours stream stream_faults")},
		{"token-access", expand("test/e2e/%s_test.go", "claim claim_isolation")},
	}
	// backEndSuites would double the time of workerSuites, so only `make test-release` runs them.
	backEndSuites = []suite{
		{"go", []string{"app/runs_jobs_test.go", "test/e2e/shell_server_linux_test.go"}},
		{"npm", expand("test/node/client/%s.mjs", "batch real-server released runs")},
		{"npm-chats", expand("test/node/client/%s.mjs", "ag-ui ai before-turns chat-guards controllers saving turns")},
		{"python", expand("python/tests/test_%s.py", "chat client pace")},
	}
)

// omittedGoTests measure real time, or need a cluster, a browser or PostgreSQL.
var omittedGoTests = regexp.MustCompile(`^TestStress|OnEveryNode$|InCluster$|InBrowser$|InPostgres$`)

func expand(format, names string) (files []string) {
	for name := range strings.FieldsSeq(names) {
		files = append(files, fmt.Sprintf(format, name))
	}
	return files
}

// result is the outcome of one released test.
type result struct {
	file, name string
	failed     bool
	output     string
}

func TestReleasedWorkerTests(t *testing.T) {
	t.Parallel()
	runSuites(t, workerSuites)
}

// runSuites runs the releases' own tests with the current libraries and binary. Each must pass,
// unless differencesFile says why it does not.
func runSuites(t *testing.T, suites []suite) {
	differences, err := parseDifferences(readFile(t, differencesFile))
	testkit.Must(t, err)
	goProgram := &goTests{suites: suites, dir: t.TempDir()}
	runners := map[string]func(*testing.T, *release, []string) []result{".go": goProgram.run, ".ts": runNodeTests, ".mjs": runNodeTests, ".py": runPythonTests}
	forEachReleaseInScope(t, firstWithWorkerTests, func(t *testing.T, r *release) {
		for _, s := range suites {
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				files := s.changedIn(t, r)
				if len(files) == 0 {
					t.Log("later code has the same files")
					return
				}
				results := runners[path.Ext(files[0])](t, r, files)
				for _, problem := range differences.compare(r.Name, files, results) {
					t.Error(problem)
				}
				t.Logf("%d tests in %q", len(results), files)
			})
		}
	})
	for _, d := range differences {
		isRun := func(r *release) bool {
			return r.Name == d.release && slices.Contains(r.testFiles(t, slices.Concat(workerSuites, backEndSuites)), d.file)
		}
		if !slices.ContainsFunc(releasesSince(firstWithWorkerTests), isRun) {
			t.Errorf("%s lists %s %s, which is not run", differencesFile, d.release, d.file)
		}
	}
}

// testFiles returns the files of the suites that are run for the release.
func (r *release) testFiles(t *testing.T, suites []suite) (files []string) {
	for _, s := range suites {
		files = append(files, s.changedIn(t, r)...)
	}
	return files
}

// changedIn returns the paths of the suite's files in the release, without those that another test runs.
func (s suite) changedIn(t *testing.T, r *release) (files []string) {
	t.Helper()
	later := releasesSince(r.Name)[1:]
	for _, file := range s.files {
		code := testCode(t, r.Source(t), r.pathOf(file))
		var isRunElsewhere bool
		switch {
		case len(later) > 0:
			isRunElsewhere = code == testCode(t, later[0].Source(t), later[0].pathOf(file))
		case code == "":
			t.Fatalf("%s lacks %s: update the suites", r.Name, file)
		case !*allPrograms: // by another stage of make check
			isRunElsewhere = code == testCode(t, repoRoot(t), file)
		}
		if code != "" && !isRunElsewhere {
			files = append(files, r.pathOf(file))
		}
	}
	return files
}

// goPreamble matches the build tags and the package clause, which change when a test moves.
var goPreamble = regexp.MustCompile(`\A(//.*\n|\n)*package \w+\n`)

const modelStreams = "test/queue/model-streams.json"

// caseTables maps each table of cases to the test files that read it.
var caseTables = map[string]*regexp.Regexp{
	"internal/testutil/runstest/job_outcomes.json": regexp.MustCompile(`job[_-]outcomes`),
	modelStreams: regexp.MustCompile(`job_stream`),
}

// testCode returns what a test file of a source tree checks, or "" if the tree lacks the file.
func testCode(t *testing.T, source, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(source, file))
	if os.IsNotExist(err) {
		return ""
	}
	testkit.Must(t, err)
	code := goPreamble.ReplaceAllString(string(text), "")
	for table, readers := range caseTables {
		if readers.MatchString(file) {
			code += readFile(t, source, table)
		}
	}
	return code
}

// pathOf returns the path that a file or directory of the newest release has in r.
func (r *release) pathOf(name string) string {
	if r.atLeast("0bd1ad42") {
		return name
	}
	return strings.Replace(name, "test/e2e", "test", 1)
}

// stage returns a source tree that has the release's tests and the current libraries, at the paths
// where those tests look for their own.
func (r *release) stage(t *testing.T) string {
	root := t.TempDir()
	for _, dir := range []string{"client/test", "python/tests", "test/node", "test/workers"} {
		testkit.Must(t, os.CopyFS(filepath.Join(root, dir), os.DirFS(filepath.Join(r.Source(t), dir))))
	}
	writeFile(t, filepath.Join(root, "python", "pyproject.toml"), r.file(t, "python/pyproject.toml"))
	if r.atLeast("01cf7da5") {
		for _, file := range []string{modelStreams, "client/README.md"} {
			writeFile(t, filepath.Join(root, file), r.file(t, file))
		}
	}
	for link, target := range map[string]string{
		"client/package.json":    "client/package.json",
		"client/dist":            "client/dist",
		"client/src":             "client/dist",
		"client/node_modules":    "client/node_modules",
		"test/node/node_modules": "test/node/node_modules",
		"go.mod":                 "go.mod",
		"go.sum":                 "go.sum",
		"python/src":             "python/src",
	} {
		testkit.Must(t, os.Symlink(filepath.Join(repoRoot(t), target), filepath.Join(root, link)))
	}
	// Some tests run the examples of their manual, or read a table of cases.
	for _, dir := range []string{"docs", "examples", "internal"} {
		testkit.Must(t, os.Symlink(filepath.Join(r.Source(t), dir), filepath.Join(root, dir)))
	}
	return root
}

// runTestProgram runs tests in a directory of a staged tree, and returns what they printed.
func runTestProgram(t *testing.T, root, dir string, command ...string) (out string, failed bool) {
	ctx := t.Context()
	if deadline, ok := t.Deadline(); ok { // a test that times out runs no cleanup
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-10*time.Second))
		defer cancel()
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = filepath.Join(root, dir)
	testkit.Must(t, os.MkdirAll(cmd.Dir, 0o700))
	cmd.Env = append(cmd.Environ(), "STATUSWIRE_BIN="+currentBinary(t), "STATUSWIRE_SHORT=1", "PYTHONPATH="+pythonPath(root),
		"PYTHONDONTWRITEBYTECODE=1", "NODE_EXTRA_CA_CERTS=") // see OFFLINE in the Makefile
	// A file instead of a pipe, which a server that a failed test has left behind would keep open.
	log, err := os.Create(filepath.Join(t.TempDir(), "output"))
	testkit.Must(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true}
	testkit.Must(t, cmd.Start())
	_ = cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if nothing is left
	out = readFile(t, log.Name())
	// All three test runners exit with 1 after failed tests, and with another code if they stop early.
	if code := cmd.ProcessState.ExitCode(); code != 0 && code != 1 {
		t.Fatalf("%s: %s\n%s", path.Base(command[0]), cmd.ProcessState, endOf(out))
	}
	cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	// Logged last, because the summary of a failed stage quotes a test's first line.
	t.Cleanup(func() { t.Logf("%s took %s of CPU time", path.Base(command[0]), cpu.Round(time.Second)) })
	return out, !cmd.ProcessState.Success()
}

func endOf(out string) string { return out[max(0, len(out)-20_000):] }
