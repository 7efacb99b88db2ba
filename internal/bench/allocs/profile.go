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
type profile map[string]usage

// usage is an amount of allocations.
type usage struct{ objects, bytes float64 }

func (u usage) plus(other usage) usage {
	return usage{u.objects + other.objects, u.bytes + other.bytes}
}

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
		owner := ownerOf(r.Stack())
		p[owner] = p[owner].plus(usage{float64(r.AllocObjects), float64(r.AllocBytes)})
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
		case strings.HasPrefix(name, module+"internal/bench"):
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

// perStatus returns the allocations since before, divided by the number of statuses.
func (p profile) perStatus(before profile, statuses int) profile {
	n := float64(statuses)
	divided := profile{}
	for owner, used := range p {
		divided[owner] = usage{(used.objects - before[owner].objects) / n, (used.bytes - before[owner].bytes) / n}
	}
	return divided
}

// report prints the profile, and returns Statuswire's total.
func (p profile) report(w io.Writer, name string) (total usage) {
	own := maps.Clone(p)
	delete(own, natsServer)
	delete(own, generator)
	for _, used := range own {
		total = total.plus(used)
	}
	fmt.Fprintf(w, "%s: %.2f allocations of %.0f bytes; nats-server makes %.1f of %.0f bytes\n",
		name, total.objects, total.bytes, p[natsServer].objects, p[natsServer].bytes)
	for _, owner := range slices.SortedFunc(maps.Keys(own), func(a, b string) int { return cmp.Compare(own[b].bytes, own[a].bytes) }) {
		if used := own[owner]; used.objects >= 0.01 || used.bytes >= 5 {
			fmt.Fprintf(w, "  %5.2f %5.0f B  %s\n", used.objects, used.bytes, owner)
		}
	}
	return total
}
