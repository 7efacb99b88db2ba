package app

import (
	"context"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/transport/publishapi"
	"github.com/statuswire/statuswire/status"
)

// startPublishAPI creates the handler for publishing over HTTP, and for batches.
func (a *App) startPublishAPI(context.Context) error {
	reads, err := a.connect(natsconf.ComponentEdge)
	if err != nil {
		return err
	}
	reader := a.newHistoryReader(reads)
	reader.UseSeenSequence(a.fanout.Newest)
	a.publishAPI = publishapi.New(a.bearer, a.intake.Local(), publishHistory{reader}, publishapi.Options{
		OnSequence:     a.engine.SawSequence,
		Permits:        a.publishPermissions(),
		CheckRun:       a.runs.Check,
		UsesAttempts:   a.runs.UsesAttempts,
		Generation:     a.directory.Generation,
		Rejections:     &a.rejections,
		AwaitKeys:      a.awaitKeys,
		KeptPerSubject: a.engine.Retention().MaxPerSubject,
	})
	return nil
}

// publishPermissions returns a check for the publish permissions that nats.conf gives service
// keys. nats-server enforces them only for its own clients, not for HTTP requests.
func (a *App) publishPermissions() func(keyring.Key, status.ConversationID, status.Category) bool {
	templates := map[string]jwt.Permission{}
	for _, name := range []string{string(keyring.RoleService), keyring.PatternLimited} {
		if _, p, err := a.engine.Pattern(name); err == nil { // without a template, nothing is allowed
			templates[name] = p.Pub
		}
	}
	prefix := strings.TrimSuffix(status.SubmitSubjects(a.engine.Node()), ">")
	return func(key keyring.Key, c status.ConversationID, category status.Category) bool {
		subject := prefix + string(c) + "." + string(category)
		if key.Pattern() == keyring.PatternLimited {
			subject += "." + status.Letters(string(c))
		}
		matches := func(pattern string) bool { return natsproto.Matches(pattern, subject) }
		p := templates[key.Pattern()]
		return slices.ContainsFunc(p.Allow, matches) && !slices.ContainsFunc(p.Deny, matches)
	}
}

// publishHistory implements publishapi.History.
type publishHistory struct{ *history.Reader }

// sampledSequences is how far Sample reads back from a conversation's newest status.
const sampledSequences = 32

func (h publishHistory) Sample(ctx context.Context, c status.ConversationID, visit func(publishapi.Stored)) error {
	snapshot, err := h.Snapshot(ctx, c)
	if err != nil || len(snapshot.Messages) == 0 {
		return err
	}
	visitAll(snapshot.Messages, visit)
	newest := snapshot.Messages[len(snapshot.Messages)-1].Sequence
	return h.read(ctx, history.Query{Conversation: c, Place: streampos.Position{After: newest - min(newest, sampledSequences)}}, visit)
}

func (h publishHistory) Newest(ctx context.Context, c status.ConversationID, n int, visit func(publishapi.Stored)) error {
	return h.read(ctx, history.Query{Conversation: c, Last: n}, visit)
}

func (h publishHistory) read(ctx context.Context, q history.Query, visit func(publishapi.Stored)) error {
	for replay := h.Replay(q); ; {
		batch, err := replay.Next(ctx, history.MaxBatch)
		visitAll(batch.Messages, visit)
		if err != nil || batch.Done {
			return err
		}
	}
}

func visitAll(messages []history.Message, visit func(publishapi.Stored)) {
	for _, m := range messages {
		visit(publishapi.Stored{Sequence: m.Sequence, Header: m.Header.Map()})
	}
}
