package quorum_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

// A leader that still answers may have nobody left who stores with it.
func TestSinceContactRequiresMajority(t *testing.T) {
	const never = time.Duration(math.MaxInt64)
	for _, c := range []struct {
		name   string
		others []time.Duration // since when each was heard; never: not since the leader began
		want   time.Duration
	}{
		{"one server", nil, 0},
		{"two, and the other one is silent", []time.Duration{time.Hour}, time.Hour},
		{"three, and one is silent", []time.Duration{time.Hour, time.Second}, time.Second},
		{"three, and one was heard this moment", []time.Duration{time.Hour, 0}, 0},
		{"three, and both others are", []time.Duration{time.Hour, time.Minute}, time.Minute},
		{"three, and one was never heard", []time.Duration{never, time.Second}, time.Second},
		{"three, and neither was", []time.Duration{never, never}, never},
		{"five, and two are silent", []time.Duration{time.Hour, time.Second, time.Hour, 2 * time.Second}, 2 * time.Second},
		{"five, and three are", []time.Duration{time.Hour, time.Second, time.Hour, time.Minute}, time.Minute},
	} {
		replicas := make([]string, len(c.others))
		for i, active := range c.others {
			replicas[i] = fmt.Sprintf(`{"current":%v,"active":%d}`, active == 0, active) // else it lags behind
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
			t.Errorf("%q says that it is alone for %v", none, got)
		}
	}
}
