package phoenix

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/websocket"
)

const (
	subprotocol = "phoenix"
	// tokenPrefix starts the subprotocol that carries authToken. Despite its name, the
	// client uses standard base64.
	tokenPrefix = "base64url.bearer.phx."
)

var vsnPattern = regexp.MustCompile(`^[12]\.0\.\d+$`)

// Handshake is a valid upgrade request.
type Handshake struct {
	ws     websocket.Handshake
	format format
	token  string // "" for none
	client string // see clientOf
}

// Check validates an upgrade request. cookie is the token in its cookie, or "".
func (e *Endpoint) Check(r *http.Request, cookie string) (Handshake, *clienterr.UpgradeError) {
	ws, rejection := websocket.Check(r, e.opts.Compression)
	if rejection != nil {
		if !websocket.IsUpgrade(r) && rejection.Code == http.StatusUpgradeRequired {
			rejection.Code = http.StatusBadRequest // as Phoenix does
		}
		return Handshake{}, rejection
	}
	hs := Handshake{ws: ws, format: formatBase, client: clientOf(r)}
	query := r.URL.Query()
	vsn := cmp.Or(query.Get("vsn"), "1.0.0")
	if !vsnPattern.MatchString(vsn) {
		return Handshake{}, forbidden("the parameter vsn must be 2.0.0 or 1.0.0")
	}
	if vsn[0] == '1' {
		hs.format |= formatV1
	}
	if offered := websocket.Subprotocols(r); len(offered) > 0 {
		if hs.token, rejection = offeredToken(offered); rejection != nil {
			return Handshake{}, rejection
		}
		hs.ws.Subprotocol = subprotocol
	}
	if e.opts.QueryToken {
		hs.token = cmp.Or(hs.token, query.Get("token"))
	}
	hs.token = strings.TrimRight(cmp.Or(hs.token, cookie), "\r\n")
	return hs, nil
}

// clientOf returns a digest of the headers that stay the same for all sockets of one page.
func clientOf(r *http.Request) string {
	sum := sha256.Sum256([]byte(r.Header.Get("Origin") + "\n" + r.UserAgent()))
	return base64.RawStdEncoding.EncodeToString(sum[:6])
}

// offeredToken returns the token among the subprotocols, or "" if they have none.
func offeredToken(offered []string) (string, *clienterr.UpgradeError) {
	if !slices.Contains(offered, subprotocol) {
		return "", forbidden("the header Sec-WebSocket-Protocol must list phoenix")
	}
	for _, name := range offered {
		if encoded, ok := strings.CutPrefix(name, tokenPrefix); ok {
			// Some clients do use the URL alphabet, as the prefix suggests.
			token, err := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/", "=", "").Replace(encoded))
			if err != nil {
				return "", forbidden("token malformed: the subprotocol does not carry it in base64")
			}
			return string(token), nil
		}
	}
	return "", nil
}

func forbidden(text string) *clienterr.UpgradeError {
	return &clienterr.UpgradeError{Code: http.StatusForbidden, Text: text}
}
