// Package app assembles the server: it creates every component, wires them together,
// starts them in order and stops them in reverse. Package config supplies its Options.
//
// To run the server inside your application, set Options.NoPorts, mount App.Handler in your
// http.Server, and report with App.Publisher.
//
// Start opens the HTTP listener first, so that health checks work during startup. Then
// come the NATS server, the access data (directory, keys, revocations), audit, callout,
// fan-out, presence, intake, edge, checkpoints, gateway, the admin services and the
// monitors. Finally it serves clients and writes DataDir/endpoints.json.
//
// Each component registers a named stop step. Stop, and a Start that fails, run the steps
// in reverse, each with a timeout. A step that fails does not skip the others.
package app
