package gateway

import (
	"net/http"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// Starting returns a handler that tells clients to retry later. It is for use until the Gateway
// exists.
func Starting() http.Handler {
	reason := clienterr.UpgradeStarting()
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { refuseUpgrade(w, r, reason) })
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*") // any page may read this error
		httpapi.Fail(w, r, httpError(reason))
	})
	return httpapi.RelativeRedirects(mux, "/v1/")
}
