// Package clusteradmin runs operator requests across a cluster: it lists nodes and client
// connections, closes connections and explains their state.
//
//	admin ──▶ Fleet ──▶ the local Node
//	            └──peers.Request──▶ the Fleet of every other node ──▶ its Node
//
// Any node accepts a request. Nodes that do not reply within a second are named in the result,
// which covers the remaining ones.
package clusteradmin
