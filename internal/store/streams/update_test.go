package streams_test

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/streams"
)

func TestUpdateSendsOldReplicasOnlyAfterRejection(t *testing.T) {
	noReply := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	noLeader := func(context.Context) error {
		return &jetstream.APIError{Code: http.StatusServiceUnavailable, ErrorCode: 10008}
	}
	tooFewNodes := func(context.Context) error {
		return &jetstream.APIError{Code: http.StatusBadRequest, ErrorCode: 10005}
	}
	for _, c := range []struct {
		name  string
		reply func(context.Context) error // to a request for three replicas
		want  []int
	}{
		{"no reply", noReply, []int{3}},
		{"no leader", noLeader, []int{3}},
		{"too few nodes", tooFewNodes, []int{3, 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var requested []int
				put := func(ctx context.Context, replicas int) error {
					requested = append(requested, replicas)
					if replicas == 3 {
						return c.reply(ctx)
					}
					return nil
				}
				provisioner := &streams.Provisioner{Clustered: true, Replicas: 3, Logger: slog.New(slog.DiscardHandler)}
				if !streams.Update(provisioner, t.Context(), jetstream.StreamConfig{Replicas: 1}, put) {
					t.Error("the update will not be retried")
				}
				if got := slices.Compact(requested); !slices.Equal(got, c.want) {
					t.Errorf("requested %v replicas, want %v", got, c.want)
				}
			})
		})
	}
}
