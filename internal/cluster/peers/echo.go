package peers

import (
	"maps"
	"time"
)

// A hello has a stamp from its sender's monotonic clock. A data node repeats the newest stamp of
// each other node in its own hello, and so proves that its report is later.

// Report is what a node that serves clients adds to its hellos.
type Report struct {
	// Revisions has the revision of each bucket with access data.
	Revisions map[string]uint64 `json:"revisions"`
	// Serving is true if the node has no reason to send its clients elsewhere.
	Serving bool `json:"serving,omitempty"`
}

// Echo is the report that a data node made after it had received a hello from this node.
type Echo struct {
	SentAt time.Time // of this node's hello
	Report
}

// Holder is a node that makes reports, or may do so.
type Holder struct {
	Name   string
	Stores bool
	// AliveAt is the latest time at which it may have been in contact with a data node.
	AliveAt time.Time
	// IsInContact is false if a request from this node is unlikely to reach it.
	IsInContact bool
}

// SetReporter makes this node's hellos include the result of report, or no report if it is nil.
// report must not block.
func (p *Peers) SetReporter(report func() Report) {
	p.mu.Lock()
	p.reporter = report
	p.mu.Unlock()
	p.sendHello()
}

// addReport fills in the stamps and the report of a hello.
func (p *Peers) addReport(hello *helloMessage) {
	hello.Stamp = p.createdAt.UnixNano() + int64(time.Since(p.createdAt))
	p.mu.Lock()
	report := p.reporter
	if p.self.Stores {
		hello.Echoes = make(map[string]int64, len(p.others))
		for name, m := range p.others {
			hello.Echoes[name] = m.stamp
		}
	}
	p.mu.Unlock()
	if report != nil {
		hello.Report = new(report()) // only now, so that it is later than the echoed hellos
	}
}

// echoedAt returns when this node sent the hello that another one repeats, or the zero time.
func (p *Peers) echoedAt(hello helloMessage, self string) time.Time {
	elapsed := time.Duration(hello.Echoes[self] - p.createdAt.UnixNano())
	if elapsed < 0 || elapsed > time.Since(p.createdAt) { // from an earlier process
		return time.Time{}
	}
	return p.createdAt.Add(elapsed)
}

// Echoes returns the latest echo of each other data node that has sent one.
func (p *Peers) Echoes() (echoes []Echo) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.others {
		if m.report != nil && !m.echoedAt.IsZero() {
			echoes = append(echoes, Echo{m.echoedAt, *m.report})
		}
	}
	return echoes
}

// IsAnotherServing reports whether a node that is in contact with this one can serve clients.
func (p *Peers) IsAnotherServing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, m := range p.others {
		if m.report != nil && m.report.Serving && !p.silentLocked(m, now) {
			return true
		}
	}
	return false
}

// Holders returns this node and the others, except those that are known to make no reports, because
// they serve no clients at the moment.
func (p *Peers) Holders() []Holder {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	all := []Holder{{Name: p.self.Name, Stores: p.self.Stores, AliveAt: now, IsInContact: true}}
	for name, m := range p.others {
		aliveAt := m.lastSeen
		if p.reportedAt[name].After(aliveAt) {
			aliveAt = p.reportedAt[name]
		}
		mayHaveStarted := aliveAt.Sub(m.lastSeen) > p.opts.silenceTimeout() // behind a cut link
		if m.report != nil || mayHaveStarted {
			all = append(all, Holder{Name: name, Stores: m.Stores, AliveAt: aliveAt.Add(p.opts.HelloInterval), IsInContact: !p.silentLocked(m, now)})
		}
	}
	for name, at := range p.reportedAt {
		_, hasLeft := p.departed[name]
		if p.others[name] == nil && name != p.self.Name && !hasLeft {
			all = append(all, Holder{Name: name, AliveAt: at.Add(p.opts.HelloInterval)})
		}
	}
	return all
}

// recordContactsLocked notes which nodes a data node is in contact with.
func (p *Peers) recordContactsLocked(contacts []string, now time.Time) {
	for _, name := range contacts {
		if _, hasLeft := p.departed[name]; !hasLeft {
			p.reportedAt[name] = now
		}
	}
	maps.DeleteFunc(p.reportedAt, func(_ string, at time.Time) bool { return now.Sub(at) > reportRetention })
}

// reportRetention is longer than any caller of Holders cares about a silent node.
const reportRetention = time.Minute
