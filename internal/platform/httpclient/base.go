package httpclient

import (
	"errors"
	"net/url"
	"strings"
)

// ParseBase parses a URL to which routes are appended. It may have a path, for a reverse proxy.
// what describes the expected server in errors, which do not quote the URL.
func ParseBase(address, what string) (*url.URL, error) {
	u, err := url.Parse(address)
	switch {
	case err != nil || !HasWebScheme(u) || u.Hostname() == "":
		return nil, errors.New("use the http:// or https:// URL of " + what)
	case u.User != nil || u.RawQuery != "" || u.ForceQuery || u.Fragment != "":
		return nil, errors.New("the URL must not have credentials, a query or a fragment")
	}
	u.Path = strings.TrimRight(u.Path, "/")
	u.RawPath = ""
	return u, nil
}

// HasWebScheme reports whether the scheme of u is http or https.
func HasWebScheme(u *url.URL) bool {
	return u.Scheme == "http" || u.Scheme == "https"
}
