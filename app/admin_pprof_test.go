package app_test

import (
	"io"
	"net/http"
	"runtime/pprof"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
)

const gzipMagic = "\x1f\x8b"

func (c adminCaller) profiles() adminCaller {
	c.base = strings.TrimSuffix(c.base, "/v1/admin") + "/debug/pprof"
	return c
}

func TestPprofIsServedOnlyToOperators(t *testing.T) { // not parallel: a process has one CPU profiler
	_, admin := startAdminAPI(t, app.Options{AdminPprof: true})
	operator := admin.profiles()
	for _, name := range []string{"heap", "allocs", "goroutine", "profile?seconds=1"} {
		operator.want(t, "GET /"+name, "", 200, gzipMagic)
	}
	operator.want(t, "GET /cmdline", "", 404, "no route")
	operator.want(t, "GET /goroutine?debug=2", "", 400, "unknown parameter")
	operator.want(t, "GET /profile?seconds=301", "", 400, "1 to 300")
	if pprof.StartCPUProfile(io.Discard) == nil {
		defer pprof.StopCPUProfile()
	}
	operator.want(t, "GET /profile", "", 409, "another CPU profile")
	for _, role := range []string{"viewer", "manager", "service"} {
		admin.withNewKey(t, "a-"+role, role).profiles().want(t, "GET /heap", "", 403, "may not read profiles")
	}
	operator.token = ""
	operator.want(t, "GET /heap", "", 401, "")
}

func TestPprofIsOffByDefault(t *testing.T) {
	t.Parallel()
	_, admin := startAdminAPI(t, app.Options{})
	admin.profiles().want(t, "GET /heap", "", 404, "admin_pprof")
}

func TestPprofIsNeverOnPublicListener(t *testing.T) {
	t.Parallel()
	a, admin := startAdminAPI(t, app.Options{AdminPprof: true, AdminHTTP: app.AdminOnHTTP})
	reply, err := admin.client.Get(a.Endpoints().HTTP + "/debug/pprof/heap")
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusNotFound { // the route would reply with 401
		t.Errorf("got %s, want 404", reply.Status)
	}
}
