package durable

import (
	"strconv"
	"testing"
)

func TestMajorityCountsOnlyUpToDateLogs(t *testing.T) {
	leader := Replica{Leader: true, Quorum: 2, Term: 3, Committed: 10, LastTerm: 3, LastIndex: 11}
	current := Replica{Term: 3, LastTerm: 3, LastIndex: 10}
	for name, c := range map[string]struct {
		replies []Replica
		want    bool
	}{
		"leader first":      {[]Replica{leader, current}, true},
		"follower first":    {[]Replica{current, leader}, true},
		"no replicas":       {[]Replica{{}, {Leader: true, Quorum: 1}}, true},
		"leader and edge":   {[]Replica{leader, {}}, false},
		"no leader":         {[]Replica{current, current}, false},
		"follower behind":   {[]Replica{leader, {Term: 3, LastTerm: 3, LastIndex: 9}}, false},
		"follower diverged": {[]Replica{leader, {Term: 3, LastTerm: 2, LastIndex: 20}}, false},
		"leader deposed":    {[]Replica{leader, {Term: 4, LastTerm: 4, LastIndex: 20}}, false},
	} {
		var count syncVotes
		var got bool
		for i, r := range c.replies {
			got = count.add(strconv.Itoa(i), r)
		}
		if got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestRestoredStreamNeedsMajorityOfCopies(t *testing.T) {
	leader := Replica{Leader: true, Quorum: 2, Term: 1, Group: "new", Stored: 100}
	for name, c := range map[string]struct {
		others []Replica
		want   bool
	}{
		"one copied":          {[]Replica{{Term: 1, Group: "new"}, {Term: 1, Group: "new", Stored: 100}}, true},
		"still copying":       {[]Replica{{Term: 1, Group: "new"}, {Term: 1, Group: "new", Stored: 99}}, false},
		"the replaced stream": {[]Replica{{Term: 1, Group: "old", Stored: 200}}, false},
		"empty new leader":    {[]Replica{{Leader: true, Quorum: 2, Term: 2, Group: "new"}, {Term: 2, Group: "new"}}, false},
	} {
		count := syncVotes{restored: true}
		got := count.add("leader", leader)
		for i, r := range c.others {
			got = count.add(strconv.Itoa(i), r)
		}
		if got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyCopyingCountsAsProgress(t *testing.T) {
	count := syncVotes{restored: true}
	count.add("leader", Replica{Leader: true, Quorum: 2, Stored: 100})
	before := count.copied()
	count.add("leader", Replica{Leader: true, Quorum: 2, Stored: 150})
	if count.copied() != before {
		t.Error("a write to the leader counts as progress")
	}
	count.add("follower", Replica{Stored: 1})
	if count.copied() <= before {
		t.Error("a copied message does not count as progress")
	}
}
