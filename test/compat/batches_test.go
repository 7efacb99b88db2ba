//go:build compat

package compat

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/test/internal/answertest"
)

// A node that restarts is not the leader, so the first upgraded node forwards to an old owner, and the
// rolled back one to a new owner.
func TestAnswersOfOldAndNewLibrariesInMixedCluster(t *testing.T) {
	t.Parallel()
	writeAnswers := prepareAnswerPrograms(t)
	nodes, flags := startCluster(t, latest)
	nodes[0].cli(t, "conversation", "create", "c1", "--owner", "alice")
	first := nodes[0]
	token := first.builtInToken(t, "service")
	awaitConversation(t, first, first.token(t, "alice"))
	connect := func(opts ...nats.Option) *nats.Conn { return first.connect(t, "service", opts...).Conn() }
	throughout := answertest.OverNATS(t, "throughout", 1, connect)

	step := 0
	checkFirstNode := func() {
		step++
		overNATS := answertest.OverNATS(t, fmt.Sprint("nats", step), 2, connect)
		overHTTP := answertest.OverHTTP(t, fmt.Sprint("http", step), 3, "http://"+first.httpAddr, token)
		overHTTP.AwaitBatches()
		overNATS.AwaitBatches()
		overHTTP.Finish()
		overNATS.Finish()
		writeAnswers(first, token)
	}
	replace := func(i int, binary string) {
		nodes[i].stop(t)
		nodes[i].start(t, binary, flags[i]...)
		testkit.Must(t, throughout.Flush())
	}
	checkFirstNode()
	replace(0, currentBinary(t))
	checkFirstNode()
	replace(1, currentBinary(t))
	replace(2, currentBinary(t))
	checkFirstNode()
	replace(0, latest.Binary(t))
	checkFirstNode()
	throughout.Finish()
}

// prepareAnswerPrograms returns a function that writes answers with the release's libraries, and with the
// current ones for JavaScript and Python.
func prepareAnswerPrograms(t *testing.T) func(n *node, token string) {
	module := outsideModule(t, latest.Source(t))
	writeFile(t, filepath.Join(module, "main.go"), readFile(t, "testdata", "answers", "main.go"))
	testkit.Must(t, goBuild(module, "-o", "answers", "."))
	client := latest.client(t)
	return func(n *node, token string) {
		for _, command := range [][]string{
			{filepath.Join(module, "answers"), n.natsAddr, filepath.Join(n.dir, "keys", "service.nk")},
			{"node", "testdata/answers/answers.mjs", client},
			{"node", "testdata/answers/answers.mjs", currentClient(t)},
			{"PYTHONPATH=" + pythonPath(latest.Source(t)), docstest.Python(), "-B", "testdata/answers/answers.py"},
			{"PYTHONPATH=" + pythonPath(repoRoot(t)), docstest.Python(), "-B", "testdata/answers/answers.py"},
		} {
			variables := []string{"STATUSWIRE_URL=http://" + n.httpAddr, "STATUSWIRE_TOKEN=" + token}
			_, err := output(".", "env", append(variables, command...)...)
			testkit.Must(t, err)
		}
	}
}
