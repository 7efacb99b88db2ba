package config

import (
	"cmp"
	"log/slog"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

// warnOfUncountedWildcards serves the upgrade from 0.9, in which wildcards counted if the file set a
// limit on categories. A file that sets both to their defaults is a copy of the built-in one.
func (p *parser) warnOfUncountedWildcards(warnings *slog.Logger) {
	limits := p.options.Gateway.Limits
	_, isDecided := p.seen["limits.count_wildcards"]
	isCopy := limits.Categories.Value == limit.DefaultCategories && limits.CategoriesPerConversation.Value == limit.DefaultPerConversation
	at := cmp.Or(p.seen["limits.categories"].position, p.seen["limits.categories_per_conversation"].position)
	if isDecided || isCopy || at == (position{}) {
		return
	}
	warnings.Warn("a limit on categories does not count wildcards, as it did in 0.9: add `count_wildcards: true` to limits for that effect, or `count_wildcards: false` for the default",
		"file", at.file, "line", at.line)
}
