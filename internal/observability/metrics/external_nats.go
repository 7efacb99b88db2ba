package metrics

import "time"

// ExternalNATSStats describes this node's connection to the external NATS.
type ExternalNATSStats struct {
	Connected, Active bool
	Received, Dropped uint64
	StreamLag         time.Duration

	WaitingConversations int
}

func (to emitter) externalNATS(s ExternalNATSStats) {
	to.gauge("statuswire_external_nats_connected", "1 while this node is connected to the external NATS.").set(boolToFloat(s.Connected))
	to.gauge("statuswire_external_nats_active", "1 while this node receives statuses from the external NATS. The sum over all nodes should be 1.").set(boolToFloat(s.Active))
	to.counter("statuswire_external_nats_received_total", "Statuses and run requests from the external NATS.").set(float64(s.Received))
	to.counter("statuswire_external_nats_dropped_total", "Messages from the external NATS that were neither passed on nor answered. The log has the cause.").set(float64(s.Dropped))
	to.gauge("statuswire_external_nats_stream_lag_seconds", "How long the next message has waited in the stream of the external NATS, on the node that reads it.").set(s.StreamLag.Seconds())
	to.gauge("statuswire_external_nats_stream_waiting_conversations", "Conversations whose messages in the stream of the external NATS wait for the directory, on the node that reads it.").set(float64(s.WaitingConversations))
}
