package postgres

import (
	"crypto/tls"
	"log/slog"
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestClientCertificateIsReportedAndOutlastsFaultyRenewal(t *testing.T) {
	dir := t.TempDir()
	authority := certificatetest.New(t, dir)
	cert, key := authority.Write(t, dir)
	parameters := url.Values{"sslcert": {cert}, "sslkey": {key}}.Encode()
	for text, isPresented := range map[string]bool{
		"postgres://app@db/shop?sslmode=require&" + parameters:     true,
		"postgres://app@a,b/shop?" + parameters:                    true,
		"postgres://app@db/shop?sslmode=disable&" + parameters:     false,
		"postgres://app@db/shop?sslcertmode=disable&" + parameters: false,
		"postgres://app@db/shop?sslmode=require":                   false,
	} {
		end := time.Now().Add(time.Hour).Truncate(time.Second)
		authority.WriteUntil(t, dir, end)
		parsed, err := parseURL(text, queryVariables)
		testkit.Must(t, err)
		expiries := parsed.adoptCertificate(slog.New(slog.DiscardHandler)).Expiries("directory")
		if (len(expiries) > 0) != isPresented {
			t.Fatalf("%s: reported %v", text, expiries)
		}
		if !isPresented {
			continue
		}
		testkit.Must(t, os.WriteFile(key, nil, 0o600))
		request := &tls.CertificateRequestInfo{Version: tls.VersionTLS13, SignatureSchemes: []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256}}
		pair, err := parsed.ConnConfig.Copy().TLSConfig.GetClientCertificate(request)
		if err != nil || !pair.Leaf.NotAfter.Equal(end) || !expiries[0].End.Equal(end) {
			t.Errorf("%s: %v, reported %v", text, err, expiries)
		}
	}
}
