package routeprobe

import (
	"fmt"
	"strings"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

// Words says who is missing, and how many are there of how many that are needed: "b
// (connection refused), c (no answer); 1 of 3 reachable, 2 needed". stores says whether who
// asks is one of them; first, that the cluster was never there, which takes all of them
// (nats-server 2.15.2). It is "" when nobody is missing. enough says whether those
// that are there are a majority.
func Summarize(results []Result, isDataNode, firstStart bool) (text string, hasQuorum bool) {
	var missing []string
	for _, a := range results {
		if a.Problem != "" {
			missing = append(missing, fmt.Sprintf("%s (%s)", a.Host, a.Problem))
		}
	}
	if len(missing) == 0 {
		return "", true
	}
	all, needed := len(results), quorum.Majority(len(results))
	text = fmt.Sprintf("%s; %d of %d reachable, %d needed", strings.Join(missing, ", "), all-len(missing), all, needed)
	if isDataNode && firstStart {
		text += fmt.Sprintf("; the first start needs all %d", all)
	}
	return text, all-len(missing) >= needed
}
