package conffile

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/conf"
)

// Options configures Parse.
type Options struct {
	// Name is the file's name in errors.
	Name string
	// Dir is where the file's includes are looked up. Default: the working directory.
	// An included file's own includes are looked up in its directory.
	Dir string
	// Variables are the names that the program defines. References to them stay
	// unresolved, as values of type Variable.
	Variables []string
	// Logger gets a warning for each repeated key that probably drops a value by
	// accident. Default: discard.
	Logger *slog.Logger
}

// Parse parses a file's text and returns its top-level block. For a repeated key, the last
// value wins. The error is one *Error or several joined.
func Parse(data []byte, opts Options) (*Node, error) {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	r := read(data, opts)
	if len(r.fatal) > 0 {
		return nil, Join(r.fatal)
	}
	parsed, err := conf.ParseWithChecks(r.prelude() + r.flat.String())
	if err != nil {
		// The parser notices an unclosed construct in an included file only in a later file.
		if i := slices.IndexFunc(r.syntaxErrors, func(e *Error) bool { return e.File != opts.Name }); i >= 0 {
			return nil, r.syntaxErrors[i]
		}
		return nil, r.explain(err)
	}
	if len(r.syntaxErrors) > 0 {
		return nil, Join(r.syntaxErrors)
	}
	for key, value := range parsed {
		if t, ok := value.(token); ok && t.Line() <= preludeLines {
			delete(parsed, key)
		}
	}
	return r.node(parsed, "", Node{Location: Location{File: opts.Name}}), nil
}

// token is a value as the parser returns it.
type token interface {
	Value() any
	Line() int
	Position() int
	IsUsedVariable() bool
}

// The prelude defines each variable of the program and of the environment as a marker
// and its name. The parser applies its scope rules, and node replaces the markers.
const (
	preludeLines  = 1
	programMarker = "\x00program "
	envMarker     = "\x00environment "
)

var reference = regexp.MustCompile(`\$([^\s;,}\]'"\\]+)`)

func (r *reader) prelude() string {
	markers := map[string]string{}
	for _, m := range reference.FindAllStringSubmatch(r.flat.String(), -1) {
		if strings.TrimSpace(os.Getenv(m[1])) != "" {
			markers[m[1]] = envMarker
		}
	}
	for _, name := range r.opts.Variables {
		markers[name] = programMarker
	}
	var b strings.Builder
	for name, marker := range markers {
		fmt.Fprintf(&b, "%s: %s; ", quoteKey(name), quote(marker+name))
	}
	return b.String() + "\n"
}

// node converts the parsed value of a key. A value that is not a token inherits the origin of
// outer.
func (r *reader) node(value any, key string, outer Node) *Node {
	n := Node{Location: outer.Location, Env: outer.Env, order: outer.order}
	if t, ok := value.(token); ok {
		value = t.Value()
		n.Location = r.location(t.Line() - preludeLines)
		n.Referenced = t.IsUsedVariable()
		n.order = int64(t.Line())<<32 + int64(t.Position())
	}
	if s, ok := value.(string); ok {
		if name, ok := strings.CutPrefix(s, programMarker); ok {
			value = Variable(name)
		} else if name, ok := strings.CutPrefix(s, envMarker); ok {
			value = fromEnvironment(name, key)
			n.Env = name
		}
	}
	switch v := value.(type) {
	case map[string]any:
		block := Block{}
		for key, inner := range v {
			block[key] = r.node(inner, key, n)
		}
		value = block
	case []any:
		list := List{}
		for _, inner := range v {
			list = append(list, r.node(inner, key, n))
		}
		value = list
	}
	n.Data = value
	return &n
}
