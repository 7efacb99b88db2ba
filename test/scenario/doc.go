// Package scenario tests the binary in STATUSWIRE_BIN with random operations and faults, in network
// namespaces of its own. docs/contributing/tests.md says how to run it.
//
// A seed makes a plan: the set-up and the node faults. The world then plays it, and writes to a
// record what was published, who lost access when, and what each page received. The oracle reads
// only that record.
//
// Each file named op_, fault_, page_ or service_ registers one operation, fault or client. A new
// operation or fault changes what every seed does.
package scenario
