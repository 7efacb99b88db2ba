package engine_test

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestPublishSentWithLoginIsMapped(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Config = []byte(`accounts { SHOP { mappings: { old: new }, users: [{ user: shop, password: secret }] } }`)
	e := enginetest.Start(t, opts)
	conn, err := net.Dial("tcp", strings.TrimPrefix(e.ClientURL(), "nats://"))
	testkit.Must(t, err)
	defer conn.Close()
	testkit.Must(t, conn.SetDeadline(time.Now().Add(testkit.WaitLimit)))
	lines := bufio.NewReader(conn)
	_, err = lines.ReadString('\n') // INFO
	testkit.Must(t, err)

	const login = `CONNECT {"verbose":false,"user":"shop","pass":"secret"}` + "\r\n"
	_, err = io.WriteString(conn, login+"SUB * 1\r\nPUB old 0\r\n\r\n")
	testkit.Must(t, err)
	got, err := lines.ReadString('\n')
	testkit.Must(t, err)
	if want := "MSG new 1 0\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
