//go:build integration

package webhook_test

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

func TestRecommendedSecretWorksInStandardWebhooksLibrary(t *testing.T) {
	_, empty := webhook.ParseSecrets(nil)
	_, short := webhook.ParseSecrets([]byte("short"))
	_, missing := webhook.ReadSecrets(filepath.Join(t.TempDir(), "missing"))
	for _, advice := range []error{empty, short, missing} {
		_, command, _ := strings.Cut(advice.Error(), "`")
		command, _, _ = strings.Cut(command, "`")
		secret, err := exec.CommandContext(t.Context(), "sh", "-c", command).Output()
		if err != nil {
			t.Fatalf("%v: %v", advice, err)
		}
		secrets, err := webhook.ParseSecrets(secret)
		if err != nil {
			t.Fatalf("%v: %v", advice, err)
		}
		library, err := standardwebhooks.NewWebhook(strings.TrimSpace(string(secret)))
		if err != nil {
			t.Fatalf("%v: %v", advice, err)
		}
		header, body := http.Header{}, []byte(`{}`)
		secrets.Sign(header, "msg_1", time.Now(), body)
		if err := library.Verify(body, header); err != nil {
			t.Errorf("%v: %v", advice, err)
		}
	}
}
