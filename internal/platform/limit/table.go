package limit

// This file declares the limits. A limit has a Name, a field in Options and a row in table. Its
// setting, validation, dry-run name, metric label, error code and message follow from the row.

// Name identifies a limit in settings, metrics, audit records and grants. The names are stable.
type Name string

// The limits. The fields of Options describe them.
const (
	Categories                Name = "categories"
	CategoriesPerConversation Name = "categories_per_conversation"
	Subscriptions             Name = "subscriptions"
	Operations                Name = "operations"
	Frames                    Name = "frames"
	SubscriptionChanges       Name = "subscription_changes"
	GrantChanges              Name = "grant_changes"
	ConnectionsPerUser        Name = "connections_per_user"
	ConnectionsPerLink        Name = "connections_per_link"
	ConnectionsPerAddress     Name = "connections_per_address"
	FailedLogins              Name = "failed_logins"
	UpgradesPerAddress        Name = "upgrades_per_address"
	Upgrades                  Name = "upgrades"
	Handshakes                Name = "handshakes"
	Connections               Name = "connections"
)

// MeterRules are the limits of one connection.
type MeterRules struct {
	Categories    Rule // (conversation, category) pairs
	Subscriptions Rule // of any kind
	Operations    Rule // per second
	// CategoriesPerConversation limits the categories within each conversation. 0 means no
	// limit.
	CategoriesPerConversation Rule
	// CountWildcards applies both limits on categories to every category that a wildcard matches.
	// Otherwise they count only those that a client names, so that adding a category to a
	// conversation stops no page. A grant with a limit on categories decides this too.
	CountWildcards bool
}

// Options configures all limits. A Value of 0 selects the default from Settings.
type Options struct {
	// MeterRules are the per-connection limits. A grant may override them.
	MeterRules
	// Frames limits a connection's frames without an operation, per second: pings, pongs, empty
	// frames and message fragments.
	Frames Rule
	// SubscriptionChanges is per user in any 60 s. A grant may override it.
	SubscriptionChanges Rule
	// GrantChanges limits a user's authorization decisions other than logins in any 60 s. They
	// are caused by new conversations and by new tokens.
	GrantChanges Rule
	// ConnectionsPerUser and ConnectionsPerAddress limit concurrent connections. IPv6 addresses
	// are grouped by /64.
	ConnectionsPerUser    Rule
	ConnectionsPerAddress Rule
	// ConnectionsPerLink replaces ConnectionsPerUser for the holders of one read-only link.
	ConnectionsPerLink Rule
	// FailedLogins is per address in any 60 s.
	FailedLogins Rule
	// UpgradesPerAddress is per second, with an equal burst.
	UpgradesPerAddress Rule
	// Upgrades is per node per second, with an equal burst.
	Upgrades Rule
	// Handshakes limits the node's concurrent connections that have not logged in yet.
	Handshakes Rule
	// Connections limits the node's concurrent connections of any kind. WithDefaults leaves 0
	// unchanged; the listener's owner then derives the limit from the available file
	// descriptors.
	Connections Rule
}

// The defaults of Categories and CategoriesPerConversation.
const (
	DefaultCategories      = 600
	DefaultPerConversation = 10
)

// table lists the limits in the order of statuswire.conf. The client of 0.9 matches the messages.
var table = []Setting{
	{Name: Categories, Default: DefaultCategories, Min: 1, Max: 10_000, rule: func(o *Options) *Rule { return &o.Categories },
		Kind: Concurrent, Code: "too_many_categories", Message: "this connection has $used categories of $limit: unsubscribe from one first"},
	{Name: CategoriesPerConversation, Default: DefaultPerConversation, Min: 1, Max: 10_000, rule: func(o *Options) *Rule { return &o.CategoriesPerConversation },
		Kind: Concurrent, Code: "too_many_categories", Message: "this connection has $used categories of $limit: unsubscribe from one first (limit per conversation)"},
	{Name: Subscriptions, Default: 256, Min: 1, Max: 100_000, rule: func(o *Options) *Rule { return &o.Subscriptions },
		Kind: Concurrent, Code: "too_many_subscriptions", Message: "this connection has $limit subscriptions, which is its limit: unsubscribe from one first"},
	{Name: Operations, Default: 100, Min: 1, Max: 100_000, rule: func(o *Options) *Rule { return &o.Operations },
		Kind: PerSecond, Code: "too_many_operations", Message: "too many operations: at most $limit a second"},
	{Name: Frames, Default: 50, Min: 5, Max: 100_000, rule: func(o *Options) *Rule { return &o.Frames },
		Kind: PerSecond, Code: "too_many_frames", Message: "too many frames: at most $limit a second without an operation"},
	{Name: SubscriptionChanges, Default: 30, Min: 1, Max: 10_000, rule: func(o *Options) *Rule { return &o.SubscriptionChanges },
		Kind: PerMinute, Code: "too_many_subscription_changes", Message: "more than $limit subscription changes within a minute: try again in $wait s"},
	{Name: GrantChanges, Default: 120, Min: 1, Max: 10_000, rule: func(o *Options) *Rule { return &o.GrantChanges },
		Kind: PerMinute, Code: "too_many_grant_changes", Message: "more than $limit grant changes within a minute: try again in $wait s"},
	{Name: ConnectionsPerUser, Default: 50, Min: 1, Max: 100_000, rule: func(o *Options) *Rule { return &o.ConnectionsPerUser },
		Kind: Concurrent, AtLogin: true, Code: "too_many_connections_per_user", Message: "this user has $limit connections, which is the limit: close one first"},
	{Name: ConnectionsPerLink, Default: 1_000, Min: 1, Max: 100_000, rule: func(o *Options) *Rule { return &o.ConnectionsPerLink },
		Kind: Concurrent, AtLogin: true, Code: "too_many_connections_per_user", Message: "this user has $limit connections, which is the limit: close one first (limit per link)"},
	{Name: ConnectionsPerAddress, Default: 200, Min: 1, Max: 1_000_000, rule: func(o *Options) *Rule { return &o.ConnectionsPerAddress },
		Kind: Concurrent, Code: "too_many_connections_per_address", Message: "this address has $limit connections, which is its limit: close one first"},
	{Name: FailedLogins, Default: 20, Min: 1, Max: 1_000, rule: func(o *Options) *Rule { return &o.FailedLogins },
		Kind: PerMinute, AtLogin: true, Code: "too_many_failed_logins", Message: "$limit failed logins from this address within a minute: try again in $wait s"},
	{Name: UpgradesPerAddress, Default: 200, Min: 1, Max: 1_000_000, rule: func(o *Options) *Rule { return &o.UpgradesPerAddress },
		Kind: PerSecond, Code: "too_many_upgrades_per_address", Message: "this address opens more than $limit connections a second, which is its limit: try again"},
	{Name: Upgrades, Default: 2_000, Min: 1, Max: 1_000_000, rule: func(o *Options) *Rule { return &o.Upgrades },
		Kind: PerSecond, Code: "overloaded", Message: "too many connections are being opened: try again"},
	{Name: Handshakes, Default: 4_096, Min: 1, Max: 1_000_000, rule: func(o *Options) *Rule { return &o.Handshakes },
		Kind: Concurrent, Code: "overloaded", Message: "too many logins are under way: try again"},
	{Name: Connections, Default: 0, Min: 0, Max: 1_000_000, rule: func(o *Options) *Rule { return &o.Connections },
		Kind: Concurrent, Code: "overloaded", Message: "this server has all its connection slots in use: try again"},
}
