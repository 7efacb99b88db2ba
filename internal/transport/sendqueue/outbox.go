package sendqueue

import (
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Outbox writes to one connection without blocking its callers. Data goes straight to the
// socket if the kernel accepts it. The remainder goes into a bounded queue, which a goroutine
// writes until it is empty. It is safe for concurrent use.
type Outbox struct {
	// The fields used by a direct write are adjacent, because with many sockets they are rarely
	// in the CPU cache.
	raw     syscall.RawConn // nil if conn is not an OS socket; then everything is queued
	mu      sync.Mutex      // guards the fields through finished, and each Tally
	writing bool            // a goroutine is writing the queue
	closed  bool            // no more data is accepted
	unacked bool            // something was delivered since the last ack request

	unprobedBytes uint32 // written since the last probe

	// Arguments and results of the current direct write, stored here to avoid an allocation.
	sendFunc func(fd uintptr)
	buf      []byte
	n        int
	err      error

	cipher     Cipher // nil without TLS
	ciphertext []byte // remainder of a direct write; sent before queue

	queue    net.Buffers
	queued   int           // bytes in queue, in ciphertext and being written
	held     bool          // see Hold
	sealed   bool          // see Seal
	finished chan struct{} // closed once everything is written or writing has failed

	conn   net.Conn
	limits Limits
	owner  Owner
	probe  *Probe // may be nil

	pacer     *pacer // created on first use; guarded by mu
	onUnacked func() // see OnceUnacked; guarded by mu
}

// Limits holds the limits of an Outbox.
type Limits struct {
	MaxBytes     int           // maximum queue size
	WriteTimeout time.Duration // timeout for writing 64 KiB from the queue
}

// Owner is notified of an outbox's events. Its methods must not block.
type Owner interface {
	// OnOverflow is called once, when the queue would exceed its limit. The outbox accepts no
	// more data after that.
	OnOverflow()
	// OnDrop is called for each low-priority message that is dropped.
	OnDrop()
}

// Tally counts the messages of one subscription and records whether it has ended. It belongs to
// one outbox, whose lock guards it. The zero value has no maximum.
type Tally struct {
	maxMessages int  // 0 for no limit
	delivered   int  // messages written
	ended       bool // no further messages are written
}

// Init initializes a zero Outbox, which must not be copied afterwards. If conn is a Cipher, all
// data is encrypted with it.
func (o *Outbox) Init(conn net.Conn, limits Limits, owner Owner) {
	if c, ok := conn.(Cipher); ok {
		o.cipher = c
		conn = c.RawConn()
	}
	o.conn = conn
	o.limits = limits
	o.owner = owner
	o.finished = make(chan struct{})
	if sc, ok := conn.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			o.raw = raw
			limitUnsent(raw)
		}
	}
	o.sendFunc = func(fd uintptr) { o.n, o.err = sendNonblocking(fd, o.buf) }
}

// AllowAtLeast raises the queue's limit to bytes, if it is lower. Call it before the first write.
func (o *Outbox) AllowAtLeast(bytes int) { o.limits.MaxBytes = max(o.limits.MaxBytes, bytes) }

// LimitUnsent limits the kernel's send buffer as Init does, for a socket that an Outbox writes to
// only through a wrapper.
func LimitUnsent(conn syscall.Conn) {
	if raw, err := conn.SyscallConn(); err == nil {
		limitUnsent(raw)
	}
}

// Hold queues all data until Begin or Close. Call it before the first write.
func (o *Outbox) Hold() {
	o.writing = true
	o.held = true
}

// Begin ends Hold: it writes first, followed by the queued data. It returns false if the outbox
// is not held, or is sealed or closed.
func (o *Outbox) Begin(first []byte) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.held || o.sealed || o.closed {
		return false
	}
	o.held = false
	o.queue = append(net.Buffers{first}, o.queue...)
	o.queued += len(first)
	go o.drain() // exits when the queue is empty or the socket fails
	return true
}

// Seal reports whether Begin has been called. If not, Begin fails from now on, and Close writes
// only its own bytes.
func (o *Outbox) Seal() (started bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sealed = true
	return !o.held
}

// Cork queues all writes until Uncork, which sends them together. It reports false, and Uncork
// must not be called, if writes are being queued anyway.
func (o *Outbox) Cork() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.writing || o.closed {
		return false
	}
	o.writing = true
	return true
}

// Uncork ends a successful Cork.
func (o *Outbox) Uncork() {
	go o.drain() // exits when the queue is empty or the socket fails
}

// Put writes a complete frame that belongs to no subscription. b may be retained and must not
// be modified afterwards.
func (o *Outbox) Put(b []byte) {
	o.mu.Lock()
	full := o.writeLocked(b)
	o.mu.Unlock()
	if full {
		o.owner.OnOverflow()
	}
}

// Deliver writes a message for the subscription, unless that has ended. It reports whether the
// subscription has reached its message limit. Low-priority messages are dropped while the queue
// is more than half full.
func (o *Outbox) Deliver(t *Tally, b []byte, low bool) (last bool) {
	return o.deliver(t, b, low, false)
}

// deliver implements Deliver. If borrowed is true, it copies b instead of retaining it.
func (o *Outbox) deliver(t *Tally, b []byte, low, borrowed bool) (last bool) {
	o.mu.Lock()
	if t.ended {
		o.mu.Unlock()
		return false
	}
	if low && o.isCongestedLocked() {
		o.mu.Unlock()
		o.owner.OnDrop()
		return false
	}
	o.setUnackedLocked()
	queueLen := len(o.queue)
	last, full := o.deliverLocked(t, b)
	if borrowed {
		o.copyQueuedLocked(queueLen)
	}
	o.mu.Unlock()
	if full {
		o.owner.OnOverflow()
	}
	return last
}

// Offer is like Deliver for a queue group member. It declines a message that it cannot accept,
// so that another member can take it.
func (o *Outbox) Offer(t *Tally, b []byte, low bool) (taken, last bool) {
	o.mu.Lock()
	declined := t.ended || o.closed || (low && o.isCongestedLocked())
	if declined {
		o.mu.Unlock()
		return false, false
	}
	last, full := o.deliverLocked(t, b)
	o.mu.Unlock()
	if full {
		o.owner.OnOverflow()
	}
	return true, last
}

// deliverLocked writes and counts a message for the subscription. full is the result of
// writeLocked. mu must be held.
func (o *Outbox) deliverLocked(t *Tally, b []byte) (last, full bool) {
	t.delivered++
	last = t.maxMessages > 0 && t.delivered >= t.maxMessages
	t.ended = last
	return last, o.writeLocked(b)
}

// DeliverBatch writes n messages for the subscription in one write, unless it has ended. It
// writes nothing and returns false if they must be delivered one by one.
func (o *Outbox) DeliverBatch(t *Tally, n int, b []byte) bool { return o.deliverBatch(t, n, b, false) }

func (o *Outbox) deliverBatch(t *Tally, n int, b []byte, borrowed bool) bool {
	o.mu.Lock()
	ended := t.ended
	oneByOne := t.maxMessages > 0 || o.isCongestedLocked()
	if ended || oneByOne {
		o.mu.Unlock()
		return ended
	}
	o.setUnackedLocked()
	t.delivered += n
	queueLen := len(o.queue)
	full := o.writeLocked(b)
	if borrowed {
		o.copyQueuedLocked(queueLen)
	}
	o.mu.Unlock()
	if full {
		o.owner.OnOverflow()
	}
	return true
}

// isCongestedLocked reports whether the queue is full enough to drop low-priority messages. mu
// must be held.
func (o *Outbox) isCongestedLocked() bool { return o.queued > o.limits.MaxBytes/2 }

// End marks the subscription as ended: after it returns, no message for it is written.
func (o *Outbox) End(t *Tally) {
	o.mu.Lock()
	t.ended = true
	o.mu.Unlock()
}

// SetMaxMessages sets the subscription's total message limit, and reports whether it has
// already been reached.
func (o *Outbox) SetMaxMessages(t *Tally, maxMessages int) (reached bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	t.maxMessages = maxMessages
	return t.delivered >= maxMessages
}

// writeLocked writes or queues b. If the queue would exceed its limit, it closes the outbox and
// returns true. mu must be held.
func (o *Outbox) writeLocked(b []byte) (full bool) {
	if o.unprobedBytes >= progressBytes && o.probeLocked() {
		return true
	}
	if o.closed {
		return false
	}
	o.unprobedBytes += uint32(len(b))
	isEncrypted := false
	if !o.writing && o.raw != nil {
		if b, isEncrypted = o.writeDirectLocked(b); len(b) == 0 {
			return false
		}
	}
	if o.queued+len(b) > o.limits.MaxBytes {
		o.closed = true
		return true
	}
	if isEncrypted {
		o.ciphertext = b
	} else {
		o.queue = append(o.queue, b)
	}
	o.queued += len(b)
	if !o.writing {
		o.writing = true
		go o.drain() // exits when the queue is empty or the socket fails
	}
	return false
}

// writeDirectLocked writes as much as possible without blocking. It returns the remainder, and
// whether that is encrypted.
func (o *Outbox) writeDirectLocked(b []byte) (rest []byte, isEncrypted bool) {
	if o.cipher == nil {
		return o.sendLocked(b), false
	}
	return o.encryptDirectLocked(b), true
}

// sendLocked writes as much as possible without blocking and returns the remainder.
func (o *Outbox) sendLocked(b []byte) []byte {
	o.buf = b
	// Control keeps the descriptor valid, as Write does, but is cheaper. It suffices because
	// this write never blocks and mu excludes other writers.
	err := o.raw.Control(o.sendFunc)
	o.buf = nil
	switch {
	case err != nil: // the socket is closed
	case o.err == nil:
		return b[o.n:]
	case o.err == syscall.EAGAIN || o.err == syscall.EINTR:
		return b
	}
	// The write failed. The socket's reader will notice too, unless the peer has already closed
	// its side.
	o.closed = true
	o.finishLocked()
	return nil
}

// drain writes the queue until it is empty.
func (o *Outbox) drain() {
	for {
		o.mu.Lock()
		if len(o.queue) == 0 && len(o.ciphertext) == 0 {
			o.writing = false
			o.queue = nil
			o.finishLocked()
			o.mu.Unlock()
			return
		}
		rest := o.ciphertext
		o.ciphertext = nil
		batch, size := o.takeBatchLocked()
		o.mu.Unlock()

		_ = o.conn.SetWriteDeadline(time.Now().Add(o.limits.WriteTimeout))
		err := o.write(rest, batch)

		o.mu.Lock()
		o.queued -= len(rest) + size
		o.signalSpaceLocked()
		if err != nil {
			o.closed = true
			o.writing = false
			o.queue = nil
			o.ciphertext = nil
			o.finishLocked()
			o.mu.Unlock()
			_ = o.conn.Close() // wakes the reader, which ends the session
			return
		}
		o.mu.Unlock()
	}
}

// takeBatchLocked removes up to progressBytes from the queue. Each batch has its own deadline, so
// that a long queue does not time out on a slow link.
func (o *Outbox) takeBatchLocked() (batch net.Buffers, size int) {
	n := 0
	for n < len(o.queue) && size < progressBytes {
		size += len(o.queue[n])
		n++
	}
	batch = slices.Clone(o.queue[:n])
	if excess := size - progressBytes; excess > 0 {
		n--
		cut := len(batch[n]) - excess
		o.queue[n] = batch[n][cut:]
		batch[n] = batch[n][:cut]
		size = progressBytes
	}
	clear(o.queue[:n])
	o.queue = o.queue[n:]
	if len(o.queue) == 0 {
		o.queue = nil // an idle socket keeps no array
	}
	return batch, size
}

func (o *Outbox) finishLocked() {
	if o.closed {
		select {
		case <-o.finished:
		default:
			close(o.finished)
		}
	}
}

// Close writes last, which may be empty, and accepts no more data. The returned channel is
// closed once everything is written or writing has failed.
func (o *Outbox) Close(last []byte) <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.held {
		o.held = false
		o.writing = false
		o.queue = nil
		o.queued = 0
	}
	if !o.closed {
		if len(last) > 0 {
			o.writeLocked(last)
		}
		o.closed = true
	}
	if !o.writing {
		o.finishLocked()
	}
	return o.finished
}

// Counts returns the number of messages delivered for the subscription, and its limit.
func (o *Outbox) Counts(t *Tally) (delivered, maxMessages int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return t.delivered, t.maxMessages
}

// TakeUnacked reports whether something was delivered since the last call, and clears that
// flag.
func (o *Outbox) TakeUnacked() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	unacked := o.unacked
	o.unacked = false
	return unacked
}

// HasUnacked reports whether something was delivered since TakeUnacked.
func (o *Outbox) HasUnacked() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.unacked
}

// SetUnacked sets the flag that TakeUnacked clears.
func (o *Outbox) SetUnacked() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.setUnackedLocked()
}

func (o *Outbox) setUnackedLocked() {
	if o.unacked {
		return
	}
	o.unacked = true
	if f := o.onUnacked; f != nil {
		o.onUnacked = nil
		f()
	}
}

// OnceUnacked calls f as soon as HasUnacked is true, which may be now. f runs with the outbox
// locked. It replaces an earlier function that is still waiting; nil cancels that.
func (o *Outbox) OnceUnacked(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.unacked && f != nil {
		f()
		return
	}
	o.onUnacked = f
}

// Backlog returns the number of queued bytes.
func (o *Outbox) Backlog() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.queued
}

// Finished returns a channel that is closed once the outbox is closed and everything is
// written, or writing has failed.
func (o *Outbox) Finished() <-chan struct{} { return o.finished }
