//go:build scenario

package scenario

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var (
	profileFlag = flag.String("profile", "short", "short or long")
	seedsFlag   = flag.String("seeds", "", "seeds such as 3 or 1-10,15; default: those of the profile")
	keepFlag    = flag.Bool("keep", false, "keep the logs of seeds that pass")
)

// logsVariable names the directory for a seed's logs. Only the process that plays the seed has it.
const logsVariable = "STATUSWIRE_SCENARIO_LOGS"

// TestScenario plays each seed in a process and in namespaces of its own. -parallel says how many
// run side by side.
func TestScenario(t *testing.T) {
	profile, ok := profiles[*profileFlag]
	if !ok {
		t.Fatalf("-profile is %q: use short or long", *profileFlag)
	}
	seeds, err := parseSeeds(cmp.Or(*seedsFlag, profile.seeds))
	testkit.Must(t, err)
	if os.Getenv("STATUSWIRE_BIN") == "" {
		t.Fatal("STATUSWIRE_BIN is not set: use make check-scenario")
	}
	binary, err := filepath.Abs(os.Getenv("STATUSWIRE_BIN"))
	testkit.Must(t, err)
	if logs := os.Getenv(logsVariable); logs != "" {
		play(t, newPlan(profile, seeds[0]), binary, logs)
		return
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			playInNamespaces(t, seed, binary)
		})
	}
}

// playInNamespaces runs this test again for one seed. When that process ends, the kernel ends
// all others in its PID namespace.
func playInNamespaces(t *testing.T, seed uint64, binary string) {
	logs, err := os.MkdirTemp("", fmt.Sprintf("statuswire-scenario-%d-", seed))
	testkit.Must(t, err)
	self, err := os.Executable()
	testkit.Must(t, err)
	args := []string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if os.Geteuid() != 0 {
		args = append(args, "--user", "--map-root-user")
	}
	args = append(args, self, "-test.run=^TestScenario$", "-test.timeout=12m", "-profile", *profileFlag, "-seeds", fmt.Sprint(seed))
	cmd := exec.Command("unshare", args...)
	cmd.Env = append(os.Environ(), logsVariable+"="+logs, "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	// Without a session of its own, a frozen node would get SIGHUP and SIGCONT when the calling shell ends.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // that signal comes when the starting thread ends
	defer runtime.UnlockOSThread()
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	switch {
	case err != nil:
		t.Errorf("seed %d has failed: %v\nlogs: %s\nrepeat: STATUSWIRE_BIN=%s go test -count=1 -tags scenario ./test/scenario -profile %s -seeds %d",
			seed, err, logs, binary, *profileFlag, seed)
	case *keepFlag:
		t.Logf("logs: %s", logs)
	default:
		testkit.Must(t, os.RemoveAll(logs))
	}
}

func parseSeeds(list string) (seeds []uint64, err error) {
	for item := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(item, "-")
		first, firstErr := strconv.ParseUint(from, 10, 32)
		last, lastErr := strconv.ParseUint(cmp.Or(to, from), 10, 32)
		if firstErr != nil || lastErr != nil || last < first {
			return nil, fmt.Errorf("-seeds has %q: use a number, or a range such as 1-10", item)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds, nil
}
