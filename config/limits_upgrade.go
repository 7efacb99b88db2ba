package config

import (
	"fmt"
	"log/slog"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

// This file serves the upgrade from 0.9, in which some limits followed others unless the file set them.

// warnOfLimitsThatFollowed names the lines that keep the effect which the file had in 0.9.
func (p *parser) warnOfLimitsThatFollowed(warnings *slog.Logger) {
	limits := p.options.Gateway.Limits
	if perUser := limits.ConnectionsPerUser.Value; perUser != 0 && perUser != limit.Lookup(limit.ConnectionsPerUser).Default {
		p.nameLine(warnings, limit.ConnectionsPerUser, limit.ConnectionsPerLink, fmt.Sprint("connections_per_link: ", perUser))
	}
	if categories := limits.Categories.Value; categories > limit.DefaultPerConversation {
		p.nameLine(warnings, limit.Categories, limit.CategoriesPerConversation, fmt.Sprint("categories_per_conversation: ", categories))
	}
	if limits.Categories.Value != 0 {
		p.nameLine(warnings, limit.Categories, "count_wildcards", "count_wildcards: true")
	} else if limits.CategoriesPerConversation.Value != 0 {
		p.nameLine(warnings, limit.CategoriesPerConversation, "count_wildcards", "count_wildcards: true")
	}
	for _, pair := range [][2]limit.Name{{limit.ConnectionsPerUser, limit.ConnectionsPerLink}, {limit.Categories, limit.CategoriesPerConversation}} {
		leader := pair[0]
		follower := pair[1]
		if limits.Rule(leader).DryRun && !limits.Rule(follower).DryRun {
			p.nameLine(warnings, "dry_run", follower, fmt.Sprint(follower, " in dry_run"))
		}
	}
}

// nameLine warns that one setting of the block limits no longer changes another, unless the file sets that too.
func (p *parser) nameLine(warnings *slog.Logger, cause, follower limit.Name, line string) {
	if _, isSet := p.seen["limits."+string(follower)]; isSet {
		return
	}
	at := p.seen["limits."+string(cause)]
	warnings.Warn("this limit no longer changes another, as it did in 0.9: add the line to limits to keep that effect, or set the other limit to its default",
		"file", at.file, "line", at.line, "limit", cause, "other", follower, "add", line)
}
