package metrics

// figures are all that is pulled. newFigures names them.
type figures struct {
	credentials, idleGrants, idleBytes, linksOpened, linksOpen, slowCloses, shed, queuedBytes, resumed figure

	httpConns, httpConnsLimit, httpWaits figure

	topics, upstream, upstreamLimit, catchingUp, doubles, mended, replayed, unmended figure
	keptTopics, tailStatuses, tailBytes, caughtUp, recalled                          figure

	verdicts, foreign, calloutQueued figure

	submissions, publishes, unanswered figure

	requests, requestDuration figure

	auditEvents, auditLost, auditOverflowed, auditRecords, auditRetries, auditOpen figure
	actEvents, actRecords, actsLost, actRetries, actsWaiting                       figure

	marksKept, markBytes, marksForgotten, marksRefused, marksWritten, markBytesWritten, markFailures figure

	runsOpen, runBytes, runsStarted, runsEnded figure
	runBytesLimit, runsRefused, runsEvicted    figure
	streamMaxBytes, streamMaxAge, streamAge    figure

	logOmitted figure

	certificateEnd figure

	nodeUp figure

	directoryUp, directoryQuestions, directoryPolling figure

	natsUp, natsConnections, natsConnected, natsSubscriptions, natsMessages, natsBytes figure
	natsSlowConsumers, natsMemory, storeBytes, storeMemory, apiRequests, apiErrors     figure
	streamMessages, streamBytes, streamSubjects, streamStored                          figure
	streamHealthy, natsRestarts                                                        figure
}

func (f *figures) all() []figure {
	return []figure{
		f.credentials, f.idleGrants, f.idleBytes, f.linksOpened, f.linksOpen, f.slowCloses, f.shed, f.queuedBytes, f.resumed,
		f.httpConns, f.httpConnsLimit, f.httpWaits,
		f.topics, f.upstream, f.upstreamLimit, f.catchingUp, f.doubles, f.mended, f.replayed, f.unmended,
		f.keptTopics, f.tailStatuses, f.tailBytes, f.caughtUp, f.recalled,
		f.verdicts, f.foreign, f.calloutQueued,
		f.submissions, f.publishes, f.unanswered,
		f.requests, f.requestDuration,
		f.auditEvents, f.auditLost, f.auditOverflowed, f.auditRecords, f.auditRetries, f.auditOpen,
		f.actEvents, f.actRecords, f.actsLost, f.actRetries, f.actsWaiting,
		f.marksKept, f.markBytes, f.marksForgotten, f.marksRefused, f.marksWritten, f.markBytesWritten, f.markFailures,
		f.runsOpen, f.runBytes, f.runsStarted, f.runsEnded, f.runBytesLimit, f.runsRefused, f.runsEvicted,
		f.logOmitted,
		f.certificateEnd, f.nodeUp,
		f.directoryUp, f.directoryQuestions, f.directoryPolling,
		f.natsUp, f.natsConnections, f.natsConnected, f.natsSubscriptions, f.natsMessages, f.natsBytes,
		f.natsSlowConsumers, f.natsMemory, f.storeBytes, f.storeMemory, f.apiRequests, f.apiErrors,
		f.streamMessages, f.streamBytes, f.streamSubjects, f.streamStored, f.streamMaxBytes, f.streamMaxAge, f.streamAge,
		f.streamHealthy, f.natsRestarts,
	}
}

func newFigures() figures {
	return figures{
		credentials: gauge("statuswire_credentials", "Tokens with a cached grant."),
		idleGrants:  gauge("statuswire_idle_grants", "Grants cached for reconnecting clients."),
		idleBytes:   gauge("statuswire_idle_grant_bytes", "Memory used by idle grants."),
		linksOpened: counter("statuswire_links_opened_total", "Auth callout connections opened for login decisions."),
		linksOpen:   gauge("statuswire_links", "Open auth callout connections."),
		shed:        counter("statuswire_shed_total", "Low-priority statuses dropped for slow clients."),
		slowCloses:  counter("statuswire_slow_closes_total", "Connections closed for reading too slowly."),
		queuedBytes: gauge("statuswire_queued_bytes", "Bytes queued for slow clients."),
		resumed:     counter("statuswire_resumed_subscriptions_total", "Subscriptions resumed from an earlier connection's position."),

		httpConns:      gauge("statuswire_http_connections", "Open HTTP connections, including WebSockets."),
		httpConnsLimit: gauge("statuswire_http_connections_limit", "Maximum HTTP connections; further clients are told to retry."),
		httpWaits:      counter("statuswire_http_waits_total", "HTTP connections and requests delayed because their address exceeded five times limits.upgrades_per_address."),

		upstream:      gauge("statuswire_fanout_subscriptions", "NATS subscriptions of the fan-out connection."),
		upstreamLimit: gauge("statuswire_fanout_subscriptions_limit", "Limit on fan-out subscriptions (max_subscriptions in nats.conf); 0 means unlimited."),
		topics:        gauge("statuswire_fanout_topics", "Upstream subscriptions, one per subject in current or recent use."),
		catchingUp:    gauge("statuswire_fanout_catching_up", "Subscriptions that are replaying missed statuses."),
		doubles:       counter("statuswire_fanout_doubles_total", "Duplicate statuses dropped."),
		mended:        counter("statuswire_fanout_mended_total", "Statuses fetched from the stream to fill sequence gaps."),
		replayed:      counter("statuswire_fanout_replayed_total", "Statuses replayed from the stream to resumed subscriptions."),
		unmended:      counter("statuswire_fanout_holes_failed_total", "Failed gap recoveries and replays; their subscriptions were closed."),
		keptTopics:    gauge("statuswire_fanout_topics_kept", "Idle upstream subscriptions kept for reconnecting clients."),
		tailStatuses:  gauge("statuswire_tail_statuses", "Statuses in the replay cache."),
		tailBytes:     gauge("statuswire_tail_bytes", "Memory used by the replay cache, at most resume.tail."),
		caughtUp:      counter("statuswire_caught_up_subscriptions_total", "Subscriptions that caught up after reconnecting, by source: memory or stream.", "from"),
		recalled:      counter("statuswire_tail_replayed_total", "Statuses replayed from the replay cache."),

		verdicts:      counter("statuswire_callout_verdicts_total", "Login decisions, by verdict.", "verdict"),
		foreign:       counter("statuswire_callout_foreign_total", "Ignored login requests from other nodes."),
		calloutQueued: gauge("statuswire_callout_queued", "Login requests waiting for a worker."),

		submissions: counter("statuswire_submissions_total", "Statuses published by services, accepted or not."),
		publishes:   counter("statuswire_publishes_total", "Statuses published by services, by result.", "result"),
		unanswered:  counter("statuswire_publishes_unanswered_total", "Rejected statuses that had no reply subject."),

		requests:        counter("statuswire_requests_total", "Client and operator requests, by endpoint and result.", "endpoint", "result"),
		requestDuration: figure{desc: gauge("statuswire_request_duration_seconds", "Time from request to reply, by endpoint.", "endpoint").desc},

		auditEvents:     counter("statuswire_audit_events_total", "Security events received, excluding administrative actions."),
		auditLost:       counter("statuswire_audit_events_lost_total", "Security events not written before shutdown."),
		auditOverflowed: counter("statuswire_audit_events_overflowed_total", "Security events only counted in overflow records."),
		auditRecords:    counter("statuswire_audit_records_total", "Records stored in AUDIT; each covers one or more events."),
		auditRetries:    counter("statuswire_audit_retries_total", "Retried writes to AUDIT."),
		auditOpen:       gauge("statuswire_audit_open_records", "Records waiting for more events or for AUDIT."),

		actEvents:   counter("statuswire_audit_admin_acts_total", "Administrative actions, kicks and revocations received."),
		actRecords:  counter("statuswire_audit_admin_records_total", "Records stored in AUDIT_ADMIN."),
		actsLost:    counter("statuswire_audit_admin_lost_total", "Administrative actions only logged, because the queue was full or shutdown timed out."),
		actRetries:  counter("statuswire_audit_admin_retries_total", "Retried writes to AUDIT_ADMIN."),
		actsWaiting: gauge("statuswire_audit_admin_waiting", "Records queued for AUDIT_ADMIN."),

		marksKept:        gauge("statuswire_marks", "Resumable connections with checkpoints, open or recently closed.", "state"),
		markBytes:        gauge("statuswire_marks_bytes", "Estimated memory used by checkpoints."),
		marksForgotten:   counter("statuswire_marks_forgotten_total", "Closed connections whose checkpoints were evicted early for lack of capacity."),
		marksRefused:     counter("statuswire_marks_refused_total", "Connections and subscriptions not resumable for lack of capacity."),
		marksWritten:     counter("statuswire_marks_written_total", "Checkpoint records stored in MARKS, each for one connection."),
		markBytesWritten: counter("statuswire_marks_written_bytes_total", "Bytes of checkpoint messages stored in MARKS."),
		markFailures:     counter("statuswire_marks_write_failures_total", "Unacknowledged writes to MARKS; their records are retried."),

		runsOpen:      gauge("statuswire_runs_open", "Runs that are running or waiting; 0 except on the leader of STATUS."),
		runBytes:      gauge("statuswire_runs_bytes", "Size of all runs, at most runs.storage; 0 except on the leader of STATUS."),
		runBytesLimit: gauge("statuswire_runs_bytes_limit", "The setting runs.storage."),
		runsRefused:   counter("statuswire_runs_storage_refusals_total", "Starts, deltas and questions that were refused for lack of run storage."),
		runsEvicted:   counter("statuswire_runs_evicted_total", "Ended runs that were deleted early for lack of run storage."),
		runsStarted:   counter("statuswire_runs_started_total", "Started runs."),
		runsEnded:     counter("statuswire_runs_ended_total", "Ended runs, by final state.", "state"),

		logOmitted: counter("statuswire_log_lines_omitted_total", "Log lines suppressed by rate limiting."),

		directoryUp:        gauge("statuswire_directory_up", "1 if the directory backend responds, else 0; absent unless directory.kind is http."),
		directoryPolling:   gauge("statuswire_directory_polling", "1 while access is polled because PostgreSQL notifications fail or queries use a replica, else 0; absent without directory.listen."),
		directoryQuestions: counter("statuswire_directory_questions_total", "Directory backend requests, by result: answered or failed.", "result"),

		nodeUp:         gauge("statuswire_node_up", "1 if the node was seen in the last seconds, else 0; absent without a cluster.", "node", "self"),
		certificateEnd: gauge("statuswire_certificate_end_timestamp_seconds", "Expiry of the HTTP listener's certificate, in Unix seconds; absent without TLS."),

		natsUp:            gauge("statuswire_nats_up", "1 if the NATS server responded to the scrape, else 0."),
		natsConnections:   gauge("statuswire_nats_connections", "Open NATS connections, including internal ones; clients have one only with links: keep, or during an external auth callout."),
		natsConnected:     counter("statuswire_nats_connections_opened_total", "NATS connections opened."),
		natsSubscriptions: gauge("statuswire_nats_subscriptions", "Subscriptions in the NATS server."),
		natsMessages:      counter("statuswire_nats_messages_total", "Messages to (in) and from (out) the NATS server.", "direction"),
		natsBytes:         counter("statuswire_nats_bytes_total", "Payload bytes to (in) and from (out) the NATS server.", "direction"),
		natsSlowConsumers: counter("statuswire_nats_slow_consumers_total", "Slow consumers detected by the NATS server."),
		natsMemory:        gauge("statuswire_nats_memory_bytes", "Process memory as reported by the NATS server."),
		storeBytes:        gauge("statuswire_nats_jetstream_storage_bytes", "Disk space used by all streams."),
		storeMemory:       gauge("statuswire_nats_jetstream_memory_bytes", "Memory used by all streams."),
		apiRequests:       counter("statuswire_nats_jetstream_api_requests_total", "JetStream API requests."),
		apiErrors:         counter("statuswire_nats_jetstream_api_errors_total", "Failed JetStream API requests."),
		streamHealthy:     gauge("statuswire_nats_stream_healthy", "1 if the stream accepts writes, else 0.", "stream"),
		natsRestarts:      counter("statuswire_nats_restarts_total", "Attempted restarts of the embedded NATS server after storage failures."),
		streamMessages:    gauge("statuswire_nats_stream_messages", "Messages in the stream.", "stream"),
		streamBytes:       gauge("statuswire_nats_stream_bytes", "Bytes in the stream.", "stream"),
		streamMaxBytes:    gauge("statuswire_nats_stream_bytes_limit", "Size above which the stream drops its oldest messages; 0 means unlimited.", "stream"),
		streamMaxAge:      gauge("statuswire_nats_stream_max_age_seconds", "Age at which the stream drops a message; 0 means unlimited.", "stream"),
		streamAge:         gauge("statuswire_nats_stream_oldest_age_seconds", "Age of the oldest message in the stream; 0 if it is empty.", "stream"),
		streamSubjects:    gauge("statuswire_nats_stream_subjects", "Subjects with at least one message in the stream.", "stream"),
		streamStored:      counter("statuswire_nats_stream_stored_total", "Messages ever stored in the stream (its last sequence).", "stream"),
	}
}
