package routeprobe

import (
	"fmt"
	"strings"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

// Summarize describes the unreachable nodes, as in "b (connection refused), c (no answer); 1 of
// 3 reachable, 2 needed", or returns "" if there are none. isDataNode says whether this node is
// a data node. firstStart says that the cluster has never formed, which requires all data nodes
// (nats-server 2.15.2). hasQuorum reports whether the reachable nodes are a majority.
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
	all := len(results)
	needed := quorum.Majority(len(results))
	text = fmt.Sprintf("%s; %d of %d reachable, %d needed", strings.Join(missing, ", "), all-len(missing), all, needed)
	if isDataNode && firstStart {
		text += fmt.Sprintf("; the first start needs all %d", all)
	}
	return text, all-len(missing) >= needed
}
