package e2e

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// errRefused marks the errors that a service would not retry.
var errRefused = errors.New("refused")

// pipelinedClient publishes without waiting for its login, as Elixir's gnat does. It sends CONNECT, SUB
// and a request in one write.
type pipelinedClient struct {
	url     string
	key     nkeys.KeyPair
	inbox   string
	tls     *tls.Config // nil for plain TCP
	headers bool        // publish with HPUB
}

func newPipelinedClient(t *testing.T, s *statuswire, keyName, inboxPrefix string) pipelinedClient {
	t.Helper()
	key, err := keys.ReadNamed(s.DataDir, keyName)
	testkit.Must(t, err)
	return pipelinedClient{url: s.NATS, key: key, inbox: inboxPrefix + ".pipelined"}
}

// publish sends a status on a new connection, and returns nil if it is acknowledged.
func (c pipelinedClient) publish(subject string, timeout time.Duration) error {
	_, address, _ := strings.Cut(c.url, "://")
	conn, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	info, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return err
	}
	login, err := c.login(info)
	if err != nil {
		return err
	}
	if c.tls != nil {
		conn = tls.Client(conn, c.tls)
	}
	if _, err := io.WriteString(conn, login+c.request(subject)); err != nil {
		return err
	}
	return readAcknowledgement(conn)
}

// login returns the CONNECT that answers the server's INFO.
func (c pipelinedClient) login(infoLine string) (string, error) {
	var info struct{ Nonce string }
	if err := json.Unmarshal([]byte(strings.TrimPrefix(infoLine, "INFO ")), &info); err != nil {
		return "", err
	}
	public, err := c.key.PublicKey()
	if err != nil {
		return "", err
	}
	signature, err := c.key.Sign([]byte(info.Nonce))
	if err != nil {
		return "", err
	}
	const format = `CONNECT {"verbose":false,"headers":%t,"nkey":%q,"sig":%q}` + "\r\n"
	return fmt.Sprintf(format, c.headers, public, base64.RawURLEncoding.EncodeToString(signature)), nil
}

func (c pipelinedClient) request(subject string) string {
	const payload = `{"text":"Working"}`
	const header = "NATS/1.0\r\nOrigin: test\r\n\r\n"
	subscribe := "SUB " + c.inbox + " 1\r\n"
	if c.headers {
		return subscribe + fmt.Sprintf("HPUB %s %s %d %d\r\n%s\r\n", subject, c.inbox, len(header), len(header+payload), header+payload)
	}
	return subscribe + fmt.Sprintf("PUB %s %s %d\r\n%s\r\n", subject, c.inbox, len(payload), payload)
}

// readAcknowledgement reads up to the first reply or error.
func readAcknowledgement(conn io.Reader) error {
	lines := bufio.NewReader(conn)
	for {
		line, err := lines.ReadString('\n')
		switch {
		case err != nil:
			return err
		case strings.HasPrefix(line, "-ERR") && strings.Contains(line, "Violation"):
			return fmt.Errorf("%w: %s", errRefused, line)
		case strings.HasPrefix(line, "-ERR"):
			return errors.New(line)
		case strings.HasPrefix(line, `{"stream":"STATUS"`):
			return nil
		case strings.HasPrefix(line, "{"):
			if refusal := status.ErrorOf([]byte(line)); refusal != nil && refusal.Retryable() {
				return refusal
			}
			return fmt.Errorf("%w: %s", errRefused, line)
		}
	}
}
