package natsconf

import (
	_ "embed"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// previousText is the nats.conf of release 0.9, without its comment lines. An operator's changes to a
// copy are found by comparing the two (ADR 0030).
//
//go:embed nats-0.9.conf
var previousText []byte

var previous = parseOnce(previousText)

// primerVariable is the key of a user that only release 0.9 has. A copy of its file must still parse.
const primerVariable = "PRIMER_KEY"

// applyCopy applies to base what the operator has changed in a copy of the whole file.
func applyCopy(opts Options, base, file *conffile.Node) (*conffile.Node, error) {
	if isOutdated(file) {
		return nil, file.Get("accounts").Errorf("this is a copy of the nats.conf of release 0.8 or earlier, which lacks permissions that the server needs: " +
			"keep only your own lines in this file, because it is merged into the built-in one")
	}
	original := builtIn()
	if differences(file, previous()) < differences(file, original) {
		original = previous()
		opts.Logger.Warn("nats.conf is a full copy from an earlier release: your changes apply, and the built-in configuration supersedes the rest",
			"file", opts.Name, "release", "0.9", "advice", "keep only your own lines; statuswire check --print shows the result")
	}
	copied := withoutPlaces(original)
	keepDefaults(copied, file)
	return merge("", base, copied, file), nil
}

// isCopy reports whether the file is a full configuration. It then defines the users of the
// components, and repeats a setting that an overlay has no reason to.
func isCopy(file *conffile.Node) bool {
	const minComponentUsers = 8
	users := 0
	for _, account := range file.Get("accounts").Block() {
		for _, user := range account.Get("users").List() {
			if slices.ContainsFunc(Components(), func(c Component) bool { return isUserOf(c, user) }) {
				users++
			}
		}
	}
	mapsStatuses := file.Get("accounts", AccountStatus, "mappings", "status.*.*") != nil
	namesIssuer := file.Get("authorization", "auth_callout", "issuer").Value() == conffile.Variable("ISSUER_KEY")
	return users >= minComponentUsers && (mapsStatuses || namesIssuer)
}

// isOutdated reports whether a copy precedes release 0.9. The merge would take what it lacks for
// removed by the operator. The permission is all that 0.9 added. The export reveals an earlier
// copy to which the operator has added that permission.
func isOutdated(file *conffile.Node) bool {
	return lacksCheckpointRemoval(file) || !exports(file, "streams.*.>")
}

// lacksCheckpointRemoval is false without the user or its allow list, which checkComponent reports.
func lacksCheckpointRemoval(file *conffile.Node) bool {
	allowsRemoval := func(subject *conffile.Node) bool {
		return covers(subject.Text(), "$JS.API.STREAM.MSG.DELETE.MARKS") || covers(subject.Text(), "$JS.API.STREAM.PURGE.MARKS")
	}
	for _, user := range file.Get("accounts", AccountState, "users").List() {
		if allowed := user.Get("permissions", "publish", "allow"); allowed != nil && isUserOf(ComponentCheckpoints, user) {
			return !slices.ContainsFunc(allowed.List(), allowsRemoval)
		}
	}
	return false
}

// exports reports whether any account exports the service.
func exports(file *conffile.Node, service string) bool {
	for _, account := range file.Get("accounts").Block() {
		for _, export := range account.Get("exports").List() {
			if export.Get("service").Text() == service {
				return true
			}
		}
	}
	return false
}

func isUserOf(c Component, user *conffile.Node) bool {
	return user.Get("nkey").Value() == conffile.Variable(c.Variable())
}

// differences counts the values that only one of two files has.
func differences(a, b *conffile.Node) int {
	inA := map[string]bool{}
	inB := map[string]bool{}
	flatten(a, "", inA)
	flatten(b, "", inB)
	count := len(inA) + len(inB)
	for value := range inA {
		if inB[value] {
			count -= 2
		}
	}
	return count
}

// flatten collects each value with the path that leads to it.
func flatten(n *conffile.Node, path string, into map[string]bool) {
	for key, inner := range n.Block() {
		flatten(inner, path+"/"+key, into)
	}
	for _, inner := range n.List() {
		flatten(inner, path+"/"+identity(inner), into)
	}
	if n.Block() == nil && n.List() == nil {
		into[fmt.Sprint(path, "=", n.Data)] = true
	}
}

// keepDefaults makes the settings that a copy lacks fall back to the built-in ones, as in an
// overlay. Omitting listen or max_memory_store lifted a restriction, and still does.
func keepDefaults(copied, file *conffile.Node) {
	for _, path := range [][]string{nil, {"jetstream"}, {"authorization"}} {
		block := copied.Get(path...).Block()
		for key := range block {
			if file.Get(path...).Get(key) == nil && key != "listen" && key != "max_memory_store" {
				delete(block, key)
			}
		}
	}
}
