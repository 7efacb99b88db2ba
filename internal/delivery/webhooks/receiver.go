package webhooks

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// MaxReceivers limits the receivers. Each adds a write to every event of a run.
const MaxReceivers = 16

var (
	namePattern = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)
	notInName   = regexp.MustCompile(`[^A-Za-z0-9]+`)
)

// Receiver is an HTTP endpoint that gets events.
type Receiver struct {
	// Name identifies the receiver's spool, in metrics and logs too. Default: derived from URL.
	Name string
	// URL must use https, unless its host is local or PlainHTTP is set. It may contain secrets,
	// so only its host is ever shown. Required.
	URL string
	// PlainHTTP allows an http URL, for use on a private network.
	PlainHTTP bool
	// Secrets sign each request. Exactly one of Secrets and SecretFile is required.
	Secrets webhook.Secrets
	// SecretFile has the format of webhook.ParseSecrets. It is reloaded when it changes.
	SecretFile string
	// CAFile contains the certificates of the trusted CAs. It is reloaded when it changes.
	// Default: the system's.
	CAFile string
	// Events lists the types that the receiver gets. Default: all.
	Events []string
}

// ID returns Name, or else the URL's host with a digest of the whole URL.
func (r Receiver) ID() string {
	if r.Name != "" {
		return r.Name
	}
	host := notInName.ReplaceAllString(httpclient.Host(r.URL), "-")
	sum := sha256.Sum256([]byte(r.URL))
	return fmt.Sprintf("%.55s-%x", strings.Trim(host, "-"), sum[:4])
}

// String describes the receiver without its secrets. Equal texts mean that two nodes store the
// same events in the same spool.
func (r Receiver) String() string {
	events := Types()
	events = slices.DeleteFunc(events, func(t string) bool { return !r.wants(t) })
	return fmt.Sprint(r.ID(), events)
}

func (r Receiver) wants(eventType string) bool {
	return len(r.Events) == 0 || slices.Contains(r.Events, eventType)
}

// Validate reports the first missing or invalid field. It reads no files.
func (r Receiver) Validate() error {
	u, err := url.Parse(r.URL)
	switch {
	case r.URL == "":
		return errors.New(`url is missing: set it like "https://app.example.com/hooks/statuswire"`)
	case err != nil || u.Hostname() == "" || !httpclient.HasWebScheme(u):
		return errors.New(`the url is invalid: use the form "https://app.example.com/hooks/statuswire"`) // err would quote the URL
	case u.User != nil:
		return errors.New("the url contains a user or a password: remove them, requests are authenticated by their signature")
	case u.Scheme == "http" && !r.PlainHTTP && !httpclient.IsLocal(u):
		return errors.New("the url uses http, so anyone on the network path could read or suppress events: use https, or set plain_http on a private network")
	case len(r.Secrets) == 0 && r.SecretFile == "":
		return errors.New("secret or secret_file must be set: generate a secret with " + webhook.SecretCommand)
	case len(r.Secrets) > 0 && r.SecretFile != "":
		return errors.New("secret and secret_file are both set: remove one of them")
	case r.Name != "" && !namePattern.MatchString(r.Name):
		return errors.New("the name is invalid: use 1 to 64 of A-Z a-z 0-9 _ -")
	}
	for _, t := range r.Events {
		if !slices.Contains(Types(), t) {
			return fmt.Errorf("the event %q is unknown: use %s", t, strings.Join(Types(), ", "))
		}
	}
	return nil
}

// Validate checks each receiver, and that they have separate spools.
func Validate(all []Receiver) error {
	if len(all) > MaxReceivers {
		return fmt.Errorf("there are %d receivers, at most %d are allowed", len(all), MaxReceivers)
	}
	for i, r := range all {
		if err := r.Validate(); err != nil {
			return fmt.Errorf("receiver %d: %w", i+1, err)
		}
		// A consumer is a directory, and some file systems ignore case.
		if j := slices.IndexFunc(all[:i], func(other Receiver) bool { return strings.EqualFold(other.ID(), r.ID()) }); j >= 0 {
			return fmt.Errorf("receivers %d and %d have the same name, or no name and the same url: give each its own name", j+1, i+1)
		}
	}
	return nil
}
