package natsws

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// connectOptions holds the CONNECT fields that the gateway uses.
type connectOptions struct {
	Verbose      bool   `json:"verbose"`
	Pedantic     bool   `json:"pedantic"`
	AuthToken    string `json:"auth_token"`
	User         string `json:"user"`
	Pass         string `json:"pass"`
	Name         string `json:"name"`
	Lang         string `json:"lang"`
	Version      string `json:"version"`
	Headers      bool   `json:"headers"`
	NoResponders bool   `json:"no_responders"`
	SplitReplies bool   `json:"split_replies"`
	Epochs       bool   `json:"epochs"`
}

// ownClientLang is the language that @statuswire/client reports.
const ownClientLang = "statuswire"

// Bits of a frame variant, which describe the encodings that a client supports.
const (
	variantHeaders uint8 = 1 << 0 // requested in CONNECT
	variantDeflate uint8 = 1 << 1 // negotiated in the handshake
	// variantBody identifies the compressed body that client frames share. It is not a frame
	// itself.
	variantBody uint8 = 1 << 6
)

// doConnect authenticates the client. Operations that follow CONNECT wait for the decision.
func (s *Socket) doConnect(raw []byte) error {
	var opts connectOptions
	if err := json.Unmarshal(raw, &opts); err != nil {
		return clienterr.End(clienterr.CloseDenied("CONNECT is not valid JSON"))
	}
	if s.queryProblem != "" {
		return clienterr.End(clienterr.CloseBadQuery(s.queryProblem))
	}
	if opts.AuthToken == "" {
		opts.AuthToken = opts.Pass
	}
	if opts.AuthToken == "" {
		opts.AuthToken = s.cookie
	}
	if opts.AuthToken == "" {
		return clienterr.End(clienterr.CloseDenied(clienterr.ReasonNoToken))
	}
	var join status.ConversationID
	if opts.User != "" {
		c, err := status.ParseConversationID(opts.User)
		if err != nil {
			return clienterr.End(clienterr.CloseDenied(err.Error()).WithUserAdvice())
		}
		join = c
	}
	s.verbose = opts.Verbose
	s.pedantic = opts.Pedantic
	s.splitsReplies = opts.SplitReplies
	s.takesEpochs = opts.Epochs && opts.Headers
	if opts.Headers {
		s.variant = variantHeaders
		s.noResponders = opts.NoResponders
	}
	if s.ws.IsCompressed() {
		s.variant |= variantDeflate
	}
	login := session.Login{Token: strings.TrimRight(opts.AuthToken, "\r\n"), User: opts.User, Name: opts.Name, Lang: opts.Lang, Version: opts.Version}
	if err := s.LogIn(login, join); err != nil {
		if end, ok := errors.AsType[*clienterr.EndError](err); ok && (opts.Pass != "" || opts.User == string(end.User)) {
			return clienterr.End(end.WithUserAdvice())
		}
		return err
	}
	s.BeginResumption(func() { s.send([]byte(natsproto.PingLine)) }, s.ws.Ping)
	if opts.Lang == ownClientLang { // it keeps its own positions
		s.SetReconnects()
		s.keepsEpoch = !opts.Epochs
	}
	s.connected = true
	s.parser.ConnectOnly = false
	s.ws.SetLoggedIn()
	s.sendOK()
	return nil
}
