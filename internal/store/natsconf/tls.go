package natsconf

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// ClientTLS is the path of the client listener's block. The HTTPS monitoring port uses it too.
const ClientTLS = "tls"

// TLSBlock is a tls block of nats.conf.
type TLSBlock struct {
	// Path is the block's place, such as "cluster.tls" or "leafnodes.remotes.0.tls".
	Path string
	// Config is the one in Config.Server.
	Config *tls.Config
	// Files are the sources of Config.Certificates, in the same order. There are none for the
	// certificate store of Windows.
	Files []certificate.Files
	// IsStapled is true if nats-server staples OCSP responses to the block's certificates. It then
	// keeps those that it started with.
	IsStapled bool
}

// TLSBlocks returns the blocks in the order of their paths. Call it before their certificates are
// replaced.
func (c *Config) TLSBlocks() (blocks []TLSBlock) {
	fields := TLSFields(c.Server)
	nodes := tlsNodes(c.raw)
	for _, path := range slices.Sorted(maps.Keys(fields)) {
		if config := *fields[path]; config != nil {
			isLeaf := strings.HasPrefix(path, "leafnodes.") // nats-server never staples those
			blocks = append(blocks, TLSBlock{
				Path:      path,
				Config:    config,
				Files:     pairFiles(nodes[path]),
				IsStapled: !isLeaf && staples(c.Server.OCSPConfig, config.Certificates),
			})
		}
	}
	return blocks
}

// TLSFields returns the fields that tls blocks can set, by path.
func TLSFields(o *server.Options) map[string]**tls.Config {
	fields := map[string]**tls.Config{
		ClientTLS:       &o.TLSConfig,
		"cluster.tls":   &o.Cluster.TLSConfig,
		"gateway.tls":   &o.Gateway.TLSConfig,
		"leafnodes.tls": &o.LeafNode.TLSConfig,
		"mqtt.tls":      &o.MQTT.TLSConfig,
		"websocket.tls": &o.Websocket.TLSConfig,
	}
	for i, remote := range o.Gateway.Gateways {
		fields[fmt.Sprintf("gateway.gateways.%d.tls", i)] = &remote.TLSConfig
	}
	for i, remote := range o.LeafNode.Remotes {
		fields[fmt.Sprintf("leafnodes.remotes.%d.tls", i)] = &remote.TLSConfig
		fields[fmt.Sprintf("leafnodes.remotes.%d.proxy.tls", i)] = &remote.Proxy.TLSConfig
	}
	return fields
}

// tlsNodes returns the tls blocks of a configuration, by path.
func tlsNodes(root *conffile.Node) map[string]*conffile.Node {
	found := map[string]*conffile.Node{}
	var search func(n *conffile.Node, prefix string)
	search = func(n *conffile.Node, prefix string) {
		for key, inner := range withLowerCaseKeys(n) {
			if key == "tls" {
				found[prefix+key] = inner
			}
			search(inner, prefix+key+".")
		}
		for i, inner := range n.List() {
			search(inner, fmt.Sprintf("%s%d.", prefix, i))
		}
	}
	search(root, "")
	return found
}

// withLowerCaseKeys returns a block's settings as nats-server reads them, ignoring the case of keys.
func withLowerCaseKeys(n *conffile.Node) conffile.Block {
	block := conffile.Block{}
	for _, key := range slices.Sorted(maps.Keys(n.Block())) { // so a setting wins over a variable in upper case
		block[strings.ToLower(key)] = n.Get(key)
	}
	return block
}

// pairFiles returns the key pairs that a tls block names, by itself or in a list.
func pairFiles(n *conffile.Node) (all []certificate.Files) {
	block := withLowerCaseKeys(n)
	if cert := block["cert_file"].Text(); cert != "" {
		return []certificate.Files{{Cert: cert, Key: block["key_file"].Text()}}
	}
	for _, pair := range slices.Concat(block["certs"].List(), block["certificates"].List()) {
		all = append(all, pairFiles(pair)...)
	}
	return all
}

// oidTLSFeature marks a certificate as "must staple" (RFC 7633).
var oidTLSFeature = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 24}

func staples(ocsp *server.OCSPConfig, pairs []tls.Certificate) bool {
	switch {
	case len(pairs) == 0, ocsp != nil && ocsp.Mode == server.OCSPModeNever:
		return false
	case ocsp != nil && ocsp.Mode == server.OCSPModeAlways:
		return true
	}
	return mustStaple(pairs[0].Leaf) // otherwise nats-server does not look at the others
}

func mustStaple(leaf *x509.Certificate) bool {
	for _, extension := range leaf.Extensions {
		if extension.Id.Equal(oidTLSFeature) {
			return true
		}
	}
	return false
}

// withoutLoadedFiles returns the configuration without the key pairs of the blocks in Options.TLS.
// Their files may be in the middle of a renewal.
func withoutLoadedFiles(raw *conffile.Node, opts Options) *conffile.Node {
	raw = raw.Clone()
	for path, n := range tlsNodes(raw) {
		if opts.TLS[path] != nil {
			maps.DeleteFunc(n.Block(), func(key string, _ *conffile.Node) bool {
				return slices.Contains([]string{"cert_file", "key_file", "certs", "certificates"}, strings.ToLower(key))
			})
		}
	}
	return raw
}

// useLoadedTLS applies Options.TLS.
func useLoadedTLS(o *server.Options, opts Options) {
	for path, field := range TLSFields(o) {
		if loaded := opts.TLS[path]; loaded != nil && *field != nil {
			*field = loaded.Clone()
		}
	}
}
