//go:build scenario

package scenario

var _ = operations.add("reload", operation{weight: 4, run: func(a *actor) { a.reloadUser(nil) }})

func (a *actor) reloadUser(first *conversation) {
	a.log(a.user.name, "%s reloads all pages", a.user.name)
	a.reload(a.random, a.user, first)
}
