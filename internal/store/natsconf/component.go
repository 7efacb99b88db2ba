package natsconf

import "strings"

// Component is an internal component with its own NATS connection. Its user in nats.conf is
// $NAME_KEY in upper case, and its inbox is _INBOX_<name>.>, to which services cannot
// subscribe.
type Component string

// The components, by account.
const (
	// In STATUS.
	ComponentGateway         Component = "gateway"
	ComponentFanout          Component = "fanout"
	ComponentBroadcaster     Component = "broadcaster" // the intake
	ComponentEdge            Component = "edge"
	ComponentAdmin           Component = "admin"
	ComponentPresence        Component = "presence"
	ComponentConsumers       Component = "consumers"
	ComponentStreams         Component = "streams"
	ComponentDirectoryClient Component = "asker"
	ComponentBackup          Component = "backup"
	ComponentExternalNATS    Component = "external_nats"

	// In STATE.
	ComponentDirectory      Component = "directory"
	ComponentKeys           Component = "keys"
	ComponentRevocations    Component = "revocations"
	ComponentAudit          Component = "audit"
	ComponentCheckpoints    Component = "marks"
	ComponentRuns           Component = "runs"
	ComponentWebhooks       Component = "webhooks"
	ComponentPeers          Component = "peers"
	ComponentStateConsumers Component = "state_consumers"
	ComponentStateStreams   Component = "state_streams"
	ComponentStateBackup    Component = "state_backup"

	// In OPS.
	ComponentAdminHTTP Component = "admin_http"

	// In AUTH.
	ComponentCallout Component = "callout"

	// In SYS.
	ComponentMembers Component = "members"
)

// Components lists every component.
func Components() []Component {
	return []Component{
		ComponentGateway, ComponentFanout, ComponentBroadcaster, ComponentEdge, ComponentAdmin, ComponentPresence, ComponentConsumers, ComponentStreams, ComponentDirectoryClient, ComponentBackup, ComponentExternalNATS,
		ComponentDirectory, ComponentKeys, ComponentRevocations, ComponentAudit, ComponentCheckpoints, ComponentRuns, ComponentWebhooks, ComponentPeers, ComponentStateConsumers, ComponentStateStreams, ComponentStateBackup,
		ComponentAdminHTTP, ComponentCallout, ComponentMembers,
	}
}

// account returns the account of the component's user.
func (c Component) account() string {
	switch c {
	case ComponentDirectory, ComponentKeys, ComponentRevocations, ComponentAudit, ComponentCheckpoints, ComponentRuns, ComponentWebhooks, ComponentPeers, ComponentStateConsumers, ComponentStateStreams, ComponentStateBackup:
		return AccountState
	case ComponentAdminHTTP:
		return AccountOperators
	case ComponentCallout:
		return AccountAuth
	case ComponentMembers:
		return AccountSystem
	}
	return AccountStatus
}

// Variable returns the name of the component's public key in nats.conf, without the $.
func (c Component) Variable() string { return strings.ToUpper(string(c)) + "_KEY" }
