package broadcaster

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
)

const (
	// httpAttemptTimeout is longer than over NATS, because an HTTP request rarely fails silently.
	httpAttemptTimeout = 10 * time.Second
	maxIdleConnections = 256
)

// sharedClient keeps a program that connects for each job from accumulating connections.
var sharedClient = sync.OnceValue(func() *http.Client { return httpclient.NewClient(nil, maxIdleConnections) })

// Connect returns a Publisher that uses the server's HTTP address, such as
// "http://127.0.0.1:8080", and the token of a service key. An empty argument selects the
// environment variable STATUSWIRE_URL or STATUSWIRE_TOKEN. STATUSWIRE_CA_FILE may name a PEM file
// of certificates to trust instead of the system's.
//
// Connect only checks its arguments, so the server need not be running yet.
func Connect(url, token string) (*Publisher, error) {
	return ConnectWith(url, token, PublisherOptions{})
}

// ConnectWith is like Connect, with options.
func ConnectWith(url, token string, opts PublisherOptions) (*Publisher, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	url = strings.TrimSpace(cmp.Or(url, os.Getenv("STATUSWIRE_URL")))
	// The errors quote neither argument, because the two may be swapped.
	base, err := httpclient.ParseBase(url, "the server, such as http://127.0.0.1:8080")
	if err != nil {
		return nil, fmt.Errorf("publisher: the URL or STATUSWIRE_URL is missing or invalid: %w", err)
	}
	token = textenc.TrimSecret(cmp.Or(token, os.Getenv("STATUSWIRE_TOKEN")))
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, errors.New("publisher: the token or STATUSWIRE_TOKEN is missing or invalid: use a service key's, such as the one in DIR/keys/service.token")
	}
	server := apiclient.Server{
		URL:             base.String(),
		Token:           token,
		Client:          opts.HTTPClient,
		CASetting:       "PublisherOptions.HTTPClient",
		RetryProxyPages: true,
	}
	if server.Client == nil {
		server.CASetting = "STATUSWIRE_CA_FILE"
		if server.Client, err = defaultClient(); err != nil {
			return nil, err
		}
	}
	opts.AttemptTimeout = cmp.Or(opts.AttemptTimeout, httpAttemptTimeout)
	transport := apiclient.NewHTTP(func() (apiclient.Server, error) { return server, nil })
	return newPublisher(transport, opts), nil
}

func defaultClient() (*http.Client, error) {
	roots, err := httpclient.ReadCA(os.Getenv("STATUSWIRE_CA_FILE"))
	switch {
	case err != nil:
		return nil, fmt.Errorf("publisher: STATUSWIRE_CA_FILE: %w", err)
	case roots == nil:
		return sharedClient(), nil
	}
	return httpclient.NewClient(roots, maxIdleConnections), nil
}
