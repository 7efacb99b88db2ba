//go:build scenario

package scenario

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// profile is the size of a seed's plan.
type profile struct {
	seeds     string // the default of -seeds
	faults    int    // node faults per seed
	longFault bool   // a cluster's first lasting fault outlasts recoveryLimit
}

var profiles = map[string]profile{
	"short": {seeds: "2,5,9", faults: 3},
	"long":  {seeds: "1-10", faults: 4, longFault: true},
}

// plan is what a seed decides in advance. Victims and operations also depend on the servers'
// timing, so a seed repeats a failure often, but not always.
type plan struct {
	seed           uint64
	cluster        bool // three data nodes and an edge, instead of one node
	accessInToken  bool
	smallRetention bool // statuses expire within seconds, so clients have gaps
	settings       string
	faults         []plannedFault
}

type plannedFault struct {
	name     string
	duration time.Duration
}

// newPlan takes the set-up from the seed's last digit, so that ten seeds in a row have all four.
func newPlan(profile profile, seed uint64) plan {
	p := plan{seed: seed, cluster: seed%5 != 0, accessInToken: seed%2 == 0}
	random := p.random("plan", 0)
	p.smallRetention = random.IntN(5) == 0
	p.settings = pick(random, []string{"", "", "links: keep", "resume { tail: 1KB }", "resume { tail: 24KB }"})

	var names []string
	needsLongFault := profile.longFault && p.cluster
	for len(p.faults) < profile.faults {
		if len(names) == 0 {
			names = shuffled(random, faults.names())
		}
		next := plannedFault{name: names[0], duration: between(random, 2*time.Second, 8*time.Second)}
		names = names[1:]
		kind := faults[next.name]
		switch {
		case kind.needsCluster && !p.cluster:
			continue
		case kind.lasting && needsLongFault:
			next.duration = recoveryLimit + 10*time.Second
			needsLongFault = false
		case kind.lasting && p.cluster:
			next.duration += 12 * time.Second // longer than an election
		}
		p.faults = append(p.faults, next)
	}
	return p
}

func (p plan) String() string {
	return fmt.Sprintf("seed %d: cluster %t, access in the token %t, small retention %t, settings %q, faults %v",
		p.seed, p.cluster, p.accessInToken, p.smallRetention, p.settings, p.faults)
}

func (f plannedFault) String() string {
	return fmt.Sprintf("(%s, %v)", f.name, f.duration.Round(time.Second))
}

// random returns a source that depends only on the seed and the arguments.
func (p plan) random(purpose string, index int) *rand.Rand {
	var key [32]byte
	copy(key[:], fmt.Sprint(p.seed, " ", index, " ", purpose))
	return rand.New(rand.NewChaCha8(key))
}

// registry holds what the files of this package register, by name.
type registry[T any] map[string]T

// add returns a value, so that a package-level declaration can call it.
func (r registry[T]) add(name string, item T) struct{} {
	r[name] = item
	return struct{}{}
}

func (r registry[T]) names() []string { return slices.Sorted(maps.Keys(r)) }

func pick[T any](random *rand.Rand, items []T) T { return items[random.IntN(len(items))] }

func shuffled[T any](random *rand.Rand, items []T) []T {
	items = slices.Clone(items)
	random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items
}

func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(random.Int64N(int64(most-least)))
}

// A new fault changes every plan. If this test then fails, give the profile other seeds.
func TestProfilesHaveEveryFaultAndSetup(t *testing.T) {
	for name, profile := range profiles {
		seeds, err := parseSeeds(profile.seeds)
		testkit.Must(t, err)
		has := map[string]bool{}
		for _, seed := range seeds {
			p := newPlan(profile, seed)
			t.Log(name, p)
			has[fmt.Sprint("cluster ", p.cluster)] = true
			has[fmt.Sprint("access in the token ", p.accessInToken)] = true
			has[fmt.Sprint("small retention ", p.smallRetention)] = true
			for _, fault := range p.faults {
				has[fault.name] = true
			}
		}
		setups := []string{"cluster true", "cluster false", "access in the token true", "access in the token false", "small retention true", "small retention false"}
		for _, want := range append(setups, faults.names()...) {
			if !has[want] {
				t.Errorf("no seed of the %s profile has %s", name, want)
			}
		}
	}
}
