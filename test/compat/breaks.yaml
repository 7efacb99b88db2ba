# The deliberate breaks since the latest release. A break that is not listed fails make test-compat, and
# so does a listed name that still works. The failure gives the name and its kind.
#
#   step        what users must do; the changelog says it too
#   go          packages and their exports, as apidiff finds them
#   npm         the client's exports
#   python      the package's exports, and the members of its classes
#   javascript  examples and code blocks of the manual that no longer compile
#   settings    files and code blocks that statuswire check refuses
#   commands    commands and their flags
#   metrics     metrics and their labels

- step: Start the server with package app, and assign the fields of its Options one by one.
  go: [gateway, edge, app.Options.Gateway, app.Options.Edge, app.Options.Broadcaster]

- step: Use package app for the server, and broadcaster.Publisher to publish.
  go: [broadcaster.Broadcaster, broadcaster.DefaultOptions, broadcaster.Directory, broadcaster.New,
    broadcaster.Options, broadcaster.RefuseAll, broadcaster.Runs, broadcaster.Stats]

- step: Use package app, which runs the admin service.
  go: [admin.BuiltInKey, admin.DefaultOptions, admin.Directory, admin.Keyring, admin.KeyTokens, admin.Members,
    admin.New, admin.Options, admin.Recorder, admin.Revocations, admin.Service, admin.TokenExplainer]

- step: Use adminclient.New.
  go: [admin.Client, admin.ErrNoService, admin.NewClient, admin/adminclient.NewRemote]

- step: Read /demo.json.
  go: [app.DemoConversation, app.DemoOwner, app.DemoStranger]

- step: Read /metrics.
  go: [app/figures]

- step: Run go run ./bench/cmd NAME.
  go: [bench]

- step: Use your NATS client's inbox.
  go: [status.IsReserved]

- step: Test runs with startServer from @statuswire/client/testing/node, and its publisher.
  npm: [import ./testing TestRun, import ./testing TestRunOptions]

- step: Pass an admin.BlockRequest, with the text for the user in Message.
  go: [admin/adminclient.Client.Block]

- step: Check the run's state before you delete it, if open runs must be spared.
  go: [status.ErrRunOpen]

- step: Remove statuswire new-epoch from your restore procedure. The server needs no command.
  commands: [new-epoch]

- step: Remove the metric from your dashboards and alerts. The statuses that it counted are no longer lost.
  metrics: [counter statuswire_publishes_unconfirmed_total]

- step: Remove stopCancels, and let your Stop button call transport.cancel.
  javascript: [docs/how-to/build-a-chat/4/block.js]
