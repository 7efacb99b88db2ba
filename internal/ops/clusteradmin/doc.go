// Package clusteradmin is the nodes of a cluster as an operator sees them: who is there, all
// browsers, whichever node they are on, and what ends or explains their connections.
//
//	admin ──▶ Fleet ──▶ Node, this one
//	            └──peers.Ask──▶ the Fleet of every other node ──▶ its Node
//
// Any node can be asked. One that does not answer within a second is named, and the rest
// is told without it.
package clusteradmin
