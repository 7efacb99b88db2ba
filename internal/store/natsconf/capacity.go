package natsconf

import "github.com/nats-io/nats-server/v2/server"

// anyRoom is a max_file_store that bounds nothing. Where the file says none nats-server
// takes three quarters of what is free on the disk (2.15.2), and does not start on streams
// that may grow beyond that, however small they are. Each stream has a limit of its own.
const unlimitedFileStore = 1 << 60

func setFileStoreDefault(o *server.Options) {
	if o.JetStreamMaxStore <= 0 {
		o.JetStreamMaxStore = unlimitedFileStore
	}
}

// checkRoom wants a max_file_store for all that the streams may hold: the server reserves it.
func (c *checker) checkFileStore() {
	const gb = 1 << 30
	if need := c.opts.StreamBytes; c.server.JetStream && c.server.JetStreamMaxStore < need {
		c.errorf(keyPath("jetstream", "max_file_store"), "max_file_store must be %dGB or more, or unset: the streams can grow to that size, which includes retention.max_bytes from statuswire.conf", (need+gb-1)/gb)
	}
}
