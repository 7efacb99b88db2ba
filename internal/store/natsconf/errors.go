package natsconf

import "github.com/statuswire/statuswire/internal/platform/conffile"

// Error is one fault in nats.conf.
type Error = conffile.Error
