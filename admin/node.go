package admin

import "github.com/statuswire/statuswire/internal/ops/clusteradmin"

// NodesResponse lists all known nodes.
type NodesResponse struct {
	Nodes []clusteradmin.Member `json:"nodes"`
}

// NodeRequest is both the request and the reply of node.remove.
type NodeRequest struct {
	Name string `json:"name"` // server_name in its nats.conf
}
