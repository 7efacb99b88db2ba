package webhook_test

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

func TestSignaturesMatchStandardWebhooksLibrary(t *testing.T) {
	const hex = "8d1f0c6a4be2937d5a60c1e8f3b7294d8d1f0c6a4be2937d5a60c1e8f3b7294d" // valid base64 too, but used as written
	key := "whsec_" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("\xfb\xff\x00k", 8)))
	for configured, librarySecret := range map[string]string{
		key:                         key,
		strings.TrimRight(key, "="): key,
		hex:                         "whsec_" + base64.StdEncoding.EncodeToString([]byte(hex)),
	} {
		secrets, err := webhook.ParseSecrets([]byte("an older secret that is being replaced\r\n" + configured + "\r\n"))
		if err != nil {
			t.Fatal(err)
		}
		library, err := standardwebhooks.NewWebhook(librarySecret)
		if err != nil {
			t.Fatal(err)
		}
		header, body := http.Header{}, []byte(`{"conversation":"c1","user":"zoë"}`)
		secrets.Sign(header, "msg_1", time.Now(), body)
		if err := library.Verify(body, header); err != nil {
			t.Errorf("%s: %v", configured, err)
		}
		if library.Verify(append(body, ' '), header) == nil {
			t.Errorf("%s: a modified body was accepted", configured)
		}
	}
}
