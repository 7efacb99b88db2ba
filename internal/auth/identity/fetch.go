package identity

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/textenc"
)

// fetchTimeout limits the total time of a fetch.
const fetchTimeout = 5 * time.Second

// Fetch downloads the issuer's key set. It returns the keys that match the issuer's algorithms,
// and an error for each key that could not be parsed. A set without a matching key is an error.
// Errors never contain the URL's path or query.
//
// Each fetch uses a new connection, so that a changed CAFile applies immediately. Redirects are
// not followed, because anyone who can cause one could then choose where the keys come from.
func Fetch(ctx context.Context, is Issuer) ([]*jwk.Key, []error, error) {
	is = is.withDefaults()
	keys, skipped, err := fetch(ctx, is.setReader(), is.Algorithms)
	if err == nil && len(keys) == 0 {
		return nil, skipped, errors.Join(append([]error{fmt.Errorf("key set: no key supports any of the algorithms %v", is.Algorithms)}, skipped...)...)
	}
	return keys, skipped, err
}

// fetch returns the usable keys of a well-formed set, which may be none.
func fetch(ctx context.Context, read func(context.Context) ([]byte, error), algorithms []jwk.Algorithm) ([]*jwk.Key, []error, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	set, err := read(ctx)
	if err != nil {
		return nil, nil, err
	}
	all, skipped, err := jwk.ParseSet(set)
	if err != nil {
		return nil, skipped, err
	}
	return jwk.FilterByAlgorithm(all, algorithms), skipped, nil
}

// setReader returns a function that downloads the issuer's key set. The function is not safe
// for concurrent use.
func (is Issuer) setReader() func(context.Context) ([]byte, error) {
	if is.JWKS.Discovery {
		return (&discovery{issuer: is}).readSet
	}
	return func(ctx context.Context) ([]byte, error) { return is.JWKS.get(ctx, "jwks_url", is.JWKS.URL) }
}

// get downloads a JSON document. name identifies the address in errors.
func (j JWKS) get(ctx context.Context, name, address string) ([]byte, error) {
	roots, err := httpclient.ReadCA(j.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, errors.New("the URL is invalid") // err would quote the URL
	}
	req.Header.Set("Accept", "application/jwk-set+json, application/json")
	resp, err := httpclient.NewClient(roots, 0).Do(req)
	if err != nil {
		return nil, httpclient.Cause(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("HTTP status %d, expected 200: %s must be the document's final URL, redirects are not followed", resp.StatusCode, name)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, jwk.MaxSetBytes+1))
	if err != nil {
		return nil, fmt.Errorf("incomplete response: %w", err)
	}
	return bytes.TrimPrefix(body, []byte(textenc.BOM)), nil
}
