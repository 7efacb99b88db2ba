package natsconf

import "github.com/nats-io/nats-server/v2/server"

// unlimitedFileStore is an effectively unlimited max_file_store; each stream has its own limit.
// By default nats-server 2.15.2 uses three quarters of the free disk space, and fails to start
// if the streams' limits exceed that, however little they hold.
const unlimitedFileStore = 1 << 60

func setFileStoreDefault(o *server.Options) {
	if o.JetStreamMaxStore <= 0 {
		o.JetStreamMaxStore = unlimitedFileStore
	}
}

// checkFileStore requires max_file_store to cover the sum of the streams' limits, which the
// server reserves.
func (c *checker) checkFileStore() {
	const gb = 1 << 30
	if need := c.opts.StreamBytes; c.server.JetStream && c.server.JetStreamMaxStore < need {
		c.errorf(keyPath("jetstream", "max_file_store"), "max_file_store must be %dGB or more, or unset: the streams can grow to that size, which includes retention.max_bytes from statuswire.conf", (need+gb-1)/gb)
	}
}
