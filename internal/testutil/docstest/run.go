package docstest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

// docsTimeout limits each script, which may have to compile a program.
const docsTimeout = 5 * time.Minute

// PageRun is the environment in which one page's snippets run.
type PageRun struct {
	Dir        string
	Env        []string
	Addresses  *strings.Replacer // maps the page's addresses to the test server's
	Background *logtest.Log      // output of the last background script
}

// Execute carries out the snippet's directive and reports whether it succeeded.
func (r *PageRun) Execute(t *testing.T, page string, s Snippet) bool {
	t.Helper()
	name, isFile := strings.CutPrefix(s.Directive, "file: ")
	var err error
	switch {
	case isFile:
		err = os.WriteFile(filepath.Join(r.Dir, name), []byte(r.Addresses.Replace(s.Text)), 0o600)
	case s.Directive == "printed in the background":
		err = r.WaitForBackgroundOutput(s.Want)
	case s.Directive == "run in the background":
		err = r.Start(t, s)
	default:
		err = r.Run(t, s)
	}
	if err != nil {
		t.Errorf("%s:%d: %v", page, s.Line, err)
	}
	return err == nil
}

// Command returns the command for a script.
func (r *PageRun) Command(s Snippet, out *logtest.Log) *exec.Cmd {
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", r.Addresses.Replace(s.Text))
	cmd.Dir = r.Dir
	cmd.Env = r.Env
	cmd.Stdout = out
	cmd.Stderr = out
	setProcessGroup(cmd)
	return cmd
}

// Run runs a script to its end and checks its output.
func (r *PageRun) Run(t *testing.T, s Snippet) error {
	t.Helper()
	out := &logtest.Log{}
	cmd := r.Command(s, out)
	if err := cmd.Start(); err != nil {
		return err
	}
	timer := time.AfterFunc(docsTimeout, func() { KillProcessGroup(cmd) })
	defer timer.Stop()
	err := cmd.Wait()
	switch fails := strings.Contains(s.Directive, "fails"); {
	case err != nil && !fails:
		return fmt.Errorf("%w\n%s", err, out)
	case err == nil && fails:
		return fmt.Errorf("the script was to fail\n%s", out)
	}
	if want := r.Addresses.Replace(strings.Join(s.Want, "\n")); !outputPattern(strings.Split(want, "\n")).MatchString(out.String()) {
		return fmt.Errorf("the page promises\n%s\nbut it printed\n%s", want, out)
	}
	return nil
}

// Start starts a script that runs until the test ends, and waits for its expected output.
func (r *PageRun) Start(t *testing.T, s Snippet) error {
	t.Helper()
	r.Background = &logtest.Log{}
	cmd := r.Command(s, r.Background)
	if err := cmd.Start(); err != nil {
		return err
	}
	t.Cleanup(func() { KillProcessGroup(cmd); _ = cmd.Wait() })
	return r.WaitForBackgroundOutput(s.Want)
}

// WaitForBackgroundOutput waits until the background script has printed the lines.
func (r *PageRun) WaitForBackgroundOutput(want []string) error {
	if r.Background == nil {
		return fmt.Errorf("nothing runs in the background")
	}
	deadline := time.Now().Add(docsTimeout)
	want = strings.Split(r.Addresses.Replace(strings.Join(want, "\n")), "\n")
	for pattern := outputPattern(want); !pattern.MatchString(r.Background.String()); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("the page promises\n%s\nbut in the background was printed\n%s", strings.Join(want, "\n"), r.Background)
		}
	}
	return nil
}
