package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/datadir"
)

type initCommand struct {
	dataFlag
	Keys             string  `env:"STATUSWIRE_KEYS" placeholder:"DIR" help:"Create the keys in this directory, for serve --keys, instead of in the data directory."`
	KubernetesSecret *string `placeholder:"NAME" help:"Print the keys as a Kubernetes Secret with this name."`
	Namespace        string  `placeholder:"NAME" help:"Namespace of the Secret."`
	Example          *string `placeholder:"DIR" help:"Write an example application to this directory, with its own configuration, data directory and key. Nothing is overwritten."`
	Libraries        *string `placeholder:"DIR" help:"Write only the npm and Python packages, to DIR/client and DIR/python, or update them. Your own files are never overwritten."`
}

// Kubernetes names are DNS labels and subdomains (RFC 1123).
const dnsLabel = `[a-z0-9]([-a-z0-9]*[a-z0-9])?`

var (
	namespaceName = regexp.MustCompile(`^` + dnsLabel + `$`)
	secretName    = regexp.MustCompile(`^` + dnsLabel + `(\.` + dnsLabel + `)*$`)
)

// Run writes the example or the libraries, or else creates the keys that are missing.
func (c *initCommand) Run(ctx context.Context, std streams, parsed *kong.Context) error {
	flag := "example"
	dir := c.Example
	write := writeExample
	if dir == nil {
		flag = "libraries"
		dir = c.Libraries
		write = writeLibraries
	}
	if dir == nil {
		return c.createKeys(std)
	}
	if *dir == "" {
		return &usageError{"--" + flag + " is empty"}
	}
	for _, p := range parsed.Path {
		if p.Flag != nil && !p.Resolved && p.Flag.Name != flag {
			return &usageError{fmt.Sprintf("--%s does not apply to --%s, which writes only to its own directory", p.Flag.Name, flag)}
		}
	}
	ctx, stopSignals := signalContext(ctx) // an interrupted write is undone
	defer stopSignals()
	return write(ctx, std, *dir)
}

func (c *initCommand) createKeys(std streams) error {
	switch name := c.KubernetesSecret; {
	case c.Data == "" && c.Keys == "":
		return &usageError{"--data is empty"}
	case name == nil && c.Namespace != "":
		return &usageError{"--namespace needs --kubernetes-secret"}
	case name != nil && (len(*name) > 253 || !secretName.MatchString(*name)):
		return &usageError{"--kubernetes-secret: a name has up to 253 lower-case letters, digits, - and ., and starts and ends with a letter or digit"}
	case c.Namespace != "" && (len(c.Namespace) > 63 || !namespaceName.MatchString(c.Namespace)):
		return &usageError{"--namespace: a name has up to 63 lower-case letters, digits and -, and starts and ends with a letter or digit"}
	}
	dir, set, err := c.create()
	if err != nil {
		return err
	}
	if c.Keys != "" || dir == keys.Dir(c.Data) { // the directory of serve --keys is read-only
		if err := set.WriteMissingTokens(dir); err != nil {
			return err
		}
	}
	text := "the keys are in " + dir + "\n"
	if c.KubernetesSecret != nil {
		if text, err = c.secret(dir); err != nil {
			return err
		}
	}
	_, err = fmt.Fprint(std.out, text)
	if err == nil && c.KubernetesSecret == nil {
		c.printNextSteps(std.err) // scripts read the standard output
	}
	return err
}

func (c *initCommand) create() (dir string, set *keys.Set, err error) {
	if c.Keys != "" {
		set, err = keys.Create(c.Keys)
		return c.Keys, set, err
	}
	if err := datadir.Check(c.Data); err != nil {
		return "", nil, err
	}
	set, err = keys.Load(c.Data)
	return keys.Location(c.Data), set, err
}

// secret returns the Kubernetes Secret manifest. Names are quoted because YAML would read 123
// as a number.
func (c *initCommand) secret(dir string) (string, error) {
	files, err := keys.Export(dir)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "apiVersion: v1\nkind: Secret\nmetadata:\n  name: %q\n", *c.KubernetesSecret)
	if c.Namespace != "" {
		fmt.Fprintf(&b, "  namespace: %q\n", c.Namespace)
	}
	b.WriteString("  labels:\n    app.kubernetes.io/name: statuswire\ntype: Opaque\ndata:\n")
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(&b, "  %s: %s\n", name, base64.StdEncoding.EncodeToString(files[name]))
	}
	return b.String(), nil
}
