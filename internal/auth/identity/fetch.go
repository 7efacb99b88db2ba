package identity

import (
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

// fetchTimeout bounds a fetch as a whole.
const fetchTimeout = 5 * time.Second

// Fetch reads the key set that the issuer publishes: the keys for its algorithms, and
// why each other one is none. The connection is for this alone, so that a change of
// CAFile is in force at the next fetch. A redirect is not followed: it would let whoever
// can cause one say where the keys come from. Errors hold neither the path nor the query
// of the URL. A set without a key for the issuer's algorithms is an error.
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

// setReader returns the function that downloads the issuer's key set. It is for one
// goroutine.
func (is Issuer) setReader() func(context.Context) ([]byte, error) {
	if is.JWKS.Discovery {
		return (&discovery{issuer: is}).readSet
	}
	return func(ctx context.Context) ([]byte, error) { return is.JWKS.get(ctx, "jwks_url", is.JWKS.URL) }
}

// get downloads a JSON document; name is what errors call its address.
func (j JWKS) get(ctx context.Context, name, address string) ([]byte, error) {
	roots, err := httpclient.ReadCA(j.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, errors.New("the URL is invalid") // err quotes it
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
	body, err := io.ReadAll(io.LimitReader(textenc.NewReader(resp.Body), jwk.MaxSetBytes+1))
	if err != nil {
		return nil, fmt.Errorf("incomplete response: %w", err)
	}
	return body, nil
}
