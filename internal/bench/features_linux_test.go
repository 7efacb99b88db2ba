//go:build bench

package bench_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
	"github.com/statuswire/statuswire/internal/gateway"
)

func TestRunMeasuresPhoenixDeliveryAndHTTPPublishing(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary and takes some seconds")
	}
	t.Parallel()
	opts := bench.Options{
		Row:        bench.Row{Name: "tiny", Sockets: 4, Subjects: 2, Rate: 200},
		Statuswire: build(t), Self: os.Args[0], Duration: 100 * time.Millisecond, Rounds: 1, Log: t.Output(),
	}
	opts.Servers = []string{bench.Phoenix}
	delivery, err := bench.Run(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	opts.Servers = []string{bench.HTTP, bench.NDJSON, "external-nats"}
	publish, err := bench.RunPublish(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range append(delivery.Servers, publish.Servers...) {
		if len(s.Rounds) != 1 || s.Rounds[0].PerDelivery <= 0 {
			t.Errorf("%+v", s)
		}
	}
	var text strings.Builder
	if err := publish.PrintPublish(&text); err != nil || !strings.Contains(text.String(), "\n| ndjson ") {
		t.Errorf("%v: %s", err, &text)
	}
}

// The second server is idle during the first one's warm-up, for longer than it waits for a request.
func TestPublishRoundStartsLongAfterItsServer(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary and takes some seconds")
	}
	t.Parallel()
	report, err := bench.RunPublish(t.Context(), bench.Options{
		Row:        bench.Row{Name: "tiny", Sockets: 4, Subjects: 2, Rate: 20},
		Servers:    []string{bench.NDJSON, bench.HTTP},
		Statuswire: build(t),
		Self:       os.Args[0],
		WarmUp:     gateway.DefaultOptions().ConnectTimeout + time.Second,
		Duration:   100 * time.Millisecond,
		Rounds:     1,
		Log:        t.Output(),
	})
	if err != nil || len(report.Servers[1].Rounds) != 1 {
		t.Fatalf("%+v, %v", report, err)
	}
}

func TestRunFeedMeasuresMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary and takes some seconds")
	}
	t.Parallel()
	report, err := bench.RunFeed(t.Context(), bench.FeedOptions{Statuswire: build(t), Users: 2, Conversations: 3, Log: t.Output()})
	if err != nil || report.Before == 0 || report.Held == 0 {
		t.Fatalf("%+v, %v", report, err)
	}
}
