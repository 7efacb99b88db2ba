//go:build scenario

package scenario

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A restore would also undo the other operations, so every seed has one at its end. The backup is
// taken when they have ended, while the services go on publishing.

// backup is a backup file, and the time in which it was taken.
type backup struct {
	file         []byte
	began, ended moment
}

func (w *world) takeBackup() backup {
	n := pick(w.plan.random("backup", 0), w.nodes)
	w.log(faultEvent, "take a backup through %s", n)
	b := backup{began: w.now()}
	b.file = w.transfer(n, http.MethodGet, "/backup", nil)
	b.ended = w.now()
	return b
}

// restoreBackup needs stopped publishers, and pages that have all statuses. Those pages stay open, and
// must go on. New pages then read the history on every node.
func (w *world) restoreBackup(b backup) {
	a := w.newActor("restore", 0)
	n := pick(a.random, w.nodes)
	w.log(faultEvent, "restore the backup through %s", n)
	began := w.now()
	w.transfer(n, http.MethodPost, "/restore?replace=true", b.file)
	w.mu.Lock()
	w.restore = &restore{backupBegan: b.began, backupEnded: b.ended, began: began, ended: w.now()}
	w.mu.Unlock()
	w.log(faultEvent, "the restore is confirmed")

	read := shuffled(a.random, w.conversations)[:2] // all of them would take too long
	a.openHistoryOnEveryNode(read)
	var readers sync.WaitGroup
	for i, c := range read {
		reader := w.newActor("restored history", i)
		readers.Go(func() { reader.loadOlder(c) })
	}
	readers.Wait()

	w.mu.Lock()
	for _, c := range w.conversations {
		c.publishing, c.stop = context.WithCancel(w.ctx)
		w.startPublishersLocked(c)
	}
	w.mu.Unlock()
	for _, c := range w.conversations {
		a.publishBatch(c, 10)
	}
	w.sleep(2 * servicePause)
	due := w.now()
	w.awaitDelivery(due)
	w.mu.Lock()
	w.due = due
	w.mu.Unlock()
}

func (a *actor) openHistoryOnEveryNode(conversations []*conversation) {
	for _, n := range a.nodes {
		l := a.addLink(&link{name: "a tab after the restore", address: (*node).httpAddress, pinned: n})
		onNode := tab{kind: historyPage, link: l, history: 20} // so few that the replay cache has them
		a.mu.Lock()
		for _, c := range conversations {
			a.openLocked(a.random, a.owner, onNode, []*conversation{c})
		}
		a.mu.Unlock()
	}
}

// transfer makes an admin request with a file, which must succeed. Only the test's goroutine may call it.
func (w *world) transfer(n *node, method, path string, file []byte) []byte {
	ctx, cancel := context.WithTimeout(w.ctx, testkit.WaitLimit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+n.adminAddress()+"/v1/admin"+path, bytes.NewReader(file))
	testkit.Must(w.t, err)
	req.Header.Set("Authorization", "Bearer "+w.operatorToken)
	res, err := oneRequestClient.Transport.RoundTrip(req)
	testkit.Must(w.t, err)
	defer res.Body.Close()
	reply, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		w.t.Fatalf("%s %s through %s: %s %.500q, %v", method, path, n, res.Status, reply, err)
	}
	return reply
}
