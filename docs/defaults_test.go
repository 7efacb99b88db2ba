package docs_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/intake"
)

// The tests of these guarantees use shorter times and lower limits, so they miss a changed default.
func TestDefaultsMatchDeliveryGuarantees(t *testing.T) {
	page := strings.Join(proseLines(t, "explanation/delivery-guarantees.md"), "\n")
	for format, value := range map[string]any{
		"finds the gap within %v s": fanout.DefaultOptions().CheckEvery.Seconds(),
		"unreadable for %v s":       fanout.DefaultOptions().Patience.Seconds(),
		"backlog exceeds %v MiB":    intake.DefaultOptions().MaxPendingBytes >> 20,
		"takes more than %v ms":     gateway.DefaultOptions().SettleTimeout.Milliseconds(),
	} {
		if want := fmt.Sprintf(format, value); !strings.Contains(page, want) {
			t.Errorf("delivery-guarantees.md does not say %q", want)
		}
	}
	if age := gateway.DefaultOptions().ReceiptInterval + checkpoint.DefaultOptions().WriteEvery; age > 5*time.Second {
		t.Errorf("a stored checkpoint can be %v old, but only five seconds may repeat", age)
	}
	if !bytes.Contains(statuswire.DefaultNATSConfig(), []byte("sync_interval: 1s")) {
		t.Error("the default sync_interval is no longer one second")
	}
}
