package engine

import (
	"cmp"
	"context"
	"net"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/powercut"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/status"
)

func (e *Engine) newPowerGuard() *powercut.Guard {
	f := e.storeDir()
	return powercut.New(powercut.Options{
		Stream: guardedStream{e}, DataDir: cmp.Or(f.DataDir, f.Dir), StoreDir: f.Dir, StreamDir: f.streamDir(f.Status, StreamStatus),
		Node: e.Node(), Clustered: e.Clustered(), SyncAlways: e.conf.Server.SyncAlways, Logger: e.logger,
		SyncsBeforeReply: e.SyncsBeforeReply(), Linked: e.Linked,
	})
}

// AnswerPowerCut registers the handler for other nodes' CheckPowerCut requests. Call it before
// p starts.
func (e *Engine) AnswerPowerCut(p *peers.Peers) { e.power.HandleRequests(p) }

// CheckPowerCut records this start in the status stream, and whether acknowledged writes may have been lost
// since the previous run. key signs the epoch. Call it once, after Start and before anything uses the stream.
func (e *Engine) CheckPowerCut(ctx context.Context, p *peers.Peers, key []byte) error {
	if !e.Stores() {
		return e.power.AwaitStart(ctx, p, key)
	}
	if !e.Clustered() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, e.opts.ReadyTimeout)
		defer cancel()
	}
	if err := e.power.Check(ctx, p, key); err != nil {
		return err
	}
	e.tasks.Go(func() { e.power.Run(e.tasks.Context()) })
	if e.Clustered() {
		e.tasks.Go(func() { e.power.KeepStamping(e.tasks.Context(), p) })
	}
	return nil
}

// RecordedLoss reports whether this process has found at a start that acknowledged writes may be lost.
func (e *Engine) RecordedLoss() bool { return e.power.RecordedLoss() }

// SawUnlistedEpoch takes a client's epoch that the list of starts lacks.
func (e *Engine) SawUnlistedEpoch(epoch string, starts *streampos.Starts) {
	e.power.ObserveUnlisted(epoch, starts)
}

// WatchForCopy calls onLoss when SawUnlistedEpoch has revealed that the data is an older copy.
func (e *Engine) WatchForCopy(onLoss func()) {
	e.tasks.Go(func() { e.power.WatchForCopy(e.tasks.Context(), onLoss) })
}

// SawSequence records a sequence of the status stream that is about to be sent to a client.
func (e *Engine) SawSequence(sequence uint64) { e.power.Observe(sequence) }

// guardedStream implements powercut.Stream.
type guardedStream struct{ e *Engine }

func (g guardedStream) SyncStore() error { return g.e.syncStore() }

func (g guardedStream) Local() (powercut.State, bool) {
	srv := g.e.running()
	if srv == nil {
		return powercut.State{}, false
	}
	own, ok := detailOf(srv, stream{account: natsconf.AccountStatus, name: StreamStatus})
	if !ok || own.Config == nil {
		return powercut.State{}, false
	}
	return powercut.State{Created: own.Created, Metadata: own.Config.Metadata, Last: own.State.LastSeq, LastTime: own.State.LastTime}, true
}

func (g guardedStream) Current(ctx context.Context) (s powercut.State, err error) {
	err = g.e.manageStreams(func(js jetstream.JetStream) error {
		info, err := streams.Current(ctx, js, StreamStatus)
		if err != nil {
			return err
		}
		s = powercut.State{Created: info.Created, Metadata: info.Config.Metadata, Last: info.State.LastSeq, LastTime: info.State.LastTime}
		if info.Cluster != nil {
			s.Leader = status.SafeToken(info.Cluster.Leader)
			s.Replicas = []string{s.Leader}
			for _, peer := range info.Cluster.Replicas {
				s.Replicas = append(s.Replicas, status.SafeToken(peer.Name))
			}
		}
		return nil
	})
	return s, err
}

func (g guardedStream) Annotate(ctx context.Context, epoch string, metadata map[string]string) error {
	return g.e.manageStreams(func(js jetstream.JetStream) error {
		return streams.Annotate(ctx, js, StreamStatus, metadata, func(info *jetstream.StreamInfo) bool {
			return history.CurrentEpoch(info.Created, info.Config.Metadata) == epoch
		})
	})
}

// ingestPipes dials the intake's connections, whose writes are reported to the power-cut
// guard.
type ingestPipes struct{ currentServer }

func (p ingestPipes) InProcessConn() (net.Conn, error) {
	pipe, err := p.currentServer.InProcessConn()
	if err != nil {
		return nil, err
	}
	return ingestPipe{pipe, p.engine.power}, nil
}

type ingestPipe struct {
	net.Conn
	guard *powercut.Guard
}

func (p ingestPipe) Write(data []byte) (int, error) {
	defer p.guard.NotifyWrite()
	return p.Conn.Write(data)
}
