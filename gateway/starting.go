package gateway

import (
	"net/http"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// Starting answers browsers as long as there is no Gateway: each is told to come again.
func Starting() http.Handler {
	reason := clienterr.UpgradeStarting()
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { refuseUpgrade(w, r, reason) })
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*") // nothing else is said
		httpapi.Fail(w, r, httpError(reason))
	})
	return mux
}
