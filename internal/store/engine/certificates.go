package engine

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// certificates keeps the certificates of nats.conf current (ADR 0059). nats-server reads them only at
// a configuration reload, which disconnects clients, so each tls block gets callbacks instead.
type certificates struct {
	blocks map[string]*tlsBlock // by path
	// stores has one entry for a pair that several blocks share, so that a renewal is logged once.
	stores map[pairSource]*certificate.Store
}

type pairSource struct {
	certificate.Files
	isStapled bool
}

type tlsBlock struct {
	// template is the block's configuration before any server has changed it.
	template *tls.Config
	stores   []*certificate.Store
	// isBetweenServers is true for routes and gateways, whose peers usually have the same ca_file.
	isBetweenServers bool
	// fixed are the certificates of a block that names no files.
	fixed []tls.Certificate
	// beforeUse, if set, sees the block's next certificates before any connection does. If it returns
	// false, it is repeated with the current ones at each poll.
	beforeUse  func(next []tls.Certificate) (done bool)
	needsRetry bool
}

// newCertificates changes the TLS configurations in conf.
func newCertificates(conf *natsconf.Config, log *slog.Logger) *certificates {
	c := &certificates{blocks: map[string]*tlsBlock{}, stores: map[pairSource]*certificate.Store{}}
	for _, parsed := range conf.TLSBlocks() {
		block := &tlsBlock{isBetweenServers: parsed.Path == "cluster.tls" || parsed.Path == "gateway.tls"}
		loaded := parsed.Config.Certificates
		if len(loaded) > 0 && len(loaded) == len(parsed.Files) {
			for i, files := range parsed.Files {
				block.stores = append(block.stores, c.storeFor(pairSource{files, parsed.IsStapled}, loaded[i], log))
			}
			parsed.Config.Certificates = block.current()
			if !parsed.IsStapled {
				certificate.Present(parsed.Config, block.current)
			}
		} else {
			block.fixed = loaded
		}
		block.template = parsed.Config.Clone()
		c.blocks[parsed.Path] = block
	}
	return c
}

func (c *certificates) storeFor(source pairSource, loaded tls.Certificate, log *slog.Logger) *certificate.Store {
	if store := c.stores[source]; store != nil {
		return store
	}
	store := certificate.Adopt(source.Files, loaded, log)
	store.WarnOfProblem()
	store.BeforeUse(func(next *certificate.Pair) error {
		isRenewed := !bytes.Equal(next.Leaf.Raw, store.Pair().Leaf.Raw)
		if source.isStapled && isRenewed {
			return fmt.Errorf("%s is used with OCSP stapling, so it cannot be reloaded: restart the server", source.Cert)
		}
		for _, block := range c.blocks {
			if block.wouldLosePeers(store, next) {
				return fmt.Errorf("%s is from a CA that was not in ca_file at the start, so other servers would reject it: restart the servers", source.Cert)
			}
		}
		for _, block := range c.blocks {
			block.announce(store, next)
		}
		return nil
	})
	c.stores[source] = store
	return store
}

func (b *tlsBlock) current() []tls.Certificate {
	all := slices.Clone(b.fixed)
	for _, store := range b.stores {
		all = append(all, store.Pair().Certificate)
	}
	return all
}

// wouldLosePeers reports whether peers with the block's CAs accept a store's certificate, but not the next one.
func (b *tlsBlock) wouldLosePeers(changing *certificate.Store, next *certificate.Pair) bool {
	if !b.isBetweenServers || !slices.Contains(b.stores, changing) {
		return false
	}
	return b.knowsIssuer(changing.Pair()) && !b.knowsIssuer(next)
}

func (b *tlsBlock) knowsIssuer(pair *certificate.Pair) bool {
	chain := x509.NewCertPool()
	for _, der := range pair.Certificate.Certificate[1:] {
		if intermediate, err := x509.ParseCertificate(der); err == nil {
			chain.AddCert(intermediate)
		}
	}
	_, err := pair.Leaf.Verify(x509.VerifyOptions{
		Roots:         b.template.RootCAs,
		Intermediates: chain,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	return !unknown
}

// announce calls beforeUse if the block uses the store that is about to change.
func (b *tlsBlock) announce(changing *certificate.Store, next *certificate.Pair) {
	if b.beforeUse == nil || !slices.Contains(b.stores, changing) {
		return
	}
	all := b.current()
	for i, store := range b.stores {
		if store == changing {
			all[i] = next.Certificate
		}
	}
	b.needsRetry = !b.beforeUse(all)
}

func (c *certificates) poll() {
	for _, block := range c.blocks {
		if block.needsRetry {
			block.needsRetry = !block.beforeUse(block.current())
		}
	}
	for _, store := range c.stores {
		store.Poll()
	}
}

// templates returns natsconf.Options.TLS for a restart.
func (c *certificates) templates() map[string]*tls.Config {
	all := map[string]*tls.Config{}
	for path, block := range c.blocks {
		all[path] = block.template
	}
	return all
}

// showInVarz keeps the field tls_cert_not_after, which nats-server reads from tls.Config.Certificates. Call
// it after NewServer, which may add checks to the configurations. The WebSocket and HTTPS monitoring listeners
// are left out: they ignore GetConfigForClient, and so would present those certificates for ever.
func (c *certificates) showInVarz(o *server.Options) {
	fields := natsconf.TLSFields(o)
	paths := []string{"cluster.tls", "gateway.tls", "leafnodes.tls", "mqtt.tls"}
	if o.HTTPSPort == 0 {
		paths = append(paths, natsconf.ClientTLS)
	}
	for _, path := range paths {
		if block, config := c.blocks[path], *fields[path]; block != nil && config != nil && len(config.Certificates) == 0 {
			*fields[path] = certificate.Disguise(config, block.current())
		}
	}
}

// watchCertificates reloads renewed certificates until Stop.
func (e *Engine) watchCertificates() {
	if len(e.certificates.stores) == 0 {
		return
	}
	e.tasks.Every(safefile.PollInterval, e.certificates.poll)
}

// CertificateExpiries lists the certificates of nats.conf. Their uses are "nats" for the client listener,
// and "nats." followed by the place of any other tls block, such as "nats.cluster".
func (e *Engine) CertificateExpiries() (all []certificate.Expiry) {
	for path, block := range e.certificates.blocks {
		use := strings.TrimSuffix("nats."+path, ".tls")
		for _, store := range block.stores {
			all = append(all, store.Expiries(use)...)
		}
		for _, pair := range block.fixed {
			if pair.Leaf != nil {
				all = append(all, certificate.Expiry{Use: use, End: pair.Leaf.NotAfter})
			}
		}
	}
	return all
}
