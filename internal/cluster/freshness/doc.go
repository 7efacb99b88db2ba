// Package freshness tells a node whether its access data is current, and makes a removal of access
// wait for the nodes that may still be serving without it. Package fence acts on the result. See
// ADR 0056.
//
// A node holds a lease. It renews it as of the time t when its views have every revision that a
// majority of the data nodes had at t or later. Without reports from a majority, it asks the buckets'
// leaders instead:
//
//	node ──hello, stamped t──▶ data node ──hello: "I have seen t, my revisions are r"──▶ node
//
// A removal is confirmed when a majority of the data nodes has it, and every other node has applied
// it, has said that it holds no lease, or has had time to lose it. No lease is then valid without the
// removal. Only a node's own monotonic clock is read.
package freshness
