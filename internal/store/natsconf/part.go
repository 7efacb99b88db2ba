package natsconf

import "strings"

// Part is one of our own parts with a connection of its own. Its user in
// nats.conf is $NAME_KEY in capitals, its inbox is _INBOX_<name>.>, which services
// cannot hear.
type Part string

// The parts, by account.
const (
	// In STATUS.
	PartGateway     Part = "gateway"
	PartFanout      Part = "fanout"
	PartBroadcaster Part = "broadcaster"
	PartEdge        Part = "edge"
	PartAdmin       Part = "admin"
	PartPresence    Part = "presence"
	PartConsumers   Part = "consumers"
	PartStreams     Part = "streams"
	PartAsker       Part = "asker"
	PartBackup      Part = "backup"

	// In STATE.
	PartDirectory      Part = "directory"
	PartKeys           Part = "keys"
	PartRevocations    Part = "revocations"
	PartAudit          Part = "audit"
	PartMarks          Part = "marks"
	PartRuns           Part = "runs"
	PartPeers          Part = "peers"
	PartStateConsumers Part = "state_consumers"
	PartStateStreams   Part = "state_streams"
	PartStateBackup    Part = "state_backup"

	// In OPS.
	PartPrimer    Part = "primer"
	PartAdminHTTP Part = "admin_http"

	// In AUTH.
	PartCallout Part = "callout"

	// In SYS.
	PartMembers Part = "members"
)

// Parts lists every part.
func Parts() []Part {
	return []Part{
		PartGateway, PartFanout, PartBroadcaster, PartEdge, PartAdmin, PartPresence, PartConsumers, PartStreams, PartAsker, PartBackup,
		PartDirectory, PartKeys, PartRevocations, PartAudit, PartMarks, PartRuns, PartPeers, PartStateConsumers, PartStateStreams, PartStateBackup,
		PartPrimer, PartAdminHTTP, PartCallout, PartMembers,
	}
}

// account is the one that the part's user is in.
func (p Part) account() string {
	switch p {
	case PartDirectory, PartKeys, PartRevocations, PartAudit, PartMarks, PartRuns, PartPeers, PartStateConsumers, PartStateStreams, PartStateBackup:
		return AccountState
	case PartPrimer, PartAdminHTTP:
		return AccountOperators
	case PartCallout:
		return AccountAuth
	case PartMembers:
		return AccountSystem
	}
	return AccountStatus
}

// Variable is the name of the part's public key in nats.conf, without the $.
func (p Part) Variable() string { return strings.ToUpper(string(p)) + "_KEY" }
