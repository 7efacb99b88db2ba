package authcallout

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/auth/session"
)

// Auth callout protocol constants, as defined by nats-server.
const (
	requestSubject  = "$SYS.REQ.USER.AUTH"
	requestAudience = "nats-authorization-request"
	serverXKey      = "Nats-Server-Xkey" // header with the key to encrypt the response to
)

// errOtherServer marks a request from another server, whose own callout will respond to it.
var errOtherServer = errors.New("the request is from another server")

// serverEncryptionKey is the key that a server encrypts its requests with. It changes when the
// server restarts.
type serverEncryptionKey struct{ server, xkey string }

// unverifiedRequest holds the origin fields of a request, decoded before its signature is
// checked.
type unverifiedRequest struct {
	Request struct {
		Server struct {
			ID string `json:"id"`
		} `json:"server_id"`
		Client struct {
			ID    uint64 `json:"id"`
			Host  string `json:"host"`
			Nonce string `json:"nonce"`
		} `json:"client_info"`
		Connect struct {
			Nkey      string `json:"nkey"`
			Signature string `json:"sig"`
		} `json:"connect_opts"`
		UserNkey string `json:"user_nkey"`
	} `json:"nats"`
}

func (u unverifiedRequest) key() session.Key {
	return session.Key{ServerID: u.Request.Server.ID, ClientID: u.Request.Client.ID}
}

func (u unverifiedRequest) keyLogin() keyLogin {
	r := u.Request
	return keyLogin{public: r.Connect.Nkey, signature: r.Connect.Signature, nonce: r.Client.Nonce}
}

// decrypt returns the request's JWT. Requests must be encrypted if and only if an xkey is
// configured. It returns errOtherServer if the header names another server's key.
func (s *Service) decrypt(m *nats.Msg) (token, sender string, err error) {
	sender = m.Header.Get(serverXKey)
	switch {
	case s.deps.XKey == nil && sender != "":
		return "", "", fmt.Errorf("%w: it is encrypted and there is no xkey", errUnreadable)
	case s.deps.XKey == nil:
		return string(m.Data), "", nil
	case sender == "":
		return "", "", fmt.Errorf("%w: it is not encrypted although there is an xkey", errUnreadable)
	}
	if known := s.serverKey.Load(); known != nil && known.server == s.deps.ServerID() && known.xkey != sender {
		return "", "", errOtherServer
	}
	plain, err := s.deps.XKey.Open(m.Data, sender)
	if err != nil {
		return "", "", fmt.Errorf("%w: %w", errUnreadable, err)
	}
	return string(plain), sender, nil
}

// peek decodes a request's origin without verifying it, so that requests can be skipped or
// rejected cheaply.
func (s *Service) peek(token string) (unverifiedRequest, error) {
	return peek(token, s.deps.ServerID())
}

func peek(token, serverID string) (unverifiedRequest, error) {
	var c unverifiedRequest
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return c, fmt.Errorf("%w: it is not a JWT", errUnreadable)
	}
	body, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return c, fmt.Errorf("%w: %w", errUnreadable, err)
	}
	if err := json.Unmarshal(body, &c); err != nil {
		return c, fmt.Errorf("%w: %w", errUnreadable, err)
	}
	if c.Request.Server.ID != serverID {
		return c, errOtherServer
	}
	return c, nil
}

// verify decodes the request and checks that it comes from the local server: it must be signed
// with the server's key, have the callout audience, name a user key, and be encrypted with the
// server's xkey.
func (s *Service) verify(token, sender string) (*jwt.AuthorizationRequestClaims, error) {
	req, err := jwt.DecodeAuthorizationRequestClaims(token) // checks the signature against the stated issuer
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnreadable, err)
	}
	// The request's expiry is not checked, because Options.Timeout is shorter and more precise.
	switch {
	case !strings.HasPrefix(req.Issuer, "N") || req.Issuer != req.Server.ID:
		return nil, fmt.Errorf("%w: its issuer is not the server", errUnreadable)
	case req.Server.ID != s.deps.ServerID():
		return nil, errOtherServer
	case req.Audience != requestAudience:
		return nil, fmt.Errorf("%w: its audience is not %s", errUnreadable, requestAudience)
	case !nkeys.IsValidPublicUserKey(req.UserNkey):
		return nil, fmt.Errorf("%w: it names no user key", errUnreadable)
	case req.Server.XKey != sender:
		return nil, fmt.Errorf("%w: it was not encrypted by the server", errUnreadable)
	}
	if sender != "" {
		s.serverKey.Store(&serverEncryptionKey{server: req.Server.ID, xkey: sender})
	}
	return req, nil
}
