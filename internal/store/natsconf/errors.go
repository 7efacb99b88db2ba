package natsconf

import "github.com/statuswire/statuswire/internal/platform/conffile"

// Error is one error in nats.conf.
type Error = conffile.Error
