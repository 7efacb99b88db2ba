package app_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// jobs sends the run requests of a service and a user over NATS.
type jobs struct {
	b             *testing.B
	service, user *nats.Conn
}

func newJobs(b *testing.B) jobs {
	dir := b.TempDir()
	a := startDemoApp(b, dir, 0)
	key, err := nats.NkeyOptionFromSeed(keys.ServiceFile(dir))
	testkit.Must(b, err)
	secret, err := keys.ReadTokenSecret(dir)
	testkit.Must(b, err)
	token, err := identity.Issue(secret, demo.Owner, time.Hour, time.Now())
	testkit.Must(b, err)
	connect := func(url string, opts ...nats.Option) *nats.Conn {
		nc, err := nats.Connect(url, opts...)
		testkit.Must(b, err)
		b.Cleanup(nc.Close)
		return nc
	}
	return jobs{b, connect(a.Endpoints().NATS, key), connect(a.Endpoints().WS, nats.Token(token))}
}

func (j jobs) request(nc *nats.Conn, subject, format string, args ...any) (run status.Run) {
	m, err := nc.Request(subject, fmt.Appendf(nil, format, args...), testkit.WaitLimit)
	testkit.Must(j.b, err)
	if refusal := status.ErrorOf(m.Data); refusal != nil {
		j.b.Fatal(refusal)
	}
	testkit.Must(j.b, json.Unmarshal(m.Data, &run))
	return run
}

func (j jobs) do(format string, args ...any) status.Run {
	return j.request(j.service, status.Subject(demo.Conversation, status.RunRequests), format, args...)
}

// queue starts a job with n steps, and returns its id.
func (j jobs) queue(n int, queued bool) string {
	job := j.do(`{"op":"start","run":%q,"queued":true}`, rand.Text()).ID
	for i := range n {
		j.do(`{"op":"start","run":"%s.%d","parent":%[1]q,"queued":%[3]t}`, job, i, queued)
	}
	return job
}

// BenchmarkStep queues, takes and completes 1,000 steps in jobs of 100, and then in one job.
func BenchmarkStep(b *testing.B) {
	j, took := newJobs(b), map[int]time.Duration{}
	for b.Loop() {
		for _, n := range []int{100, 100, 100, 100, 100, 1000, 100, 100, 100, 100, 100} {
			startedAt := time.Now()
			job := j.queue(n, true)
			for i := range n {
				j.do(`{"op":"start","run":"%s.%d","attempt":"next"}`, job, i)
				j.do(`{"op":"end","run":"%s.%d","state":"completed"}`, job, i)
			}
			j.do(`{"op":"end","run":%q,"state":"completed"}`, job)
			took[n] += time.Since(startedAt)
		}
	}
	b.ReportMetric(took[100].Seconds()/float64(b.N), "ms/step-of-100")
	b.ReportMetric(took[1000].Seconds()/float64(b.N), "ms/step-of-1000")
	b.ReportMetric(float64(took[1000])/float64(took[100]), "ratio")
}

// BenchmarkCancelSteps measures from a cancel until a viewer has the event of each of 1,000 steps.
func BenchmarkCancelSteps(b *testing.B) {
	const steps = 1000
	for name, queued := range map[string]bool{"queued": true, "running": false} {
		b.Run(name, func(b *testing.B) {
			j, want := newJobs(b), map[bool]string{true: "ended", false: "cancel_requested"}[queued]
			events, err := j.user.SubscribeSync(status.Subject(demo.Conversation, "workflow"))
			testkit.Must(b, err)
			for b.Loop() {
				b.StopTimer()
				job := j.queue(steps, queued)
				b.StartTimer()
				j.request(j.user, status.EdgeSubject(demo.Conversation, status.EdgeRun), `{"op":"cancel","run":%q}`, job)
				for reached := 0; reached < steps; {
					m, err := events.NextMsg(testkit.WaitLimit)
					testkit.Must(b, err)
					var e struct{ Metadata map[string]any }
					testkit.Must(b, json.Unmarshal(m.Data, &e))
					if e.Metadata["parent"] == job && e.Metadata["run_event"] == want {
						reached++
					}
				}
			}
		})
	}
}
