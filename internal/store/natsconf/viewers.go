package natsconf

import (
	"cmp"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// viewerRequests maps the requests that change a consumer, by their prefix in OPS, to the
// operation under which package consumers receives them from a viewer.
var viewerRequests = map[string]string{
	"$JS.API.CONSUMER.CREATE.":         "create",
	"$JS.API.CONSUMER.DURABLE.CREATE.": "create",
	"$JS.API.CONSUMER.DELETE.":         "delete",
	"$JS.ACK.":                         "ack",
}

// addViewers derives the account of viewer keys from OPS. It has the same imports, except
// that requests which change a consumer go to package consumers: permissions cannot tell an
// operator's consumer from a viewer's own.
func addViewers(root *conffile.Node) error {
	accounts := root.Get("accounts").Block()
	if taken := accounts[AccountViewers]; taken != nil {
		return taken.Errorf("account %s is reserved for viewer keys: choose another name", AccountViewers)
	}
	operators := accounts[AccountOperators]
	if operators.Get("imports").List() == nil {
		return nil // reported by the checks
	}
	for _, account := range accounts {
		for _, export := range account.Get("exports").List() {
			if to := export.Get("accounts"); slices.ContainsFunc(to.List(), func(n *conffile.Node) bool { return n.Text() == AccountOperators }) {
				to.Data = append(slices.Clone(to.List()), to.With(AccountViewers))
			}
		}
	}
	imports := operators.Get("imports").Clone()
	imports.Data = slices.DeleteFunc(imports.List(), changesConsumersOfAnyStream)
	exported := map[string]bool{}
	for _, imported := range imports.List() {
		source := imported.Get("service")
		local := localSubject(imported)
		from := accounts[source.Get("account").Text()]
		for prefix, operation := range viewerRequests {
			rest, ok := strings.CutPrefix(local.Text(), prefix)
			if !ok || from.Block() == nil {
				continue
			}
			stream, tail, _ := strings.Cut(rest, ".")
			if tail == "" { // no consumer name: keep the placeholder that the import maps to
				tail = strings.TrimPrefix(source.Get("subject").Text(), "consumer.create."+stream+".")
			}
			subjects := "consumer.viewer." + stream + "."
			imported.Block()["to"] = local
			source.Block()["subject"] = local.With(subjects + operation + "." + tail)
			if !exported[stream] {
				exported[stream] = true
				export := local.With(conffile.Block{"service": local.With(subjects + ">"), "accounts": local.With(conffile.List{local.With(AccountViewers)})})
				from.Block()["exports"] = export.With(append(slices.Clone(from.Get("exports").List()), export))
			}
		}
	}
	viewers := conffile.Block{"imports": imports}
	for _, key := range []string{"mappings", "limits"} {
		if n := operators.Get(key); n != nil {
			viewers[key] = n
		}
	}
	accounts[AccountViewers] = operators.With(viewers)
	return nil
}

// localSubject returns the subject on which the importing account uses a service.
func localSubject(imported *conffile.Node) *conffile.Node {
	return cmp.Or(imported.Get("to"), imported.Get("service", "subject"))
}

// changesConsumersOfAnyStream reports whether this is a custom wildcard import such as
// $JS.ACK.>. Viewers do not get it, because package consumers receives requests per stream,
// through the built-in imports.
func changesConsumersOfAnyStream(imported *conffile.Node) bool {
	for prefix := range viewerRequests {
		rest, ok := strings.CutPrefix(localSubject(imported).Text(), prefix)
		if stream, _, _ := strings.Cut(rest, "."); ok && (stream == "*" || stream == ">") {
			return true
		}
	}
	return false
}
