package keys

// ServiceInbox is the inbox prefix in the nats CLI context of the built-in service key. The key may
// publish there, but not to the rest of _INBOX, where it could forge replies to services.
const ServiceInbox = "_INBOX.cli"

// IsContextInbox reports whether subject is the permission that lets a built-in key publish to the
// inbox of its nats CLI context.
func IsContextInbox(subject string) bool {
	return subject == ServiceInbox+".>" || subject == "_INBOX_operator.>" || subject == "_INBOX_system.>"
}
