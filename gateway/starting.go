package gateway

import (
	"net/http"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/status"
)

// Starting answers browsers as long as there is no Gateway: each is told to come again.
func Starting() http.Handler {
	why := clienterr.UpgradeStarting()
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { refuseUpgrade(w, why) })
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*") // nothing else is said
		sse.Refuse(w, why.Code, why.RetryAfter, status.ErrUnavailable.Withf("%s", why.Text))
	})
	return mux
}
