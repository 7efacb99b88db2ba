package allocs

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"strings"
)

// Owners of allocations that are not Statuswire's.
const (
	natsServer = "nats-server"
	generator  = "load generator"
)

const module = "github.com/statuswire/statuswire/"

// profile counts the allocations so far by owner: natsServer, generator, or the Statuswire
// function that made them. The runtime counts pointer-free objects under 16 bytes once per
// 16-byte block.
type profile map[string]int64

func takeProfile() profile {
	runtime.GC() // the profile lags behind by up to two collections
	runtime.GC()
	var records []runtime.MemProfileRecord
	n, ok := runtime.MemProfile(nil, true)
	for !ok {
		records = make([]runtime.MemProfileRecord, n+1000)
		n, ok = runtime.MemProfile(records, true)
	}
	p := profile{}
	for _, r := range records[:n] {
		p[ownerOf(r.Stack())] += r.AllocObjects
	}
	return p
}

// ownerOf returns generator if the load generator is anywhere in the stack. Otherwise the
// innermost frame of nats-server or Statuswire decides. All other allocations, such as those in
// the read loops of nats.go, count as Statuswire's.
func ownerOf(stack []uintptr) (owner string) {
	frames := runtime.CallersFrames(stack)
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		switch name := frame.Function; {
		case strings.HasPrefix(name, module+"bench/"):
			return generator
		case owner != "":
		case strings.HasPrefix(name, "github.com/nats-io/nats-server/"):
			owner = natsServer
		case strings.HasPrefix(name, module):
			owner = strings.TrimPrefix(name, module)
		}
	}
	return cmp.Or(owner, "nats.go and the runtime")
}

// report prints the allocations per status since before, and returns Statuswire's total.
func (p profile) report(w io.Writer, name string, before profile, statuses int) (total float64) {
	perStatus := map[string]float64{}
	for owner, n := range p {
		if owner != natsServer && owner != generator {
			perStatus[owner] = float64(n-before[owner]) / float64(statuses)
			total += perStatus[owner]
		}
	}
	fmt.Fprintf(w, "%s: %.2f allocations per status (target: at most %d); nats-server makes %.1f\n",
		name, total, target, float64(p[natsServer]-before[natsServer])/float64(statuses))
	for _, owner := range slices.SortedFunc(maps.Keys(perStatus), func(a, b string) int { return cmp.Compare(perStatus[b], perStatus[a]) }) {
		if perStatus[owner] >= 0.01 {
			fmt.Fprintf(w, "  %5.2f  %s\n", perStatus[owner], owner)
		}
	}
	return total
}
