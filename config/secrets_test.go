package config_test

import (
	"encoding/binary"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
)

// misplacedSecrets all contain "hunter", which must not appear in any message.
var misplacedSecrets = []string{
	"postgres://app:hunter2@127.0.0.1/app",
	"postgres://app:x/y#z@hunter 2@127.0.0.1/app",
	"postgres://127.0.0.1/app?password=hunter2",
	"host=127.0.0.1 user=app password=hunter2",
	"app:hunter2@127.0.0.1",
	"hunter2Qm9vdHN0cmFw/c2VjcmV0+dmFsdWU9PQ==",
	"/hunter2Qm9vdHN0cmFwc2VjcmV0dmFsdWU9PQ",
	"correct hunter battery staple and so on",
	"whsec_hunter2Qm9vdHN0cmFw",
	"-----BEGIN PRIVATE KEY-----\nhunter\n-----END PRIVATE KEY-----",
}

func TestErrorsOmitSecrets(t *testing.T) {
	var settings []string
	for _, key := range config.Keys() {
		block, name, inBlock := strings.Cut(key, ".")
		key = key + ": @"
		if inBlock {
			key = block + " { " + name + ": @ }"
		}
		settings = append(settings, key)
	}
	for _, name := range []string{"secret_files", "public_key_file", "ca_file", "jwks_url", "algorithms", "jwks_refresh"} {
		settings = append(settings, "token { issuers: [{ issuer: a, "+name+": @ }] }")
	}
	settings = append(settings, "tls { cert_file: @, key_file: @ }", "token { issuers: [{ issuer: @ }] }", "include @", "@: 1")
	for _, secret := range misplacedSecrets {
		for _, setting := range settings {
			text := strings.ReplaceAll(setting, "@", "'"+secret+"'")
			if _, err := config.Parse("a.conf", []byte(text)); err != nil && strings.Contains(err.Error(), "hunter") {
				t.Errorf("%s:\n%v", text, err)
			}
		}
	}
	for _, text := range []string{"token { secret_file: hunter }", "directory { url_file: hunter }", "token { secret: $hunter2Qm9vdHN0cmFwc2VjcmV0dmFsdWU9PQ }"} {
		if _, err := config.Parse("a.conf", []byte(text)); err == nil || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestInvalidNKeyIsNotQuoted(t *testing.T) {
	file := filepath.Join(t.TempDir(), "nats.conf")
	for _, text := range []string{
		"authorization { auth_callout { xkey: hunter2 } }",
		`leafnodes { remotes: [{ url: "nats://127.0.0.1:1", nkey: hunter2 }] }`,
	} {
		write(t, file, text)
		if _, err := config.Load(config.Files{NATS: file}, nil); err == nil || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func utf16Of(order binary.AppendByteOrder, s string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// fileEncodings returns text in the encodings and line endings that editors and shells produce.
func fileEncodings(text string) map[string]string {
	crlf := strings.ReplaceAll(text+"\n", "\n", "\r\n")
	return map[string]string{
		"CRLF":        crlf,
		"blank lines": "\n" + text + "\n\n \n",
		"BOM":         "\ufeff" + text,
		"UTF-16 LE":   utf16Of(binary.LittleEndian, "\ufeff"+crlf),
		"UTF-16 BE":   utf16Of(binary.BigEndian, "\ufeff"+text),
	}
}

// mustAccept verifies the token with the settings, which may name the file "key".
func mustAccept(t *testing.T, settings, keyFile, token string) {
	t.Helper()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "key"), keyFile)
	write(t, filepath.Join(dir, "a.conf"), settings)
	o, err := config.LoadStatuswire(filepath.Join(dir, "a.conf"))
	if err != nil {
		t.Fatal(err)
	}
	v, err := identity.New(o.Token)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := v.Verify(t.Context(), token); err != nil {
		t.Error(err)
	}
}

func signedWith(t *testing.T, secret string) string {
	t.Helper()
	token, err := identity.Issue([]byte(secret), "alice", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func TestKeyFilesAcceptCommonEncodings(t *testing.T) {
	const secret = "a secret of more than thirty-two bytes: é"
	for name, content := range fileEncodings(secret) {
		t.Run("secret, "+name, func(t *testing.T) { mustAccept(t, "token { secret_file: key }", content, signedWith(t, secret)) })
	}
	signer := jwktest.New(t, jwk.ES256, "")
	for name, content := range fileEncodings(string(signer.PEM(t))) {
		t.Run("public key, "+name, func(t *testing.T) {
			mustAccept(t, "token { issuers: [{ issuer: a, algorithms: ES256, public_key_file: key }] }", content,
				signer.Sign(t, `{"iss":"a","sub":"alice","exp":9999999999}`, nil))
		})
	}
}

func TestBinarySecretIsNotDecoded(t *testing.T) {
	random := strings.Repeat("\x8c\x4e\x91\x5a\x07\xd9", 6)
	for _, start := range []string{"", "\xff\xfe", "\xfe\xff", "\xef\xbb\xbf", "a\x00b\x00", "\n ", "\xff\xfe\x00\x00"} {
		mustAccept(t, "token { secret_file: key }", start+random, signedWith(t, start+random))
	}
	for _, likeUTF16 := range []string{"\xff\xfe" + random + "\x8c", "\xff\xfe" + strings.Repeat("\x91\x05", 15)} {
		mustAccept(t, "token { secret_file: key }", likeUTF16, signedWith(t, likeUTF16))
	}
	withBOM := "\ufeff" + strings.Repeat("s", 32) // the application reads the file as raw bytes
	mustAccept(t, "token { secret_file: key }", withBOM+"\r\n", signedWith(t, withBOM))
}

func TestUnreadableSecretFileReportsCause(t *testing.T) {
	dir := t.TempDir()
	for content, want := range map[string]string{
		utf16Of(binary.LittleEndian, "\ufeff"+strings.Repeat("s", 40)) + "\n": "not valid UTF-16",
		"\xff\xfe\x00\x00" + strings.Repeat("s\x00\x00\x00", 40):              "UTF-32",
		utf16Of(binary.LittleEndian, strings.Repeat("s", 40)):                 "UTF-16 without a byte order mark",
		utf16Of(binary.LittleEndian, "\ufeff"+strings.Repeat("s", 20)):        "has 20 bytes",
	} {
		write(t, filepath.Join(dir, "key"), content)
		if _, err := config.Parse(filepath.Join(dir, "a.conf"), []byte("token { secret_file: key }")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
