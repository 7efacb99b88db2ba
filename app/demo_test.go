//go:build integration

package app_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
)

func TestDemoLinksNoConsoleWithoutAdminListener(t *testing.T) {
	t.Parallel()
	for _, address := range []string{app.AdminNone, app.AdminOnHTTP} {
		a := newApp(t, app.Options{Demo: true, AdminHTTP: address})
		start(t, a)
		if resp, body := get(t, a.Endpoints().HTTP+"/demo.json"); resp.StatusCode != 200 || strings.Contains(body, `"console"`) {
			t.Errorf("admin_http %s: %s %s", address, resp.Status, body)
		}
	}
}
