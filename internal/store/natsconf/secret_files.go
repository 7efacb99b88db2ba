package natsconf

import (
	"errors"

	"github.com/statuswire/statuswire/internal/platform/conffile"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// warnAboutReadableKeyFiles logs TLS private keys that every user of the machine can read. It
// is only a warning, because Kubernetes mounts secrets that way by default.
func (c *checker) warnAboutReadableKeyFiles() {
	for _, path := range keyFiles(c.raw) {
		var open *safefile.InsecureModeError
		if err := safefile.CheckSecretFile(path); errors.As(err, &open) {
			c.opts.Logger.Warn("a private key file in nats.conf is accessible to all users of this machine", "error", err)
		}
	}
}

// keyFiles finds key_file in every block.
func keyFiles(n *conffile.Node) []string {
	var found []string
	if path := n.Get("key_file").Text(); path != "" {
		found = append(found, path)
	}
	for _, key := range n.Block().Keys() {
		found = append(found, keyFiles(n.Get(key))...)
	}
	for _, inner := range n.List() {
		found = append(found, keyFiles(inner)...)
	}
	return found
}
