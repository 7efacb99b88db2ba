package quorum_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

// A leader that still replies may have lost contact with its followers.
func TestSinceContactRequiresMajority(t *testing.T) {
	const never = time.Duration(math.MaxInt64)
	for _, c := range []struct {
		name   string
		others []time.Duration // time since each follower's last contact; never: none since the election
		want   time.Duration
	}{
		{"one server", nil, 0},
		{"two servers, one silent", []time.Duration{time.Hour}, time.Hour},
		{"three servers, one silent", []time.Duration{time.Hour, time.Second}, time.Second},
		{"three servers, one just seen", []time.Duration{time.Hour, 0}, 0},
		{"three servers, two silent", []time.Duration{time.Hour, time.Minute}, time.Minute},
		{"three servers, one never seen", []time.Duration{never, time.Second}, time.Second},
		{"three servers, two never seen", []time.Duration{never, never}, never},
		{"five servers, two silent", []time.Duration{time.Hour, time.Second, time.Hour, 2 * time.Second}, 2 * time.Second},
		{"five servers, three silent", []time.Duration{time.Hour, time.Second, time.Hour, time.Minute}, time.Minute},
	} {
		replicas := make([]string, len(c.others))
		for i, active := range c.others {
			replicas[i] = fmt.Sprintf(`{"current":%v,"active":%d}`, active == 0, active) // a follower that is not current is lagging
			if active == never {
				replicas[i] = `{"current":false,"active":0}`
			}
		}
		info := fmt.Sprintf(`{"cluster":{"leader":"n1","replicas":[%s]}}`, strings.Join(replicas, ","))
		if got, err := quorum.ParseStreamInfo([]byte(info)); err != nil || got != c.want {
			t.Errorf("%s: alone for %v (%v), want %v", c.name, got, err, c.want)
		}
	}
	for _, none := range []string{"", `{}`, `{"error":{"description":"no"}}`, `{"cluster":{"replicas":[]}}`} {
		if got, err := quorum.ParseStreamInfo([]byte(none)); err == nil {
			t.Errorf("%q: got %v, want an error", none, got)
		}
	}
}
