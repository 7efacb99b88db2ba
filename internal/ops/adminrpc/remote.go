package adminrpc

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/status"
)

const (
	apiPath = "/v1/admin"
	// connectTimeout limits the first request, which includes connecting.
	connectTimeout = 10 * time.Second
	// maxReplyBytes is the highest max_payload that NATS recommends.
	maxReplyBytes = 64 << 20
)

// Remote is a server's admin HTTP API, used with one key's token. Safe for concurrent use.
type Remote struct {
	base, token string
	client      *http.Client
	maxPayload  int64
}

// ParseServer parses the URL of an admin listener. The URL may have a path, for a reverse
// proxy, and may end with /v1/admin. Errors do not quote the URL.
func ParseServer(address string) (*url.URL, error) {
	u, err := httpclient.ParseBase(address, "the admin listener, such as http://127.0.0.1:8081")
	if err != nil {
		return nil, err
	}
	u.Path = strings.TrimSuffix(u.Path, apiPath)
	return u, nil
}

// Connect checks that the server, as returned by ParseServer, accepts the token. If roots is
// nil, the system roots are used. The caller must close the Remote.
func Connect(ctx context.Context, server *url.URL, token string, roots *x509.CertPool) (*Remote, error) {
	r := &Remote{base: server.String() + apiPath, token: token, client: httpclient.NewClient(roots, 1)}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	var me struct {
		MaxPayload int64 `json:"max_payload"`
	}
	body, err := r.exchange(ctx, http.MethodGet, "/whoami", nil)
	if err == nil && (json.Unmarshal(body, &me) != nil || me.MaxPayload <= 0) {
		err = ErrNotAdminAPI
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	r.maxPayload = me.MaxPayload
	return r, nil
}

// ErrNotAdminAPI means that the reply came from something else, such as the public listener or
// a proxy.
var ErrNotAdminAPI = errors.New("the reply is not from the admin API")

// Close closes the idle connection.
func (r *Remote) Close() { r.client.CloseIdleConnections() }

// Do sends a request to a path below /v1/admin. The caller closes the reply's body. An error
// reply is returned as a *status.Error, or as ErrNotAdminAPI.
func (r *Remote) Do(ctx context.Context, method, path, contentType string, body io.Reader, size int64) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, r.base+path, nil)
	if err != nil {
		return nil, httpclient.Cause(err)
	}
	request.Header.Set("Authorization", "Bearer "+r.token)
	if size > 0 {
		request.Body = io.NopCloser(body)
		request.ContentLength = size
		request.Header.Set("Content-Type", contentType)
	}
	response, err := r.client.Do(request)
	if err != nil {
		return nil, httpclient.Cause(err)
	}
	if response.StatusCode/100 == 2 {
		return response.Body, nil
	}
	defer response.Body.Close()
	var reply struct {
		Error *status.Error `json:"error"`
	}
	if json.NewDecoder(io.LimitReader(response.Body, 64<<10)).Decode(&reply) != nil || reply.Error == nil || reply.Error.ErrCode == 0 {
		return nil, fmt.Errorf("%w: HTTP status %d", ErrNotAdminAPI, response.StatusCode)
	}
	return nil, reply.Error
}

func (r *Remote) exchange(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	reply, err := r.Do(ctx, method, path, "application/json", bytes.NewReader(body), int64(len(body)))
	if err != nil {
		return nil, err
	}
	defer reply.Close()
	return io.ReadAll(io.LimitReader(reply, maxReplyBytes))
}
