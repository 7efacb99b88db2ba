package natsconf_test

import (
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Every start of a server, and so nearly every test, parses the configuration.
func BenchmarkParse(b *testing.B) {
	for name, text := range map[string]string{"built-in": string(statuswire.DefaultNATSConfig()), "overlay": "authorization { timeout: 30 }"} {
		b.Run(name, func(b *testing.B) {
			opts, vars := defaults(b)
			opts.Text = []byte(text)
			for b.Loop() {
				_, err := natsconf.Parse(opts, vars)
				testkit.Must(b, err)
			}
		})
	}
}
