package e2e

import (
	"fmt"
	"strings"
	"testing"
)

const webhookSecret = "whsec_c3RhdHVzd2lyZSB0ZXN0IHNlY3JldCAxMjM0NTY3OA=="

func webhookConfig(t *testing.T, url string, more ...string) string {
	return writeConfig(t, strings.Join(more, "")+fmt.Sprintf(`webhooks: [{ name: "app", url: %q, secret: %q }]`, url, webhookSecret))
}
