package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/statuswire/statuswire/status"
)

func (to emitter) nodes(s NodeStats) {
	if s.Self == "" {
		return
	}
	nodeUp := to.gauge("statuswire_node_up", "1 if the node was seen in the last seconds, else 0; absent without a cluster, and a minute after an edge is lost.", "node", "self")
	nodeUp.set(1, s.Self, "true")
	for name, up := range s.Others {
		nodeUp.set(boolToFloat(up), name, "false")
	}
}

func (to emitter) directory(s DirectoryStats) {
	to.gauge("statuswire_directory_up", "1 if the directory backend responds, else 0; absent with the built-in directory.").set(boolToFloat(!s.Down))
	requests := to.counter("statuswire_directory_questions_total", "Directory backend requests, by result: answered or failed.", "result")
	requests.set(float64(s.Answered), "answered")
	requests.set(float64(s.Failed), "failed")
}

func (to emitter) gateway(s GatewayStats) {
	to.gauge("statuswire_credentials", "Tokens with a cached grant.").set(float64(s.Credentials))
	to.gauge("statuswire_idle_grants", "Grants cached for reconnecting clients.").set(float64(s.IdleGrants))
	to.gauge("statuswire_idle_grant_bytes", "Memory used by idle grants.").set(float64(s.IdleBytes))
	to.counter("statuswire_links_opened_total", "Auth callout connections opened for login decisions.").set(float64(s.Links))
	to.gauge("statuswire_links", "Open auth callout connections.").set(float64(s.LinksKept))
	to.counter("statuswire_slow_closes_total", "Connections closed for reading too slowly.").set(float64(s.SlowCloses))
	to.counter("statuswire_shed_total", "Low-priority statuses dropped for slow clients.").set(float64(s.Shed))
	to.gauge("statuswire_queued_bytes", "Bytes queued for slow clients.").set(float64(s.Sheltered))
	to.counter("statuswire_resumed_subscriptions_total", "Subscriptions resumed from an earlier connection's position.").set(float64(s.Resumed))
	to.gauge("statuswire_http_connections", "Open HTTP connections, including WebSockets.").set(float64(s.HTTPConnections))
	to.gauge("statuswire_http_connections_limit", "Maximum HTTP connections; further clients are told to retry.").set(float64(s.HTTPConnectionsLimit))
	to.counter("statuswire_http_waits_total", "HTTP connections and requests delayed because their address exceeded five times limits.upgrades_per_address.").set(float64(s.HTTPWaits))
}

func (to emitter) fanout(s FanoutStats) {
	to.gauge("statuswire_fanout_topics", "Upstream subscriptions, one per subject in current or recent use.").set(float64(s.Topics))
	to.gauge("statuswire_fanout_subscriptions", "NATS subscriptions of the fan-out connection.").set(float64(s.Upstream))
	to.gauge("statuswire_fanout_subscriptions_limit", "Limit on fan-out subscriptions (max_subscriptions in nats.conf); 0 means unlimited.").set(float64(s.Limit))
	to.counter("statuswire_fanout_doubles_total", "Duplicate statuses dropped.").set(float64(s.Doubles))
	to.gauge("statuswire_fanout_catching_up", "Subscriptions that are replaying missed statuses.").set(float64(s.CatchingUp))
	to.counter("statuswire_fanout_mended_total", "Statuses fetched from the stream to fill sequence gaps.").set(float64(s.Mended))
	to.counter("statuswire_fanout_replayed_total", "Statuses replayed from the stream to resumed subscriptions.").set(float64(s.Replayed))
	to.counter("statuswire_fanout_holes_failed_total", "Failed gap recoveries and replays; their subscriptions were closed.").set(float64(s.Failed))
	to.gauge("statuswire_fanout_topics_kept", "Idle upstream subscriptions kept for reconnecting clients.").set(float64(s.Kept))
	to.gauge("statuswire_tail_statuses", "Statuses in the replay cache.").set(float64(s.TailStatuses))
	to.gauge("statuswire_tail_bytes", "Memory used by the replay cache, at most resume.tail.").set(float64(s.TailBytes))
	caughtUp := to.counter("statuswire_caught_up_subscriptions_total", "Subscriptions that caught up after reconnecting, by source: memory or stream.", "from")
	caughtUp.set(float64(s.Hits), "memory")
	caughtUp.set(float64(s.Misses), "stream")
	to.counter("statuswire_tail_replayed_total", "Statuses replayed from the replay cache.").set(float64(s.Recalled))
}

func (to emitter) callout(s CalloutStats) {
	decisions := to.counter("statuswire_callout_verdicts_total", "Login decisions, by verdict.", "verdict")
	decisions.set(float64(s.Granted), "granted")
	for cause, n := range s.Denied {
		decisions.set(float64(n), cause)
	}
	to.counter("statuswire_callout_foreign_total", "Ignored login requests from other nodes.").set(float64(s.Foreign))
	to.gauge("statuswire_callout_queued", "Login requests waiting for a worker.").set(float64(s.Queued))
}

// intake also emits results that have not occurred yet, because rate() needs an initial
// zero to see the first increment.
func (to emitter) intake(s IntakeStats) {
	to.counter("statuswire_submissions_total", "Statuses published by services, accepted or not.").set(float64(s.Received))
	to.counter("statuswire_publishes_repeated_total", "Times that a status without a reply subject was sent to the stream again, because it was not confirmed.").set(float64(s.Repeated))
	publishes := to.counter("statuswire_publishes_total", "Statuses published by services, by result.", "result")
	publishes.set(float64(s.Forwarded), "forwarded")
	publishes.set(float64(s.Dropped), "dropped")
	for _, e := range status.Errors() {
		n, seen := s.Refused[e.Name]
		if seen || e.Error.ErrCode <= status.ErrOverloaded.ErrCode {
			publishes.set(float64(n), e.Name)
		}
	}
	to.counter("statuswire_publishes_unanswered_total", "Rejected statuses that had no reply subject.").set(float64(s.Unanswered))
	to.gauge("statuswire_publishes_waiting", "Statuses from NATS publishers that wait for storage or delivery to catch up.").set(float64(s.Waiting))
	to.counter("statuswire_overload_seconds_total", "Time during which publishers were delayed by over 0.5 s or rejected.").set(s.Overloaded.Seconds())
}

func (to emitter) edge(endpoints map[string]EndpointStats) {
	duration := prometheus.NewDesc("statuswire_request_duration_seconds", "Time from request to reply, by endpoint.", []string{"endpoint"}, nil)
	requests := to.counter("statuswire_requests_total", "Client and operator requests, by endpoint and result.", "endpoint", "result")
	for name, s := range endpoints {
		requests.set(float64(s.Answered), name, "answered")
		requests.set(float64(s.Refused), name, "refused")
		to <- prometheus.MustNewConstSummary(duration, s.Answered+s.Refused, s.DurationTotal.Seconds(), nil, name)
	}
}

func (to emitter) audit(s AuditStats) {
	to.counter("statuswire_audit_events_total", "Security events received, excluding administrative actions.").set(float64(s.Recorded))
	to.counter("statuswire_audit_events_lost_total", "Security events not written before shutdown.").set(float64(s.Lost))
	to.counter("statuswire_audit_events_overflowed_total", "Security events only counted in overflow records.").set(float64(s.Overflowed))
	to.counter("statuswire_audit_records_total", "Records stored in AUDIT; each covers one or more events.").set(float64(s.Records))
	to.counter("statuswire_audit_retries_total", "Retried writes to AUDIT.").set(float64(s.Retries))
	to.gauge("statuswire_audit_open_records", "Records waiting for more events or for AUDIT.").set(float64(s.Open))
	to.counter("statuswire_audit_admin_acts_total", "Administrative actions, kicks and revocations received.").set(float64(s.Acts.Recorded))
	to.counter("statuswire_audit_admin_records_total", "Records stored in AUDIT_ADMIN.").set(float64(s.Acts.Written))
	to.counter("statuswire_audit_admin_lost_total", "Administrative actions only logged, because the queue was full or shutdown timed out.").set(float64(s.Acts.Lost))
	to.counter("statuswire_audit_admin_retries_total", "Retried writes to AUDIT_ADMIN.").set(float64(s.Acts.Retries))
	to.gauge("statuswire_audit_admin_waiting", "Records queued for AUDIT_ADMIN.").set(float64(s.Acts.Waiting))
}

func (to emitter) checkpoints(s CheckpointStats) {
	count := to.gauge("statuswire_marks", "Resumable connections with checkpoints, open or recently closed.", "state")
	count.set(float64(s.Keys-s.Away), "open")
	count.set(float64(s.Away), "ended")
	to.gauge("statuswire_marks_bytes", "Estimated memory used by checkpoints.").set(float64(s.Bytes))
	to.counter("statuswire_marks_forgotten_total", "Closed connections whose checkpoints were evicted early for lack of capacity. "+
		"A `?history=` connection counts only in the two minutes after it closes.").set(float64(s.Forgotten))
	to.counter("statuswire_marks_refused_total", "Connections and subscriptions not resumable for lack of capacity.").set(float64(s.Refused))
	to.counter("statuswire_marks_written_total", "Checkpoint records stored in MARKS, each for one connection.").set(float64(s.Written))
	to.counter("statuswire_marks_written_bytes_total", "Bytes of checkpoint messages stored in MARKS.").set(float64(s.WrittenBytes))
	to.counter("statuswire_marks_write_failures_total", "Unacknowledged writes to MARKS; their records are retried.").set(float64(s.WriteFailures))
}

func (to emitter) storage(s StorageStats) {
	for name, healthy := range s.Healthy {
		to.gauge("statuswire_nats_stream_healthy", "1 if the stream accepts writes, else 0.", "stream").set(boolToFloat(healthy), name)
	}
	to.counter("statuswire_nats_restarts_total", "Attempted restarts of the embedded NATS server after storage failures.").set(float64(s.Restarts))
}

func (to emitter) server(s ServerStats) {
	to.gauge("statuswire_nats_connections", "Open NATS connections, including internal ones; clients have one only with links: keep, or during an external auth callout.").set(float64(s.Connections))
	to.counter("statuswire_nats_connections_opened_total", "NATS connections opened.").set(float64(s.TotalConnections))
	to.gauge("statuswire_nats_subscriptions", "Subscriptions in the NATS server.").set(float64(s.Subscriptions))
	natsMessages := to.counter("statuswire_nats_messages_total", "Messages to (in) and from (out) the NATS server.", "direction")
	natsMessages.set(float64(s.InMsgs), "in")
	natsMessages.set(float64(s.OutMsgs), "out")
	natsBytes := to.counter("statuswire_nats_bytes_total", "Payload bytes to (in) and from (out) the NATS server.", "direction")
	natsBytes.set(float64(s.InBytes), "in")
	natsBytes.set(float64(s.OutBytes), "out")
	to.counter("statuswire_nats_slow_consumers_total", "Slow consumers detected by the NATS server.").set(float64(s.SlowConsumers))
	to.gauge("statuswire_nats_memory_bytes", "Process memory as reported by the NATS server.").set(float64(s.MemoryBytes))
	to.gauge("statuswire_nats_jetstream_storage_bytes", "Disk space used by all streams.").set(float64(s.StoreBytes))
	to.gauge("statuswire_nats_jetstream_memory_bytes", "Memory used by all streams.").set(float64(s.StoreMemoryBytes))
	to.counter("statuswire_nats_jetstream_api_requests_total", "JetStream API requests.").set(float64(s.APIRequests))
	to.counter("statuswire_nats_jetstream_api_errors_total", "Failed JetStream API requests.").set(float64(s.APIErrors))
	for _, st := range s.Streams {
		to.gauge("statuswire_nats_stream_messages", "Messages in the stream.", "stream").set(float64(st.Messages), st.Name)
		to.gauge("statuswire_nats_stream_bytes", "Bytes in the stream.", "stream").set(float64(st.Bytes), st.Name)
		to.gauge("statuswire_nats_stream_bytes_limit", "Size above which the stream drops its oldest messages; 0 means unlimited.", "stream").set(float64(st.MaxBytes), st.Name)
		to.gauge("statuswire_nats_stream_max_age_seconds", "Age at which the stream drops a message; 0 means unlimited.", "stream").set(st.MaxAge.Seconds(), st.Name)
		to.gauge("statuswire_nats_stream_oldest_age_seconds", "Age of the oldest message in the stream; 0 if it is empty.", "stream").set(st.OldestAge.Seconds(), st.Name)
		to.gauge("statuswire_nats_stream_subjects", "Subjects with at least one message in the stream.", "stream").set(float64(st.Subjects), st.Name)
		to.counter("statuswire_nats_stream_stored_total", "Messages ever stored in the stream (its last sequence).", "stream").set(float64(st.LastSequence), st.Name)
	}
}
