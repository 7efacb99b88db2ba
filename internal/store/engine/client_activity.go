package engine

import (
	"reflect"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
)

// ClientActivity observes what one client connection publishes. It stays usable after the connection
// has closed, and is safe for concurrent use.
type ClientActivity struct {
	srv       *server.Server
	id        uint64
	client    interface{ RegisterUser(*server.User) }
	published *int64
}

var publishedField, _ = reflect.TypeOf((*server.Server).GetClient).Out(0).Elem().FieldByName("inMsgs")

func canObserveClients() bool { return publishedField.Type == reflect.TypeFor[int64]() }

// ActivityOf returns nil if the client is gone, or cannot be observed. It uses a private counter,
// because Connz copies the list of all clients, and forgets closed ones (nats-server 2.15.3).
func (e *Engine) ActivityOf(serverID string, clientID uint64) *ClientActivity {
	srv := e.serverWithID(serverID)
	if srv == nil {
		return nil
	}
	client := srv.GetClient(clientID)
	if client == nil || !canObserveClients() {
		return nil
	}
	counter := reflect.ValueOf(client).Elem().FieldByIndex(publishedField.Index)
	return &ClientActivity{srv, clientID, client, (*int64)(counter.Addr().UnsafePointer())}
}

// Published returns the number of messages. The server counts those of one read after it has routed
// them, and not at all if it closes the connection meanwhile.
func (a *ClientActivity) Published() int64 { return atomic.LoadInt64(a.published) }

// Open reports whether the client is connected.
func (a *ClientActivity) Open() bool { return a.srv.GetClient(a.id) != nil }

// ClosedByClient reports whether the server has read to the end of the connection, so that Published
// is complete. It is slow, and false for a moment after the close.
func (a *ClientActivity) ClosedByClient() bool {
	report, err := a.srv.Connz(&server.ConnzOptions{CID: a.id, State: server.ConnClosed})
	return err == nil && len(report.Conns) == 1 && report.Conns[0].Reason == server.ClientClosed.String()
}

// Mute denies all further publishes and subscriptions.
func (a *ClientActivity) Mute() {
	nothing := &server.SubjectPermission{Deny: []string{">"}}
	a.client.RegisterUser(&server.User{Permissions: &server.Permissions{Publish: nothing, Subscribe: nothing}})
}

// Close closes the connection, if it is open.
func (a *ClientActivity) Close() { _ = a.srv.DisconnectClientByID(a.id) }
