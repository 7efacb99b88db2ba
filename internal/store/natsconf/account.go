package natsconf

// Account names of nats.conf.
const (
	AccountStatus    = "STATUS"      // services and browsers, and who serves them
	AccountLimited   = "LIMITED"     // services whose ids of conversations are limited; there need not be one
	AccountState     = "STATE"       // what the server keeps for itself: no client is in it
	AccountOperators = "OPS"         // operators: without JetStream, with what the others export to it
	AccountViewers   = "OPS_VIEWERS" // viewer keys: derived from OPS, see addViewers
	AccountAuth      = "AUTH"        // the auth callout
	AccountSystem    = "SYS"         // the server's own events and reports: no client is in it
)
