package metrics

import (
	"slices"
	"strings"
)

// certificates reports the earliest expiry without labels, as released queries expect, and each one
// in a metric of its own.
func (to emitter) certificates(all []CertificateExpiry) {
	if len(all) == 0 {
		return
	}
	slices.SortFunc(all, func(a, b CertificateExpiry) int { return a.End.Compare(b.End) })
	to.gauge("statuswire_certificate_end_timestamp_seconds", "Earliest expiry of the certificates that the server presents, in Unix seconds; absent without any.").set(float64(all[0].End.Unix()))

	each := to.gauge("statuswire_certificate_use_end_timestamp_seconds", "Expiry of each of those certificates, by the listener or connection that uses it.", "use", "file")
	isReported := map[[2]string]bool{} // a repeated series would fail the scrape
	for _, c := range all {
		if labels := [2]string{c.Use, c.File}; !isReported[labels] {
			isReported[labels] = true
			each.set(float64(c.End.Unix()), c.Use, strings.ToValidUTF8(c.File, "?"))
		}
	}
}
