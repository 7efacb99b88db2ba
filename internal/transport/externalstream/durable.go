package externalstream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const (
	// ackWait is how long a successor waits for the messages that a lost node had received.
	ackWait = 4 * time.Second
	// maxUnacknowledged bounds the messages in memory.
	maxUnacknowledged = 2048
)

// openDurable returns the durable consumer. It creates a missing one, and never changes one that exists.
func openDurable(ctx context.Context, stream jetstream.Stream, opts Options) (jetstream.Consumer, error) {
	durable, err := stream.Consumer(ctx, opts.Consumer)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		durable, err = stream.CreateConsumer(ctx, durableConfig(stream.CachedInfo().Config, opts))
	}
	if err == nil {
		err = checkDurable(durable.CachedInfo().Config, opts.Prefix.Subjects())
	}
	if err != nil {
		return nil, fmt.Errorf("consumer %s: %w", opts.Consumer, err)
	}
	return durable, nil
}

func durableConfig(stream jetstream.StreamConfig, opts Options) jetstream.ConsumerConfig {
	config := jetstream.ConsumerConfig{
		Durable:       opts.Consumer,
		Description:   "Statuswire stores these statuses",
		FilterSubject: opts.Prefix.Subjects(),
		AckPolicy:     jetstream.AckAllPolicy,
		AckWait:       ackWait,
		MaxAckPending: maxUnacknowledged,
	}
	if stream.Retention == jetstream.WorkQueuePolicy { // it allows no other
		config.AckPolicy = jetstream.AckExplicitPolicy
	}
	if limit := stream.ConsumerLimits.MaxAckPending; limit > 0 {
		config.MaxAckPending = min(limit, maxUnacknowledged)
	}
	return config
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
