package keyguard

import (
	"context"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/keyring"
)

// scriptedClient lets a test place a publish or a close between two samples.
type scriptedClient struct {
	Client
	published      int64
	closed, failed bool
}

func (c *scriptedClient) Published() int64     { return c.published }
func (c *scriptedClient) Open() bool           { return !c.closed }
func (c *scriptedClient) ClosedByClient() bool { return c.closed && !c.failed }
func (c *scriptedClient) Mute()                {}

func TestKeyIsSuspectedFromLoginToLastActivity(t *testing.T) {
	t.Parallel()
	// Each letter is a round, with a login, a publish, a close or a failure. The key is revoked in the last.
	for script, want := range map[string]string{
		".l...":      ".....",
		".l.p..":     ".xxx..",
		".l..p":      ".xxxx",
		"lp.c..":     "xx....",
		"lp.f...":    "xxxxx..",
		"l.f":        "xxx",
		"lpc...lp..": "xx....xx..",
	} {
		var client *scriptedClient
		g := &Guard{deps: Deps{Client: func(string, uint64) Client { return client }}}
		p := &publisher{credential: credentialOf(keyring.Key{})}
		g.publishers.Store(&[]*publisher{p})
		_ = g.Stop(context.Background()) // the test takes the samples
		for round, step := range script {
			if round > 0 {
				g.endRound(g.sample())
			}
			switch step {
			case 'l':
				client = &scriptedClient{}
				g.Connected(p.key, "", 0)
			case 'p':
				client.published++
			case 'c', 'f':
				client.closed, client.failed = true, step == 'f'
			}
		}
		p.revoked.Store(new(p.spans(g.muteQuiet([]*publisher{p}))))
		for round, mark := range want {
			if got := p.revokedAndActiveIn(uint64(round)); got != (mark == 'x') {
				t.Errorf("%s: suspected in round %d: %t", script, round, got)
			}
		}
	}
}
