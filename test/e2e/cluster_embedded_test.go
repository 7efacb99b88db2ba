//go:build e2e

package e2e

import (
	"context"
	"io"
	"testing"

	root "github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// joinEmbedded starts a node in this process, and waits until it is ready.
func (c *cluster) joinEmbedded(t *testing.T, name, listen, natsConf string) *app.App {
	t.Helper()
	opts := app.Options{DataDir: t.TempDir(), NoPorts: true}
	opts.Engine.Listen, opts.Engine.Config = "127.0.0.1:0", c.nodeConfig(name, listen, natsConf)
	copyKeys(t, c.keysDir, opts.DataDir)
	node, err := app.New(opts)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, node.Stop(context.Background())) })
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	testkit.Must(t, node.Start(ctx))
	return node
}

func TestEmbeddedPublisherWorksInACluster(t *testing.T) {
	t.Parallel()
	c := &cluster{keysDir: t.TempDir(), routes: []string{freeAddress(t), freeAddress(t), freeAddress(t)}}
	_, err := keys.Load(c.keysDir)
	testkit.Must(t, err)
	other := c.join(t, "n1", c.routes[0])
	c.join(t, "n2", c.routes[1])
	dataNode := c.joinEmbedded(t, "n3", c.routes[2], string(root.DefaultNATSConfig()))
	c.awaitReady(t)
	edge := c.joinEmbedded(t, "e1", freeAddress(t), edgeConfig())

	ctx := t.Context()
	_, err = edge.Publisher().PutConversation(ctx, broadcaster.Conversation{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	c.awaitAccess(t, "c1")
	browser, alice := other.subscribe(t, "alice", "status.c1.info"), other.run(t, "token", "--user", "alice")

	for name, publisher := range map[string]*broadcaster.Publisher{"data-node": dataNode.Publisher(), "edge": edge.Publisher()} {
		_, err := publisher.Publish(ctx, "c1", status.Message{Category: "info", Text: name})
		testkit.Must(t, err)
		wantNext(t, name, browser, name)

		run, err := publisher.StartRun(ctx, "c1", name, broadcaster.RunOptions{})
		testkit.Must(t, err)
		_, err = io.WriteString(run.Part("answer"), "Half of it")
		testkit.Must(t, err)
		other.wantRunReply(t, alice, "POST runs/"+name+"/cancel", "{}", `"cancelled_by":"alice"`)
		testkit.Eventually(t, "the cancel reaches the worker on the "+name, func() bool { return run.Context().Err() != nil })
		testkit.Must(t, run.End(ctx, nil, context.Cause(run.Context())))
		state, err := publisher.GetRun(ctx, "c1", name)
		testkit.Must(t, err)
		if state.State != status.RunCancelled || state.Parts["answer"] != "Half of it" {
			t.Errorf("%s: the run is %s with the text %q", name, state.State, state.Parts)
		}
	}
}
