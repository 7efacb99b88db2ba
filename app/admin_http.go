package app

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/console"
	"github.com/statuswire/statuswire/internal/ops/adminhttp"
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/openapi"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

// DefaultAdminHTTP is the default of Options.AdminHTTP.
const DefaultAdminHTTP = "127.0.0.1:8081"

// Special values of Options.AdminHTTP.
const (
	AdminOnHTTP = MetricsOnHTTP
	AdminNone   = MetricsNone
)

// maxImportErrors is the maximum number of failed lines listed in an import reply.
const maxImportErrors = 1000

// startAdminHTTP creates the admin API and opens its listener, if it has its own.
func (a *App) startAdminHTTP(ctx context.Context) error {
	if a.opts.AdminHTTP == AdminNone {
		return nil
	}
	nc, err := a.connect(natsconf.ComponentAdminHTTP)
	if err != nil {
		return err
	}
	a.adminAPI = adminhttp.New(adminhttp.Deps{
		Conn: nc, Auth: a.bearer, Pattern: a.engine.Pattern, Cutoffs: a.directoryBucket.Cutoff, Beginnings: a.beginningOf,
		DirectoryKind: string(a.directoryKind()),
		Import: func(ctx context.Context, key string, file io.Reader) (any, error) {
			summary, err := adminclient.New(nc, key).Import(ctx, file, nil)
			summary.Errors = summary.Errors[:min(len(summary.Errors), maxImportErrors)]
			return summary, err
		},
	}, adminhttp.Options{Audit: a.audit.Record, Logger: a.log})
	if a.opts.AdminHTTP == AdminOnHTTP {
		return nil
	}
	store, err := a.watchCertificate(ctx, "admin_http", a.opts.AdminTLS, certificate.Open)
	if err != nil {
		return err
	}
	listener, err := a.listenPrivate("admin_http", a.opts.AdminHTTP, DefaultAdminHTTP, func(addr string, err error) {
		a.log.Warn("default admin address is unavailable; using a free port (set admin_http to choose one)", "admin", addr, "error", err)
	})
	if err != nil {
		return err
	}
	a.adminAddr = listener.Addr()
	// Back ends use this listener, so it draws on the descriptors reserved for services.
	connections := httpconn.New(httpconn.Options{Total: limit.Rule{Value: a.opts.descriptorBudget().Services / 2}, Spare: 8})
	httpconn.SetProxyIdleTimeout(connections, a.opts.ProxyIdleTimeout, a.isTrustedProxy)
	stop := httpconn.Serve(connections.Listener(listener, tlsWrapper(store)), a.httpServer(a.adminRoutes(), baseHeaderBytes), connections, func(err error) { a.log.Error("the admin listener failed", "error", err) })
	a.steps.add("close the admin listener", stopQuickly(stop))
	return nil
}

// newConversationsAPI returns the routes with which service keys manage conversations. They do
// not depend on Options.AdminHTTP.
func (a *App) newConversationsAPI() (*adminhttp.Public, error) {
	nc, err := a.connect(natsconf.ComponentAdminHTTP)
	if err != nil {
		return nil, err
	}
	return adminhttp.NewPublic(adminhttp.Deps{Conn: nc, Auth: a.bearer, Pattern: a.engine.Pattern, Cutoffs: a.directoryBucket.Cutoff, Beginnings: a.beginningOf}, adminhttp.Options{Logger: a.log}), nil
}

// adminRoutes returns the handler of the admin listener. It uses no http.ServeMux, which would
// redirect paths that contain ids such as "a//b".
func (a *App) adminRoutes() http.Handler {
	profiles := httpapi.NotFound("profiles are disabled: see the admin_pprof setting")
	if a.opts.AdminPprof {
		profiles = a.adminAPI.Pprof()
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case path == "/v1/openapi.json":
			httpapi.GetOnly(http.HandlerFunc(openapi.Serve)).ServeHTTP(w, r)
		case strings.HasPrefix(path, adminhttp.PprofPrefix):
			profiles.ServeHTTP(w, r)
		case console.Handles(path):
			console.Serve(w, r)
		default:
			a.adminAPI.ServeHTTP(w, r)
		}
	})
}

// adminOnHTTP returns the handler for admin API paths on the main HTTP listener.
func (a *App) adminOnHTTP() http.Handler {
	if a.opts.AdminHTTP == AdminOnHTTP {
		return a.adminAPI
	}
	return httpapi.NotFound("the admin API is not served at this address: see the admin_http setting")
}

// adminURL returns the admin API's base URL. public is the URL of the main HTTP listener.
func (a *App) adminURL(public string) string {
	switch {
	case a.opts.AdminHTTP == AdminOnHTTP:
		return public
	case a.adminAddr == nil:
		return ""
	case a.opts.AdminTLS != certificate.Files{}:
		return "https://" + dialableAddr(a.adminAddr)
	}
	return "http://" + dialableAddr(a.adminAddr)
}

func (o Options) adminWarnings() []error {
	warnings := o.adminTLSWarnings()
	if o.AdminPprof && (o.AdminHTTP == AdminOnHTTP || o.AdminHTTP == AdminNone) {
		warnings = append(warnings, errors.New("admin_pprof has no effect, because admin_http is "+o.AdminHTTP+": give admin_http its own address"))
	}
	return warnings
}

func (o Options) adminTLSWarnings() []error {
	addr := cmp.Or(o.AdminHTTP, DefaultAdminHTTP)
	hasTLS := o.AdminTLS != certificate.Files{}
	public := cmp.Or(o.HTTP, DefaultHTTP)
	switch {
	case addr == AdminNone:
	case addr == AdminOnHTTP && !IsLoopback(public) && !o.TLS.Enabled() && len(o.Gateway.TrustedProxies) == 0:
		return []error{errors.New("admin_http shares the address " + public + ", which is not a loopback address and has no TLS: " +
			"administrators' tokens are sent unencrypted. Set a certificate in the tls block")}
	case addr == AdminOnHTTP && hasTLS:
		return []error{errors.New("admin_tls has no effect, because admin_http is http: the tls block applies")}
	case addr != AdminOnHTTP && !IsLoopback(addr) && !hasTLS:
		return []error{errors.New("admin_http is " + addr + ", which is not a loopback address, and it has no TLS: " +
			"administrators' tokens are sent unencrypted. Set a certificate in the admin_tls block")}
	}
	return nil
}
