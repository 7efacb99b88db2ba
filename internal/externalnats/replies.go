package externalnats

import (
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/status"
)

// replyLifetime is the least time for which a reply is expected. A request may wait for 60 s.
const replyLifetime = 90 * time.Second

// replies gives each forwarded request a local reply subject. It keeps a table, because a subject
// that spelled the remote one would let any local publisher send messages to the other system.
type replies struct {
	local  *nats.Conn
	prefix string // in the default inbox, so that the requests have the built-in service key's access to runs

	mu           sync.Mutex // guards the fields below
	last         uint64
	newer, older map[uint64]replyFunc
	rotated      time.Time
}

// replyFunc must neither block nor keep the reply.
type replyFunc func(reply []byte)

func newReplies(local *nats.Conn) *replies {
	return &replies{local: local, prefix: status.ReplyDefault + "." + nuid.Next() + "."}
}

func (r *replies) subscribe() error {
	_, err := inproc.Subscribe(r.local, r.prefix+"*", "", inproc.Handler{Message: r.deliver})
	return err
}

// expect returns the local subject whose first message goes to handle.
func (r *replies) expect(handle replyFunc) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.rotated) > replyLifetime {
		r.older = r.newer
		r.newer = map[uint64]replyFunc{}
		r.rotated = time.Now()
	}
	r.last++
	r.newer[r.last] = handle
	return r.prefix + strconv.FormatUint(r.last, 36)
}

func (r *replies) deliver(m *inproc.Msg) {
	number, _ := strconv.ParseUint(string(m.Subject[len(r.prefix):]), 36, 64)
	reply := m.Data
	if len(reply) == 0 { // no responders
		reply = errNotForwarded.Response()
	}
	if handle := r.take(number); handle != nil {
		handle(reply)
	}
}

func (r *replies) take(number uint64) replyFunc {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, table := range [...]map[uint64]replyFunc{r.newer, r.older} {
		if handle, ok := table[number]; ok {
			delete(table, number)
			return handle
		}
	}
	return nil
}
