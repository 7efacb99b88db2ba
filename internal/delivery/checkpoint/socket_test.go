package checkpoint_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

func channelAt(name status.Category, seq uint64) checkpoint.Channels {
	return checkpoint.Channels{"c1": {Categories: []status.Category{name}, Position: streampos.Position{After: seq}}}
}

func openSocket(s *checkpoint.Store) *checkpoint.Socket {
	return s.OpenSocket("alice", "firefox", func() {})
}

func closedSocket(s *checkpoint.Store, lastRef uint64, name status.Category, seq uint64) {
	k := openSocket(s)
	k.Save(lastRef, channelAt(name, 0), true)
	k.Close(lastRef, channelAt(name, seq))
}

func leftSocket(s *checkpoint.Store, lastRef uint64, name status.Category, seq uint64) {
	k := openSocket(s)
	k.Save(lastRef, channelAt(name, 0), true)
	k.Leave(lastRef, channelAt(name, seq))
}

// wantClaim checks the claimed categories, each with its position.
func wantClaim(t *testing.T, k *checkpoint.Socket, firstRef uint64, want ...string) {
	t.Helper()
	ch := k.Claim(t.Context(), "c1", firstRef).Channels["c1"]
	var got []string
	for _, name := range ch.Categories {
		got = append(got, fmt.Sprintf("%s@%d", name, ch.Position.At(status.Subject("c1", name))))
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("ref %d claims %v, want %v", firstRef, got, want)
	}
}

func TestKnownPageIsNotForgottenInAnotherConversation(t *testing.T) {
	s := newStore(t, checkpoint.Options{})
	closedSocket(s, 100, "tool", 10)
	for firstRef, want := range map[uint64]bool{101: false, 900: true} {
		if got := openSocket(s).Claim(t.Context(), "c2", firstRef).IsForgotten; got != want {
			t.Errorf("with ref %d, IsForgotten is %t", firstRef, got)
		}
	}
}

func TestSocketIsRecognizedByRefs(t *testing.T) {
	for name, test := range map[string]func(*testing.T, *checkpoint.Store){
		"other pages": func(t *testing.T, s *checkpoint.Store) {
			wantClaim(t, openSocket(s), 5)
			wantClaim(t, openSocket(s), 1000)
			wantClaim(t, s.OpenSocket("bob", "firefox", nil), 6)
			wantClaim(t, s.OpenSocket("alice", "safari", nil), 6)
		},
		"a guess takes nothing away": func(t *testing.T, s *checkpoint.Store) {
			wantClaim(t, openSocket(s), 9, "tool@10")
			wantClaim(t, openSocket(s), 6, "tool@10")
			wantClaim(t, openSocket(s), 6)
		},
		"different tabs": func(t *testing.T, s *checkpoint.Store) {
			closedSocket(s, 6, "info", 20)
			wantClaim(t, openSocket(s), 7, "info@20")
			wantClaim(t, openSocket(s), 6, "tool@10")
		},
		"identical tabs": func(t *testing.T, s *checkpoint.Store) {
			closedSocket(s, 5, "info", 20)
			closedSocket(s, 5, "tool", 30)
			for range 3 {
				wantClaim(t, openSocket(s), 6, "tool@10", "info@20")
			}
			wantClaim(t, openSocket(s), 6)
		},
		"hidden tab": func(t *testing.T, s *checkpoint.Store) {
			time.Sleep(23 * time.Hour)
			s.Write()
			closedSocket(s, 5, "info", 20)
			wantClaim(t, openSocket(s), 6, "info@20")
			wantClaim(t, openSocket(s), 6, "tool@10")
		},
		"Back from a page with the same refs": func(t *testing.T, s *checkpoint.Store) {
			leftSocket(s, 4, "engine", 1)
			time.Sleep(time.Hour)
			leftSocket(s, 4, "info", 20)
			time.Sleep(time.Minute)
			leftSocket(s, 4, "info", 30)
			wantClaim(t, openSocket(s), 3)
			wantClaim(t, openSocket(s), 5, "info@20")
		},
		"page views neither displace nor join a lost socket": func(t *testing.T, s *checkpoint.Store) {
			time.Sleep(time.Second)
			for range 100 {
				leftSocket(s, 5, "info", 20)
			}
			wantClaim(t, openSocket(s), 6, "tool@10")
		},
		"a left socket does not hide a sleeping tab": func(t *testing.T, s *checkpoint.Store) {
			time.Sleep(time.Hour)
			leftSocket(s, 6, "info", 20)
			wantClaim(t, openSocket(s), 7, "info@20", "tool@10")
		},
		"expiry": func(t *testing.T, s *checkpoint.Store) {
			time.Sleep(25 * time.Hour)
			s.Write()
			if s.Stats().Bytes != 0 {
				t.Errorf("%+v", s.Stats())
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStore(t, checkpoint.Options{})
				closedSocket(s, 5, "tool", 10)
				test(t, s)
			})
		})
	}
}

func TestSocketIsClaimedOnAnotherNode(t *testing.T) {
	for name, want := range map[string][]string{"closes": {"tool@20"}, "answers": nil, "is lost": {"tool@10"}} {
		synctest.Test(t, func(t *testing.T) {
			n := checkpoint.Nodes{"a": newStore(t, checkpoint.Options{}), "b": newStore(t, checkpoint.Options{})}.EnableBroadcasts()
			var old *checkpoint.Socket
			old = n["a"].OpenSocket("alice", "firefox", func() {
				switch name {
				case "closes":
					old.Close(6, channelAt("tool", 20))
				case "answers":
					old.Answer()
				}
				n.Broadcast("a")
			})
			old.Save(5, channelAt("tool", 10), true)
			n.Broadcast("a")
			time.AfterFunc(time.Millisecond, func() { n.Broadcast("b") })
			wantClaim(t, openSocket(n["b"]), 7, want...)
		})
	}
}

func TestClosedSocketOutlivesItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := checkpoint.Nodes{"a": newStore(t, checkpoint.Options{}), "b": newStore(t, checkpoint.Options{})}.EnableBroadcasts()
		closedSocket(n["a"], 5, "tool", 10)
		n.Broadcast("a")
		time.Sleep(time.Hour)
		n.Restart("b", newStore(t, checkpoint.Options{}), map[string]checkpoint.WrittenRecords{"b": n.Write("b")})
		wantClaim(t, openSocket(n["b"]), 6, "tool@10")
	})
}

func TestClaimedSocketDoesNotReturnWithItsFirstNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := checkpoint.Nodes{"a": newStore(t, checkpoint.Options{}), "b": newStore(t, checkpoint.Options{})}.EnableBroadcasts()
		closedSocket(n["a"], 5, "tool", 10)
		stream := n.Write("a")
		wantClaim(t, openSocket(n["b"]), 6, "tool@10")
		n.Write("b") // a compaction removes this record
		stream = append(stream, n.Write("a")...)
		n.Restart("a", newStore(t, checkpoint.Options{}), map[string]checkpoint.WrittenRecords{"a": stream[len(stream)-1:]})
		wantClaim(t, openSocket(n["a"]), 6)
	})
}

func TestSocketMemoryIsBounded(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{MaxBytes: 10_000, MaxAwayPerUser: 4})
	for range 100 {
		closedSocket(s, 5, "tool", 10)
	}
	if st := s.Stats(); st.Forgotten != 96 {
		t.Errorf("closed sockets: %+v", st)
	}
	for range 100 {
		openSocket(s).Save(5, channelAt("tool", 10), true)
	}
	if st := s.Stats(); st.Bytes > 10_000 || st.Forgotten != 100 || st.Refused == 0 {
		t.Errorf("open sockets: %+v", st)
	}
}

func TestLeftSocketsAreEvictedFirst(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{MaxBytes: 10_000})
	closedSocket(s, 5, "tool", 10)
	for range 100 {
		leftSocket(s, 9, "info", 20)
	}
	if st := s.Stats(); st.Bytes > 10_000 || st.Forgotten != 0 {
		t.Errorf("%+v", st)
	}
	wantClaim(t, openSocket(s), 6, "tool@10")
	wantClaim(t, openSocket(s), 10, "info@20")
}
