//go:build scenario

package scenario

import "context"

const historyPage = "?history="

var (
	_ = pageKinds.add(historyPage, pageKind{run: runModule("history"), conversations: 1, wildcardOnly: true, exactlyOnce: true, renews: true})
	_ = pageKinds.add("@statuswire/client", pageKind{run: runModule("client"), conversations: 3, exactlyOnce: true})
	_ = pageKinds.add("named NATS client", pageKind{run: runModule("named"), conversations: 3, renews: true, resumesByName: true})
	_ = pageKinds.add("phoenix.js", pageKind{run: runModule("phoenix"), conversations: 2})
)

func runModule(module string) func(context.Context, *world, pageOptions, func(pageReport)) error {
	return func(ctx context.Context, w *world, options pageOptions, report func(pageReport)) error {
		return w.javaScript.call(ctx, module, "open", options, nil, report)
	}
}
