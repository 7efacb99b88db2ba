package externalstream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	// ackWait is how long a successor waits for the messages that a lost node had received.
	ackWait = 4 * time.Second
	// maxUnacknowledged bounds the messages in memory.
	maxUnacknowledged = 2048
	// longOutage is how long a stream should keep its messages, at least.
	longOutage = 24 * time.Hour

	description = "Statuswire stores these statuses"
)

// openDurable returns the durable consumer's state. It creates a missing one, and never changes one
// that exists. firstUnread may return 0.
func openDurable(ctx context.Context, stream jetstream.Stream, opts Options, firstUnread func(context.Context) uint64) (*jetstream.ConsumerInfo, error) {
	limited, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	durable, err := stream.Consumer(limited, opts.Consumer)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		durable, err = createDurable(ctx, stream, durableConfig(stream.CachedInfo().Config, opts, firstUnread(ctx)))
	}
	if err == nil {
		err = checkDurable(durable.CachedInfo().Config, opts.Prefix.Subjects())
	}
	if err != nil {
		return nil, fmt.Errorf("consumer %s: %w", opts.Consumer, err)
	}
	return durable.CachedInfo(), nil
}

// createDurable tries smaller limits on pending acknowledgements, because no API tells a server's own.
func createDurable(ctx context.Context, stream jetstream.Stream, config jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	for {
		limited, cancel := context.WithTimeout(ctx, apiTimeout)
		durable, err := stream.CreateConsumer(limited, config)
		cancel()
		refusal, _ := errors.AsType[*jetstream.APIError](err)
		if refusal == nil || refusal.ErrorCode != jetstream.ErrorCode(server.JSConsumerMaxPendingAckExcessErrF) || config.MaxAckPending == 1 {
			return durable, err
		}
		config.MaxAckPending = min(config.MaxAckPending/2, server.JsDefaultMaxAckPending)
	}
}

func durableConfig(stream jetstream.StreamConfig, opts Options, firstUnread uint64) jetstream.ConsumerConfig {
	config := jetstream.ConsumerConfig{
		Durable:       opts.Consumer,
		Description:   description,
		FilterSubject: opts.Prefix.Subjects(),
		AckPolicy:     jetstream.AckAllPolicy,
		AckWait:       ackWait,
		MaxAckPending: within(maxUnacknowledged, stream.ConsumerLimits.MaxAckPending),
	}
	switch {
	case stream.Retention != jetstream.LimitsPolicy: // it keeps only what is not acknowledged
		config.AckPolicy = jetstream.AckExplicitPolicy
	case firstUnread > 0:
		config.DeliverPolicy = jetstream.DeliverByStartSequencePolicy
		config.OptStartSeq = firstUnread
	}
	return config
}

// hasChosenStart reports whether an operator has made the consumer skip messages.
func hasChosenStart(config jetstream.ConsumerConfig) bool {
	return config.DeliverPolicy != jetstream.DeliverAllPolicy && config.Description != description
}

// limitsThatLose lists the settings by which their server can remove unread messages, or the consumer.
func limitsThatLose(stream jetstream.StreamConfig, consumer jetstream.ConsumerConfig) string {
	discardsOld := stream.Discard == jetstream.DiscardOld
	var limits []string
	for _, limit := range []struct {
		canLose bool
		name    string
		value   any
	}{
		{consumer.InactiveThreshold > 0, "inactive_threshold", consumer.InactiveThreshold},
		{stream.MaxAge > 0 && stream.MaxAge < longOutage, "max_age", stream.MaxAge},
		{stream.MaxMsgs > 0 && discardsOld, "max_msgs", stream.MaxMsgs},
		{stream.MaxBytes > 0 && discardsOld, "max_bytes", stream.MaxBytes},
		{stream.MaxMsgsPerSubject > 0 && !stream.DiscardNewPerSubject, "max_msgs_per_subject", stream.MaxMsgsPerSubject},
		{stream.Storage == jetstream.MemoryStorage, "storage", "memory"},
	} {
		if limit.canLose {
			limits = append(limits, fmt.Sprint(limit.name, ": ", limit.value))
		}
	}
	return strings.Join(limits, ", ")
}

// checkDurable rejects a consumer that could lose messages, or belongs to another application.
func checkDurable(config jetstream.ConsumerConfig, subjects string) error {
	var need string
	switch {
	case config.FilterSubject != subjects && !slices.Equal(config.FilterSubjects, []string{subjects}):
		need = "the filter " + subjects
	case config.AckPolicy == jetstream.AckNonePolicy:
		need = "the acknowledgement policy all or explicit"
	case config.MaxDeliver > 0 || len(config.BackOff) > 0:
		need = "unlimited deliveries without a backoff"
	case config.MaxAckPending <= 0:
		need = "a limit on pending acknowledgements"
	case config.HeadersOnly:
		need = "whole messages, not only their headers"
	default:
		return nil
	}
	return fmt.Errorf("it must have %s: change it, or set external_nats.consumer to a new name", need)
}
