// Package externalnats takes statuses and run requests from another NATS system (ADR 0044).
//
// Statuswire is an ordinary client of that system. It subscribes to <prefix>.*.*, publishes each
// message on its own server with the permissions of a service, and returns the reply:
//
//	their service ─▶ their NATS ─▶ Link ─▶ this server ─▶ intake ─▶ stream STATUS
//	      ▲                         │ ▲                                  │
//	      └─────────────────────────┘ └──────────────────────────────────┘
//
// Nothing else crosses in either direction. In a cluster every node connects, but only the holder
// of a lease subscribes, so each status is stored once and a publisher's statuses keep their order.
// That node also reads their stream, if one is set: see package externalstream.
package externalnats
