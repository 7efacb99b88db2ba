package gateway

import (
	"fmt"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
)

// evaluated is a connection, with the outcome of the question on it.
type evaluated struct {
	*clientconn.Session
	outcome clientconn.Outcome
}

// groupBy returns the items with equal keys together, in the order of each group's first item. A step
// describes each group once.
func groupBy[T any, K comparable](items []T, keyOf func(T) K) (groups [][]T) {
	positions := map[K]int{}
	for _, item := range items {
		key := keyOf(item)
		if _, isKnown := positions[key]; !isKnown {
			positions[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[positions[key]] = append(groups[positions[key]], item)
	}
	return groups
}

// nameConnections returns "connection 1" or "each of the connections 1, 2".
func nameConnections[T interface{ SessionID() session.ID }](group []T) string {
	ids := make([]string, len(group))
	for i, c := range group {
		ids[i] = fmt.Sprint(c.SessionID())
	}
	if len(ids) == 1 {
		return "connection " + ids[0]
	}
	return "each of the connections " + strings.Join(ids, ", ")
}

// describeLimits is equal for connections that have the same limits, and have reached the same one.
func describeLimits(c evaluated) string {
	limits := slices.Clone(c.outcome.Usage)
	for i := range limits {
		limits[i].Used = 0
	}
	return fmt.Sprint(limits, c.outcome.Refused.Limit)
}

// withHighestUsage returns one outcome for connections with the same limits.
func withHighestUsage(group []evaluated) clientconn.Outcome {
	o := group[0].outcome
	o.Usage = slices.Clone(o.Usage)
	for _, c := range group {
		for i, u := range c.outcome.Usage {
			o.Usage[i].Used = max(o.Usage[i].Used, u.Used)
		}
	}
	return o
}
