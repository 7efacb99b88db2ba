package app

import (
	"fmt"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

// This file serves the upgrade from 0.9, in which two limits followed others unless they were set.

// followingLimitWarnings names the lines that keep the effect which the options had in 0.9.
func (o Options) followingLimitWarnings() (all []error) {
	limits := o.Gateway.Limits
	if limits.ConnectionsPerLink.Value == 0 {
		followed := limits.ConnectionsPerUser
		if followed.Value == limit.Lookup(limit.ConnectionsPerUser).Default {
			followed.Value = 0
		}
		followed.DryRun = followed.DryRun && !limits.ConnectionsPerLink.DryRun
		all = append(all, adviseLimit(limit.ConnectionsPerLink, limit.ConnectionsPerUser, followed)...)
	}
	if o.Callout.MaxCategoriesPerConversation == 0 {
		followed := limit.Rule{DryRun: limits.Categories.DryRun && !limits.CategoriesPerConversation.DryRun}
		if o.Callout.MaxCategories > limit.DefaultPerConversation {
			followed.Value = o.Callout.MaxCategories
		}
		all = append(all, adviseLimit(limit.CategoriesPerConversation, limit.Categories, followed)...)
	}
	return all
}

// adviseLimit names the lines that give follower what it took from leader in 0.9. followed has that
// value and that dry run. If it has neither, there is no warning.
func adviseLimit(follower, leader limit.Name, followed limit.Rule) []error {
	var additions []string
	if followed.Value != 0 {
		additions = append(additions, fmt.Sprintf("`%s: %d` to limits", follower, followed.Value))
	}
	if followed.DryRun {
		additions = append(additions, fmt.Sprintf("`%s` to limits.dry_run", follower))
	}
	if len(additions) == 0 {
		return nil
	}
	return []error{fmt.Errorf("limits.%s does not follow limits.%s, as it did in 0.9: add %s for that effect, or `%[1]s: %[4]d` for the default",
		follower, leader, strings.Join(additions, " and "), limit.Lookup(follower).Default)}
}

// digestibleLimits spells the limits as 0.9 does, so that its nodes see whether they really differ.
func digestibleLimits(limits limit.Options) string {
	counts := fmt.Sprint("CountWildcards:", limits.CountWildcards)
	exempts := fmt.Sprint("ExemptWildcards:", !limits.CountWildcards)
	return strings.Replace(fmt.Sprintf("%+v", limits), counts, exempts, 1)
}
