package kv_test

import (
	"context"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestSlowCreateDoesNotConflictWithItself(t *testing.T) {
	t.Parallel()
	late := enginetest.NewLateReplies("$KV.directory.")
	nc, err := enginetest.StartAll(t, []engine.Options{enginetest.Options(t)})[0].Connect(natsconf.ComponentDirectory, late.Use)
	testkit.Must(t, err)
	defer nc.Close()
	d := kv.New(nc, kv.Options{WriteTimeout: testkit.WaitLimit})
	testkit.Must(t, d.Start(t.Context()))
	defer func() { testkit.Must(t, d.Stop(context.Background())) }()
	if err := d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}); err != nil || late.Publishes() < 2 {
		t.Errorf("after %d tries: %v", late.Publishes(), err)
	}
}
