package demo

import (
	"fmt"
	"net/http"

	"github.com/statuswire/statuswire/status"
)

// The second story is a job that exports orders. It has its own conversation, because programs
// expect each run in Conversation to be a reply.
const (
	JobConversation status.ConversationID = "demo-jobs"
	// ExportPath is the address of the job's file.
	ExportPath = "/demo-orders.csv"
	// ExportedOrders is the number of its rows.
	ExportedOrders = 1200
)

// ServeExport replies with the file that the job offers.
func ServeExport(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="orders.csv"`)
	fmt.Fprintln(w, "order,euros")
	for i := range ExportedOrders {
		fmt.Fprintf(w, "%d,%d\n", 1000+i, 12+i*37%200)
	}
}
