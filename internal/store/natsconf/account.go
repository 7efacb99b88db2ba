package natsconf

// Account names of nats.conf.
const (
	AccountStatus    = "STATUS"      // services, clients and the components that serve them
	AccountLimited   = "LIMITED"     // services limited to some conversations; optional
	AccountState     = "STATE"       // internal data; has no clients
	AccountOperators = "OPS"         // operators; no JetStream, only imports from other accounts
	AccountViewers   = "OPS_VIEWERS" // viewer keys: derived from OPS, see addViewers
	AccountAuth      = "AUTH"        // the auth callout
	AccountSystem    = "SYS"         // the server's own events and reports; has no clients
)
