package broadcaster_test

import (
	"bytes"
	"errors"
	"net"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// corruptingDialer creates connections that remove the colon from one header line.
type corruptingDialer struct{ net.Dialer }

func (s *corruptingDialer) Dial(network, address string) (net.Conn, error) {
	c, err := s.Dialer.Dial(network, address)
	return corruptingConn{c}, err
}

type corruptingConn struct{ net.Conn }

func (c corruptingConn) Write(p []byte) (int, error) {
	return c.Conn.Write(bytes.ReplaceAll(p, []byte("Spoilt: "), []byte("Spoilt; ")))
}

// Storing the status without its headers would lose the id, so a retry would be stored twice.
func TestRejectsStatusWithMalformedHeaders(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	js, err := jetstream.New(h.service(t, nats.SetCustomDialer(&corruptingDialer{})), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	_, err = js.PublishMsg(waitContext(t), &nats.Msg{
		Subject: "status.c1.engine", Data: []byte(`{"text":"hi"}`), Header: nats.Header{"Nats-Msg-Id": {"7"}, "Spoilt": {"x"}},
	})
	var api *jetstream.APIError
	if !errors.As(err, &api) || int(api.ErrorCode) != status.ErrBadHeader.ErrCode {
		t.Errorf("got %v, want the error %d", err, status.ErrBadHeader.ErrCode)
	}
}
